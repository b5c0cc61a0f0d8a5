//! Deletes the copies of earlier epochs. Copies do not move: each placement epoch has its own.

use crate::bucket::copies::held::copies_in;
use crate::bucket::copies::place::{copy_epoch, epoch_of};
use crate::bucket::copies::restore::restore_records;
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::write::put::put_tombstone;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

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
