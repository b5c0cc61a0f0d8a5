//! Object Lock: retention and legal holds of versions, and a bucket's default retention.

use crate::bucket::object_lock;
use crate::bucket::versioning::OBJECT_LOCK;
use crate::error::Pending;
use crate::metadata::info::ObjectInfo;
use crate::metadata::object_lock::{AskedLock, LockChange, cannot_lock};
use crate::metadata::version_id::VersionId;
use crate::set::bucket_view::{BucketView, Versioning};
use crate::store::Store;
use bytes::Bytes;

impl Store {
    /// The metadata that locks a new version: by what its request asks for, and otherwise as the bucket has it for all.
    pub fn lock_of_new<'a>(&'a self, name: &'a str, bucket: BucketView, asked: AskedLock) -> Pending<'a, Vec<(String, String)>> {
        Box::pin(async move {
            let now_ms = self.coordinator.wall_ms();
            if let Some(retention) = asked.retention {
                retention.must_end_after(now_ms)?;
            }
            let settings = match bucket.versioning {
                Versioning::Enabled => self.cached_bucket_settings(name, OBJECT_LOCK, false).await?,
                Versioning::Off | Versioning::Suspended => None,
            };
            let Some(settings) = settings else {
                return asked.where_there_is_none();
            };
            let retention = match asked.retention {
                None => object_lock::default_retention(&settings, now_ms)?,
                asked => asked,
            };
            Ok(AskedLock { retention, ..asked }.pairs())
        })
    }
    /// Changes the lock of a version, the newest one or the one named. `Locked`: what protects it does not allow that.
    pub fn change_lock<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        change: LockChange,
    ) -> Pending<'a, ObjectInfo> {
        Box::pin(async move {
            if bucket.versioning != Versioning::Enabled {
                return Err(cannot_lock());
            }
            if let LockChange::Retention { to: Some(retention), .. } = change {
                retention.must_end_after(self.coordinator.wall_ms())?;
            }
            // The lock may have changed concurrently, so the check runs on each record that is about to be replaced.
            self.change_metadata(bucket, key, version, &|metadata| change.apply(metadata, self.coordinator.wall_ms()))
                .await
        })
    }
}
