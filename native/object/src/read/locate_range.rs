//! Finds the version of a key for a short range in one round of M calls, which usually bring its bytes too (protocol.md, "Ranges").

use crate::body::byte_span::ByteSpan;
use crate::body::stripe::{BLOCK_SHIFT, Geometry, shards_needed};
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::read::slices::{SliceReading, Slices, plan_slices};
use crate::read::version::Located;
use crate::set::operation::Operation;
use openlake_drive::{NARROW_OBJECT_BYTES, Slice, Want};
use std::rc::Rc;

/// Brings the shard of a small object, and otherwise only the head.
const ONLY_IF_SMALL: Want = Want::GuessedSlice(Slice {
    block: 0,
    offset: 0,
    length: 0,
});

/// `range` is empty if its place depends on the object's size. `None`: these answers decide nothing.
pub(crate) async fn locate_range(operation: &Rc<Operation>, range: ByteSpan) -> Option<Option<Located>> {
    // The guess is right for the whole stripes of an unencrypted single-part object.
    let endless = Geometry::new(operation.quorum.data() as u8, 0, BLOCK_SHIFT, u64::MAX);
    let mut guessed = plan_slices(&endless, range.first..range.first.saturating_add(range.length));
    guessed.retain(|(slot, _)| !operation.avoids(*slot));
    let of_others = if range.first < NARROW_OBJECT_BYTES {
        ONLY_IF_SMALL
    } else {
        Want::Heads
    };
    let mut slices = Slices::default();
    let reading = SliceReading::new(operation, &mut slices, &guessed, Want::GuessedSlice);
    let states = reading.run(operation.quorum.read(), of_others).await;
    match evaluate(operation.quorum, &states) {
        Finding::Absent => Some(None),
        Finding::Committed(found) if found.marked => Some(Some(located(operation, found, slices))),
        _ => None,
    }
}

fn located(operation: &Operation, found: Found, slices: Slices) -> Located {
    let is_small = found.head.coding.replicated || found.head.size <= NARROW_OBJECT_BYTES;
    let shards = if is_small { slices.shards_of(&found.head) } else { Vec::new() };
    if shards.len() >= shards_needed(&found.head) {
        return Located {
            shards,
            ..Located::new(found.head, found.holders)
        };
    }
    Located::for_slices(operation, found.head, slices)
}
