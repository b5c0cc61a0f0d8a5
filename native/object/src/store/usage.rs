//! Admission by a bucket's quota, and the counters of degraded reads.

use crate::bucket::quota_check::UploadCounters;
use crate::bucket::quota_ledger::{Admission, Amount};
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::multipart::open_parts::open_part_bytes;
use crate::multipart::open_uploads::count_open_uploads;
use crate::set::bucket_view::Versioning;
use crate::set::degraded_reads::DegradedReads;
use crate::set::slot_calls::SlotCalls;
use crate::store::{PutTarget, Store};

pub(super) const UPLOAD_COUNTERS: UploadCounters = UploadCounters {
    part_bytes: |coordinator, bucket| Box::pin(open_part_bytes(coordinator, bucket)),
    uploads: |coordinator, bucket| Box::pin(count_open_uploads(coordinator, bucket.id)),
};

impl Store {
    /// Admits a PUT by its bucket's quota. A copy onto itself that keeps no version only changes metadata, and is always admitted.
    pub(super) async fn admit(&self, target: &PutTarget, length: u64) -> Result<Option<Admission>, StoreError> {
        match (&target.condition, target.bucket.versioning) {
            (Condition::Version(_), Versioning::Off) => Ok(None),
            _ => self.quotas.admit(target.bucket, Amount::of_object(length)).await,
        }
    }
    /// This core's counters of degraded reads.
    pub fn degraded_reads(&self) -> DegradedReads {
        *self.coordinator.degraded_reads.borrow()
    }
    /// This core's calls to slots.
    pub fn slot_calls(&self) -> SlotCalls {
        *self.coordinator.slot_calls.borrow()
    }
}
