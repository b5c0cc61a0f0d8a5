//! Finds the version of a key for a short range in one round of M calls, which usually bring its bytes too (protocol.md, "Ranges").

use crate::body::byte_span::ByteSpan;
use crate::body::stripe::{BLOCK_SHIFT, Geometry, shards_needed};
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::read::slices::{SliceRequests, Slices, plan_slices};
use crate::read::version::Located;
use crate::set::operation::Operation;
use crate::set::slot_mask::{bit, count};
use crate::set::slot_order::quorum_order;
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
    let mut requests = SliceRequests::new(operation, Slices::default());
    ask_data_slots(operation, &mut requests, range);
    let of_others = if range.first < NARROW_OBJECT_BYTES {
        ONLY_IF_SMALL
    } else {
        Want::Heads
    };
    hear_quorum(operation, &mut requests, of_others).await;
    match evaluate(operation.quorum, &requests.states) {
        Finding::Absent => Some(None),
        Finding::Committed(found) if found.marked => Some(Some(located(operation, found, requests.slices))),
        _ => None,
    }
}

/// The guess is right for the whole stripes of an unencrypted single-part object.
fn ask_data_slots(operation: &Operation, requests: &mut SliceRequests, ByteSpan { first, length }: ByteSpan) {
    let endless = Geometry::new(operation.quorum.data() as u8, 0, BLOCK_SHIFT, u64::MAX);
    for (slot, slice) in plan_slices(&endless, first..first.saturating_add(length)) {
        if !operation.avoids(slot) {
            requests.ask(slot, Want::GuessedSlice(slice));
        }
    }
}

/// Until M slots have answered and no bytes are awaited, or no slot is left to ask.
async fn hear_quorum(operation: &Operation, requests: &mut SliceRequests, want: Want) {
    let (needed, mut late_heads) = (operation.quorum.read(), 0);
    let asked = requests.asked;
    let mut others = quorum_order(operation).into_iter().filter(|slot| asked & bit(*slot) == 0);
    loop {
        let expected = count(requests.asked & !requests.slices.unusable).saturating_sub(late_heads);
        for slot in others.by_ref().take(needed.saturating_sub(expected)) {
            requests.ask(slot, want);
        }
        let (for_bytes, for_heads) = requests.open_requests();
        if for_bytes == 0 && (for_heads == 0 || requests.states.len() >= needed) {
            return;
        }
        let awaits_heads = for_heads > 0 && late_heads == 0;
        let wait = if awaits_heads {
            operation.hedge_delay()
        } else {
            requests.slice_timeout()
        };
        if requests.receive(wait).await {
            continue;
        }
        if awaits_heads {
            late_heads = for_heads;
            operation.caller().count_degraded(|reads| reads.hedged += for_heads as u64);
        } else if for_bytes > 0 {
            requests.give_up_on_bytes();
        } else {
            return;
        }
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
