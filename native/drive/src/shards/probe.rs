//! Probes, by which other nodes compare this drive with the others of its set (slow-members.md).

use crate::capacity::Capacity;
use crate::device::io::DriveIo;
use crate::format::Place;
use crate::health::Health;
use crate::protocol::{Answer, ShardBytes, StagePart};
use crate::shards::stage::why_malformed;
use crate::volume::extent_io::read_runs;
use crate::volume::{DeviceParts, Volume};
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

/// In a measure of work, a request counts as much as so many bytes.
pub const REQUEST_WORK_BYTES: u64 = 32 << 10;

pub(crate) struct Probes {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    volume: Rc<Volume>,
    capacity: Rc<Capacity>,
    /// When the running ones began, oldest first.
    running: RefCell<Vec<Instant>>,
    last_duration: Cell<Duration>,
}

impl Probes {
    pub fn new(device: DeviceParts, capacity: &Rc<Capacity>) -> Probes {
        Probes {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            capacity: capacity.clone(),
            running: RefCell::default(),
            last_duration: Cell::default(),
        }
    }

    /// Does the work of a write and a read of the part, keeps nothing, and returns its blocks.
    pub async fn run(&self, part: StagePart) -> Answer {
        if let Some(text) = self.health.failure().or_else(|| why_malformed(&part)) {
            return Answer::Failed(text);
        }
        let echo = ShardBytes {
            write_id: part.write_id,
            first: 0,
            blocks: part.chunk.blocks.iter().cloned().map(Some).collect(),
        };
        let began = self.runtime.now();
        self.running.borrow_mut().push(began);
        let result = self.exercise(StagePart { offset: 0, ..part }).await;
        let mut running = self.running.borrow_mut();
        if let Some(index) = running.iter().position(|since| *since == began) {
            running.remove(index);
        }
        self.last_duration.set(self.runtime.now().since(began));
        result.map_or_else(Answer::Failed, |()| Answer::Blocks(echo))
    }

    /// A drive that is short of space only reads, because waiting for space would make it look slow.
    async fn exercise(&self, part: StagePart) -> Result<(), String> {
        let (write_id, length) = (part.write_id, part.chunk.len() as u64);
        let has_room = !self.capacity.is_full() && !self.capacity.is_short();
        let Some(extents) = has_room.then(|| self.volume.allocate(length, self.capacity.supply())).flatten() else {
            let length = length.min(self.io.geometry().segment_bytes.into());
            let read = self.io.read(Place::new(0, 0), length as usize).await;
            return read.map(drop).map_err(|error| error.to_string());
        };
        let staged = self.volume.begin_staging(&part);
        staged.extents.extend(extents);
        let result = match self.volume.write_staged(&staged, part).await {
            Ok(()) => self.volume.flush_staged(&staged).await,
            Err(error) => Err(error.to_string()),
        };
        if result.is_ok() {
            read_runs(&self.io, &staged.extents.to_vec(), 0, length).await;
        }
        self.volume.forget_staged(write_id);
        drop(staged);
        self.volume.release_returned();
        result
    }

    pub fn load(&self) -> Answer {
        let counters = &self.health.counters;
        let oldest = self.running.borrow().first().map(|since| self.runtime.now().since(*since));
        Answer::Load {
            work_bytes: counters.read_bytes.get() + counters.written_bytes.get() + counters.requests.get() * REQUEST_WORK_BYTES,
            probe_us: self.last_duration.get().max(oldest.unwrap_or_default()).as_micros() as u64,
        }
    }
}
