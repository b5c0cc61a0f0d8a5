//! Object versions, and the versioning state of buckets.

use crate::admission::Intent;
use crate::commit::condition::Condition;
use crate::error::{Pending, StoreError};
use crate::list::page::Listing;
use crate::metadata::object_lock::is_locked;
use crate::metadata::version_id::VersionId;
use crate::multipart::past_attempts::mark_upload_done;
use crate::set::bucket_view::BucketView;
use crate::set::redirect::{across_layouts, following};
use crate::store::{PutTarget, Store};
use crate::versions::list::{self, VersionMarker, VersionPage};
use crate::versions::removal::{self, MayGo, Removed};
use bytes::Bytes;
use openlake_drive::Head;
use std::rc::Rc;

impl Store {
    /// Removes one version of an object for good, unless it is locked. The next older one becomes the newest, if it was that. `None`: there
    /// is none of this id. `bypasses_governance`: the client asked for that, and may.
    pub fn delete_version<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: VersionId,
        bypasses_governance: bool,
    ) -> Pending<'a, Option<Removed>> {
        Box::pin(async move {
            if !bucket.properties().has_versions {
                // The version `null` is the only one, and its home does not report whether it was there.
                if version == VersionId::Null {
                    let (key, condition) = (key.clone(), Condition::None);
                    self.delete(PutTarget { bucket, key, condition }).await?;
                }
                return Ok(None);
            }
            let coordinator = self.coordinator.clone();
            let may_go: MayGo = Rc::new(
                move |head: &Head| match is_locked(&head.metadata, coordinator.wall_ms(), bypasses_governance) {
                    true => Err(StoreError::Locked),
                    false => Ok(()),
                },
            );
            following(async || {
                removal::remove(
                    &self.operation(bucket, key, Intent::Write).await?,
                    version,
                    &may_go,
                    mark_upload_done,
                    bucket.link,
                )
                .await
            })
            .await
        })
    }
    /// A page of all versions and delete markers. `after`: where the page before ended; its `version` continues among those of one key.
    pub fn list_versions<'a>(
        &'a self,
        bucket: BucketView,
        (prefix, delimiter): (&'a Bytes, &'a [u8]),
        after: &'a VersionMarker,
        limit: usize,
    ) -> Pending<'a, VersionPage> {
        Box::pin(async move {
            let listing = Listing::new(prefix, delimiter, &after.key, limit);
            let coordinator = &self.coordinator;
            across_layouts(coordinator, async || list::list(coordinator, bucket, &listing, after.version).await).await
        })
    }
}
