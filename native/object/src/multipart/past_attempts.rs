//! Determines whether a Complete in a versioned bucket has taken effect, however many writes have followed (protocol.md, "Multipart
//! completion"). If it has, its version exists, or the upload was marked as done before that version was deleted.

use crate::commit::rules::{LookUpAttempts, PastAttempts};
use crate::error::StoreError;
use crate::metadata::value_of;
use crate::metadata::version_id::first_proposed;
use crate::multipart::noncurrent::PARTS_OF;
use crate::multipart::part::upload_name;
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::{UploadId, raced};
use crate::set::operation::Operation;
use futures_util::FutureExt;
use openlake_checksum::from_hex;
use openlake_drive::{Ballot, Head, Key, Space};
use std::rc::Rc;

/// An older Complete is only looked for, never proposed again. After an hour, a tombstone that would show that the object was deleted
/// meanwhile may be collected.
pub(super) const REPEATABLE_MS: u64 = 45 * 60 * 1000;

impl UploadId<'_> {
    /// For the write `object` of the Complete that began at `since`.
    pub(super) fn look_up_attempts(&self, object: &Rc<Operation>, since: Ballot) -> LookUpAttempts {
        let (object, terms, upload, versioning) = (object.clone(), self.terms, self.upload, self.versioning);
        Box::new(move || {
            let object = object.clone();
            async move {
                let id = UploadId {
                    coordinator: &object.coordinator,
                    destination: object.destination(),
                    bucket: object.key.bucket,
                    terms,
                    object: &object.key.name,
                    upload,
                    versioning,
                };
                id.past_attempts(since).await.unwrap_or(PastAttempts::Unknown)
            }
            .boxed_local()
        })
    }

    async fn past_attempts(&self, since: Ballot) -> Result<PastAttempts, StoreError> {
        if let Some(version) = self.noncurrent_version_since(since).await? {
            return Ok(PastAttempts::Committed(first_proposed(&version.metadata, version.origin)));
        }
        // In this order, because the version may be deleted in between.
        Ok(match Upload::read(&self.record()?).await?.state {
            UploadState::Done { origin, .. } => PastAttempts::Committed(origin),
            UploadState::Completing { is_versioned: true, .. } => PastAttempts::NeverCommitted,
            _ => PastAttempts::Unknown,
        })
    }
}

/// Must precede the deletion of a version of `object`, or a repeated Complete would write it again.
pub(crate) async fn mark_upload_done(object: &Rc<Operation>, version: &Head) -> Result<(), StoreError> {
    let age_ms = object.coordinator.wall_ms().saturating_sub(version.origin.time_ms());
    let may_be_repeated = version.coding.manifest && age_ms < 2 * REPEATABLE_MS;
    let Some(upload) = value_of(&version.metadata, PARTS_OF).and_then(from_hex).filter(|_| may_be_repeated) else {
        return Ok(());
    };
    let record = object.sibling(Key::new(
        object.key.bucket,
        Space::Upload,
        upload_name(&object.key.name, upload).freeze(),
    ))?;
    let upload = match Upload::read(&record).await {
        Err(StoreError::NoSuchUpload) => return Ok(()),
        upload => upload?,
    };
    if let UploadState::Completing { write_id, .. } = upload.state {
        // A noncurrent version has a different write id than the object had.
        upload
            .finish(
                &record,
                &Head {
                    write_id,
                    ..version.clone()
                },
            )
            .await
            .map_err(raced)?;
    }
    Ok(())
}
