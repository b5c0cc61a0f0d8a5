//! The cleaner compacts the log: it frees segments whose records are mostly superseded.
//!
//! A victim segment is read from its start; its live records are appended to the log again, and once a copy is durable the index points
//! there. A segment without live records or readers, which the log has left, is *retired*: it is reused once a checkpoint that began later
//! is durable, because a start then needs nothing of it. A crash at any point leaves two valid copies, of which the later one wins, or a
//! segment that is cleaned again.

pub mod bulk;
pub mod count_usage;
pub mod evacuate;
pub mod merges;
pub mod relocate;

use crate::capacity::pace::{Pace, Work};
use crate::capacity::{Capacity, RecordParts};
use crate::device::io::DriveIo;
use crate::health::Health;
use crate::health::counter::Counter;
use crate::index::OpenIndex;
use crate::log::writer::LogWriter;
use crate::marks::Marks;
use crate::mutation::{Mutation, is_on};
use crate::shards::intake::Intakes;
use crate::shards::read::ShardReader;
use crate::volume::{DeviceParts, Volume};
use futures_util::future::select;
use openlake_io::Runtime;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// How often an idle drive looks whether there is something to clean; a drive that lacks space does not wait.
const LOOK_AGAIN: Duration = Duration::from_millis(250);
/// How long a drive that lacks space waits for other tasks.
const SHORT_PAUSE: Duration = Duration::from_millis(10);

/// Moves what still lives out of segments that are mostly dead.
pub(crate) struct Cleaner {
    runtime: Runtime,
    io: Rc<DriveIo>,
    health: Rc<Health>,
    volume: Rc<Volume>,
    log: Rc<LogWriter>,
    index: Rc<OpenIndex>,
    capacity: Rc<Capacity>,
    reader: Rc<ShardReader>,
    marks: Rc<Marks>,
    intakes: Rc<Intakes>,
    pub moved_records: Counter,
    pub moved_bytes: Counter,
    pub cleaned_segments: Counter,
    /// Whether it is pausing because it found no work.
    #[cfg(test)]
    found_no_work: std::cell::Cell<bool>,
    /// The index generation at which the last merge failed.
    #[cfg(test)]
    merge_failed_at: std::cell::Cell<Option<u64>>,
}

impl Cleaner {
    /// Nothing was cleaned yet.
    pub fn new(device: DeviceParts, records: RecordParts, reader: &Rc<ShardReader>, marks: &Rc<Marks>, intakes: &Rc<Intakes>) -> Cleaner {
        Cleaner {
            runtime: device.runtime.clone(),
            io: device.io.clone(),
            health: device.health.clone(),
            volume: device.volume.clone(),
            log: records.log.clone(),
            index: records.index.clone(),
            capacity: records.capacity.clone(),
            reader: reader.clone(),
            marks: marks.clone(),
            intakes: intakes.clone(),
            moved_records: Counter::default(),
            moved_bytes: Counter::default(),
            cleaned_segments: Counter::default(),
            #[cfg(test)]
            found_no_work: Default::default(),
            #[cfg(test)]
            merge_failed_at: Default::default(),
        }
    }
    /// Works as long as the drive is open.
    pub async fn run(self: Rc<Cleaner>) {
        // What it waits for may never come once the drive is closed.
        let closed = self.volume.wanted.until(|| self.health.is_closed().then_some(()));
        select(pin!(self.clean()), pin!(closed)).await;
    }
    async fn clean(self: &Rc<Cleaner>) {
        let mut pace = Pace::new(&self.capacity, Work::Clean);
        pace.stop();
        while self.health.is_at_work() {
            self.volume.expire_retired();
            self.intakes.expire();
            if self.marks.take_traces_due() {
                self.marks.review_traces().await;
            }
            let retired = self.retire_empty();
            let short = self.capacity.is_short();
            // What was emptied must come back before more is spent.
            let victim = if self.must_wait() {
                None
            } else {
                self.capacity.choose_victim(short)
            };
            if retired > 0 && (short || victim.is_none()) || self.must_wait() {
                self.index.due.request();
            }
            match victim {
                Some(victim) => {
                    pace.begin();
                    let finished = self.evacuate(&victim, &mut pace).await;
                    pace.stop();
                    if !finished {
                        self.pause().await;
                    }
                }
                None => {
                    let gains = !self.must_wait() && self.empty_bulk(&mut pace).await;
                    if !gains {
                        #[cfg(test)]
                        self.found_no_work.set(true);
                        self.pause().await;
                        #[cfg(test)]
                        self.found_no_work.set(false);
                    }
                }
            }
        }
    }
    /// Waits for the next round, which begins early if a request waits for space.
    async fn pause(&self) {
        if self.capacity.is_awaited() {
            self.runtime.sleep(SHORT_PAUSE).await;
        } else {
            self.capacity.awaited.wait_timeout(&self.runtime, LOOK_AGAIN).await;
        }
    }
    /// Whether no segment is being cleaned, and the next round would find none to clean or retire.
    #[cfg(test)]
    pub fn is_idle(&self) -> bool {
        let current = self.log.borrow().durable_head().generation;
        let space = self.volume.space();
        let mut left = space.left_segments(current);
        self.found_no_work.get()
            && !left.any(|(number, segment)| segment.live_records == 0 && !self.volume.is_leased(number))
            && self.capacity.choose_victim(self.capacity.is_short()).is_none()
            && self.capacity.sparse_segments().is_empty()
    }
    /// Whether emptied segments wait for a checkpoint and hardly any others are free.
    fn must_wait(&self) -> bool {
        let supply = self.capacity.supply();
        let space = self.volume.space();
        space.reachable_free_segments() <= space.withheld_from_bulk(supply) && space.has_retired()
    }
    /// Retires segments that nothing lives in; how many.
    fn retire_empty(&self) -> usize {
        let current = self.log.borrow().durable_head().generation;
        let space = self.volume.space();
        let empty: Vec<u32> = space
            .left_segments(current)
            .filter(|(number, segment)| segment.live_records == 0 && !self.volume.is_leased(*number))
            .map(|(number, _)| number)
            .collect();
        drop(space);
        for number in &empty {
            self.retire(*number);
        }
        self.cleaned_segments.add(empty.len() as u64);
        empty.len()
    }
    /// Retires a log segment: all that lived in it was moved, durably, and it has no readers. It is used
    /// again when no checkpoint that a start could go back to needs it: ask for one when that is worth it.
    fn retire(&self, segment: u32) {
        self.volume.space_mut().retire_log(segment);
        if is_on(Mutation::EarlyReuse) {
            self.volume.space_mut().free_log(segment);
        }
    }
}
