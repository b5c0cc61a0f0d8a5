//! Reads several stripes at once: one request to each drive for all its blocks. If a drive is unavailable, others are asked the same way,
//! so that reconstruction costs no more round trips.
//!
//! Blocks that are damaged or missing here are asked for again, stripe by stripe (`stripe_blocks.rs`).

use crate::body::stripe::shards_needed;
use crate::read::round::{Reading, Requests};
use crate::read::version::Version;
use crate::set::slot_mask::{SlotMask, mask_of};
use crate::set::slot_order::{MAX_DATA_SHARDS, SlotOrder};
use openlake_drive::{Answer, ShardBytes};
use std::ops::Range;

/// Some stripes, and the blocks that have come.
struct Span<'version> {
    version: &'version Version,
    stripes: Range<u64>,
    fetched: Vec<(u8, ShardBytes)>,
}

impl Reading for Span<'_> {
    fn order(&self) -> SlotOrder {
        self.version.order()
    }
    fn ask(&self, slot: u8, requests: &mut Requests) {
        let first = self.version.first_missing(slot, &self.stripes);
        self.version.ask_for_blocks(requests, slot, first..self.stripes.end);
    }
    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
        match answer {
            Answer::Blocks(mut shard) if shard.write_id == self.version.head.write_id => {
                // Now, because the bytes will have left the CPU's cache when the whole span has come.
                for block in shard.blocks.iter_mut().flatten() {
                    block.verified = block.is_intact();
                }
                self.fetched.push((slot, shard));
                true
            }
            _ => false,
        }
    }
}

impl Version {
    /// Blocks of these stripes: those of the slots in `wanted`, or enough others to reconstruct them. May bring fewer.
    pub async fn fetch(&self, stripes: Range<u64>, wanted: SlotMask) -> Vec<(u8, ShardBytes)> {
        let (slots, needed) = (0..self.geometry.slots() as u8, shards_needed(&self.head));
        let have = mask_of(slots.filter(|slot| self.first_missing(*slot, &stripes) >= stripes.end));
        if wanted & !have == 0 {
            return Vec::new();
        }
        let mut round = self.round(wanted, self.holders_to_ask(), have, stripes.end - stripes.start);
        let mut span = Span {
            version: self,
            stripes,
            fetched: Vec::with_capacity(needed),
        };
        round.finish(&mut span).await;
        span.fetched
    }

    /// A wide set spreads its small reads over the parity drives. But reconstructing every stripe of a long read would cost a tenth more,
    /// and part of a stripe many times more.
    pub(super) fn holders_to_ask(&self) -> SlotMask {
        let is_wide = self.head.coding.data > MAX_DATA_SHARDS;
        self.holders | if is_wide { self.unheard } else { 0 }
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
