//! Finds the parts that hold a byte range of a multipart object.

use crate::body::byte_span::ByteSpan;
use crate::body::memory::Hold;
use crate::body::stripe::geometry_of;
use crate::error::StoreError;
use crate::metadata::lost::loss_mark;
use crate::multipart::manifest::{Excerpt, ManifestPart};
use crate::multipart::part::part_key;
use crate::read::locate::{Need, locate};
use crate::read::slices::{Slices, plan_slices};
use crate::read::version::{Located, ReadError};
use crate::set::operation::Operation;
use crate::set::redirect::following;
use openlake_drive::{Head, Kind};
use openlake_encryption::{EncryptedSpan, encrypted_length};
use std::rc::Rc;

/// The range of one part.
#[derive(Clone, Copy)]
pub(crate) struct PartRange {
    pub part: ManifestPart,
    pub first: u64,
    pub length: u64,
}

/// Divides bytes `first..first + length` of the object among its parts.
pub(crate) fn part_ranges(excerpt: &Excerpt, ByteSpan { first, length }: ByteSpan) -> Result<Vec<PartRange>, ReadError> {
    let end = first.saturating_add(length);
    let mut start = excerpt.start;
    let mut ranges = Vec::new();
    for part in &excerpt.parts {
        let next = start.saturating_add(part.size);
        let (from, to) = (first.max(start), end.min(next));
        if from < to {
            ranges.push(PartRange {
                part: *part,
                first: from - start,
                length: to - from,
            });
        }
        start = next;
    }
    if start < end || first < excerpt.start {
        let text = format!(
            "the manifest lists bytes {:?}, the object's record requires {first}..{end}",
            excerpt.bytes()
        );
        return Err(ReadError::Failed(StoreError::Unavailable(text)));
    }
    Ok(ranges)
}

/// A part, its operation, and the memory of the bytes that came with its head.
pub(crate) type FoundPart = (Rc<Operation>, Located, Option<Hold>);

/// Finds a short range of a part without a quorum: a part never changes, so each data slot's own head vouches for its bytes. `None` proves
/// nothing about the part, because the slot may be blank or the part may have moved.
pub(crate) async fn find_slices(object: &Operation, upload: [u8; 16], range: &PartRange, is_encrypted: bool) -> Option<FoundPart> {
    let PartRange { part, first, length } = *range;
    if !object.target().properties().has_redundancy || length > object.stripe_bytes() {
        return None;
    }
    let (payload_size, bytes) = match is_encrypted {
        true => {
            let span = EncryptedSpan::of(first, length, part.size);
            (encrypted_length(part.size), span.first..span.first + span.length)
        }
        false => (part.size, first..first + length),
    };
    let key = part_key(object.key.bucket, object.key.placement_name(), upload, part.number, part.write_id);
    let operation = object.rerouted(key).ok()?;
    let hold = operation.coordinator.body_budget.take((bytes.end - bytes.start) as usize)?;
    let plan = plan_slices(&geometry_of(operation.coding(payload_size, false), payload_size), bytes);
    let mut slices = Slices::default();
    slices.complete(&operation, &plan).await.then_some(())?;
    // Whether a mark of lost bytes is committed, only a quorum knows.
    let is_intact = |head: &&Head| head.payload_size == payload_size && loss_mark(&head.metadata).is_none();
    let head = slices.head_of(part.write_id).filter(is_intact)?.clone();
    let located = Located::for_slices(&operation, head, slices);
    Some((operation, located, Some(hold)))
}

/// Locates a part of the object that `object` is about, with up to `count` blocks of each shard from its byte `first` on. `Vanished`: the
/// object was replaced, and its parts were removed.
pub(crate) async fn find_part(
    object: &Operation,
    upload: [u8; 16],
    part: &ManifestPart,
    first: u64,
    count: u32,
) -> Result<FoundPart, ReadError> {
    let key = part_key(object.key.bucket, object.key.placement_name(), upload, part.number, part.write_id);
    // Parts never change, so each may be read in another set than the manifest.
    let found = following(async || {
        let operation = object.rerouted(key.clone())?;
        let stripe = operation.stripe_bytes();
        let first = u32::try_from(first / stripe).unwrap_or(u32::MAX);
        let (need, brought) = Need::Data { first, count }.as_memory_allows(&operation);
        Ok(locate(&operation, need).await?.map(|located| (operation, located, brought)))
    });
    let found = found.await.map_err(ReadError::Failed)?;
    let is_part = |located: &Located| located.head.kind == Kind::Data && located.head.write_id == part.write_id;
    found.filter(|(_, located, _)| is_part(located)).ok_or(ReadError::Vanished)
}
