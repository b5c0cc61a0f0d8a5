//! Direct delivery: the nodes that store an object's blocks write them into the client's memory, so that they cross the network once.
//!
//! This node writes its own blocks, those that a range cuts, and those that their holders do not deliver. The caller must not respond until
//! all writes have ended: [`ClientRegion::close`].

use crate::body::stripe::{BLOCK_SHIFT, INLINE_BYTES};
use crate::error::StoreError;
use crate::read::moved_version::{self, FoundAgain};
use crate::read::version::{ReadError, Version};
use crate::set::slot_mask::{SlotMask, bit, count};
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, join, join_all, try_join_all};
use openlake_checksum::{combine, crc64};
use openlake_drive::{Request, ShardBytes};
use openlake_fabric::FabricError;
use openlake_peer::{BlockOffsets, ClientRegion, DeliveredBlock};
use std::ops::Range;
use std::rc::Rc;

/// Shorter ranges come with the head, which saves two round trips.
pub(crate) const MIN_DELIVERED_BYTES: u64 = 2 << BLOCK_SHIFT;

/// Some bytes of an object, in their order.
#[derive(Debug)]
pub enum Piece {
    /// To be written by the caller.
    Bytes(Bytes),
    /// Already in the client's memory region.
    There(DeliveredBlock),
}

impl Piece {
    pub fn length(&self) -> u64 {
        match self {
            Piece::Bytes(bytes) => bytes.len() as u64,
            Piece::There(block) => block.length.into(),
        }
    }

    /// CRC-64/NVME.
    pub fn checksum(&self) -> u64 {
        match self {
            Piece::Bytes(bytes) => crc64(bytes),
            Piece::There(block) => block.checksum,
        }
    }
}

/// Bytes that have arrived, with their offsets in the payload, in any order.
type Written = Vec<(u64, DeliveredBlock)>;

/// The delivery of full stripes, or of bytes within one stripe.
pub(crate) struct Delivery {
    pub version: Rc<Version>,
    pub moved: FoundAgain,
    pub client: Rc<ClientRegion>,
    /// Offsets in the payload.
    pub bytes: Range<u64>,
    /// Where the first of them belongs in the client's region.
    pub at: u64,
}

impl Version {
    /// Whether a range of this length is worth leaving entirely to the holders of its blocks.
    pub fn is_deliverable(&self, length: u64) -> bool {
        let has_large_shards = !self.head.coding.replicated && self.geometry.shard_length(0) > INLINE_BYTES as u64;
        length >= MIN_DELIVERED_BYTES && has_large_shards && self.lost.is_empty()
    }
}

impl Delivery {
    /// Puts the bytes into the client's region. Returns their length, and their checksum as combined from those of the blocks.
    pub async fn run(self) -> Result<DeliveredBlock, ReadError> {
        let mut written = match self.write_blocks().await {
            Err(error) if moved_version::may_be_elsewhere(&self.version, &error) => self.write_moved().await?,
            written => written?,
        };
        written.sort_unstable_by_key(|(start, _)| *start);
        let nothing = DeliveredBlock { length: 0, checksum: 0 };
        Ok(written.iter().fold(nothing, |all, (_, block)| DeliveredBlock {
            length: all.length + block.length,
            checksum: combine(all.checksum, block.checksum, block.length.into()),
        }))
    }

    async fn write_blocks(&self) -> Result<Written, ReadError> {
        let (version, operation) = (&self.version, &self.version.operation);
        let holders = version.holders | version.skipped_slot();
        let mut asked = Vec::new();
        let mut relayed: SlotMask = 0;
        for slot in 0..version.head.coding.data {
            let block = self.block(slot, self.stripes().start);
            let (wanted, id) = (self.clip(&block), operation.slot_id(slot));
            if wanted.is_empty() {
                continue;
            }
            let is_available = holders & bit(slot) != 0 && !operation.coordinator.slot_health.is_down(id) && !self.client.has_declined(id);
            if is_available && wanted == block && self.client.blocks_per_lease(block.end - block.start) > 0 {
                asked.push(slot);
            } else {
                relayed |= bit(slot);
            }
        }
        // An error cancels nothing: a holder that is abandoned with a lease would delay the response until it expires.
        let deliveries = join_all(asked.into_iter().map(|slot| self.write_slot(slot)));
        let (delivered, written) = join(deliveries, self.relay(relayed)).await;
        let mut written = written?;
        for blocks in delivered {
            written.extend(blocks?);
        }
        Ok(written)
    }

    /// Has the slot's node write its blocks, or else writes them from here.
    async fn write_slot(&self, slot: u8) -> Result<Written, ReadError> {
        if let Some(written) = self.ask_holder(slot).await {
            return Ok(written);
        }
        self.client.note_declined(self.version.operation.slot_id(slot));
        self.relay(bit(slot)).await
    }

