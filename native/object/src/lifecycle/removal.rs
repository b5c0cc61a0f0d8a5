//! Removes one expired item, provided that it is still the version that was evaluated and that the rules still apply when the removal takes
//! effect.
//!
//! Every change of a bucket's settings gives it a new revision, and drives refuse requests under an older one. So a removal that comes
//! later learns of the change when it prepares, and stops.

use crate::bucket::buckets::Buckets;
use crate::commit::condition::Condition;
use crate::commit::rules::Permit;
use crate::error::StoreError;
use crate::metadata::link_mark::{DAMAGED, LOST_AT_REMOTE};
use crate::metadata::object_lock::is_locked;
use crate::metadata::value_of;
use crate::metadata::version_id::{VersionId, is_delete_marker};
use crate::multipart::record::Upload;
use crate::multipart::upload::UploadId;
use crate::set::bucket_view::{BucketView, Versioning};
use crate::set::operation::Operation;
use crate::versions::removal::{MayGo, remove};
use crate::write::preserve::versioned_write;
use crate::write::put::put_tombstone_with;
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_drive::{Ballot, Head, Kind};
use std::rc::Rc;

/// What has to go.
pub(crate) enum Doomed {
    /// The current version. `is_null`: it is the version `null`, which a delete marker may take the place of.
    Object {
        origin: Ballot,
        is_null: bool,
        /// The metadata of its tombstone, if that deletes the object at a remote too.
        for_remote: Bytes,
    },
    /// Another version, or a delete marker that is all there is.
    Version {
        id: VersionId,
        origin: Ballot,
        is_lone_marker: bool,
    },
    Upload {
        id: [u8; 16],
        record: Upload,
    },
}

/// A bucket as it was when its rules were read.
#[derive(Clone)]
pub(crate) struct RuledBucket {
    pub buckets: Rc<Buckets>,
    pub name: Rc<str>,
    pub view: BucketView,
}

impl RuledBucket {
    /// Fails if anything of the bucket was changed since.
    pub fn must_be_as_read(&self) -> Result<(), StoreError> {
        match self.buckets.table.fresh(&self.name) {
            Some(view) if view == self.view => Ok(()),
            _ => Err(StoreError::Unavailable(format!("bucket {} was changed concurrently", self.name))),
        }
    }
    /// Its expiration would leave it on neither side, or delete a newer object at the remote unseen.
    fn awaits_upload(&self, head: &Head) -> bool {
        let Some(link) = self.view.link.filter(|_| head.kind == Kind::Data) else {
            return false;
        };
        let lacks_backup = [DAMAGED, LOST_AT_REMOTE]
            .iter()
            .any(|name| value_of(&head.metadata, name).is_some());
        link.pending().admits_head(head) || lacks_backup && !link.mirrors_deletes
    }
    fn must_not_be_locked(&self, head: &Head) -> Result<(), StoreError> {
        match is_locked(&head.metadata, self.buckets.coordinator.wall_ms(), false) {
            true => Err(StoreError::Locked),
            false => Ok(()),
        }
    }

    /// Removes it. False: it is not what it was, or protected.
    pub async fn remove(&self, object: &Rc<Operation>, doomed: &Doomed) -> Result<bool, StoreError> {
        self.must_be_as_read()?;
        let removed = match doomed {
            Doomed::Object {
                origin,
                is_null,
                for_remote,
            } => self.delete(object, *origin, *is_null, for_remote).await,
            Doomed::Version { id, origin, .. } => self.remove_version(object, *id, *origin).await,
            Doomed::Upload { id, record } => self.end_upload(object, *id, record).await,
        };
        match removed {
            Err(StoreError::PreconditionFailed | StoreError::Locked | StoreError::NoSuchBucket) => Ok(false),
            removed => removed,
        }
    }

    /// As a client's DELETE, if the object is still the version first proposed at `origin`.
    async fn delete(&self, object: &Rc<Operation>, origin: Ballot, is_null: bool, for_remote: &Bytes) -> Result<bool, StoreError> {
        let write = object.sibling(object.key.clone())?;
        let rules = versioned_write(&write, self.view.versioning, &Condition::Version(origin));
        let (bucket, is_for_good) = (self.clone(), self.view.versioning != Versioning::Enabled && is_null);
        let rules = rules.with_permit(Box::new(move |found| {
            let allowed = bucket.must_be_as_read().and_then(|()| match found {
                Some(head) if bucket.awaits_upload(&head) => Err(StoreError::PreconditionFailed),
                Some(head) if is_for_good => bucket.must_not_be_locked(&head),
                _ => Ok(()),
            });
            async move { allowed }.boxed_local()
        }));
        let write_id = write.coordinator.new_write_id();
        let metadata = self.view.link.filter(|link| link.mirrors_deletes).map(|_| for_remote.clone());
        put_tombstone_with(&write, write_id, &rules, metadata.unwrap_or_default())
            .await
            .map(|_| true)
    }

    /// For good, if its record is still the one first proposed at `origin`. A version that has become the current one again has another.
    async fn remove_version(&self, object: &Rc<Operation>, id: VersionId, origin: Ballot) -> Result<bool, StoreError> {
        let bucket = self.clone();
        let may_go: MayGo = Rc::new(move |head: &Head| {
            if head.kind == Kind::Tombstone && !is_delete_marker(head) {
                // It is removed already, perhaps by this very removal.
                return Ok(());
            }
            if head.origin != origin {
                return Err(StoreError::PreconditionFailed);
            }
            bucket.must_be_as_read()?;
            bucket.must_not_be_locked(head)
        });
        remove(object, id, &may_go, self.view.link).await.map(|removed| removed.is_some())
    }

    /// Aborts an upload whose record has not been rewritten.
    async fn end_upload(&self, object: &Rc<Operation>, upload: [u8; 16], record: &Upload) -> Result<bool, StoreError> {
        let name = Bytes::copy_from_slice(object.key.placement_name());
        let id = UploadId {
            coordinator: &self.buckets.coordinator,
            destination: object.destination(),
            bucket: self.view.id,
            terms: Some(self.view.terms()),
            object: &name,
            upload,
            versioning: self.view.versioning,
        };
        let operation = id.record()?;
        let bucket = self.clone();
        let permit: Permit = Box::new(move |_| {
            let allowed = bucket.must_be_as_read();
            async move { allowed }.boxed_local()
        });
        let aborted = record.abort_if(&operation, permit).await?;
        // What fails here is left to the sweep of uploads.
        let _ = id.remove(&aborted).await;
        Ok(true)
    }
}
