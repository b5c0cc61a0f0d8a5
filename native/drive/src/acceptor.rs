//! The acceptor of the per-key protocol (protocol.md): prepare, accept, tombstone collection and fill.

pub mod accept;
pub mod collect;
pub mod contention_queue;
pub mod fill;
pub mod layout_record;
pub mod min_ballots;
pub mod own_records;
pub mod payload;
pub mod prepare;
pub mod purge;
pub mod reserve;
pub mod stage;

use crate::acceptor::contention_queue::ContentionQueue;
use crate::capacity::{Capacity, RecordParts};
use crate::collections::table::Table;
use crate::device::io::DriveIo;
use crate::format::AcceptorState;
use crate::health::Health;
use crate::index::OpenIndex;
use crate::log::writer::LogWriter;
use crate::marks::Marks;
use crate::protocol::{Ballot, Key};
use crate::repair::gaps::Gaps;
use crate::shards::read::ShardReader;
use crate::shards::stage::ShardStager;
use crate::volume::{DeviceParts, Volume};
use futures_util::lock::Mutex;
use openlake_io::Runtime;
use std::cell::{Cell, RefCell};
use std::rc::Rc;

/// A drive's acceptor state in addition to its rows, and the components that it uses.
pub(crate) struct Acceptor {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    volume: Rc<Volume>,
    log: Rc<LogWriter>,
    index: Rc<OpenIndex>,
    capacity: Rc<Capacity>,
    reader: Rc<ShardReader>,
    stager: ShardStager,
    marks: Rc<Marks>,
    /// The current drive minimum ballot and boot number; the bound as last appended.
    state: Cell<AcceptorState>,
    /// The bound's clock as it is durable.
    durable_bound: Cell<u64>,
    /// The drive's minimum ballot as it was last made durable for a barrier or a collection.
    raised_min_ballot: Cell<Ballot>,
    /// Promises for keys without a row.
    promises: RefCell<Table<Key, Ballot>>,
    highest_promise: Cell<Ballot>,
    /// Of the records accepted or replayed in this run.
    highest_record: Cell<Ballot>,
    last_prepare_ms: Cell<u64>,
    /// What additions have taken from the reserve since the drive last had room for data.
    added_while_full_bytes: Cell<u64>,
    contention: ContentionQueue,
    pub gaps: Gaps,
    /// Serializes changes to the record of unrecoverable keys.
    unrecoverable_lock: Mutex<()>,
}

impl Acceptor {
    /// Nothing promised yet. `queues`: prepares of a contended key wait for each other.
    pub fn new(device: DeviceParts, records: RecordParts, reader: &Rc<ShardReader>, marks: &Rc<Marks>, queues: bool) -> Acceptor {
        Acceptor {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            log: records.log.clone(),
            index: records.index.clone(),
            capacity: records.capacity.clone(),
            reader: reader.clone(),
            stager: ShardStager::new(device, records.log, records.capacity),
            marks: marks.clone(),
            state: Cell::default(),
            durable_bound: Cell::new(0),
            raised_min_ballot: Cell::default(),
            promises: RefCell::default(),
            highest_promise: Cell::default(),
            highest_record: Cell::default(),
            last_prepare_ms: Cell::new(0),
            added_while_full_bytes: Cell::new(0),
            contention: ContentionQueue::new(queues),
            gaps: Gaps::default(),
            unrecoverable_lock: Mutex::new(()),
        }
    }
    /// The drive-wide state.
    pub fn state(&self) -> AcceptorState {
        self.state.get()
    }
    /// Begins a run of the drive with this state, which is durable.
    pub fn begin(&self, state: AcceptorState) {
        self.state.set(state);
        self.durable_bound.set(state.bound_clock);
        self.highest_promise.set(state.drive_min_ballot);
    }
    /// Promises for keys that have no row.
    pub fn promises(&self) -> usize {
        self.promises.borrow().len()
    }
}
