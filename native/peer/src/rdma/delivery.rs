//! Direct delivery: the node that stores blocks writes them into a client's memory, on behalf of the coordinator.
//!
//! ```text
//! placement      region, list place (one for each block)
//! place          offset u64 (in the region), option (first u32, length u32: only these bytes of the block)
//! lease request  blocks u32 (not written yet), block bytes u32 (of the longest)
//! lease          blocks u32 (0: cancel), duration u64 (microseconds since the lease request was sent)
//! delivered      block: length u32, checksum u64
//! ```

use openlake_fabric::RemoteRegion;
use openlake_io::Instant;
use std::cell::Cell;
use std::time::Duration;

/// How long a holder may take longer than the others to read its blocks and ask for a lease. It equals the longest hedge delay.
const STRAGGLER_WAIT: Duration = Duration::from_millis(200);
/// How long all of them may take.
pub const PREPARE_TIMEOUT: Duration = Duration::from_secs(4);

/// Decides when to give up on the holders of one delivery. If all are slow, as for a file that every client reads at once, relaying would
/// only add load. So a holder is abandoned when parity can replace all that are still missing, and it is far behind the others.
pub struct Holders {
    began: Instant,
    /// The holders that must still report before parity can replace the rest.
    needed: Cell<usize>,
    due: Cell<Instant>,
}

impl Holders {
    /// For a delivery that asks `count` holders, of which `replaceable` can be reconstructed.
    pub fn new(now: Instant, count: usize, replaceable: usize) -> Holders {
        let needed = count.saturating_sub(replaceable);
        Holders {
            began: now,
            needed: Cell::new(needed),
            due: Cell::new(now.after(if needed == 0 { STRAGGLER_WAIT } else { PREPARE_TIMEOUT })),
        }
    }

    /// One of them has read its blocks, or will not deliver them.
    pub(crate) fn note_reported(&self, now: Instant) {
        if self.needed.replace(self.needed.get().saturating_sub(1)) == 1 {
            let wait = STRAGGLER_WAIT.max(2 * now.since(self.began));
            self.due.update(|due| due.min(now.after(wait)));
        }
    }

    /// How long to wait for a holder before calling this again. `None`: it is abandoned.
    pub(crate) fn wait(&self, now: Instant) -> Option<Duration> {
        (now < self.due.get()).then(|| self.due.get().since(now).min(STRAGGLER_WAIT))
    }
}

/// Where a block goes in a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockPlace {
    pub offset: u64,
    /// The first byte and the length of the part that goes there, if a range cuts the block.
    pub part: Option<(u32, u32)>,
}

impl BlockPlace {
    /// The places of `count` whole blocks, from the offset `first` on and `stride` bytes apart. They end where offsets would overflow.
    pub fn strided(first: u64, stride: u64, count: usize) -> Vec<BlockPlace> {
        let offsets = std::iter::successors(Some(first), |offset| offset.checked_add(stride));
        offsets.take(count).map(|offset| BlockPlace { offset, part: None }).collect()
    }
}

/// The destination of a response's blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Placement {
    pub region: RemoteRegion,
    pub blocks: Vec<BlockPlace>,
}

/// A block, or the part of it that was written to its place.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveredBlock {
    pub length: u32,
    /// CRC-64/NVME of its bytes.
    pub checksum: u64,
}

/// A holder has blocks to write, and no write in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRequest {
    pub blocks: u32,
    pub block_bytes: u32,
}

/// Allows a holder to write its next blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrant {
    /// How many may be in flight at a time.
    pub blocks: u32,
    /// Counts from the time at which the holder sent its request, on the holder's monotonic clock.
    pub duration_us: u64,
}

impl LeaseGrant {
    /// Ends a delivery.
    pub const CANCEL: LeaseGrant = LeaseGrant { blocks: 0, duration_us: 0 };
}

/// All blocks that were asked for; none: some may be missing.
pub type Delivered = Option<Vec<DeliveredBlock>>;

wire_struct!(BlockPlace { offset, part }, min_bytes = 9);

wire_struct!(Placement { region, blocks }, min_bytes = RemoteRegion::MIN_BYTES + 4);

wire_struct!(DeliveredBlock { length, checksum }, min_bytes = 12);

wire_struct!(LeaseRequest { blocks, block_bytes }, min_bytes = 8);

wire_struct!(LeaseGrant { blocks, duration_us }, min_bytes = 12);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_holder_that_is_far_behind_the_others_is_abandoned() {
        let at = |milliseconds| Instant(0).after(Duration::from_millis(milliseconds));
        // The time at which the others are abandoned if some report after the same time.
        let abandoned_ms = |count, reporting, after_ms| {
            let holders = Holders::new(at(0), count, 4);
            (0..reporting).for_each(|_| holders.note_reported(at(after_ms)));
            (after_ms..).find(|now| holders.wait(at(*now)).is_none())
        };
        assert_eq!(abandoned_ms(12, 11, 1), Some(201));
        assert_eq!(abandoned_ms(12, 8, 900), Some(2700), "under load");
        assert_eq!(abandoned_ms(12, 7, 1), Some(4000), "parity cannot replace five");
        assert_eq!(abandoned_ms(4, 0, 0), Some(200));
    }
}