    async fn ask_holder(&self, slot: u8) -> Option<Written> {
        let (version, stripes) = (&self.version, self.stripes());
        let count = stripes.end - stripes.start;
        let request = Request::Blocks {
            key: version.operation.key.clone(),
            write_id: version.head.write_id,
            first: u32::try_from(stripes.start).ok()?,
            count: u32::try_from(count).ok()?,
        };
        let first = self.block(slot, stripes.start);
        let place = BlockOffsets {
            first: self.in_region(first.start),
            stride: version.geometry.stripe(),
        };
        let blocks = version.operation.deliver(slot, request, &self.client, place).await?;
        let is_complete = blocks.len() as u64 == count && blocks.iter().all(|block| u64::from(block.length) == first.end - first.start);
        is_complete.then(|| stripes.map(|index| self.block(slot, index).start).zip(blocks).collect())
    }

    /// Reads or reconstructs the blocks of these slots, and writes them. Without memory to spare it takes one stripe at a time.
    async fn relay(&self, slots: SlotMask) -> Result<Written, ReadError> {
        let (version, stripes) = (&self.version, self.stripes());
        let mut written = Written::new();
        if slots == 0 {
            return Ok(written);
        }
        let all = stripes.end - stripes.start;
        let bytes = count(slots) * (all * version.geometry.block()) as usize;
        let hold = version.operation.coordinator.body_budget.take(bytes);
        let step = if hold.is_some() { all } else { 1 };
        for first in stripes.step_by(step as usize) {
            if self.client.has_ended() {
                return Err(not_written(FabricError("the transfer has ended".to_owned())));
            }
            // Waiting for the client's credit may have taken longer than a request may.
            version.operation.deadline.restart();
            let read = version.fetch(first..first + step, slots).await;
            let mut writes = Vec::new();
            for index in first..first + step {
                for (slot, bytes) in version.blocks_with(index, slots, &read).await? {
                    let block = self.block(slot, index);
                    let wanted = self.clip(&block);
                    let bytes = bytes.slice((wanted.start - block.start) as usize..(wanted.end - block.start) as usize);
                    let checksum = stored_checksum(&read, &bytes).unwrap_or_else(|| crc64(&bytes));
                    writes.push(self.write(wanted.start, bytes, checksum, &mut written));
                }
            }
            try_join_all(writes).await.map_err(not_written)?;
        }
        Ok(written)
    }

    /// Writes the bytes of a version that has become noncurrent or changed sets since the read began. Every holder has responded or
    /// timed out by now, and a late one would write the same bytes to the same place.
    async fn write_moved(&self) -> Result<Written, ReadError> {
        let (mut start, length) = (self.bytes.start, self.bytes.end - self.bytes.start);
        self.version.operation.deadline.restart();
        let (mut written, mut writes) = (Written::new(), Vec::new());
        for bytes in moved_version::read(&self.version, &self.moved, start, length).await? {
            let (next, checksum) = (start + bytes.len() as u64, crc64(&bytes));
            writes.push(self.write(start, bytes, checksum, &mut written));
            start = next;
        }
        try_join_all(writes).await.map_err(not_written)?;
        Ok(written)
    }

    /// Starts to write the bytes at offset `start` of the payload.
    fn write(&self, start: u64, bytes: Bytes, checksum: u64, written: &mut Written) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        let length = bytes.len() as u32;
        written.push((start, DeliveredBlock { length, checksum }));
        self.client.write(self.in_region(start), bytes)
    }

    fn stripes(&self) -> Range<u64> {
        let stripe = self.version.geometry.stripe();
        self.bytes.start / stripe..self.bytes.end.div_ceil(stripe)
    }

    /// The offsets of a data block in the payload.
    fn block(&self, slot: u8, index: u64) -> Range<u64> {
        let geometry = &self.version.geometry;
        let start = index * geometry.stripe() + u64::from(slot) * geometry.block_span(index);
        start..start + geometry.block_length(usize::from(slot), index)
    }

    /// The part of a block that belongs to this delivery.
    fn clip(&self, block: &Range<u64>) -> Range<u64> {
        block.start.max(self.bytes.start)..block.end.min(self.bytes.end)
    }

    fn in_region(&self, offset: u64) -> u64 {
        self.at + (offset - self.bytes.start)
    }
}

/// The checksum that a drive returned for exactly this memory. A block that was cut or reconstructed has none.
fn stored_checksum(read: &[(u8, ShardBytes)], bytes: &[u8]) -> Option<u64> {
    let mut blocks = read.iter().flat_map(|(_, shard)| shard.blocks.iter().flatten());
    blocks
        .find(|block| std::ptr::eq(&block.bytes[..], bytes))
        .map(|block| block.checksum)
}

fn not_written(error: FabricError) -> ReadError {
    ReadError::Failed(StoreError::Unavailable(format!("write to the client's memory region: {error}")))
}
