//! Reads the blocks of one stripe, and verifies their checksums. Missing blocks are reconstructed from k others.

use crate::body::stripe::shards_needed;
use crate::read::round::{Reading, Requests};
use crate::read::version::{ReadError, Version};
use crate::set::slot_mask::{SlotMask, bit, count, mask_of};
use crate::set::slot_order::SlotOrder;
use bytes::Bytes;
use openlake_drive::{Answer, Block, ShardBytes};
use openlake_io::AlignedBuffer;
use smallvec::SmallVec;

/// Blocks of one stripe with their slots.
pub(crate) type Blocks = SmallVec<(u8, Bytes), 4>;

/// What has come of one stripe.
#[derive(Default)]
struct Stripe {
    index: u64,
    have: SmallVec<Option<Bytes>, 4>,
    asked: SlotMask,
    damaged: SlotMask,
    gone: bool,
}

impl Reading for (&Version, &mut Stripe) {
    fn order(&self) -> SlotOrder {
        self.0.order()
    }
    fn ask(&self, slot: u8, requests: &mut Requests) {
        let (version, stripe) = self;
        version.ask_for_blocks(requests, slot, stripe.index..stripe.index + 1);
    }
    fn receive(&mut self, slot: u8, answer: Answer) -> bool {
        let (version, stripe) = self;
        match answer {
            Answer::Blocks(shard) if shard.write_id == version.head.write_id => {
                if let Some(block) = shard.blocks.first() {
                    version.keep(stripe, slot, block.as_ref());
                }
            }
            Answer::Gone => stripe.gone |= version.holders & bit(slot) != 0,
            _ => {}
        }
        stripe.have.get(usize::from(slot)).is_some_and(Option::is_some)
    }
}

impl Version {
    /// The payload of a version of one stripe, if the blocks that came with its head are enough.
    pub fn payload_at_hand(&self) -> Option<Vec<Bytes>> {
        let length = self.head.payload_size;
        self.check_not_lost(0, length).ok().filter(|()| length <= self.geometry.stripe())?;
        let wanted = self
            .geometry
            .blocks_of_range(0, 0, length)
            .fold(0, |mask, slot| mask | bit(slot as u8));
        let blocks = self.finished(&self.start(0, &[]), wanted, shards_needed(&self.head)).ok()??;
        Some(blocks.into_iter().map(|(_, block)| block).collect())
    }

    /// Blocks of one stripe, for the slots in `wanted`, in order of slot.
    pub async fn blocks(&self, index: u64, wanted: SlotMask) -> Result<Blocks, ReadError> {
        self.blocks_with(index, wanted, &[]).await
    }

    /// The same. `ahead`: blocks that were read already.
    pub async fn blocks_with(&self, index: u64, wanted: SlotMask, ahead: &[(u8, ShardBytes)]) -> Result<Blocks, ReadError> {
        let mut stripe = self.start(index, ahead);
        let needed = shards_needed(&self.head);
        if let Some(blocks) = self.finished(&stripe, wanted, needed)? {
            return Ok(blocks);
        }
        let have = mask_of((0..).zip(&stripe.have).filter_map(|(slot, block)| block.as_ref().map(|_| slot)));
        let holders = match count(wanted) < needed && stripe.asked == 0 {
            _ if self.head.coding.replicated => 0,
            true => self.holders_to_ask(),
            false => self.holders,
        };
        let mut round = self.round(wanted, holders, have, 1);
        round.finish(&mut (self, &mut stripe)).await;
        stripe.asked |= !round.plan.unasked();
        self.finished(&stripe, wanted, needed)?.ok_or_else(|| self.failed(&stripe, needed))
    }

    /// The stripe with the blocks that are known without asking: those that came before, and empty ones.
    fn start(&self, index: u64, ahead: &[(u8, ShardBytes)]) -> Stripe {
        let mut have: SmallVec<Option<Bytes>, 4> = SmallVec::from_elem(None, self.geometry.slots());
        for (slot, held) in have.iter_mut().enumerate() {
            if !self.head.coding.replicated && self.geometry.block_length(slot, index) == 0 {
                *held = Some(Bytes::new());
            }
        }
        let mut stripe = Stripe {
            index,
            have,
            ..Stripe::default()
        };
        for (slot, shard) in self.shards.iter().chain(ahead) {
            let offset = index
                .checked_sub(u64::from(shard.first))
                .and_then(|offset| usize::try_from(offset).ok());
            if let Some(block) = offset.and_then(|offset| shard.blocks.get(offset)) {
                self.keep(&mut stripe, *slot, block.as_ref());
            }
        }
        stripe
    }

