//! One version and the slots that hold it: reads byte ranges of its payload.

use crate::body::stripe::{Geometry, geometry_of, shards_needed};
use crate::error::StoreError;
use crate::metadata::lost::LostRanges;
use crate::read::plan::Goal;
use crate::read::round::{Requests, Round, Weight};
use crate::read::slices::Slices;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, mask_of};
use crate::set::slot_order::{SlotOrder, likeliest_first, substitution};
use bytes::Bytes;
use openlake_drive::{Head, Request, ShardBytes};
use std::ops::Range;
use std::rc::Rc;

/// The version that an operation decided on.
#[derive(Clone, Debug)]
pub(crate) struct Located {
    pub head: Head,
    /// Slots known to hold its bytes.
    pub holders: SlotMask,
    /// Slots that were not asked, or were late. They probably hold its bytes too.
    pub unheard: SlotMask,
    /// Blocks that came with the head.
    pub shards: Vec<(u8, ShardBytes)>,
    /// Of a short range. All slots that have not failed then count as holders, because only a few were asked.
    pub slices: Option<Slices>,
}

impl Located {
    /// A version of which no blocks have been read yet.
    pub fn new(head: Head, holders: SlotMask) -> Located {
        let (shards, slices) = (Vec::new(), None);
        Located {
            head,
            holders,
            unheard: 0,
            shards,
            slices,
        }
    }
    pub fn for_slices(operation: &Operation, head: Head, slices: Slices) -> Located {
        let holders = operation.all_slots() & !slices.unusable;
        Located {
            slices: Some(slices),
            ..Located::new(head, holders)
        }
    }
    /// Drops the bytes that came with the head.
    pub fn release_bytes(&mut self) {
        self.shards.clear();
        self.slices = self.slices.take().map(|_| Slices::default());
    }
}

/// Reads blocks of one version.
pub(crate) struct Version {
    pub operation: Rc<Operation>,
    pub head: Head,
    pub geometry: Geometry,
    /// Slots known to hold its bytes.
    pub holders: SlotMask,
    pub unheard: SlotMask,
    /// Blocks that came along with the head.
    pub shards: Vec<(u8, ShardBytes)>,
    slices: Option<Slices>,
    /// Slots whose slices have failed, were late or were damaged.
    unusable: SlotMask,
    /// For healing: no client waits for the bytes. If a slot is slow because of healing itself, asking others too would only add load.
    pub unhurried: bool,
    /// What the mark of its head names.
    pub lost: LostRanges,
    /// The bytes go into a record with the same mark, so lost ones are read as zeros.
    is_copied: bool,
}

/// Why blocks cannot be read.
#[derive(Clone, Debug)]
pub(crate) enum ReadError {
    /// The version was overwritten and dropped. Start again, if nothing was sent to the client yet.
    Vanished,
    Failed(StoreError),
}

impl Version {
    pub fn new(operation: &Rc<Operation>, located: Located) -> Version {
        let Located {
            head,
            holders,
            unheard,
            mut shards,
            slices,
        } = located;
        shards.retain(|(_, shard)| shard.write_id == head.write_id);
        let geometry = geometry_of(head.coding, head.payload_size);
        Version {
            operation: operation.clone(),
            lost: LostRanges::of(&head.metadata),
            is_copied: false,
            head,
            geometry,
            holders,
            unheard,
            shards,
            slices,
            unusable: 0,
            unhurried: false,
        }
    }

    /// The same for a copy whose record gets the mark of `located`.
    pub fn for_copy(operation: &Rc<Operation>, located: Located) -> Version {
        Version {
            is_copied: true,
            ..Version::new(operation, located)
        }
    }

    /// Refuses a range that has lost bytes. An empty one counts as a byte, because a record of which all is lost has no payload.
    pub fn check_not_lost(&self, first: u64, length: u64) -> Result<(), ReadError> {
        if self.is_copied || !self.lost.overlaps(&(first..first.saturating_add(length.max(1)))) {
            return Ok(());
        }
        let text = "read: the version is unrecoverable: too few intact shards were left of these bytes";
        Err(ReadError::Failed(StoreError::Unavailable(text.to_owned())))
    }

    /// The data slot that was not asked because a parity shard replaces it. It probably holds the version too.
    pub fn skipped_slot(&self) -> SlotMask {
        let used = substitution(&self.operation).filter(|chosen| self.holders & bit(chosen.parity) != 0);
        used.map_or(0, |chosen| bit(chosen.data)) & !self.holders & !self.unusable
    }

