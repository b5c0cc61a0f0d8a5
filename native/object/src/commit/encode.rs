//! Encodes bytes into the shards of all slots.

use crate::body::stripe::geometry_of;
use crate::commit::condition::Condition;
use crate::commit::label::{Label, template};
use crate::error::StoreError;
use crate::protocol::proposal::Proposal;
use crate::set::bucket_view::RESERVED_BUCKET;
use crate::set::operation::Operation;
use bytes::Bytes;
use openlake_drive::{Coding, Shard, WriteId};
use openlake_io::AlignedBuffer;
use smallvec::SmallVec;
use std::iter::repeat_n;
use std::rc::Rc;

/// A version whose payload is small enough to travel inside its records.
pub(crate) fn inline_draft(
    operation: &Operation,
    write_id: WriteId,
    payload: &Bytes,
    label: &Label,
    condition: &Condition,
) -> Result<Proposal, StoreError> {
    let length = payload.len() as u64;
    let sizes = (label.size.unwrap_or(length), length);
    let coding = operation.coding_of(&operation.key, write_id, sizes, label.manifest_of.is_some());
    let template = template(operation, write_id, coding, length, label, condition);
    operation.note_storing();
    let is_full = |slot: &u8| operation.coordinator.slot_health.is_full(operation.slot_id(*slot));
    let with_room = operation.quorum.slots() - operation.slots().filter(is_full).count();
    let is_no_new_data = payload.is_empty() || label.is_copy || operation.key.bucket == RESERVED_BUCKET;
    let fits_full_drives = is_no_new_data || template.fits_full_drive(operation.key.space);
    if !fits_full_drives && !operation.target().properties().evicts && with_room < operation.quorum.write() {
        return Err(StoreError::Full);
    }
    Ok(Proposal::new(template, inline_shards(operation, coding, payload, label.is_copy)?))
}

/// The shards of a small payload. Data shards share its memory. `is_copy`: it is that of a stored record.
pub(crate) fn inline_shards(
    operation: &Operation,
    coding: Coding,
    payload: &Bytes,
    is_copy: bool,
) -> Result<Rc<[Option<Shard>]>, StoreError> {
    let slots = operation.quorum.slots();
    let form = if is_copy { Shard::Copied } else { Shard::Inline };
    if payload.is_empty() && !is_copy {
        return Ok(repeat_n(Some(Shard::None), slots).collect());
    }
    if coding.replicated || payload.is_empty() {
        return Ok(repeat_n(Some(form(payload.clone())), slots).collect());
    }
    let blocks = encode_stripe(operation, coding, payload)?;
    Ok(blocks.into_iter().map(|bytes| Some(form(bytes))).collect())
}

/// The blocks of one stripe, in order of slot. Data blocks share its memory.
pub(crate) fn encode_stripe(operation: &Operation, coding: Coding, stripe: &Bytes) -> Result<Vec<Bytes>, StoreError> {
    let cut = geometry_of(coding, stripe.len() as u64);
    let span = cut.block_span(0) as usize;
    let mut blocks = Vec::with_capacity(cut.slots());
    for slot in 0..usize::from(coding.data) {
        let from = (slot * span).min(stripe.len());
        blocks.push(stripe.slice(from..(from + span).min(stripe.len())));
    }
    with_parity(operation, coding, blocks)
}

/// Appends the parity blocks to the data blocks of one stripe.
pub(crate) fn with_parity(operation: &Operation, coding: Coding, mut blocks: Vec<Bytes>) -> Result<Vec<Bytes>, StoreError> {
    let span = blocks.first().map_or(0, Bytes::len);
    if coding.parity == 0 {
        return Ok(blocks);
    }
    // Every byte is written below. Drives write aligned memory without a copy.
    let mut parity = AlignedBuffer::with_stale_capacity(span * usize::from(coding.parity));
    parity.set_len(span * usize::from(coding.parity));
    {
        let data: SmallVec<&[u8], 16> = blocks.iter().map(|block| &block[..]).collect();
        let mut rows: SmallVec<&mut [u8], 8> = parity.as_mut_slice().chunks_mut(span.max(1)).collect();
        let code = operation.coordinator.code(coding.data, coding.parity)?;
        code.encode(&data, &mut rows)
            .map_err(|error| operation.unavailable(&format!("encode: {error:?}")))?;
    }
    let parity = parity.freeze();
    blocks.extend((0..usize::from(coding.parity)).map(|row| parity.slice(row * span..(row + 1) * span)));
    Ok(blocks)
}
