//! Throttles a drive's background work: cleaning, merging, checkpoints. After each step it pauses for a multiple of the step's duration.
//! The multiple doubles while foreground latency suffers (see `impact`) and falls when it does not. If space or memory is short, there is
//! no pause.

use crate::capacity::Capacity;
use std::rc::Rc;
use std::time::Duration;

/// Bytes read, written or moved between two rests.
pub(crate) const STEP_BYTES: usize = 256 << 10;
/// Rest after a step on a drive that others use too, as a multiple of the step's time: at first, and where requests are not slowed.
const REST_AT_FIRST: f64 = 9.0;
const MIN_REST: f64 = 3.0;
/// A hundredth of the drive is left: a 99th percentile does not see more.
const MAX_REST: f64 = 99.0;
/// Of a multiple, what remains after a step that slowed no request.
const EASING: f64 = 0.9;
/// Fewer waits since the last step are not significant.
const FEW: u64 = 4;
/// No single rest is longer: one slow write must not stop the work.
const LONGEST_REST: Duration = Duration::from_secs(2);
/// So often a rest looks whether the work has become urgent.
const LOOK_AGAIN: Duration = Duration::from_millis(10);
/// More runs than this make every cold read dear.
const MANY_RUNS: usize = 16;

/// What is paced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Work {
    Clean,
    Merge,
    Checkpoint,
}

/// The clock of one kind of work.
pub(crate) struct Pace {
    capacity: Rc<Capacity>,
    work: Work,
    began: openlake_io::Instant,
    /// Of the foreground, when the step began.
    samples: u64,
    /// Done in this step.
    bytes: usize,
    multiple: f64,
    working: bool,
}

impl Pace {
    /// A step begins.
    pub fn new(capacity: &Rc<Capacity>, work: Work) -> Pace {
        let mut pace = Pace {
            capacity: capacity.clone(),
            work,
            began: capacity.runtime.now(),
            samples: 0,
            bytes: 0,
            multiple: REST_AT_FIRST,
            working: false,
        };
        pace.begin();
        pace
    }
    /// A step begins.
    pub fn begin(&mut self) {
        self.began = self.capacity.runtime.now();
        self.samples = self.capacity.health.impact.samples();
        self.bytes = 0;
        self.set_working(true);
    }
    /// Nothing is to be done for a while.
    pub fn stop(&mut self) {
        self.set_working(false);
    }
    /// `bytes` more were read, written or moved: rests as long as it must when that makes a step.
    pub async fn after(&mut self, bytes: usize) {
        self.bytes += bytes;
        if self.bytes < STEP_BYTES {
            return;
        }
        let capacity = self.capacity.clone();
        if self.work == Work::Clean && !capacity.is_urgent(self.work) {
            // What the step appended is part of what it costs.
            capacity.log.all_durable().await.ok();
        }
        let took = capacity.runtime.now().since(self.began);
        self.set_working(false);
        let rest = took
            .mul_f64(self.multiple_after_step() * capacity.ease_of_space())
            .min(LONGEST_REST);
        let end = capacity.runtime.now().0 + rest.as_nanos() as u64;
        while capacity.runtime.now().0 < end && capacity.health.is_at_work() && !capacity.is_urgent(self.work) {
            capacity.runtime.sleep(rest.min(LOOK_AGAIN)).await;
        }
        capacity.runtime.yield_bulk().await;
        self.begin();
    }
    /// How often the step's time to rest.
    fn multiple_after_step(&mut self) -> f64 {
        let is_busy = self.capacity.health.impact.samples().wrapping_sub(self.samples) >= FEW;
        if !is_busy {
            self.multiple = REST_AT_FIRST;
            // Cleaning can wait even for those who are about to come.
            return if self.work == Work::Clean { 1.0 } else { 0.0 };
        }
        self.multiple = if self.capacity.health.impact.is_high() {
            (self.multiple * 2.0).min(MAX_REST)
        } else {
            (self.multiple * EASING).max(MIN_REST)
        };
        self.multiple
    }
    fn set_working(&mut self, working: bool) {
        match (std::mem::replace(&mut self.working, working), working) {
            (false, true) => self.capacity.health.impact.begin_work(),
            (true, false) => self.capacity.health.impact.end_work(),
            _ => {}
        }
    }
}

impl Drop for Pace {
    fn drop(&mut self) {
        self.set_working(false);
    }
}

impl Capacity {
    /// Whether work must continue without a rest.
    fn is_urgent(&self, work: Work) -> bool {
        self.health.is_closing()
            || match work {
                Work::Clean => self.is_short(),
                Work::Merge => self.index.borrow().runs().len() > MANY_RUNS,
                Work::Checkpoint => self.is_short() || self.index.is_memory_short() || self.index.due.is_late(),
            }
    }
    /// From 1 where space is plentiful down to 0 where it is short: the share of its rest that the drive takes.
    fn ease_of_space(&self) -> f64 {
        let supply = self.supply();
        let space = self.volume.space();
        let short = f64::from(space.withheld_from_bulk(supply).max(1) * 2);
        let free = f64::from(space.reachable_free_segments());
        ((free - short) / short).clamp(0.0, 1.0)
    }
}
