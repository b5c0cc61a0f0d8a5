//! Finds the live bucket of a name.

use crate::bucket::buckets::{Buckets, replace};
use crate::bucket::reads::read_coalesced;
use crate::bucket::record::{BucketRecord, BucketState};
use crate::error::StoreError;
use crate::set::bucket_view::BucketView;
use std::rc::Rc;
use std::time::Duration;

/// How long requests wait for a deletion to be decided.
const DELETING_WAIT: Duration = Duration::from_secs(2);

const DELETING_POLL: Duration = Duration::from_millis(50);

/// After this many deadlines a deletion counts as abandoned: its node died, or its client left. The next request reverts it.
const ABANDONED_DEADLINES: u32 = 3;

impl Buckets {
    /// The live bucket of a name: from the table, or by a quorum read. Waits a while if it is being deleted. The record of a revoked
    /// signer is not found.
    pub async fn find(self: &Rc<Self>, name: &str) -> Result<BucketView, StoreError> {
        match self.table.fresh(name) {
            Some(view) => Ok(view),
            None => match Box::pin(live_record(self, name)).await?.view {
                view if self.table.is_revoked(view.id) => Err(StoreError::NoSuchBucket),
                view => Ok(view),
            },
        }
    }
}

/// The record of a live bucket, read by quorum. Waits a while if the bucket is being deleted, and takes back an abandoned deletion.
pub(crate) async fn live_record(buckets: &Rc<Buckets>, name: &str) -> Result<BucketRecord, StoreError> {
    let coordinator = &buckets.coordinator;
    let until = coordinator.after(DELETING_WAIT);
    loop {
        let record = read_coalesced(buckets, name).await?;
        if record.state == BucketState::Live {
            return Ok(record);
        }
        if coordinator.runtime.now() >= until {
            // This and the deletion's tombstone require the same version of the record, so only one of them takes effect.
            let age_ms = coordinator.wall_ms().saturating_sub(record.view.revision.time_ms());
            if Duration::from_millis(age_ms) >= coordinator.deadline * ABANDONED_DEADLINES {
                match replace(buckets, name, &record, BucketState::Live).await {
                    Err(StoreError::ConditionalConflict) => {}
                    result => return result.map_err(StoreError::before_any_write),
                }
            }
            return Err(StoreError::Unavailable(format!("bucket {name} is being deleted")));
        }
        coordinator.runtime.sleep(DELETING_POLL).await;
    }
}
