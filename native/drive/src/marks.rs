//! A drive's deferred work: commit marks that are not in the log yet, versions without a commit mark, and traces of collected tombstones.

pub mod backlog;
pub mod commit_marks;
pub mod traces;
pub mod unresolved;
pub mod waiting;

use crate::capacity::{Capacity, RecordParts};
use crate::device::io::DriveIo;
use crate::health::Health;
use crate::index::OpenIndex;
use crate::log::writer::LogWriter;
use crate::marks::waiting::{Backlog, SWEEP_LENGTH, WaitingMarks};
use crate::protocol::Key;
use crate::repair::change_log::ChangeLog;
use crate::repair::dirty_keys::DirtyKeys;
use crate::shards::read::ShardReader;
use crate::versions::{Entry, ReplacedManifests};
use crate::volume::{DeviceParts, Volume};
use openlake_io::Runtime;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, VecDeque};
use std::rc::{Rc, Weak};

/// Marks, unresolved versions and traces of one drive.
pub(crate) struct Marks {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    volume: Rc<Volume>,
    log: Rc<LogWriter>,
    index: Rc<OpenIndex>,
    capacity: Rc<Capacity>,
    reader: Rc<ShardReader>,
    /// On their way to the log.
    waiting: RefCell<WaitingMarks>,
    /// Records by the time they became durable here; those resolved meanwhile are skipped.
    unresolved: RefCell<VecDeque<Weak<Entry>>>,
    sweep_at: Cell<usize>,
    backlog: Backlog,
    pub changes: ChangeLog,
    pub tombstones: Rc<DirtyKeys>,
    pub uploads: Rc<DirtyKeys>,
    /// Manifests whose parts are to be removed.
    pub replaced: RefCell<ReplacedManifests>,
    /// Keys of which the log holds nothing but the trace of a collected tombstone.
    traces: RefCell<BTreeSet<Key>>,
    /// A segment was given back: some of the traces may go.
    traces_due: Cell<bool>,
}

impl Marks {
    /// None yet.
    pub fn new(device: DeviceParts, records: RecordParts, reader: &Rc<ShardReader>) -> Marks {
        let changes = ChangeLog::new(records.index.borrow().limit_bytes());
        let dirty_keys = || Rc::new(DirtyKeys::new(changes.limit_bytes / 2));
        Marks {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            log: records.log.clone(),
            index: records.index.clone(),
            capacity: records.capacity.clone(),
            reader: reader.clone(),
            waiting: RefCell::default(),
            unresolved: RefCell::default(),
            sweep_at: Cell::new(SWEEP_LENGTH),
            backlog: Backlog::default(),
            tombstones: dirty_keys(),
            uploads: dirty_keys(),
            changes,
            replaced: RefCell::default(),
            traces: RefCell::default(),
            traces_due: Cell::new(false),
        }
    }
    /// How much waits here: marks, versions and traces.
    pub fn len(&self) -> usize {
        self.waiting.borrow().len() + self.unresolved.borrow().len() + self.trace_count()
    }
    /// Whether a checkpoint is deferring commit marks that have arrived.
    pub fn has_deferred(&self) -> bool {
        !self.waiting.borrow().deferred.is_empty()
    }
    /// Whether all commit marks are appended to the log, and no review of the traces is due.
    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        self.waiting.borrow().len() == 0 && !self.traces_due.get()
    }
    /// How many traces are known in memory.
    pub fn trace_count(&self) -> usize {
        self.traces.borrow().len()
    }
}
