//! Complete of a multipart upload. One manifest is chosen and takes effect once, however often and wherever Complete is called.
//!
//! The upload's record names the write id, and a ballot that was promised for the object's key before anything was proposed under it. A
//! Complete that finds such a record continues the same write, and can determine whether it was committed (`shared_write.rs`).

use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::commit::promises::begin_shared;
use crate::commit::rules::{Bounds, Permit};
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::metadata::info::ObjectInfo;
use crate::metadata::version_id::first_proposed;
use crate::multipart::finished::{ExpectedChecksum, finished_metadata, must_have};
use crate::multipart::manifest::{Manifest, ManifestPart};
use crate::multipart::noncurrent::PARTS_OF;
use crate::multipart::part::{CompletePart, PartInfo};
use crate::multipart::past_attempts::REPEATABLE_MS;
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::protocol::shared_write::SharedWrite;
use crate::read::locate::{Need, locate};
use crate::requester::without_requester;
use crate::set::bucket_view::Versioning;
use crate::set::operation::Operation;
use crate::write::preserve::versioned_write;
use crate::write::put::{put_payload_under, put_tombstone};
use crate::write::traces::end_write;
use futures_util::FutureExt;
use openlake_checksum::{hex, md5};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Ballot, FETCHED, Head, Space, WriteId};
use openlake_remote::parse_etag;
use std::collections::HashSet;
use std::rc::Rc;

/// Smallest size of all parts but the last.
pub const MIN_PART_BYTES: u64 = 5 << 20;

/// How often a Complete begins again because others changed the upload's record meanwhile.
const RACES: u32 = 16;

