//! Reads several stripes at once: one request to each drive for all its blocks. If a drive is unavailable, others are asked the same way,
//! so that reconstruction costs no more round trips.
//!
//! Blocks that are damaged or missing here are asked for again, stripe by stripe (`stripe_blocks.rs`).

use crate::body::stripe::shards_needed;
use crate::read::fetches::Fetches;
use crate::read::version::Version;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::set::slot_order::{MAX_DATA_SHARDS, likeliest_first};
use openlake_drive::{Answer, ShardBytes};
use std::ops::Range;

/// Requests for some stripes, and what they brought.
struct Span {
    stripes: Range<u64>,
    /// Slots whose blocks have come.
    have: SlotMask,
    asked: SlotMask,
    in_flight: SlotMask,
    /// Slots that took too long. They may still answer.
    late: SlotMask,
    pending: Fetches,
    fetched: Vec<(u8, ShardBytes)>,
}

impl Version {
    /// Blocks of these stripes: those of the slots in `wanted`, or enough others to reconstruct them. May bring fewer.
    pub async fn fetch(&self, stripes: Range<u64>, wanted: SlotMask) -> Vec<(u8, ShardBytes)> {
        let needed = shards_needed(&self.head);
        let slots = self.geometry.slots() as u8;
        let have = (0..slots).filter(|slot| self.first_missing(*slot, &stripes) >= stripes.end);
        let mut span = Span {
            have: have.fold(0, |mask, slot| mask | bit(slot)),
            stripes,
            asked: 0,
            in_flight: 0,
            late: 0,
            pending: Fetches::default(),
            fetched: Vec::with_capacity(needed),
        };
        loop {
            if wanted & !span.have == 0 || count(span.have) >= needed {
                return span.fetched;
            }
            self.ask_for_span(&mut span, wanted, needed);
            if span.pending.is_empty() || self.operation.deadline.remaining().is_zero() {
                return span.fetched;
            }
            let Some((slot, result)) = span.pending.next(&self.operation, self.hedge_delay()).await else {
                span.late |= span.in_flight;
                continue;
            };
            span.in_flight &= !bit(slot);
            span.late &= !bit(slot);
            if let Ok(Answer::Blocks(mut shard)) = result
                && shard.write_id == self.head.write_id
            {
                // Now, because the bytes will have left the CPU's cache when the whole span has come.
                for block in shard.blocks.iter_mut().flatten() {
                    block.verified = block.is_intact();
                }
                span.have |= bit(slot);
                span.fetched.push((slot, shard));
            }
        }
    }

    /// A wide set spreads its small reads over the parity drives. But reconstructing every stripe of a long read would cost a tenth more,
    /// and a single block many times more.
    pub(super) fn holders_to_ask(&self) -> SlotMask {
        let is_wide = self.head.coding.data > MAX_DATA_SHARDS;
        self.holders | if is_wide { self.unheard } else { 0 }
    }

    /// Asks the slots in `wanted`. If one is unavailable, late or not a holder, asks as many others as reconstruction needs.
    fn ask_for_span(&self, span: &mut Span, wanted: SlotMask, needed: usize) {
        let slots = self.geometry.slots() as u8;
        let holders = self.holders_to_ask();
        for slot in (0..slots).filter(|slot| wanted & holders & bit(*slot) != 0) {
            if (span.have | span.asked) & bit(slot) == 0 && !self.operation.avoids(slot) {
                self.send_for_span(span, slot);
            }
        }
        let sure = span.have | (span.in_flight & !span.late);
        if wanted & !sure == 0 {
            return;
        }
        let others = likeliest_first(
            &self.operation,
            (0..slots).filter(|slot| (span.have | span.asked) & bit(*slot) == 0),
            self.holders,
        );
        for slot in others.into_iter().take(needed.saturating_sub(count(sure))) {
            self.send_for_span(span, slot);
        }
    }

    fn send_for_span(&self, span: &mut Span, slot: u8) {
        if span.late != 0 {
            self.operation.caller().count_degraded(|reads| reads.hedged += 1);
        }
        span.asked |= bit(slot);
        span.in_flight |= bit(slot);
        let first = self.first_missing(slot, &span.stripes);
        self.fetch_blocks(&mut span.pending, slot, first..span.stripes.end);
    }

    /// The first of these stripes whose block of the slot did not come with the head.
    fn first_missing(&self, slot: u8, stripes: &Range<u64>) -> u64 {
        let came_along = self.shards.iter().filter(|(held, _)| *held == slot).map(|(_, shard)| {
            let first = u64::from(shard.first);
            first..first + shard.blocks.len() as u64
        });
        let mut missing = stripes.start;
        for blocks in came_along {
            if blocks.contains(&missing) {
                missing = blocks.end;
            }
        }
        missing.min(stripes.end)
    }
}
