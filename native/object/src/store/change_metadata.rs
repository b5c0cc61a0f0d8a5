//! Changes an object's metadata by writing a new record for the same bytes.
//!
//! The new record takes effect only if it replaces the one that was read, so no concurrent write is lost.

use crate::admission::Intent;
use crate::commit::condition::Condition;
use crate::commit::rules::WriteRules;
use crate::error::{BodyError, Pending, StoreError};
use crate::metadata::info::{ObjectInfo, last_modified_ms};
use crate::metadata::lost::loss_mark;
use crate::metadata::version_id::{VERSION, VersionId, as_same_version};
use crate::metadata::{METADATA_BYTES, Metadata, STORED_MS, value_of};
use crate::multipart::manifest::read_manifest;
use crate::read::find::find;
use crate::read::locate::Need;
use crate::read::loss::find_loss;
use crate::read::version::{Located, ReadError};
use crate::set::bucket_view::BucketView;
use crate::set::noncurrent_key::noncurrent_version_of;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::store::{Store, object_key};
use crate::write::copy_version::{copy_marked, copy_version};
use crate::write::preserve::only_while_preserved;
use bytes::Bytes;
use openlake_drive::{Ballot, Head, Space, WriteId};
use std::rc::Rc;

/// How often to begin again because the object was overwritten meanwhile.
const TRIES: u32 = 16;

/// Changes metadata, or returns why it may not be changed.
pub type MetadataChange<'a> = &'a dyn Fn(&mut Metadata) -> Result<(), StoreError>;

impl Store {
    /// Changes the metadata of an object, of the version named or the newest one. Bytes, ETag, time and parts stay as they are. `change` is
    /// asked again if the object is overwritten meanwhile.
    pub fn change_metadata<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        change: MetadataChange<'a>,
    ) -> Pending<'a, ObjectInfo> {
        self.coordinator.note_client();
        Box::pin(following(async move || {
            for _ in 0..TRIES {
                let object = self.operation(bucket, key, Intent::Write).await?;
                let (operation, located) = match find(&object, version, Need::Data { first: 0, count: 1 }).await {
                    // The legal hold of an unrecoverable version must be removable.
                    Err(error) if error.is_outage() => Box::pin(find(&object, version, Need::Head)).await.map_err(|_| error)?,
                    found => found?,
                };
                let head = located.head.clone();
                let info = ObjectInfo::of(&head);
                let mut metadata = info.metadata.clone();
                change(&mut metadata)?;
                if metadata == info.metadata {
                    let cache_write = object.target().outcome();
                    return Ok(ObjectInfo { cache_write, ..info });
                }
                check_size(&metadata)?;
                let metadata = restamped(&head, metadata);
                let record = (self.coordinator.new_write_id(), &metadata);
                match self.store_again(bucket, key, &operation, located, record).await {
                    Ok(version) => {
                        let metadata = Metadata::decode(&metadata);
                        let cache_write = object.target().outcome();
                        return Ok(ObjectInfo {
                            metadata,
                            version,
                            cache_write,
                            ..info
                        });
                    }
                    Err(ReadError::Vanished | ReadError::Failed(StoreError::PreconditionFailed | StoreError::ConditionalConflict)) => {}
                    Err(ReadError::Failed(StoreError::Moved)) => return Err(StoreError::Moved),
                    // An object that may have been evicted by now proves nothing about a write whose outcome is unknown.
                    Err(ReadError::Failed(error @ StoreError::Unknown(_))) if object.target().properties().evicts => return Err(error),
                    Err(ReadError::Failed(error)) => {
                        // The bytes of an overwritten version are retained only briefly.
                        match find(&self.operation(bucket, key, Intent::Read).await?, version, Need::Peek).await {
                            Ok((_, now)) if now.head.origin != head.origin => {}
                            // `Moved` would claim that nothing was changed.
                            Ok(_) | Err(StoreError::Moved) => return Err(error),
                            Err(other) => return Err(other),
                        }
                    }
                }
            }
            Err(StoreError::ConditionalConflict)
        }))
    }

    /// Replaces a record by one with this write id and metadata, and the same bytes.
    pub(crate) async fn store_again(
        &self,
        bucket: BucketView,
        key: &Bytes,
        operation: &Rc<Operation>,
        located: Located,
        (write_id, metadata): (WriteId, &Bytes),
    ) -> Result<Ballot, ReadError> {
        let head = located.head.clone();
        let mut marked = None;
        if head.coding.manifest && loss_mark(&head.metadata).is_none() {
            match read_manifest(operation, located.clone()).await {
                // The parts now belong to both records.
                Ok(manifest) => {
                    let upload = self.upload_at(operation.destination(), bucket, key, manifest.upload);
                    if !upload.share_parts(&head).await.map_err(ReadError::Failed)? {
                        return Err(ReadError::Vanished);
                    }
                }
                Err(error @ ReadError::Failed(StoreError::Unavailable(_))) => {
                    marked = Some(Box::pin(find_loss(operation, &head)).await.ok_or(error)?);
                }
                Err(error) => return Err(error),
            }
        }
        let again = operation.sibling(operation.key.clone()).map_err(ReadError::Failed)?;
        let unchanged = Condition::Version(head.origin);
        let rules = match noncurrent_version_of(&operation.key.name).filter(|_| operation.key.space == Space::Version) {
            Some((_, version)) => {
                let object = operation.sibling(object_key(bucket, key)).map_err(ReadError::Failed)?;
                only_while_preserved(&unchanged, &object, version, |_| Ok(()))
            }
            None => WriteRules::new(&unchanged),
        };
        match marked {
            Some(marked) => Box::pin(copy_marked(operation, marked, &again, write_id, metadata.clone(), &rules)).await,
            None => copy_version(operation, located, &again, write_id, metadata.clone(), &rules).await,
        }
    }
}

/// The changed metadata, with the modification time and version ID of the previous record.
pub(crate) fn restamped(head: &Head, mut metadata: Metadata) -> Bytes {
    if value_of(&head.metadata, VERSION).is_some() {
        return as_same_version(head, &metadata.encode(), last_modified_ms(head));
    }
    metadata.pairs.retain(|(name, _)| name != STORED_MS);
    metadata.pairs.push((STORED_MS.to_owned(), last_modified_ms(head).to_string()));
    metadata.encode()
}

fn check_size(metadata: &Metadata) -> Result<(), StoreError> {
    let size = metadata.encode().len();
    if size <= METADATA_BYTES {
        return Ok(());
    }
    let message = format!("The headers and tags of the object have {size} bytes; at most {METADATA_BYTES} are allowed.");
    Err(StoreError::Body(BodyError::new("MetadataTooLarge", message)))
}
