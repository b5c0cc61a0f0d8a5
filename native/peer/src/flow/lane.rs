//! Limits the share of a link that one slot may use, so that a stalled drive does not block the other drives of its node.
//!
//! Requests with bulk queue here, before the link's own limit, until enough earlier requests to the slot have finished or were canceled.

use crate::SlotId;
use crate::codec::frame::MAX_BULK_BYTES;
use foldhash::HashMap;
use openlake_drive::{Request, SMALL_PAYLOAD_BYTES, Shard, Want};
use openlake_io::Notify;
use std::cell::RefCell;
use std::rc::Rc;

/// Bytes of bulk that wait for answers of one slot: a few stripes' blocks of some uploads.
const MAX_SLOT_BYTES: usize = 16 << 20;

/// No block of an object is larger.
const LARGEST_BLOCK_BYTES: usize = 128 << 10;

/// The bulk bytes of a link by slot.
#[derive(Default)]
pub struct Lanes {
    bytes: RefCell<HashMap<SlotId, usize>>,
    room: Notify,
}

/// A request's permit in its lane.
pub struct Place {
    lanes: Rc<Lanes>,
    slot: SlotId,
    bytes: usize,
}

impl Lanes {
    /// Waits for a permit for a request with bulk. A single request always fits. The permit is released on drop.
    pub async fn enter(self: &Rc<Lanes>, slot: SlotId, bytes: usize) -> Place {
        loop {
            let change = self.room.wait();
            let taken = self.bytes.borrow().get(&slot).copied().unwrap_or(0);
            if bytes == 0 || taken == 0 || taken + bytes <= MAX_SLOT_BYTES {
                *self.bytes.borrow_mut().entry(slot).or_default() += bytes;
                let lanes = self.clone();
                return Place { lanes, slot, bytes };
            }
            change.await;
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let mut all = self.lanes.bytes.borrow_mut();
        if let Some(bytes) = all.get_mut(&self.slot) {
            *bytes -= self.bytes;
            if *bytes == 0 {
                all.remove(&self.slot);
            }
        }
        drop(all);
        self.lanes.room.notify();
    }
}

/// Bytes of objects that a request brings.
pub fn bulk_bytes(request: &Request) -> usize {
    match request {
        Request::Stage(part) | Request::Probe(part) => part.chunk.len(),
        Request::Accept { record, .. } => match &record.shard {
            Shard::Inline(bytes) | Shard::Copied(bytes) => bytes.len(),
            _ => 0,
        },
        _ => 0,
    }
}

/// Bytes of objects that an answer brings at most.
pub fn answer_bytes(request: &Request) -> usize {
    match request {
        Request::Blocks { count, .. }
        | Request::Read {
            want: Want::Blocks { count, .. },
            ..
        } => (*count as usize).saturating_mul(LARGEST_BLOCK_BYTES).min(MAX_BULK_BYTES),
        Request::Read {
            want: Want::Slice(slice) | Want::GuessedSlice(slice),
            ..
        } if slice.length > 0 => {
            // A small object comes whole.
            (slice.length as usize).max(SMALL_PAYLOAD_BYTES as usize).min(LARGEST_BLOCK_BYTES)
        }
        Request::Slices { shards } => shards
            .iter()
            .flat_map(|shard| &shard.slices)
            .map(|slice| slice.length as usize)
            .sum(),
        Request::Probe(part) => part.chunk.len(),
        Request::ReadMany { names, .. } => (names.len() * SMALL_PAYLOAD_BYTES as usize).min(MAX_BULK_BYTES),
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn a_full_lane_holds_up_no_other() {
        let lanes: Rc<Lanes> = Rc::default();
        let slot = |slot| SlotId { set: 0, slot };
        let first = lanes.enter(slot(1), MAX_SLOT_BYTES + 1).now_or_never();
        assert!(first.is_some(), "one request always fits");
        assert!(lanes.enter(slot(1), 1).now_or_never().is_none());
        assert!(lanes.enter(slot(1), 0).now_or_never().is_some(), "without bulk");
        let other = lanes.enter(slot(2), MAX_SLOT_BYTES).now_or_never();
        assert!(other.is_some(), "another drive");
        drop(first);
        assert!(lanes.enter(slot(1), 1).now_or_never().is_some());
        drop(other);
        assert!(lanes.bytes.borrow().is_empty());
    }
}
