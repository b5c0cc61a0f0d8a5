//! Staged bytes: a bulk shard before its record. Written in place at once, invisible until accepted, in memory only: a restart simply never
//! marks their space as used.

use crate::device::io::DriveIo;
use crate::format::{block_count, pieces, round_to_page};
use crate::mutation::{Mutation, is_on};
use crate::protocol::{StagePart, WriteId};
use crate::space::ExtentSet;
use crate::volume::extent_io::{aligned, cut_writes};
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_io::{Durability, Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, VecDeque};
use std::io;
use std::rc::Rc;
use std::time::Duration;

/// Staged bytes that were neither accepted nor unstaged, and to which nothing was added for this long: their writer is gone. A body that
/// still comes brings a stripe more often than that.
const STAGED_LIFETIME: Duration = Duration::from_secs(15 * 60);
/// A part that arrives within this time after its shard was unstaged was overtaken by the unstage.
const UNSTAGED_MEMORY: Duration = Duration::from_secs(10);
/// This many unstaged shards are recorded.
const MAX_UNSTAGED: usize = 4096;
/// Overhead per shard: table slot, extents.
const SHARD_OVERHEAD_BYTES: usize = 256;

/// One block of a staged shard.
#[derive(Clone, Copy, Default)]
struct StagedBlock {
    checksum: u64,
    /// 0: not written yet.
    bytes: u32,
}

/// A shard on its way in.
pub(crate) struct Staged {
    pub extents: Rc<ExtentSet>,
    block_shift: u8,
    /// 0: not known.
    shard_length: Cell<u64>,
    /// When the last part came.
    touched: Cell<Instant>,
    blocks: RefCell<Vec<StagedBlock>>,
    writes_in_flight: Cell<u32>,
    /// Writes begun, and how many of them the last flush made durable.
    writes: Cell<u64>,
    flushed_writes: Cell<u64>,
    /// What the medium had counted before the first of them.
    failed_flushes: u64,
    poisoned: Cell<bool>,
}

/// A staged shard of which every byte was written.
pub(crate) struct CompleteShard {
    pub length: u64,
    /// 8 little-endian bytes a block.
    pub checksums: Bytes,
}

impl Staged {
    /// A shard of which nothing was written; `failed_flushes`: as the device counts them now.
    pub fn new(extents: Rc<ExtentSet>, first: &StagePart, now: Instant, failed_flushes: u64) -> Staged {
        Staged {
            extents,
            block_shift: first.block_shift,
            shard_length: Cell::new(first.shard_length),
            touched: Cell::new(now),
            blocks: RefCell::default(),
            writes_in_flight: Cell::new(0),
            writes: Cell::new(0),
            flushed_writes: Cell::new(0),
            failed_flushes,
            poisoned: Cell::new(false),
        }
    }
    /// Whether a part of these blocks can be added: they are as large as those before, all of which could be written.
    pub fn takes(&self, part: &StagePart) -> bool {
        self.block_shift == part.block_shift && !self.poisoned.get()
    }
    /// Bytes of a block, as a power of two.
    pub fn block_shift(&self) -> u8 {
        self.block_shift
    }
    /// Another part comes.
    pub fn touch(&self, part: &StagePart, now: Instant) {
        self.touched.set(now);
        self.shard_length.set(self.shard_length.get().max(part.shard_length));
    }
    /// Writes begun so far.
    pub fn writes(&self) -> u64 {
        self.writes.get()
    }
    /// What the device had counted before the first of them.
    pub fn failed_flushes(&self) -> u64 {
        self.failed_flushes
    }
    /// A flush that began after this many writes has ended.
    pub fn note_flush(&self, writes: u64, succeeded: bool) {
        if succeeded {
            self.flushed_writes.set(writes);
        } else {
            self.poisoned.set(true);
        }
    }
    /// Writes a part to the space that is held for it.
    pub async fn write(self: &Rc<Staged>, runtime: &Runtime, io: &Rc<DriveIo>, part: StagePart) -> io::Result<()> {
        let first = (part.offset >> part.block_shift) as usize;
        let blocks = part.chunk.blocks.iter().map(|block| StagedBlock {
            checksum: block.checksum,
            bytes: block.bytes.len() as u32,
        });
        let blocks: Vec<StagedBlock> = blocks.collect();
        let granule = io.geometry().granule_bytes;
        let length = round_to_page(part.chunk.len()) as u64;
        let targets = pieces(&self.extents.to_vec(), granule, part.offset, length);
        let buffers = part.chunk.blocks.into_iter().flat_map(|block| aligned(block.bytes)).collect();
        self.writes_in_flight.set(self.writes_in_flight.get() + 1);
        self.writes.set(self.writes.get() + 1);
        let (done, wait) = oneshot::channel();
        let (io, staged) = (io.clone(), self.clone());
        // A separate task: if the caller is canceled, the space must stay allocated until the device is done with it.
        runtime.spawn(async move {
            let result = write_pieces(&io, targets, buffers).await;
            staged.writes_in_flight.set(staged.writes_in_flight.get() - 1);
            match &result {
                Ok(()) => {
                    let mut held = staged.blocks.borrow_mut();
                    if held.len() < first + blocks.len() {
                        held.resize(first + blocks.len(), StagedBlock::default());
                    }
                    held[first..first + blocks.len()].copy_from_slice(&blocks);
                }
                Err(_) => staged.poisoned.set(true),
            }
            done.send(result).ok();
        });
        wait.await.unwrap_or_else(|_| Err(io::Error::other("the write was abandoned")))
    }
    /// Whether all that was written of it is durable.
    pub fn is_flushed(&self) -> bool {
        self.flushed_writes.get() == self.writes.get()
    }
    /// The shard, if all its blocks were written and its length (where not given: the one that its parts announced) and block size are
    /// those.
    pub fn complete(&self, length: Option<u64>, block_shift: u8) -> Option<CompleteShard> {
        let blocks = self.blocks.borrow();
        let held: u64 = blocks.iter().map(|block| u64::from(block.bytes)).sum();
        let announced = if is_on(Mutation::HeldFromStage) {
            held
        } else {
            self.shard_length.get()
        };
        let length = length.unwrap_or(announced);
        let (last, whole) = blocks.split_last()?;
        let gapless = whole.iter().all(|block| u64::from(block.bytes) == 1 << self.block_shift) && last.bytes > 0;
        let settled = self.writes_in_flight.get() == 0 && !self.poisoned.get();
        let fits = held == length && block_shift == self.block_shift && block_count(length, block_shift) == blocks.len() as u64;
        let checksums = || {
            blocks
                .iter()
                .flat_map(|block| block.checksum.to_le_bytes())
                .collect::<Vec<u8>>()
                .into()
        };
        (gapless && settled && fits).then(|| CompleteShard {
            length,
            checksums: checksums(),
        })
    }
}

