//! Direct delivery: the nodes that store an object's blocks write them into the client's memory, so that they cross the network once.
//!
//! This node writes its own blocks, and those that their holders do not deliver. The caller must not respond until all
//! writes have ended: [`ClientRegion::close`].

use crate::body::stripe::{BLOCK_SHIFT, INLINE_BYTES};
use crate::error::StoreError;
use crate::read::moved_version::{self, FoundAgain};
use crate::read::retry::with_retries;
use crate::read::stripe_blocks::Blocks;
use crate::read::version::{ReadError, Version};
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::set::timed_call::TimedCall;
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, join, join_all, try_join_all};
use openlake_checksum::{combine, crc64};
use openlake_drive::{Request, ShardBytes};
use openlake_fabric::FabricError;
use openlake_peer::{BlockPlace, ClientRegion, DataPath, DeliveredBlock, Holders};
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

/// The delivery of a range, with one call to each holder.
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

    /// Counts bytes for a client's region by the path that they take.
    pub fn count_delivery(&self, path: DataPath, bytes: u64) {
        if let Some(mesh) = self.operation.coordinator.slots.mesh() {
            mesh.count(path, bytes);
        }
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
        let mut asked = Vec::new();
        let mut relayed: SlotMask = 0;
        for slot in (0..version.head.coding.data).filter(|slot| !self.stripes_of(bit(*slot)).is_empty()) {
            match self.path_without_holder(slot) {
                None => asked.push(slot),
                Some(path) => {
                    self.count(slot, path);
                    relayed |= bit(slot);
                }
            }
        }
        let replaceable = usize::from(version.head.coding.parity.max(1));
        let holders = Holders::new(operation.coordinator.runtime.now(), asked.len(), replaceable);
        // An error cancels nothing: a holder that is abandoned with a lease would delay the response until it expires.
        let deliveries = join_all(asked.into_iter().map(|slot| self.write_slot(slot, &holders)));
        let (delivered, written) = join(deliveries, self.relay(relayed)).await;
        let mut written = written?;
        for blocks in delivered {
            written.extend(blocks?);
        }
        Ok(written)
    }

    /// Why this node writes the blocks of a slot itself, if it does. A slot that was merely late when the version was located is asked.
    fn path_without_holder(&self, slot: u8) -> Option<DataPath> {
        let operation = &self.version.operation;
        let (id, coordinator) = (operation.slot_id(slot), &operation.coordinator);
        let is_local = operation
            .set()
            .slots
            .get(usize::from(slot))
            .is_some_and(|place| place.node == coordinator.node);
        if operation.avoids(slot) || !coordinator.slots.is_reachable(id) {
            Some(DataPath::HolderUnavailable)
        } else if is_local {
            Some(DataPath::Holder)
        } else if self
            .client
            .blocks_per_lease(self.version.geometry.block_span(self.stripes_of(bit(slot)).start))
            == 0
        {
            Some(DataPath::ClientCredit)
        } else {
            self.client.has_declined(id).then_some(DataPath::HolderDeclined)
        }
    }

    fn count(&self, slot: u8, path: DataPath) {
        let parts = self.stripes_of(bit(slot)).map(|index| self.clip(&self.block(slot, index)));
        self.version.count_delivery(path, parts.map(|part| part.end - part.start).sum());
    }

    /// Has the slot's node write its blocks, or else writes them from here.
    async fn write_slot(&self, slot: u8, holders: &Holders) -> Result<Written, ReadError> {
        if let Some(written) = self.ask_holder(slot, holders).await {
            self.count(slot, DataPath::Holder);
            return Ok(written);
        }
        self.count(slot, DataPath::HolderDeclined);
        self.client.note_declined(self.version.operation.slot_id(slot));
        self.relay(bit(slot)).await
    }

    async fn ask_holder(&self, slot: u8, holders: &Holders) -> Option<Written> {
        let (operation, stripes) = (&self.version.operation, self.stripes_of(bit(slot)));
        let request = Request::Blocks {
            key: operation.key.clone(),
            write_id: self.version.head.write_id,
            first: u32::try_from(stripes.start).ok()?,
            count: u32::try_from(stripes.end - stripes.start).ok()?,
        };
        let place = |index| {
            let block = self.block(slot, index);
            let wanted = self.clip(&block);
            let place = BlockPlace {
                offset: self.in_region(wanted.start),
                part: (wanted != block).then(|| ((wanted.start - block.start) as u32, (wanted.end - wanted.start) as u32)),
            };
            (wanted, place)
        };
        let (wanted, places): (Vec<Range<u64>>, Vec<BlockPlace>) = stripes.map(place).unzip();
        let (mesh, id, fence) = (
            operation.coordinator.slots.mesh()?,
            operation.slot_id(slot),
            operation.caller().fence(),
        );
        operation.caller().count_call(&request);
        let timed = operation.caller().time_call(slot, &request);
        let blocks = mesh.deliver(id, fence, request, (&self.client, places), holders).await?;
        timed.into_iter().for_each(TimedCall::end_delivered);
        let lengths = blocks.iter().map(|block| u64::from(block.length));
        let is_complete = lengths.eq(wanted.iter().map(|part| part.end - part.start));
        is_complete.then(|| wanted.iter().map(|part| part.start).zip(blocks).collect())
    }

    /// Reads or reconstructs the blocks of these slots, and writes them. Without memory to spare it takes one stripe at a time.
    async fn relay(&self, slots: SlotMask) -> Result<Written, ReadError> {
        let (version, stripes) = (&self.version, self.stripes_of(slots));
        let mut written = Written::new();
        if slots == 0 {
            return Ok(written);
        }
        let all = stripes.end - stripes.start;
        let bytes = count(slots) * (all * version.geometry.block()) as usize;
        let hold = version.operation.coordinator.body_budget.take_span(version.operation.user(), bytes);
        let step = if hold.is_some() { all } else { 1 };
        for first in stripes.step_by(step as usize) {
            if self.client.has_ended() {
                return Err(not_written(FabricError("the transfer has ended".to_owned())));
            }
            // Waiting for the client's credit may have taken longer than a request may.
            version.operation.deadline.restart();
            let wanted = (first..first + step).fold(0, |mask, index| mask | self.slots_of(index));
            let read = version.fetch(first..first + step, slots & wanted).await;
            let mut writes = Vec::new();
            for index in first..first + step {
                for (slot, bytes) in self.blocks(index, slots & self.slots_of(index), &read).await? {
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

    /// Waits for slots that stall, unless the transfer has ended or the version is to be looked for elsewhere.
    async fn blocks(&self, index: u64, wanted: SlotMask, ahead: &[(u8, ShardBytes)]) -> Result<Blocks, ReadError> {
        let is_final = |error: &ReadError| self.client.has_ended() || moved_version::may_be_elsewhere(&self.version, error);
        let read = async || match self.version.blocks_with(index, wanted, ahead).await {
            Err(error) if !is_final(&error) => Err(error),
            outcome => Ok(outcome),
        };
        with_retries(&self.version.operation, read).await?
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

    /// The stripes in which these slots have bytes of the delivery. Only its first and its last stripe can be missing.
    fn stripes_of(&self, slots: SlotMask) -> Range<u64> {
        let stripe = self.version.geometry.stripe();
        let (first, last) = (self.bytes.start / stripe, (self.bytes.end - 1) / stripe);
        let is_missing = |index| u64::from(self.slots_of(index) & slots == 0);
        first + is_missing(first)..last + 1 - is_missing(last)
    }

    /// The slots that have bytes of the delivery in a stripe.
    fn slots_of(&self, index: u64) -> SlotMask {
        self.version.slots_with(index, &self.bytes)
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
