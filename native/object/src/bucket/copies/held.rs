//! Lists the copies that one set holds, of any placement epoch.

use crate::bucket::copies::place::COPIES_PREFIX;
use crate::bucket::reserved::PAGE_ROWS;
use crate::error::StoreError;
use crate::list::set_cursor::SetCursor;
use crate::set::bucket_view::reserved_key;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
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
