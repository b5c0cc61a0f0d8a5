//! The index of an open drive: loads rows, records read failures, and signals when changed rows must be written.
//!
//! Decisions are made in memory alone, in one step; the caller loads the row first.

use crate::device::io::DriveIo;
use crate::health::Health;
use crate::index::block::{Block, RunSeed};
use crate::index::checkpoint_due::CheckpointDue;
use crate::index::filter::KeyHash;
use crate::index::resident::Index;
use crate::index::row_codec::decode_row;
use crate::index::run::{Run, RunError};
use crate::index::run_encoder::RunEncoder;
use crate::index::run_key::encode_key;
use crate::index::run_writer::RunWriter;
use crate::index::shape::{RunShape, RunSize, SHAPES};
use crate::protocol::{Answer, Key};
use crate::volume::{DeviceParts, Volume};
use bytes::Bytes;
use openlake_io::{Notify, Runtime};
use std::cell::{Cell, Ref, RefCell, RefMut};
use std::rc::Rc;

/// Index, and the runs that hold what is not in memory.
pub(crate) struct OpenIndex {
    pub(super) runtime: Runtime,
    io: Rc<DriveIo>,
    pub(super) health: Rc<Health>,
    volume: Rc<Volume>,
    salt: u64,
    index: RefCell<Index>,
    /// Bytes of the runs.
    runs_bytes: Cell<u64>,
    /// A part is lost: the index has to be rebuilt from the log.
    is_damaged: Cell<bool>,
    /// A root records that.
    is_damage_reported: Cell<bool>,
    pub due: CheckpointDue,
    /// Wakes the merges.
    pub runs_changed: Notify,
    /// Rows were written out, or never will be.
    pub memory_changed: Notify,
}

