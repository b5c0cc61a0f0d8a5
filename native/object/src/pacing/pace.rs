//! Throttles healing. While clients use a drive or this core, healing works only part of the time, and on fewer keys at once if it slows
//! the drive down. During a backfill, the latency of clients overrides that (`throttle.rs`).

use crate::set::coordinator::Coordinator;
use openlake_drive::Drive;
use openlake_io::Instant;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// With more requests a second, clients count as busy.
const BUSY_REQUESTS: u64 = 20;
/// The load is measured over this time.
const INTERVAL: Duration = Duration::from_millis(200);
/// More at once gains nothing.
pub(crate) const MAX_AT_ONCE: usize = 16;
/// No single rest is longer.
const LONGEST_REST: Duration = Duration::from_secs(1);

/// One healer's pace.
pub(crate) struct Pace {
    coordinator: Rc<Coordinator>,
    drive: Drive,
    busy_share: u32,
    measured: Cell<Instant>,
    /// Requests to the drive and of this core's clients when the measurement began.
    requests: Cell<u64>,
    /// Requests to the drive by healing since then.
    own: Cell<u64>,
    busy: Cell<bool>,
    /// Keys at once while clients are busy.
    crowd: Cell<usize>,
    /// What the latency of clients allows, from 1 to `MAX_AT_ONCE`. `None`: it is not measured.
    level: Cell<Option<usize>>,
    paused_until: Cell<Instant>,
}

impl Pace {
    /// Begins at full speed. `busy_share`: percent of the time that may be used while clients are busy.
    pub fn new(coordinator: &Rc<Coordinator>, drive: &Drive, busy_share: u32) -> Pace {
        Pace {
            busy_share: busy_share.clamp(1, 100),
            measured: Cell::new(coordinator.runtime.now()),
            requests: Cell::new(drive.requests() + coordinator.client_requests.get()),
            own: Cell::default(),
            busy: Cell::default(),
            crowd: Cell::new(1),
            level: Cell::default(),
            paused_until: Cell::default(),
            coordinator: coordinator.clone(),
            drive: drive.clone(),
        }
    }
    /// How many things to do at once, at most `most`.
    pub fn at_once(&self, most: usize) -> usize {
        self.limits().0.min(most)
    }
    /// The part of `most` that corresponds to the present concurrency, at least 1.
    pub fn scaled(&self, most: usize) -> usize {
        (most * self.limits().0 / MAX_AT_ONCE).max(1)
    }
    pub fn is_throttled(&self) -> bool {
        self.limits() != (MAX_AT_ONCE, 100)
    }
    pub fn set_level(&self, level: Option<usize>) {
        self.level.set(level);
    }
    /// Overrides a lower level until the next one is set.
    pub fn raise_level(&self, least: usize) {
        self.level.set(self.level.get().map(|level| level.max(least)));
    }
    /// Makes [`Pace::resumed`] wait for this long from now.
    pub fn pause(&self, duration: Duration) {
        self.paused_until.set(self.coordinator.after(duration));
    }
    /// Waits for the end of a pause. To be awaited before an operation's deadline starts.
    pub async fn resumed(&self) {
        while self.coordinator.runtime.now() < self.paused_until.get() {
            self.coordinator.runtime.sleep_until(self.paused_until.get()).await;
        }
    }
    /// Tasks at once, and the percentage of the time that they may work.
    fn limits(&self) -> (usize, u32) {
        match self.level.get() {
            Some(level) => {
                let extra = (100 - self.busy_share) * (level as u32 - 1) / (MAX_AT_ONCE as u32 - 1);
                (level, self.busy_share + extra)
            }
            None if self.busy.get() => (self.crowd.get(), self.busy_share),
            None => (MAX_AT_ONCE, 100),
        }
    }
    /// Records healing's own requests to the drive, which do not count as client load.
    pub fn note_own(&self, requests: u64) {
        self.own.set(self.own.get() + requests);
    }
    /// Does a step of work, then rests as the load demands.
    pub async fn step<T>(&self, work: impl Future<Output = T>) -> T {
        self.coordinator.runtime.bulk_turn().await;
        let began = self.coordinator.runtime.now();
        let background = self.drive.background_work();
        let result = work.await;
        drop(background);
        self.rest(began).await;
        result
    }
    /// Rests after work that began then.
    pub async fn rest(&self, began: Instant) {
        let runtime = &self.coordinator.runtime;
        let now = runtime.now();
        self.measure(now);
        let (_, share) = self.limits();
        if share == 100 {
            return runtime.yield_now().await;
        }
        let rest = now.since(began) * (100 - share) / share;
        runtime.sleep(rest.min(LONGEST_REST)).await;
    }
    fn measure(&self, now: Instant) {
        let elapsed = now.since(self.measured.get());
        if elapsed < INTERVAL {
            return;
        }
        let requests = self.drive.requests() + self.coordinator.client_requests.get();
        let foreign = requests.saturating_sub(self.requests.get()).saturating_sub(self.own.take());
        self.busy.set(foreign * 1000 > BUSY_REQUESTS * elapsed.as_millis() as u64);
        let crowd = self.crowd.get();
        self.crowd.set(match (self.busy.get(), self.drive.is_strained()) {
            (true, false) => (crowd + 1).min(MAX_AT_ONCE),
            (true, true) => (crowd / 2).max(1),
            (false, _) => 1,
        });
        self.requests.set(requests);
        self.measured.set(now);
    }
}
