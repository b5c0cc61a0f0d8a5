//! Chooses what a GET asks of the slots before it knows the object's size.

use crate::body::byte_span::ByteSpan;
use crate::body::stripe::shards_needed;
use crate::read::locate::Need;
use crate::read::rdma::MIN_DELIVERED_BYTES;
use crate::set::operation::Operation;
use crate::store::read_request::{Purpose, Range};
use openlake_drive::Head;

/// `is_repeated`: the version that the previous attempt chose has vanished, so all of the next one has to come with its head.
pub(super) fn first_need(operation: &Operation, range: Option<Range>, purpose: Purpose, is_repeated: bool) -> Need {
    let (recent, bucket) = (&operation.coordinator.recent_reads, operation.key.bucket);
    let may_ask_few = operation.target().properties().has_redundancy && !is_repeated;
    if let Some(span) = short_range(operation, range, purpose).filter(|_| may_ask_few)
        && !(starts_at_first_byte(range) && recent.whole_ranges.predicts(bucket))
    {
        return Need::Range(span);
    }
    let (first, count) = match is_left_to_holders(range, purpose) {
        true => (0, 0),
        false => first_blocks(operation, range, operation.target().properties().first_blocks),
    };
    match may_ask_few && starts_at_first_byte(range) && !recent.wide_objects.predicts(bucket) {
        true => Need::Small { count },
        false => Need::Data { first, count },
    }
}

/// Notes what a read has found for the next predictions. `None`: no object.
pub(super) fn note_found(operation: &Operation, range: Option<Range>, head: Option<&Head>) {
    let (recent, bucket) = (&operation.coordinator.recent_reads, operation.key.bucket);
    if !starts_at_first_byte(range) {
        return;
    }
    let is_wide = head.is_some_and(|head| shards_needed(head) > operation.quorum.read());
    recent.note_object(bucket, is_wide);
    if let (Some(Range::FromTo(_, last)), Some(head)) = (range, head) {
        recent.whole_ranges.note(bucket, last >= head.size.saturating_sub(1));
    }
}

/// The first stripe of a range, and how many of its stripes come with the head.
fn first_blocks(operation: &Operation, range: Option<Range>, most: u32) -> (u32, u32) {
    let stripe = operation.stripe_bytes();
    let (first, last) = match range {
        None => (0, u64::MAX),
        Some(Range::FromTo(first, last)) => (first / stripe, last / stripe),
        Some(Range::From(first)) => (first / stripe, u64::MAX),
        // The start is unknown. Small objects are returned entirely anyway.
        Some(Range::Last(_)) => return (0, 0),
    };
    let count = last.saturating_sub(first).saturating_add(1).min(u64::from(most)) as u32;
    (u32::try_from(first).unwrap_or(u32::MAX), count)
}

fn starts_at_first_byte(range: Option<Range>) -> bool {
    matches!(range, None | Some(Range::From(0) | Range::FromTo(0, _)))
}

/// Whether the holders will deliver the bytes, or the client will read the shards itself.
fn is_left_to_holders(range: Option<Range>, purpose: Purpose) -> bool {
    let length = match range {
        Some(Range::FromTo(first, last)) => Some(last.saturating_sub(first).saturating_add(1)),
        _ => None,
    };
    match purpose {
        Purpose::Region => length.is_none_or(|length| length >= MIN_DELIVERED_BYTES),
        Purpose::Direct => length.is_some_and(|length| length >= openlake_direct::MIN_BYTES),
        Purpose::Reply | Purpose::Copy => false,
    }
}

/// A range that may have at most a stripe. It is empty if only the object's size tells where it is, or how long.
fn short_range(operation: &Operation, range: Option<Range>, purpose: Purpose) -> Option<ByteSpan> {
    if purpose == Purpose::Copy || is_left_to_holders(range, purpose) {
        return None;
    }
    let (first, length) = match range? {
        Range::FromTo(first, last) => (first, last.checked_sub(first)?.checked_add(1)?),
        Range::From(first) if first > 0 => (first, 0),
        Range::Last(length) if length <= operation.stripe_bytes() => (0, 0),
        Range::From(_) | Range::Last(_) => return None,
    };
    (length <= operation.stripe_bytes()).then_some(ByteSpan { first, length })
}
