//! Reading the bytes of a version: its blocks, each verified unless the caller does that. A damaged one is `None`.

use crate::collections::cache::{Cache, RecordKey};
use crate::device::io::DriveIo;
use crate::format::{PAGE_BYTES, Place, StoredRecord};
use crate::health::Health;
use crate::health::background_impact::Foreground;
use crate::mutation::{Mutation, is_on};
use crate::protocol::{Block, ShardBytes, Verifier};
use crate::repair::queue::RepairQueue;
use crate::versions::Entry;
use crate::volume::extent_io::{BULK_WORK_BYTES, Run, gather, read_runs};
use crate::volume::{DeviceParts, Volume};
use bytes::Bytes;
use openlake_checksum::crc64;
use openlake_io::Runtime;
use std::cell::RefCell;
use std::rc::Rc;

/// Longer tails enter the cache when they are read. Copying each one on write would cost more than the few that are read soon save.
const KEPT_ON_WRITE_BYTES: usize = 16 << 10;

/// Reads versions that were found in the index, from memory or the device.
pub(crate) struct ShardReader {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    volume: Rc<Volume>,
    salt: u64,
    /// Block checksums and inline payloads.
    cache: RefCell<Cache>,
    budget_bytes: u64,
    repairs: Rc<RepairQueue>,
}

impl ShardReader {
    /// Nothing is in memory yet. Damaged blocks are noted in `repairs`.
    pub fn new(device: DeviceParts, salt: u64, cache_bytes: u64, repairs: &Rc<RepairQueue>) -> ShardReader {
        ShardReader {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            salt,
            cache: RefCell::new(Cache::new(cache_bytes)),
            budget_bytes: cache_bytes,
            repairs: repairs.clone(),
        }
    }
    /// What the cache knows a record at `place` by, while a record lives there or a lease keeps it.
    fn cache_key(&self, place: Place) -> RecordKey {
        if is_on(Mutation::StaleGeneration) {
            return (u64::from(place.segment()), place.offset());
        }
        (self.volume.space().generation(place.segment()), place.offset())
    }
    /// Checksums and inline payload of a durable version, if they are in memory.
    pub fn cached_tail(&self, entry: &Entry) -> Option<Bytes> {
        let key = self.cache_key(entry.place()?);
        self.cache.borrow_mut().get(key)
    }
    /// All blocks of an inline version, if they are in memory and sound.
    pub fn cached_blocks(&self, entry: &Entry) -> Option<Vec<Option<Block>>> {
        let blocks = inline_blocks(entry, &self.cached_tail(entry)?);
        if blocks.iter().any(Option::is_none) {
            return None;
        }
        self.health.counters.cache_hits.add(1);
        Some(blocks)
    }
    /// Keeps the tail of a record that became durable in a segment of this generation.
    pub fn keep(&self, generation: u64, place: Place, tail: &[u8]) {
        let mut cache = self.cache.borrow_mut();
        if (1..=KEPT_ON_WRITE_BYTES).contains(&tail.len()) && cache.takes(tail.len()) {
            cache.insert((generation, place.offset()), Bytes::copy_from_slice(tail));
        }
    }
    /// Nothing of the record at `place` is needed.
    pub fn forget(&self, place: Place) {
        let key = self.cache_key(place);
        self.cache.borrow_mut().remove(key);
    }
    /// A record is stored elsewhere from now on.
    pub fn note_moved(&self, from: Place, to: Place) {
        let (from, to) = (self.cache_key(from), self.cache_key(to));
        self.cache.borrow_mut().rename(from, to);
    }
    /// The memory that the record cache shares with cache buckets.
    pub fn budget_bytes(&self) -> u64 {
        self.budget_bytes
    }
    /// Leaves `bytes` of the budget to cache buckets.
    pub fn lend_memory(&self, bytes: u64) {
        let limit_bytes = usize::try_from(self.budget_bytes.saturating_sub(bytes)).unwrap_or(usize::MAX);
        self.cache.borrow_mut().set_limit(limit_bytes);
    }
    /// Bytes that the cache may hold, and holds.
    pub fn cache_bytes(&self) -> (usize, usize) {
        let cache = self.cache.borrow();
        (cache.limit_bytes(), cache.held_bytes())
    }
    /// Blocks of a version's shard; damaged ones are noted, to be healed.
    pub async fn read_blocks(&self, entry: &Rc<Entry>, (first, count): (u32, u32), verifier: Verifier) -> ShardBytes {
        let all = entry.blocks() as u32;
        let (first, count) = match entry.extents {
            Some(_) => (first.min(all), count.min(all.saturating_sub(first))),
            None => (0, all),
        };
        let tail = if count > 0 { self.tail(entry).await } else { Some(Bytes::new()) };
        let blocks = match (tail, &entry.extents) {
            (Some(tail), Some(_)) => self.bulk_blocks(entry, &tail, (first, count), verifier).await,
            (Some(tail), None) => inline_blocks(entry, &tail),
            (None, _) => vec![None; count as usize],
        };
        let corrupt = blocks.iter().filter(|block| block.is_none()).count();
        if corrupt > 0 {
            self.health.counters.corrupt_blocks.add(corrupt as u64);
            self.repairs.note_damaged(&entry.key);
        }
        ShardBytes {
            write_id: entry.head.write_id,
            first,
            blocks,
        }
    }
    /// An inline shard of one block, if it is intact. It does not enter the cache: healing reads each shard once, and would evict what
    /// clients read.
    pub async fn inline_block(&self, entry: &Entry) -> Option<Block> {
        if entry.extents.is_some() || entry.blocks() != 1 {
            return None;
        }
        let tail = match self.cached_tail(entry) {
            Some(tail) => tail,
            None => self.read_tail(entry).await?,
        };
        inline_blocks(entry, &tail).pop()?
    }
    /// Checksums and inline payload of a record, from memory or the device.
    async fn tail(&self, entry: &Entry) -> Option<Bytes> {
        let place = entry.place()?;
        // Until the tail is in the cache: the key identifies this record only as long as the segment is not used again.
        let _lease = (!is_on(Mutation::LeaseIgnored)).then(|| self.volume.lease(place.segment()));
        let key = self.cache_key(place);
        if let Some(tail) = self.cache.borrow_mut().get(key) {
            self.health.counters.cache_hits.add(1);
            return Some(tail);
        }
        self.health.counters.cache_misses.add(1);
        let wait = self.health.impact.begin(self.runtime.now());
        let tail = self.read_tail(entry).await;
        self.health.impact.end(Foreground::Read, wait, self.runtime.now());
        let tail = tail?;
        if self.cache.borrow().takes(tail.len()) && intact(entry, &tail) {
            self.cache.borrow_mut().insert(key, Bytes::copy_from_slice(&tail));
        }
        Some(tail)
    }
    /// The same from the device; `None` when the record cannot be read or is damaged outside its payload.
    pub async fn read_tail(&self, entry: &Entry) -> Option<Bytes> {
        let place = entry.place()?;
        let _lease = (!is_on(Mutation::LeaseIgnored)).then(|| self.volume.lease(place.segment()));
        let start = place.offset() as usize / PAGE_BYTES * PAGE_BYTES;
        let end = (place.offset() as usize + entry.total as usize).next_multiple_of(PAGE_BYTES);
        let read = self.io.read(Place::new(place.segment(), start as u32), end - start).await;
        let pages = read.inspect_err(|_| self.health.counters.errors.add(1)).ok()?.freeze();
        let at = place.offset() as usize - start;
        let record = StoredRecord::decode(pages.get(at..)?, self.salt)?;
        let same = record.head.ballot == entry.head.ballot
            && record.head.write_id == entry.head.write_id
            && record.name == &entry.key.name[..]
            && record.tail_offset == entry.tail_offset as usize;
        let tail = at + entry.tail_offset as usize..at + entry.tail_offset as usize + entry.tail_bytes();
        same.then(|| pages.slice(tail))
    }
    async fn bulk_blocks(
        &self,
        entry: &Rc<Entry>,
        checksums: &Bytes,
        (first, count): (u32, u32),
        verifier: Verifier,
    ) -> Vec<Option<Block>> {
        if count == 0 {
            return Vec::new();
        }
        let shift = u32::from(entry.head.coding.block_shift);
        let bounds = |block: u32| (u64::from(block) << shift, (u64::from(block + 1) << shift).min(entry.shard_length));
        let (start, end) = (bounds(first).0, bounds(first + count - 1).1);
        let runs = self.runs(entry, start, end - start).await;
        let verified = verifier == Verifier::Drive;
        if verified && end - start > BULK_WORK_BYTES {
            self.runtime.bulk_turn().await;
        }
        let mut blocks = Vec::with_capacity(count as usize);
        for block in first..first + count {
            let (from, to) = bounds(block);
            let checksum = checksum_at(checksums, block as usize);
            let good = |bytes: Bytes| {
                let checksum = checksum?;
                (!verified || crc64(&bytes) == checksum).then_some(Block { bytes, checksum, verified })
            };
            let mut found = gather(&runs, from, to - from).and_then(good);
            if found.is_none() && count > 1 {
                // The read around it failed, perhaps not because of this block.
                found = gather(&self.runs(entry, from, to - from).await, from, to - from).and_then(good);
            }
            blocks.push(found);
        }
        blocks
    }
    /// Reads a range of a bulk shard, large pieces at once. The entry's extents cannot be reused meanwhile: the caller holds them.
    async fn runs(&self, entry: &Rc<Entry>, offset: u64, length: u64) -> Vec<Run> {
        let Some(extents) = &entry.extents else { return Vec::new() };
        read_runs(&self.io, &extents.to_vec(), offset, length).await
    }
}

