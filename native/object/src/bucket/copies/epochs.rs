//! Deletes the copies of earlier epochs. Copies do not move: each placement epoch has its own.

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
use openlake_drive::Key;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

/// Deletes the copies of earlier epochs from the set at `position`. Only for a settled layout, in which no node can read them.
pub(super) async fn delete_earlier(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>, position: usize) -> Result<(), StoreError> {
    // A write-off needs the earlier copies until it is complete.
    restore_records(coordinator).await?;
    let prefix = reserved_key(COPIES_PREFIX.to_owned());
    let operation = Operation::in_set(coordinator, prefix.clone(), None, layout.clone(), position)?;
    // Without `of_home`, because an earlier placement put them here.
    let mut cursor = SetCursor::new(operation.clone(), prefix.name.clone(), prefix.name.clone());
    loop {
        cursor.fill(PAGE_ROWS).await?;
        let Some((name, _)) = cursor.pop() else { return cursor.end() };
        if epoch_of(&String::from_utf8_lossy(&name)).is_some_and(|epoch| epoch < copy_epoch(layout)) {
            let copy = operation.sibling(Key::new(prefix.bucket, prefix.space, name))?;
            put_tombstone(&copy, &Condition::None).await?;
        }
    }
}