    /// A round for the blocks of `wanted` in some stripes. `holders` are asked for their own, and the blocks of `have` are here already.
    pub(super) fn round(&self, wanted: SlotMask, holders: SlotMask, have: SlotMask, stripes: u64) -> Round {
        let slots = 0..self.geometry.slots() as u8;
        let is_likely = |slot: &u8| wanted & holders & !have & bit(*slot) != 0 && !self.operation.avoids(*slot);
        let goal = Goal::Blocks {
            wanted,
            likely: mask_of(slots.clone().filter(is_likely)),
            needed: shards_needed(&self.head),
        };
        let mut round = Round::continuing(&self.operation, goal, Weight::Blocks(stripes), (mask_of(slots), have));
        if self.unhurried {
            round.set_hedge_delay(self.operation.coordinator.deadline / 8);
        }
        round
    }

    pub(super) fn order(&self) -> SlotOrder {
        likeliest_first(&self.operation, 0..self.geometry.slots() as u8, self.holders)
    }

    pub(super) fn ask_for_blocks(&self, requests: &mut Requests, slot: u8, stripes: Range<u64>) {
        let request = Request::Blocks {
            key: self.operation.key.clone(),
            write_id: self.head.write_id,
            first: u32::try_from(stripes.start).unwrap_or(u32::MAX),
            count: u32::try_from(stripes.end - stripes.start).unwrap_or(u32::MAX),
        };
        let bytes = stripes.map(|index| self.geometry.block_length(usize::from(slot), index)).sum();
        requests.send(slot, request, bytes);
    }

    /// Whether so many bytes are read as slices. The chunks of an encrypted range can reach beyond a stripe.
    pub fn takes_slices(&self, length: u64) -> bool {
        self.slices.is_some() && length <= self.geometry.stripe() + 2 * self.geometry.block()
    }

    /// The same as [`Version::read`], without the rest of the blocks. `None`: use that, which then does without the slots that have failed.
    pub async fn read_slices(&mut self, bytes: Range<u64>) -> Option<Vec<Bytes>> {
        let mut slices = self.slices.take()?;
        let pieces = slices.read(&self.operation, &self.head, bytes).await;
        self.holders &= !slices.unusable;
        self.unusable = slices.unusable;
        pieces
    }

    /// Payload bytes `first..first + length`. If that is more than a stripe, each drive gets one request for all its blocks.
    pub async fn read(&self, first: u64, length: u64) -> Result<Vec<Bytes>, ReadError> {
        self.check_not_lost(first, length)?;
        let (stripe, end) = (self.geometry.stripe(), first + length);
        let stripes = first / stripe..end.div_ceil(stripe);
        let ahead = if stripes.end - stripes.start > 1 && !self.head.coding.replicated {
            let wanted = stripes.clone().fold(0, |mask, index| mask | self.slots_with(index, &(first..end)));
            Box::pin(self.fetch(stripes.clone(), wanted)).await
        } else {
            Vec::new()
        };
        let mut pieces = Vec::new();
        for index in stripes {
            let (from, to) = (first.max(index * stripe), end.min((index + 1).saturating_mul(stripe)));
            if self.lost.covers(&(from..to)) {
                pieces.push(Bytes::from(vec![0; (to - from) as usize]));
                continue;
            }
            self.read_stripe(index, from - index * stripe, to - from, &ahead, &mut pieces)
                .await?;
        }
        Ok(pieces)
    }

    /// The data slots whose blocks of a stripe have some of these payload bytes. The range must overlap the stripe.
    pub fn slots_with(&self, index: u64, bytes: &Range<u64>) -> SlotMask {
        let start = index * self.geometry.stripe();
        let (from, to) = (bytes.start.max(start), bytes.end.min(start.saturating_add(self.geometry.stripe())));
        let slots = self.geometry.blocks_of_range(index, from - start, to - from);
        slots.fold(0, |mask, slot| mask | bit(slot as u8))
    }

    /// Appends the same of one stripe to `pieces`. `ahead`: blocks that were read already.
    async fn read_stripe(
        &self,
        index: u64,
        first: u64,
        length: u64,
        ahead: &[(u8, ShardBytes)],
        pieces: &mut Vec<Bytes>,
    ) -> Result<(), ReadError> {
        let start = index * self.geometry.stripe() + first;
        let mask = self.slots_with(index, &(start..start + length));
        let blocks = self.blocks_with(index, mask, ahead).await?;
        let span = self.geometry.block_span(index);
        pieces.reserve(blocks.len());
        for (slot, block) in blocks {
            let start = u64::from(slot) * span;
            let from = first.saturating_sub(start).min(block.len() as u64) as usize;
            let to = (first + length).saturating_sub(start).min(block.len() as u64) as usize;
            if from < to {
                pieces.push(block.slice(from..to));
            }
        }
        Ok(())
    }
}