impl UploadId<'_> {
    /// Chooses the manifest by a conditional write on the upload's record, writes the object, and marks the record as done. `expected`:
    /// the checksum that the whole object must have. `lock`: metadata that locks it, if the upload brings none.
    pub async fn complete(
        &self,
        named: &[CompletePart],
        condition: &Condition,
        expected: Option<ExpectedChecksum<'_>>,
        lock: &[(String, String)],
    ) -> Result<ObjectInfo, StoreError> {
        let record = self.record()?;
        for round in 0..RACES {
            if round > 0 {
                record.back_off(round.min(4)).await;
            }
            match self.try_to_complete(&record, named, condition, expected, lock).await {
                Ok(Some(info)) => return Ok(info),
                Ok(None) => {}
                Err(StoreError::NoSuchUpload) if self.is_evicted().await? => {
                    return Box::pin(self.complete_evicted(named, condition)).await;
                }
                Err(error) => return Err(error),
            }
        }
        Err(record.unavailable("complete: concurrent requests changed the upload during every attempt"))
    }

    /// The object of an upload that was evicted from a cache bucket replaces the key's value, and counts as evicted at once.
    async fn complete_evicted(&self, named: &[CompletePart], condition: &Condition) -> Result<ObjectInfo, StoreError> {
        check_order(named)?;
        // If the home was only silent, an earlier Complete that is still in progress must not store its manifest after later writes.
        self.evict().await?;
        let origin = put_tombstone(&self.operation(Space::Object, self.object.clone())?, condition).await?;
        let (etag, parts) = etag_of(named);
        Ok(self.info(&Metadata::default(), 0, etag, parts, origin))
    }

    /// `None`: another request changed the upload's record first, so what was read of the upload does not count. If that was another
    /// Complete, the next try joins it.
    async fn try_to_complete(
        &self,
        record: &Rc<Operation>,
        named: &[CompletePart],
        condition: &Condition,
        expected: Option<ExpectedChecksum<'_>>,
        lock: &[(String, String)],
    ) -> Result<Option<ObjectInfo>, StoreError> {
        record.deadline.restart();
        let mut upload = Upload::read(record).await?;
        if let UploadState::Aborting { write_id, .. } = upload.state {
            // An Abort was interrupted. The object may exist all the same.
            upload = match self.withdraw(record, upload, write_id).await {
                Err(StoreError::ConditionalConflict) => return Ok(None),
                withdrawn => withdrawn?,
            };
        }
        if matches!(upload.state, UploadState::Aborting { .. } | UploadState::Aborted) {
            return Err(StoreError::NoSuchUpload);
        }
        if let UploadState::Done {
            size, etag, parts, origin, ..
        } = upload.state
        {
            // The same request again, according to the parts' ETags. The parts themselves may be gone.
            let same = etag_of(named) == (etag, parts) || upload.metadata.get(FETCHED).is_some();
            return if same {
                Ok(Some(self.info(&upload.metadata, size, etag, parts, origin)))
            } else {
                Err(StoreError::NoSuchUpload)
            };
        }
        let stored = self.parts().await?;
        record.deadline.restart();
        let (manifest, write_id, since, alone) = match upload.state {
            // Another Complete of the same parts was interrupted, or is still running. Continue with its manifest and write id, so that it
            // takes effect only once. The record is written again, so that the other one can't reopen the upload.
            UploadState::Completing { write_id, since, .. } => match upload.chosen(record).await {
                Err(StoreError::ConditionalConflict) => return Ok(None),
                Err(error) => return Err(error),
                Ok(manifest) if !manifest.is_of(named) => return Err(StoreError::ConditionalConflict),
                // The object was written and replaced since, and its parts were removed.
                Ok(manifest) if !has_all(&stored, &manifest) => return Ok(None),
                Ok(manifest) => (manifest, write_id, since, false),
            },
            _ => {
                let manifest = match choose(self.upload, named, &stored) {
                    // Requests that remove parts change the record first. A scan beside them can miss both copies of a part.
                    Err(StoreError::InvalidPart(_)) if Upload::read(record).await?.unchanged() != upload.unchanged() => return Ok(None),
                    chosen => chosen?,
                };
                if self.may_be_evicted() {
                    // The home finds the manifest's upload by its write id, and evicts them together.
                    (manifest, WriteId(self.upload), record.next_ballot(Ballot::ZERO), true)
                } else {
                    let object = self.operation(Space::Object, self.object.clone())?;
                    (manifest, self.coordinator.new_write_id(), begin_shared(&object).await?, true)
                }
            }
        };
        let asked = upload.metadata.clone();
        // It is stored with the manifest: any coordinator that continues this write must write the same.
        if alone {
            upload.metadata.retain_by_default(lock);
        }
        let mut metadata = finished_metadata(&upload.metadata, &manifest, &stored);
        if self.versioning == Versioning::Enabled {
            metadata.pairs.push((PARTS_OF.to_owned(), hex(&self.upload)));
        }
        must_have(&metadata, expected)?;
        let was_unversioned = matches!(upload.state, UploadState::Completing { is_versioned: false, .. });
        let is_versioned = self.versioning == Versioning::Enabled && !was_unversioned;
        let completing = UploadState::Completing {
            write_id,
            since,
            is_versioned,
        };
        upload = match upload.choose(record, completing, &manifest).await {
            Err(StoreError::PreconditionFailed) => return Ok(None),
            chosen => chosen?,
        };
        let (etag, parts) = metadata.get(FETCHED).map_or_else(|| etag_of(named), parse_etag);
        let size = manifest.size().unwrap_or(u64::MAX);
        let label = Label {
            etag,
            etag_parts: parts,
            metadata: metadata.encode(),
            size: Some(size),
            manifest_of: Some(record.key.clone()),
            is_copy: false,
        };
        let shared = SharedWrite { since, alone };
        let origin = match self.propose(write_id, &manifest, &label, condition, shared).await {
            Ok(origin) => origin,
            // No other coordinator writes this object for the upload: the client may try again or abort.
            Err(error) if alone && is_without_effect(&error) => {
                upload.metadata = asked;
                let is_open = without_requester(upload.change(record, UploadState::Open)).await.is_ok();
                return Err(if is_open { error } else { error.after_a_write() });
            }
            Err(error) => return Err(error),
        };
        upload.metadata = metadata;
        // If this fails, a repeated Complete finds the object and marks the record again.
        let done = UploadState::Done {
            write_id,
            size,
            etag,
            parts,
            origin,
            shared: false,
        };
        let _ = without_requester(upload.change(record, done)).await;
        self.remove_parts_in_background(manifest);
        Ok(Some(self.info(&upload.metadata, size, etag, parts, origin)))
    }

    /// The permit of this Complete to write the object: its choice is still in the record. An Abort first changes the record, then has a
    /// ballot promised for the object's key. So if this Complete has a promise, either it finds the record changed, or the Abort finds its
    /// object.
    fn permit(&self, write_id: WriteId) -> Result<Permit, StoreError> {
        let record = self.record()?;
        Ok(Box::new(move |_| {
            let record = record.clone();
            async move {
                record.deadline.restart();
                match Upload::read(&record).await?.state {
                    UploadState::Completing { write_id: chosen, .. } | UploadState::Done { write_id: chosen, .. } if chosen == write_id => {
                        Ok(())
                    }
                    _ => Err(StoreError::NoSuchUpload),
                }
            }
            .boxed_local()
        }))
    }

    fn info(&self, metadata: &Metadata, size: u64, etag: [u8; 16], etag_parts: u16, origin: Ballot) -> ObjectInfo {
        ObjectInfo {
            size,
            etag,
            etag_parts,
            last_modified_ms: origin.time_ms(),
            metadata: metadata.clone(),
            version: origin,
            version_id: self.versioning.id_of_new(origin),
            cache_write: self.destination.target.outcome(),
        }
    }

    /// Writes the object, or finds that it was written.
    async fn propose(
        &self,
        write_id: WriteId,
        manifest: &Manifest,
        label: &Label,
        condition: &Condition,
        shared: SharedWrite,
    ) -> Result<Ballot, StoreError> {
        let object = self.operation(Space::Object, self.object.clone())?;
        let mut rules = versioned_write(&object, self.versioning, condition).with_permit(self.permit(write_id)?);
        rules.look_up_attempts = (self.versioning == Versioning::Enabled).then(|| self.look_up_attempts(&object, shared.since));
        let age_ms = self.coordinator.wall_ms().saturating_sub(shared.since.time_ms());
        if !shared.alone && age_ms > REPEATABLE_MS {
            let newest = locate(&object, Need::Head).await?.map(|located| located.head);
            let found = match newest.filter(|head| head.write_id == write_id) {
                Some(newest) => Some(newest),
                None => self.noncurrent_version_since(shared.since).await?,
            };
            if let Some(found) = found {
                return Ok(first_proposed(&found.metadata, found.origin));
            }
            return Err(object.unknown("write: it began too long ago to determine its outcome"));
        }
        let bounds = Bounds {
            min_ballot: Ballot::ZERO,
            shared: (!is_on(Mutation::ForgottenComplete)).then_some(shared),
        };
        match put_payload_under(&object, write_id, &manifest.encode(), label, &rules, bounds).await {
            // This try had no effect, but an earlier one may have had one.
            Err(error @ (StoreError::Unavailable(_) | StoreError::Moved | StoreError::Full | StoreError::ConditionalConflict))
                if !shared.alone =>
            {
                Err(object.unknown(&format!(
                    "write: an earlier attempt may have taken effect, and this one ended with {error:?}"
                )))
            }
            // Another write may have kept it, and taken its place.
            Err(error @ StoreError::Unknown(_)) if self.versioning != Versioning::Off => {
                let noncurrent = self.noncurrent_version_since(shared.since).await.unwrap_or_default();
                noncurrent
                    .map(|noncurrent| first_proposed(&noncurrent.metadata, noncurrent.origin))
                    .ok_or(error)
            }
            Ok(origin) => {
                end_write(&object);
                Ok(origin)
            }
            result => result,
        }
    }
}