fn checksum_at(checksums: &[u8], block: usize) -> Option<u64> {
    checksums.get(block * 8..)?.first_chunk().map(|bytes| u64::from_le_bytes(*bytes))
}

fn inline_parts<'tail>(entry: &Entry, tail: &'tail Bytes) -> impl Iterator<Item = (Bytes, Option<u64>)> + 'tail {
    let checksum_bytes = entry.checksum_bytes().min(tail.len());
    let payload = tail.slice(checksum_bytes..);
    let block = match entry.head.coding.block_shift {
        0 => payload.len().max(1),
        shift => 1_usize << shift,
    };
    let blocks = entry.blocks() as usize;
    (0..blocks).map(move |at| {
        let (from, to) = ((at * block).min(payload.len()), ((at + 1) * block).min(payload.len()));
        (payload.slice(from..to), checksum_at(&tail[..checksum_bytes], at))
    })
}

fn inline_blocks(entry: &Entry, tail: &Bytes) -> Vec<Option<Block>> {
    let verified = |(bytes, checksum): (Bytes, Option<u64>)| {
        let checksum = checksum?;
        (crc64(&bytes) == checksum).then_some(Block {
            bytes,
            checksum,
            verified: true,
        })
    };
    inline_parts(entry, tail).map(verified).collect()
}

/// Whether an inline payload may be kept in memory (checksums of bulk blocks were verified with their record).
fn intact(entry: &Entry, tail: &Bytes) -> bool {
    entry.extents.is_some() || inline_parts(entry, tail).all(|(bytes, checksum)| Some(crc64(&bytes)) == checksum)
}
