//! Several versions of an object with the same parts, as when its tags are changed: only the manifest is written again.

use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::metadata::version_id::first_proposed;
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::set::noncurrent_key::twin;
use openlake_drive::Head;

/// How often to look again at a record that was changed meanwhile.
const LOOKS: u32 = 8;

impl UploadId<'_> {
    /// Notes that versions of `object` with other write ids may have this upload's parts. To be called before one is written: the parts of
    /// an upload without this note go with the version that it became. `false`: the upload has ended otherwise, so `object` was
    /// overwritten.
    pub async fn share_parts(&self, object: &Head) -> Result<bool, StoreError> {
        let record = self.record()?;
        for round in 0..LOOKS {
            record.deadline.restart();
            let mut upload = match Upload::read(&record).await {
                Err(StoreError::NoSuchUpload) => return Ok(false),
                upload => upload?,
            };
            match upload.state {
                UploadState::Done { shared: true, .. } => return Ok(true),
                UploadState::Done { .. } => {}
                // The object exists, but its Complete could not record that.
                UploadState::Completing { write_id, .. } if [write_id, twin(write_id)].contains(&object.write_id) => {
                    upload.metadata = Metadata::decode(&object.metadata)
                }
                UploadState::Aborting { write_id, .. } => {
                    self.withdraw(&record, upload, write_id).await?;
                    continue;
                }
                UploadState::Open | UploadState::Completing { .. } | UploadState::Aborted => return Ok(false),
            }
            let done = UploadState::Done {
                write_id: object.write_id,
                size: object.size,
                etag: object.etag,
                parts: object.etag_parts,
                origin: first_proposed(&object.metadata, object.origin),
                shared: true,
            };
            match upload.change(&record, done).await {
                Ok(_) => return Ok(true),
                Err(StoreError::PreconditionFailed) => record.back_off(round).await,
                Err(error) => return Err(error),
            }
        }
        Err(StoreError::ConditionalConflict)
    }
}
