//! Removes the parts of an object that was replaced or deleted.
//!
//! They may be removed once a newer version is committed and the upload can't become the object again. Its record shows that: `done` is
//! written only after the object was committed, and then no Complete writes it any more.

use crate::error::StoreError;
use crate::list::set_cursor::SetCursor;
use crate::metadata::value_of;
use crate::multipart::noncurrent::PARTS_OF;
use crate::multipart::part::{upload_name, upload_of};
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::set::bucket_view::Versioning;
use crate::set::coordinator::Coordinator;
use crate::set::noncurrent_key::twin;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use bytes::{BufMut, BytesMut};
use openlake_checksum::from_hex;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Key, ReplacedManifest, Space};
use std::rc::Rc;

/// Removes the parts that a replaced manifest named, if nothing needs them and `may_go` agrees. Returns whether that is settled; otherwise
/// it is worth another look later.
pub(crate) async fn remove_replaced(
    coordinator: &Rc<Coordinator>,
    manifest: &ReplacedManifest,
    may_go: &dyn Fn([u8; 16]) -> bool,
) -> Result<bool, StoreError> {
    let object = Key {
        space: Space::Object,
        name: manifest.key.name.slice(..manifest.key.placement_name().len()),
        ..manifest.key
    };
    // The drive that reported the manifest may hold a mere copy of the family. Only the home knows what is still needed.
    following(async || remove_in_home(&Operation::new(coordinator, object.clone(), None)?, manifest, may_go).await).await
}

async fn remove_in_home(
    object: &Rc<Operation>,
    manifest: &ReplacedManifest,
    may_go: &dyn Fn([u8; 16]) -> bool,
) -> Result<bool, StoreError> {
    // The records are read before the object: an upload that is done by then is either the object that is found, or was replaced.
    let uploads = match value_of(&manifest.head.metadata, PARTS_OF).and_then(from_hex) {
        Some(upload) => upload_named(object, upload).await?,
        None => uploads_of(object).await?,
    };
    // A noncurrent version has a different write id than the object had.
    let write_id = manifest.head.write_id;
    let is_of_manifest = |upload: &Upload| {
        upload
            .state
            .write_id()
            .is_some_and(|known| known == write_id || known == twin(write_id))
    };
    let is_known = uploads.iter().any(|(_, upload)| is_of_manifest(upload));
    let mut is_settled = true;
    for (upload, record) in uploads {
        // A rewritten manifest has a different write id than its upload's record. Then all completed uploads are checked.
        let is_candidate = match record.state {
            _ if is_on(Mutation::PartsOfUnfinished) => true,
            _ if is_known => is_of_manifest(&record),
            UploadState::Done { .. } => true,
            _ => false,
        };
        let id = UploadId {
            coordinator: &object.coordinator,
            destination: object.destination(),
            bucket: manifest.key.bucket,
            terms: None,
            object: &object.key.name,
            upload,
            versioning: Versioning::Off,
        };
        let is_current = match record.state.write_id() {
            Some(write_id) if is_candidate => id.is_current(write_id, record.state.origin()).await?,
            _ => false,
        };
        if !is_candidate || is_current {
            continue;
        }
        if !may_go(upload) {
            is_settled = false;
            continue;
        }
        match record.state {
            _ if is_on(Mutation::PartsOfUnfinished) => {}
            UploadState::Done { .. } => {}
            // The object existed, but its Complete could not record that. A repeated Complete must not look for the parts.
            UploadState::Completing { .. } if manifest.committed => match record.finish(&id.record()?, &manifest.head).await {
                Err(StoreError::PreconditionFailed) => {
                    is_settled = false;
                    continue;
                }
                finished => drop(finished?),
            },
            // It may still become the object.
            _ => {
                is_settled = false;
                continue;
            }
        }
        id.remove_parts(|_, _| true).await?;
    }
    Ok(is_settled)
}

/// The upload whose parts the object has, if it still has a record.
async fn upload_named(object: &Operation, upload: [u8; 16]) -> Result<Vec<([u8; 16], Upload)>, StoreError> {
    let record = Key {
        space: Space::Upload,
        name: upload_name(&object.key.name, upload).freeze(),
        ..object.key
    };
    match Upload::read(&object.sibling(record)?).await {
        Ok(record) => Ok(vec![(upload, record)]),
        Err(StoreError::NoSuchUpload) => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// All uploads to an object's key that have a record.
async fn uploads_of(object: &Operation) -> Result<Vec<([u8; 16], Upload)>, StoreError> {
    let mut prefix = BytesMut::from(&object.key.name[..]);
    prefix.put_u8(0);
    let prefix = prefix.freeze();
    let records = Key::new(object.key.bucket, Space::Upload, prefix.clone());
    let mut cursor = SetCursor::new(object.sibling(records)?, prefix.clone(), prefix);
    let mut uploads = Vec::new();
    loop {
        cursor.fill(16).await?;
        let Some((name, head)) = cursor.pop() else {
            return cursor.end().map(|()| uploads);
        };
        // The name of another object may begin like this one's.
        if let Some((_, upload)) = upload_of(&name, Space::Upload).filter(|(key, _)| *key == object.key.name) {
            uploads.push((upload, Upload::of_head(&head)?));
        }
    }
}