impl OpenIndex {
    /// An empty index.
    pub fn new(device: DeviceParts, salt: u64, index: Index, due: CheckpointDue) -> OpenIndex {
        OpenIndex {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            salt,
            index: RefCell::new(index),
            runs_bytes: Cell::new(0),
            is_damaged: Cell::new(false),
            is_damage_reported: Cell::new(false),
            due,
            runs_changed: Notify::default(),
            memory_changed: Notify::default(),
        }
    }
    /// The index as it is.
    pub fn borrow(&self) -> Ref<'_, Index> {
        self.index.borrow()
    }
    /// The same, to be changed.
    pub fn borrow_mut(&self) -> RefMut<'_, Index> {
        self.index.borrow_mut()
    }
    /// Back to knowing nothing.
    pub fn forget(&self) {
        self.is_damaged.set(false);
        let limit_bytes = self.borrow().limit_bytes() as u64;
        drop(self.index.replace(Index::new(limit_bytes)));
    }
    /// Makes the index in memory answer for `key`: afterwards, until the next await, `index.get(key)` is the truth. Does not wait when the
    /// row is in memory, nor when no run has it by its filter. `Failed`: the drive cannot determine its state of this key.
    pub async fn load(&self, key: &Key) -> Result<(), Answer> {
        if self.borrow().is_resident(key) {
            return Ok(());
        }
        let bytes = encode_key(key);
        let hash = KeyHash::of(&bytes);
        loop {
            let (runs, generation) = {
                let index = self.borrow();
                (index.runs(), index.generation())
            };
            let found = self.find(&runs, &bytes, hash).await;
            let mut index = self.borrow_mut();
            // Others work while this reads: they may have brought the row in and changed it, and even have sent it out again.
            if index.is_resident(key) {
                return Ok(());
            }
            if index.generation() != generation {
                continue;
            }
            let value = found.map_err(|error| self.fail(&error))?;
            let Some(value) = value else { return Ok(()) };
            let own = index.own_key(key);
            match decode_row(&own, &value, self.volume.extents()) {
                Some(Some(row)) => {
                    index.take_in(own, row);
                    return Ok(());
                }
                Some(None) => return Ok(()),
                None => {
                    drop(index);
                    return Err(self.fail(&RunError::Damaged(format!(
                        "the index row of '{}' is malformed",
                        own.name.escape_ascii()
                    ))));
                }
            }
        }
    }
    /// The same, with a text as error.
    pub async fn load_or_explain(&self, key: &Key) -> Result<(), String> {
        self.load(key).await.map_err(|answer| match answer {
            Answer::Failed(text) => text,
            other => format!("{other:?}"),
        })
    }
    /// Reads the rows of `keys` ahead, many at a time; an error explains why that fails. With little memory some may be gone again
    /// afterwards: before a row is changed, [`OpenIndex::load`] makes sure of it.
    pub async fn load_all(&self, keys: impl Iterator<Item = Key>) -> Result<(), String> {
        let keys: Vec<Key> = keys.collect();
        let loads = keys.iter().map(|key| self.load_or_explain(key));
        futures_util::future::try_join_all(loads).await.map(drop)
    }
    /// The newest value that the runs have for a key.
    async fn find(&self, runs: &[Rc<Run>], key: &[u8], hash: KeyHash) -> Result<Option<Bytes>, RunError> {
        for run in runs {
            let Some(number) = run.block_for(key, hash) else { continue };
            let block = self.run_block(run, number).await?;
            if let Some(value) = block.get(key).ok_or_else(|| run.damaged(number))? {
                return Ok(Some(value));
            }
        }
        Ok(None)
    }
    async fn run_block(&self, run: &Run, number: usize) -> Result<Block, RunError> {
        let name = (run.id(), number);
        let cached = self.borrow_mut().cached_block(name);
        if let Some(block) = cached {
            return Ok(block);
        }
        let read = Box::pin(run.read_blocks(&self.io, number, 0)).await?;
        let block = read.into_iter().next().ok_or_else(|| run.damaged(number))?;
        self.borrow_mut().keep_block(name, &block);
        Ok(block)
    }
    /// Part of the index is unusable: its contents are unknown, which is not the same as absent.
    pub fn fail(&self, error: &RunError) -> Answer {
        self.health.counters.errors.add(1);
        let text = format!("{error}; the index must be rebuilt");
        self.health.suspect(text.clone());
        self.is_damaged.set(true);
        self.due.changed.notify();
        Answer::Failed(text)
    }
    /// Whether the index has to be rebuilt.
    pub fn is_damaged(&self) -> bool {
        self.is_damaged.get()
    }
    /// As if a part of it could not be read.
    #[cfg(test)]
    pub fn set_damaged(&self) {
        self.is_damaged.set(true);
    }
    /// Whether a rebuild is needed and no root records that yet; the caller writes one.
    pub fn report_damage(&self) -> bool {
        self.is_damaged.get() && !self.is_damage_reported.replace(true)
    }
    /// Whether a checkpoint, or at least a root, is to be written.
    pub fn is_checkpoint_due(&self) -> bool {
        let is_unreported = self.is_damaged.get() && !self.is_damage_reported.get();
        is_unreported || self.due.is_due() || self.rows_overflow()
    }
    /// Lets the task of checkpoints look whether one is due; `bytes` of log were written.
    pub fn note_log(&self, bytes: usize) {
        self.due.note_log(bytes);
        if self.is_checkpoint_due() {
            self.due.changed.notify();
        }
    }
    /// Begins a run of about `expected_entries` (`level` as in [`Run`]), which takes no segment when only `withheld_segments` are free.
    pub fn begin_run(&self, level: u8, expected_entries: u64, withheld_segments: u32) -> RunWriter {
        let expected = RunSize {
            entries: expected_entries,
            ..RunSize::default()
        };
        self.begin_shaped_run(level, expected, SHAPES[0], withheld_segments)
    }
    /// The same in any shape.
    pub fn begin_shaped_run(&self, level: u8, expected: RunSize, shape: RunShape, withheld_segments: u32) -> RunWriter {
        let (salt, run) = (self.salt, self.runtime.random_u64());
        let encoder = RunEncoder::new(RunSeed { salt, run }, expected, shape);
        RunWriter::new(&self.volume, encoder, level, withheld_segments)
    }
    /// After a run was installed: rows are clean that were not, and there may be something to merge.
    pub fn runs_installed(&self) {
        self.note_runs_bytes();
        self.borrow_mut().evict(None);
        self.runs_changed.notify();
        self.memory_changed.notify();
    }
    /// After the runs changed: notes how much space they take.
    pub fn note_runs_bytes(&self) {
        self.runs_bytes.set(self.borrow().runs_bytes());
    }
    pub fn runs_bytes(&self) -> u64 {
        self.runs_bytes.get()
    }
    /// Bytes of the runs, and of rows that the next ones will hold.
    pub fn bytes(&self) -> u64 {
        self.runs_bytes.get() + self.borrow().unwritten_bytes() as u64
    }
}