    /// Keeps a block if its length and checksum are correct.
    fn keep(&self, stripe: &mut Stripe, slot: u8, block: Option<&Block>) {
        let expected = self.geometry.block_length(usize::from(slot), stripe.index);
        let Some(block) = block.filter(|block| block.bytes.len() as u64 == expected && block.is_intact()) else {
            // A damaged block is requested a second time, but counted once.
            let is_new = stripe.damaged & bit(slot) == 0;
            stripe.damaged |= bit(slot);
            return self
                .operation
                .caller()
                .count_degraded(|reads| reads.damaged_blocks += u64::from(is_new));
        };
        if let Some(held) = stripe.have.get_mut(usize::from(slot)) {
            *held = Some(block.bytes.clone());
            stripe.asked |= bit(slot);
        }
    }

    /// The wanted blocks, if they have come or can be reconstructed.
    fn finished(&self, stripe: &Stripe, wanted: SlotMask, needed: usize) -> Result<Option<Blocks>, ReadError> {
        let wanted: SmallVec<u8, 16> = (0..self.geometry.slots() as u8).filter(|slot| wanted & bit(*slot) != 0).collect();
        let held: Option<Blocks> = wanted
            .iter()
            .map(|slot| stripe.have.get(usize::from(*slot))?.clone().map(|bytes| (*slot, bytes)))
            .collect();
        if held.is_some() {
            return Ok(held);
        }
        let present: SmallVec<(u8, &[u8]), 8> = (0u8..)
            .zip(&stripe.have)
            .filter_map(|(slot, bytes)| bytes.as_ref().map(|bytes| (slot, &bytes[..])))
            .take(needed)
            .collect();
        if present.len() < needed {
            return Ok(None);
        }
        if self.head.coding.replicated {
            let any = stripe.have.iter().flatten().next().cloned().unwrap_or_default();
            return Ok(Some(wanted.into_iter().map(|slot| (slot, any.clone())).collect()));
        }
        let code = self
            .operation
            .coordinator
            .code(self.head.coding.data, self.head.coding.parity)
            .map_err(ReadError::Failed)?;
        let mut blocks = Blocks::with_capacity(wanted.len());
        for slot in wanted {
            if let Some(Some(bytes)) = stripe.have.get(usize::from(slot)) {
                blocks.push((slot, bytes.clone()));
                continue;
            }
            let is_narrow = usize::from(self.head.coding.data) < self.operation.quorum.data();
            let skipped = if is_narrow { SlotMask::MAX } else { self.skipped_slot() };
            let is_planned = skipped & !stripe.asked & !stripe.damaged & bit(slot) != 0;
            self.operation
                .caller()
                .count_degraded(|reads| reads.reconstructed_blocks += u64::from(!is_planned));
            // Reconstruction writes every byte.
            let length = self.geometry.block_span(stripe.index) as usize;
            let mut bytes = AlignedBuffer::with_stale_capacity(length);
            bytes.set_len(length);
            if let Err(error) = code.rebuild(&present, slot, bytes.as_mut_slice()) {
                let text = format!("rebuild of slot {slot} from {needed} blocks: {error:?}");
                return Err(ReadError::Failed(self.operation.unavailable(&text)));
            }
            bytes.set_len(self.geometry.block_length(usize::from(slot), stripe.index) as usize);
            blocks.push((slot, bytes.freeze()));
        }
        Ok(Some(blocks))
    }

    fn failed(&self, stripe: &Stripe, needed: usize) -> ReadError {
        if stripe.gone {
            return ReadError::Vanished;
        }
        let had = stripe.have.iter().flatten().count();
        let text = format!("read of stripe {}: {had} of the {needed} intact blocks needed", stripe.index);
        ReadError::Failed(self.operation.unavailable(&text))
    }
}
