//! Finds and deletes the copies of earlier epochs. Copies do not move: each placement epoch has its own.

use crate::bucket::copies::place::{COPIES_PREFIX, copy_epoch, epoch_of};
use crate::bucket::copies::restore::restore_records;
use crate::bucket::reserved::PAGE_ROWS;
use crate::error::StoreError;
use crate::list::set_cursor::SetCursor;
use crate::set::bucket_view::reserved_key;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::write::condition::Condition;
use crate::write::put::put_tombstone;
use openlake_drive::Head;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

/// A copy of any epoch, in the set at `position`.
pub(super) struct HeldCopy {
    pub key: String,
    pub head: Head,
    position: usize,
}

impl HeldCopy {
    pub fn operation(&self, coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>) -> Result<Rc<Operation>, StoreError> {
        Operation::in_set(coordinator, reserved_key(self.key.clone()), None, layout.clone(), self.position)
    }
}

/// All copies in the set at `position`, whichever placement put them there.
pub(super) async fn copies_in(
    coordinator: &Rc<Coordinator>,
    layout: &Arc<ClusterLayout>,
    position: usize,
) -> Result<Vec<HeldCopy>, StoreError> {
    let prefix = reserved_key(COPIES_PREFIX.to_owned());
    let operation = Operation::in_set(coordinator, prefix.clone(), None, layout.clone(), position)?;
    let (mut cursor, mut copies) = (SetCursor::new(operation, prefix.name.clone(), prefix.name), Vec::new());
    loop {
        cursor.fill(PAGE_ROWS).await?;
        let Some((name, head)) = cursor.pop() else {
            return cursor.end().map(|()| copies);
        };
        let key = String::from_utf8_lossy(&name).into_owned();
        copies.push(HeldCopy { key, head, position });
    }
}

/// Deletes the copies of earlier epochs from the set at `position`. Only for a settled layout, in which no node can read them.
pub(super) async fn delete_earlier(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>, position: usize) -> Result<(), StoreError> {
    // A write-off needs the earlier copies until it is complete.
    restore_records(coordinator).await?;
    for copy in copies_in(coordinator, layout, position).await? {
        if epoch_of(&copy.key).is_some_and(|epoch| epoch < copy_epoch(layout)) {
            put_tombstone(&copy.operation(coordinator, layout)?, &Condition::None).await?;
        }
    }
    Ok(())
}
