//! The parts of an open drive, and how they are wired. Each owns its fields, and knows only those below it; a failure of one, and what
//! becomes durable in the log, reaches the others from here.

pub mod close;
pub mod effects;
pub mod memory;
pub mod status;

use crate::acceptor::Acceptor;
use crate::cache::CacheBuckets;
use crate::capacity::{Capacity, RecordParts};
use crate::checkpoint::{Checkpoints, LOG_BYTES_BETWEEN};
use crate::cleaner::Cleaner;
use crate::device::io::DriveIo;
use crate::device::options::{DriveOptions, Tuning};
use crate::device::roots::Roots;
use crate::device::storage::Storage;
use crate::discarder::Discarder;
use crate::format::{AcceptorState, DriveSeed, LogEnd, Superblock};
use crate::handoff::Handoff;
use crate::health::Health;
use crate::health::rebuilding::Rebuilding;
use crate::index::{CheckpointDue, Index, OpenIndex};
use crate::loans::Loans;
use crate::log::append::Log;
use crate::log::writer::LogWriter;
use crate::marks::Marks;
use crate::ownership::Ownership;
use crate::queries::Queries;
use crate::repair::queue::RepairQueue;
use crate::shards::intake::Intakes;
use crate::shards::probe::Probes;
use crate::shards::read::ShardReader;
use crate::shards::read_queue::ReadQueue;
use crate::volume::{DeviceParts, Volume};
use openlake_io::Runtime;
use std::rc::Rc;

/// An open drive.
pub(crate) struct Parts {
    pub runtime: Runtime,
    pub io: Rc<DriveIo>,
    /// Its underlying storage, as of when the drive was opened.
    pub storage: Storage,
    pub health: Rc<Health>,
    /// Whether the drive serves yet.
    pub rebuilding: Rebuilding,
    pub volume: Rc<Volume>,
    pub log: Rc<LogWriter>,
    pub index: Rc<OpenIndex>,
    pub capacity: Rc<Capacity>,
    pub repairs: Rc<RepairQueue>,
    pub reader: Rc<ShardReader>,
    pub read_queue: Rc<ReadQueue>,
    pub intakes: Rc<Intakes>,
    pub probes: Probes,
    pub marks: Rc<Marks>,
    pub acceptor: Rc<Acceptor>,
    pub queries: Queries,
    pub cleaner: Rc<Cleaner>,
    pub checkpoints: Rc<Checkpoints>,
    pub discarder: Discarder,
    pub ownership: Rc<Ownership>,
    pub handoff: Rc<Handoff>,
    pub loans: Rc<Loans>,
    pub cache: Rc<CacheBuckets>,
}

/// A device whose superblock and roots have been read.
pub(crate) struct OpenedDevice {
    pub io: DriveIo,
    pub roots: Roots,
    pub storage: Storage,
}

impl Parts {
    /// A drive of which only the location is known yet.
    pub fn new(runtime: &Runtime, options: &DriveOptions, tuning: &Tuning, superblock: Superblock, opened: OpenedDevice) -> Rc<Parts> {
        let (salt, geometry, identity) = (superblock.salt, superblock.geometry, superblock.identity.clone());
        let OpenedDevice { io, roots, storage } = opened;
        let drive = identity.drive;
        let seed = DriveSeed { salt, drive };
        let health = Rc::new(Health::new(io.counters().clone()));
        let io = Rc::new(io);
        let volume = Rc::new(Volume::new(runtime, &io, &health));
        let device = DeviceParts {
            runtime,
            io: &io,
            health: &health,
            volume: &volume,
        };
        let log = Log::new(seed, geometry.segment_bytes, LogEnd::before_first(0), AcceptorState::default());
        let log = Rc::new(LogWriter::new(device, seed, log));
        let due = CheckpointDue::new(tuning.log_bytes_between_checkpoints.unwrap_or(LOG_BYTES_BETWEEN));
        let index = Index::new(options.index_bytes);
        let index = Rc::new(OpenIndex::new(device, salt, index, due));
        let is_eager = tuning.clean_always.unwrap_or(false);
        let capacity = Rc::new(Capacity::new(device, &log, &index, is_eager));
        let repairs = Rc::new(RepairQueue::default());
        let reader = Rc::new(ShardReader::new(device, salt, options.cache_bytes, &repairs));
        let intakes = Rc::new(Intakes::new(runtime, &volume, options.cache_bytes / 4));
        let records = RecordParts {
            log: &log,
            index: &index,
            capacity: &capacity,
        };
        let marks = Rc::new(Marks::new(device, records, &reader));
        let queues = !tuning.without_contention_queue.unwrap_or(false);
        let acceptor = Rc::new(Acceptor::new(device, records, &reader, &marks, queues));
        let ownership = Rc::new(Ownership::new(&io, &index, &acceptor, identity));
        let handoff = Rc::new(Handoff::new(device, records, &acceptor, &superblock, tuning));
        let loans = Loans::new(device, &capacity);
        let checkpoints = Rc::new(Checkpoints::new(device, records, &marks, &acceptor, roots));
        let parts = Rc::new(Parts {
            runtime: runtime.clone(),
            storage,
            rebuilding: Rebuilding::default(),
            read_queue: ReadQueue::new(runtime),
            probes: Probes::new(device, &capacity),
            queries: Queries::new(device, &index, &reader, &acceptor),
            cleaner: Rc::new(Cleaner::new(device, records, &reader, &marks, &intakes)),
            discarder: Discarder::new(device, records, &acceptor, &checkpoints, &ownership),
            checkpoints,
            cache: Rc::new(CacheBuckets::new(device, &loans, &reader, &ownership, &handoff)),
            ownership,
            handoff,
            loans,
            io,
            health,
            volume,
            log,
            index,
            capacity,
            repairs,
            reader,
            intakes,
            marks,
            acceptor,
        });
        parts.wake_on_failure();
        parts
    }
    /// What waits for something that a failed drive never does looks again once it has failed.
    fn wake_on_failure(&self) {
        let (log, volume) = (Rc::downgrade(&self.log), Rc::downgrade(&self.volume));
        let (index, marks) = (Rc::downgrade(&self.index), Rc::downgrade(&self.marks));
        self.health.when_failed(move || {
            if let Some(log) = log.upgrade() {
                log.borrow_mut().fail();
            }
            if let Some(volume) = volume.upgrade() {
                volume.changed.notify();
            }
            if let Some(index) = index.upgrade() {
                index.runs_changed.notify();
                index.memory_changed.notify();
            }
            if let Some(marks) = marks.upgrade() {
                marks.end_backlog();
            }
        });
    }
    /// Back to knowing nothing of rows and space: another checkpoint is tried, or none is left.
    pub fn forget_recovered(&self) {
        self.checkpoints.forget();
        self.index.forget();
        self.volume.forget();
    }
    /// Lets others work now and then while the index is rebuilt beside them. An error explains why the rebuild has to end.
    pub async fn rebuild_step(&self) -> Result<(), String> {
        self.rebuilding.step(&self.runtime, &self.health).await
    }
}
