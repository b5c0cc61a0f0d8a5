//! Multipart uploads in a cache bucket, which may be evicted at any time (cache.md).
//!
//! The id of such an upload ends with a check value, so that an evicted upload can be told from one that never existed. Requests for an
//! evicted upload succeed, as if its object had been evicted after its Complete.

use crate::body::stream::Body;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::read::locate::{Need, locate};
use crate::write::put::{put_tombstone, receive_body};
use openlake_checksum::crc64;
use openlake_drive::Ballot;

/// The bytes of an id before its check value.
const CHECKED_BYTES: usize = 12;
/// How often an Abort starts over because others changed the upload's record.
const RACES: u32 = 16;

/// An upload id with the check value for this bucket and object.
pub(crate) fn with_check(mut id: [u8; 16], bucket: u64, object: &[u8]) -> [u8; 16] {
    let check = crc64(&[&bucket.to_be_bytes()[..], object, &id[..CHECKED_BYTES]].concat()) as u32;
    id[CHECKED_BYTES..].copy_from_slice(&check.to_be_bytes());
    id
}

impl UploadId<'_> {
    pub(super) fn may_be_evicted(&self) -> bool {
        self.destination.target.properties().evicts
    }

    /// Whether it was created in a cache bucket, for this object.
    pub(super) fn is_genuine_evictable(&self) -> bool {
        self.may_be_evicted() && with_check(self.upload, self.bucket, self.object) == self.upload
    }

    /// Whether it was created in a cache bucket, and its home shows no record of it.
    pub(super) async fn is_evicted(&self) -> Result<bool, StoreError> {
        if !self.is_genuine_evictable() {
            return Ok(false);
        }
        Ok(Box::pin(locate(&self.record()?, Need::Head)).await?.is_none())
    }

    /// Removes the record, and with it the parts. A home that was only silent would otherwise continue the upload without this request.
    pub(super) async fn evict(&self) -> Result<Ballot, StoreError> {
        if let Some(home) = self.destination.target.cache_home() {
            home.has_declined.set(true);
        }
        Box::pin(put_tombstone(&self.record()?, &Condition::None)).await
    }

    /// Receives and verifies a part of an evicted upload, and stores nothing.
    pub(super) async fn discard_part(&self, number: u16, body: &mut dyn Body) -> Result<(Ballot, Label), StoreError> {
        let origin = self.evict().await?;
        if let Some(home) = self.destination.target.cache_home() {
            home.is_silent.set(true);
        }
        body.want_checksum(None).map_err(StoreError::Body)?;
        let write_id = self.coordinator.new_write_id();
        let received = receive_body(&self.part(number, write_id)?, write_id, body).await?;
        Ok((origin, received.into_label()))
    }

    /// The record stays, so that the upload is not taken for an evicted one. A Complete that is in progress may still write its manifest,
    /// so the parts stay too unless the upload was open.
    pub(super) async fn abort_evictable(&self) -> Result<(), StoreError> {
        let record = self.record()?;
        for round in 0..RACES {
            record.deadline.restart();
            let upload = match Upload::read(&record).await {
                Err(StoreError::NoSuchUpload) if self.is_evicted().await? => return self.evict().await.map(drop),
                upload => upload?,
            };
            let was_open = upload.state == UploadState::Open;
            let changed = match upload.state {
                UploadState::Done { .. } => return Err(StoreError::NoSuchUpload),
                UploadState::Aborted => Ok(upload),
                // A repeated Complete must still succeed.
                _ if !was_open && matches!(self.current_manifest().await, Ok(Some(_))) => return Err(StoreError::NoSuchUpload),
                _ => upload.change(&record, UploadState::Aborted).await,
            };
            match changed {
                Ok(_) if was_open => {
                    // Parts that stay are evicted with the record.
                    let _ = self.remove_parts(|_, _| true).await;
                    return Ok(());
                }
                Ok(_) if matches!(self.current_manifest().await, Ok(Some(_))) => return Err(StoreError::NoSuchUpload),
                Ok(_) => return Ok(()),
                Err(StoreError::PreconditionFailed) => record.back_off(round.min(4)).await,
                Err(error) => return Err(error),
            }
        }
        Err(StoreError::ConditionalConflict)
    }
}

#[cfg(test)]
mod tests {
    use super::with_check;

    #[test]
    fn an_id_is_genuine_only_for_its_bucket_and_object() {
        let id = with_check([7; 16], 1, b"key");
        assert_eq!((&id[..12], with_check(id, 1, b"key")), (&[7; 12][..], id));
        assert_ne!(with_check(id, 2, b"key"), id);
        assert_ne!(with_check(id, 1, b"other"), id);
    }
}