/// Staged shards by write id.
#[derive(Default)]
pub(crate) struct StagedShards {
    shards: HashMap<WriteId, Rc<Staged>>,
    /// Shards that their writers gave up recently, oldest first.
    unstaged: VecDeque<(Instant, WriteId)>,
}

impl StagedShards {
    /// A shard.
    pub fn get(&self, write_id: WriteId) -> Option<Rc<Staged>> {
        self.shards.get(&write_id).cloned()
    }
    /// A shard that begins.
    pub fn insert(&mut self, write_id: WriteId, staged: Rc<Staged>) {
        self.shards.insert(write_id, staged);
    }
    /// Forgets a shard; its space goes back unless a record took it over.
    pub fn remove(&mut self, write_id: WriteId) {
        self.shards.remove(&write_id);
    }
    /// Forgets a shard whose writer gave it up, and its parts that are still on the way.
    pub fn unstage(&mut self, write_id: WriteId, now: Instant) {
        self.remove(write_id);
        let past = |since: Instant| now.0.saturating_sub(since.0) >= UNSTAGED_MEMORY.as_nanos() as u64;
        while self.unstaged.len() >= MAX_UNSTAGED || self.unstaged.front().is_some_and(|(since, _)| past(*since)) {
            self.unstaged.pop_front();
        }
        self.unstaged.push_back((now, write_id));
    }
    /// Forgets that a shard was unstaged.
    pub fn allow(&mut self, write_id: WriteId) {
        self.unstaged.retain(|(_, id)| *id != write_id);
    }
    /// Whether a shard was given up just now.
    pub fn was_unstaged(&self, write_id: WriteId, now: Instant) -> bool {
        let recent = |since: Instant| now.0.saturating_sub(since.0) < UNSTAGED_MEMORY.as_nanos() as u64;
        self.unstaged.iter().any(|(since, id)| *id == write_id && recent(*since))
    }
    /// Memory of what is known of them; their bytes are on the device.
    pub fn memory_bytes(&self) -> usize {
        let blocks = self
            .shards
            .values()
            .map(|staged| staged.blocks.borrow().capacity() * size_of::<StagedBlock>());
        blocks.sum::<usize>() + self.unstaged.capacity() * size_of::<(Instant, WriteId)>() + self.shards.len() * SHARD_OVERHEAD_BYTES
    }
    /// Forgets shards whose writer is gone.
    pub fn expire(&mut self, now: Instant) {
        let lifetime = STAGED_LIFETIME.as_nanos() as u64;
        self.shards
            .retain(|_, staged| now.0.saturating_sub(staged.touched.get().0) < lifetime);
    }
}

async fn write_pieces(io: &DriveIo, targets: Vec<(u32, u32, u64)>, buffers: Vec<Bytes>) -> io::Result<()> {
    let writes = cut_writes(targets, buffers).map(|(place, buffers)| io.write(place, buffers, Durability::None));
    // All writes must end before the space is freed: one still in flight would corrupt its next user's data.
    let results = futures_util::future::join_all(writes).await;
    results.into_iter().try_for_each(|result| result.map(drop))
}
