//! Finds the noncurrent version of an object that consists of an upload's parts.

use crate::error::StoreError;
use crate::list::set_cursor::SetCursor;
use crate::metadata::value_of;
use crate::metadata::version_id::VersionId;
use crate::multipart::manifest::read_manifest;
use crate::multipart::upload::UploadId;
use crate::read::locate::{Need, locate};
use crate::read::version::ReadError;
use crate::set::noncurrent_key::{noncurrent_key, noncurrent_prefix, noncurrent_version_of};
use crate::set::operation::Operation;
use openlake_checksum::hex;
use openlake_drive::{Ballot, Head, Key, Space};
use std::rc::Rc;

/// In the metadata of an object that may be kept: the upload whose parts it has.
pub(super) const PARTS_OF: &str = "openlake-parts-of";
/// Versions to ask for at once.
const ROWS: usize = 100;

impl UploadId<'_> {
    /// The noncurrent version that has this upload's parts. `origin`: when the object was first proposed, if that is known.
    pub(crate) async fn noncurrent_version(&self, origin: Option<Ballot>) -> Result<Option<Head>, StoreError> {
        let Some(origin) = origin else {
            return self.noncurrent_version_since(Ballot::ZERO).await;
        };
        let object = self.operation(Space::Object, self.object.clone())?;
        for version in [VersionId::Named(origin), VersionId::Null] {
            let noncurrent = object.sibling(noncurrent_key(&object.key, version))?;
            if let Some(located) = locate(&noncurrent, Need::Head).await?
                && self.has_parts(&noncurrent, &located.head).await?
            {
                return Ok(Some(located.head));
            }
        }
        Ok(None)
    }

    /// The same for an object that was first proposed above `since`.
    pub(super) async fn noncurrent_version_since(&self, since: Ballot) -> Result<Option<Head>, StoreError> {
        let prefix = noncurrent_prefix(self.object);
        let object = self.operation(Space::Object, self.object.clone())?;
        let noncurrent = object.sibling(Key::new(self.bucket, Space::Version, prefix.clone()))?;
        let mut cursor = SetCursor::new(noncurrent.clone(), prefix.clone(), prefix);
        loop {
            cursor.fill(ROWS).await?;
            let Some((name, head)) = cursor.pop() else {
                return cursor.end().map(|()| None);
            };
            // The names of other objects may begin like those of this one's versions.
            let is_of_object = name.len() == self.object.len() + Space::Version.suffix_bytes();
            if is_of_object && matches!(noncurrent_version_of(&name), Some((_, VersionId::Named(order))) if order < since) {
                return Ok(None);
            }
            let key = Key {
                name,
                ..noncurrent.key.clone()
            };
            if is_of_object && self.has_parts(&noncurrent.sibling(key)?, &head).await? {
                return Ok(Some(head));
            }
        }
    }

    /// Whether a noncurrent version consists of this upload's parts.
    async fn has_parts(&self, noncurrent: &Rc<Operation>, head: &Head) -> Result<bool, StoreError> {
        if !head.coding.manifest {
            return Ok(false);
        }
        if let Some(upload) = value_of(&head.metadata, PARTS_OF) {
            return Ok(upload == hex(&self.upload));
        }
        // It was written when the bucket kept no versions.
        match locate(noncurrent, Need::Data { first: 0, count: 1 }).await? {
            Some(located) if located.head.coding.manifest => match read_manifest(noncurrent, located).await {
                Ok(manifest) => Ok(manifest.upload == self.upload),
                // It is being removed or rewritten: the caller must retry.
                Err(ReadError::Vanished) => Err(StoreError::ConditionalConflict),
                Err(ReadError::Failed(error)) => Err(error),
            },
            _ => Ok(false),
        }
    }
}
