//! Stores a part. Each copy of a part that is sent again is a key of its own; the last one counts, and the others are removed.

use crate::body::encrypted_body::EncryptedBody;
use crate::body::encryption::{Opening, key_of_part, place_of};
use crate::body::stream::Body;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::commit::rules::WriteRules;
use crate::error::StoreError;
use crate::metadata::encryption::{ENCRYPTION_REPLY_HEADERS, ENVELOPE};
use crate::metadata::with_pairs;
use crate::multipart::part::{PartInfo, upload_name};
use crate::multipart::part_checksum;
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::requester::without_requester;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::write::put::{ReceivedBody, put_tombstone, receive_body};
use bytes::BufMut;
use futures_util::FutureExt;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, Head, WriteId};
use std::rc::Rc;

const MAX_PARTS: u16 = 10_000;
/// How often to try again if others change the upload's record meanwhile.
const RACES: u32 = 16;

impl UploadId<'_> {
    /// Stores a part in the home of its object, while the upload is open.
    pub async fn put_part(&self, number: u16, body: &mut dyn Body) -> Result<(Ballot, Label), StoreError> {
        if number == 0 || number > MAX_PARTS {
            return Err(StoreError::Invalid(format!("part number {number}: must be 1 to {MAX_PARTS}")));
        }
        // This also confirms the home before the body is consumed.
        let opened = following(async || {
            let id = self.rerouted()?;
            id.open().await.map(|upload| (id, upload))
        });
        let (id, upload) = match opened.await {
            Err(StoreError::NoSuchUpload) if self.is_evicted().await? => return Box::pin(self.discard_part(number, body)).await,
            opened => opened?,
        };
        body.want_checksum(part_checksum::named(&upload.metadata))
            .map_err(StoreError::Body)?;
        let write_id = self.coordinator.new_write_id();
        let part = id.part(number, write_id)?;
        let mut encrypted;
        let opening = self.opening(&upload).await?;
        let body = match key_of_part(opening.clone(), write_id, body.customer_key())? {
            Some(key) => {
                encrypted = EncryptedBody::new(body, key);
                &mut encrypted
            }
            None => body,
        };
        let mut received = receive_body(&part, write_id, body).await?;
        // By the upload's key, so that a part that is sent twice has one ETag.
        if upload.metadata.has_opaque_etag()
            && let Some(key) = opening.and_then(|opening| opening.key(None))
        {
            received.label.etag = key.etag(received.label.etag, number);
        }
        let mut receiver = Some((id, part));
        let (id, part, (origin, older)) = following(async || {
            let (id, part) = match receiver.take() {
                Some(receiver) => receiver,
                None if received.is_in_memory() => {
                    let id = self.rerouted()?;
                    id.part(number, write_id).map(|part| (id, part))?
                }
                None => return Err(StoreError::Moved),
            };
            let proposed = id.propose_part(number, &part, &received).await?;
            Ok((id, part, proposed))
        })
        .await?;
        let mut label = received.into_label();
        // The part itself has no headers; its client hears those of the object about encryption.
        let shown = ENCRYPTION_REPLY_HEADERS.map(|name| Some((name, upload.metadata.get(name)?)));
        label.metadata = with_pairs(&label.metadata, shown.into_iter().flatten());
        // The upload may have ended meanwhile. Then this part is not needed.
        match id.is_lost(number, write_id).await {
            Ok(true) => {
                let _ = without_requester(put_tombstone(&part, &Condition::None)).await;
                return Err(StoreError::NoSuchUpload);
            }
            Ok(false) if !older.is_empty() => {
                id.in_background(move |id| async move { id.remove_copies(number, older).await }.boxed_local());
            }
            // If that is not known, it is the same as a Complete or Abort that comes a moment later.
            Ok(false) | Err(_) => {}
        }
        Ok((origin, label))
    }

    /// Returns the part's origin, and the write ids of its older copies.
    async fn propose_part(&self, number: u16, part: &Rc<Operation>, received: &ReceivedBody) -> Result<(Ballot, Vec<WriteId>), StoreError> {
        // If the part was sent before, this copy must be the newer one, regardless of clocks.
        let older = self.copies_of(number).await.inspect_err(|_| received.discard(part))?;
        if part.target().is_absent() {
            // The home of a cached upload may hold copies that it did not report.
            self.evict().await.inspect_err(|_| received.discard(part))?;
        }
        let min_ballot = older.iter().map(|(info, _)| info.origin).max().unwrap_or(Ballot::ZERO);
        let origin = received.propose(part, &WriteRules::new(&Condition::None), min_ballot).await?;
        Ok((origin, older.into_iter().map(|(_, head)| head.write_id).collect()))
    }

    /// The data key of an upload that is encrypted.
    async fn opening(&self, upload: &Upload) -> Result<Option<Rc<Opening>>, StoreError> {
        let Some(text) = upload.metadata.get(ENVELOPE) else {
            return Ok(None);
        };
        Opening::read(&self.coordinator.keys, place_of(self.bucket, self.object), text)
            .await
            .map(Some)
    }

    /// Removes copies of a part that was sent again since.
    ///
    /// A Complete that listed the parts before the newer copy was there may be about to choose one of these. It can do that only while the
    /// record is as it read it. So the record is written again first, and that Complete starts over.
    async fn remove_copies(&self, number: u16, older: Vec<WriteId>) -> Result<(), StoreError> {
        let record = self.record()?;
        for round in 0..RACES {
            if is_on(Mutation::PartUnderComplete) {
                break;
            }
            let upload = Upload::read(&record).await?;
            if upload.state != UploadState::Open {
                // What the object does not need goes with the end of the Complete or Abort.
                return Ok(());
            }
            match upload.change(&record, UploadState::Open).await {
                Ok(_) => break,
                Err(StoreError::PreconditionFailed) if round + 1 < RACES => record.back_off(round).await,
                Err(error) => return Err(error),
            }
        }
        for write_id in older {
            put_tombstone(&self.part(number, write_id)?, &Condition::None).await?;
        }
        Ok(())
    }

    /// Whether the upload ended without this part.
    async fn is_lost(&self, number: u16, write_id: WriteId) -> Result<bool, StoreError> {
        let record = self.record()?;
        let upload = match Upload::read(&record).await {
            // A cached upload without a record was evicted, which its client is not told.
            Err(StoreError::NoSuchUpload) => return Ok(!self.may_be_evicted()),
            upload => upload?,
        };
        match upload.state {
            UploadState::Open => Ok(false),
            // In a cache bucket, a Complete that was in progress may still name the part. It is evicted with the record.
            UploadState::Aborted => Ok(!self.may_be_evicted()),
            // It may become `done` or `aborted`. If the part is not needed, a sweep finds it.
            UploadState::Aborting { .. } => Ok(false),
            UploadState::Completing { .. } => Ok(!upload.chosen(&record).await?.names(number, write_id)),
            UploadState::Done { .. } => match self.current_manifest().await? {
                Some(manifest) => Ok(!manifest.names(number, write_id)),
                None => Ok(true),
            },
        }
    }

    /// All copies of a part.
    async fn copies_of(&self, number: u16) -> Result<Vec<(PartInfo, Head)>, StoreError> {
        let mut prefix = upload_name(self.object, self.upload);
        prefix.put_u16(number);
        self.parts_named(prefix.freeze(), 8).await
    }
}
