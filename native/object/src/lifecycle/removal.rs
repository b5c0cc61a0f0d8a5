//! Removes one expired item, provided that it is still the version that was evaluated and that the rules still apply when the removal takes
//! effect.
//!
//! Every change of a bucket's settings gives it a new revision, and drives refuse requests under an older one. So a removal that comes
//! later learns of the change when it prepares, and stops.

use crate::bucket::buckets::Buckets;
use crate::commit::condition::Condition;
use crate::commit::rules::Permit;
use crate::error::{Pending, StoreError};
use crate::metadata::info::last_modified_ms;
use crate::metadata::link_mark::{EXPIRED, LinkMark, UPLOADED, is_of_unknown_source, seen_ms};
use crate::metadata::object_lock::is_locked;
use crate::metadata::version_id::{VersionId, is_delete_marker};
use crate::metadata::{value_of, with_pairs};
use crate::multipart::past_attempts::mark_upload_done;
use crate::multipart::record::Upload;
use crate::multipart::upload::UploadId;
use crate::set::bucket_view::{BucketView, Versioning};
use crate::set::operation::Operation;
use crate::versions::removal::{MayGo, remove};
use crate::write::preserve::versioned_write;
use crate::write::put::put_tombstone_with;
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_drive::{Ballot, Head, Kind, LINK_MARK};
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

/// The metadata for the tombstone of a record that expires; empty if no remote has it.
pub(crate) fn as_expired(head: &Head) -> Bytes {
    let mark = value_of(&head.metadata, LINK_MARK).and_then(LinkMark::parse);
    // Rules count the days from the record's time, which stays when the same bytes are written again at the remote.
    let is_import = value_of(&head.metadata, UPLOADED).is_none() && !is_of_unknown_source(head);
    let time_ms = if is_import { last_modified_ms(head) } else { seen_ms(head) };
    let text = mark.map(|mark| format!("{time_ms} {}", mark.etag));
    with_pairs(&Bytes::new(), text.as_deref().map(|text| (EXPIRED, text)))
}

/// Asks the remote of a linked bucket whether it has a key's object.
pub(crate) type BackupCheck = Rc<dyn Fn(BucketView, Bytes) -> Pending<'static, bool>>;

/// A bucket as it was when its rules were read.
#[derive(Clone)]
pub(crate) struct RuledBucket {
    pub buckets: Rc<Buckets>,
    pub name: Rc<str>,
    pub view: BucketView,
    pub is_backed_up: Option<BackupCheck>,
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
        self.view
            .link
            .is_some_and(|link| head.kind == Kind::Data && link.pending().admits_head(head))
    }
    /// Whether the expiration of a key's object would remove the copy that a backup is meant to keep, but lacks.
    pub async fn lacks_backup(&self, key: &Bytes) -> Result<bool, StoreError> {
        match &self.is_backed_up {
            _ if self.view.link.is_none_or(|link| link.mirrors_deletes) => Ok(false),
            Some(is_backed_up) => Ok(!is_backed_up(self.view, key.clone()).await?),
            None => Ok(true),
        }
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
        remove(object, id, &may_go, mark_upload_done, self.view.link)
            .await
            .map(|removed| removed.is_some())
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