/// Whether this error means that nothing was changed.
fn is_without_effect(error: &StoreError) -> bool {
    matches!(
        error,
        StoreError::PreconditionFailed
            | StoreError::ConditionalConflict
            | StoreError::Unavailable(_)
            | StoreError::Moved
            | StoreError::Full
    )
}

/// Whether all parts of a manifest are there.
fn has_all(stored: &[(PartInfo, Head)], manifest: &Manifest) -> bool {
    let stored: HashSet<WriteId> = stored.iter().map(|(_, head)| head.write_id).collect();
    manifest.parts.iter().all(|part| stored.contains(&part.write_id))
}

/// Refuses a list of parts that is empty or not in ascending order.
pub fn check_order(named: &[CompletePart]) -> Result<(), StoreError> {
    if named.is_empty() {
        return Err(StoreError::Invalid("the list of parts is empty".to_owned()));
    }
    if named
        .windows(2)
        .any(|pair| pair.first().map(|part| part.number) >= pair.last().map(|part| part.number))
    {
        return Err(StoreError::InvalidPartOrder);
    }
    Ok(())
}

/// The manifest for the client's list of parts, if that is valid. `stored` is ordered by number.
fn choose(upload: [u8; 16], named: &[CompletePart], stored: &[(PartInfo, Head)]) -> Result<Manifest, StoreError> {
    check_order(named)?;
    let mut parts = Vec::with_capacity(named.len());
    for (position, part) in named.iter().enumerate() {
        // If a part was sent several times, the last one counts.
        let from = stored.partition_point(|(info, _)| info.number < part.number);
        let of_number = stored.iter().skip(from).take_while(|(info, _)| info.number == part.number);
        let newest = of_number.max_by_key(|(info, _)| info.origin);
        let Some((info, head)) = newest.filter(|(info, _)| info.etag == part.etag) else {
            return Err(StoreError::InvalidPart(format!(
                "part {}: not uploaded, or its ETag differs",
                part.number
            )));
        };
        if position + 1 < named.len() && info.size < MIN_PART_BYTES {
            return Err(StoreError::EntityTooSmall);
        }
        parts.push(ManifestPart::of(info, head.write_id));
    }
    let manifest = Manifest {
        upload,
        parts,
        is_paged: true,
    };
    match manifest.size() {
        Some(_) => Ok(manifest),
        None => Err(StoreError::Invalid("the parts' sizes add up to more than 2^64 bytes".to_owned())),
    }
}

/// MD5 of the parts' ETags, and their number.
pub fn etag_of(named: &[CompletePart]) -> ([u8; 16], u16) {
    let all: Vec<u8> = named.iter().flat_map(|part| part.etag).collect();
    (md5::digest(&all), u16::try_from(named.len()).unwrap_or(u16::MAX))
}
