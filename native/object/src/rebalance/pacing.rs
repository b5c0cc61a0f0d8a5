//! Applies the pause, the rate limit and the throttle to a copy outside a seal, before it begins and after each slice.

use crate::pacing::pace::MAX_AT_ONCE;
use crate::rebalance::mover::Mover;
use crate::rebalance::rate::Rate;
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::Halt;
use crate::write::copied_body::Pacer;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_io::Instant;
use std::cell::Cell;
use std::time::Duration;

/// While it waits for the rate limit, a mover rereads its options this often.
const OPTIONS_INTERVAL: Duration = Duration::from_millis(200);
/// Far below the lifetime of staged bytes. The next key waits for the rest.
const LONGEST_SLICE_WAIT: Duration = Duration::from_secs(60);
/// A copy sends about one request to a drive of its source for this many bytes.
const BYTES_PER_REQUEST: u64 = 512 << 10;

/// Adds one to a count until it is dropped.
struct Counted<'count>(&'count Cell<usize>);

impl<'count> Counted<'count> {
    fn new(count: &'count Cell<usize>) -> Counted<'count> {
        count.set(count.get() + 1);
        Counted(count)
    }
}

impl Drop for Counted<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

/// The pace of one copy.
pub(super) struct CopyPace<'run> {
    mover: &'run Mover,
    running: &'run RunningMove,
    slice_began: Cell<Instant>,
    /// The bytes of finished slices, which the status already includes.
    pub reported_bytes: Cell<u64>,
    halt: Cell<Option<Halt>>,
}

impl<'run> CopyPace<'run> {
    pub fn new(mover: &'run Mover, running: &'run RunningMove) -> CopyPace<'run> {
        CopyPace {
            mover,
            running,
            slice_began: Cell::new(mover.coordinator.runtime.now()),
            reported_bytes: Cell::default(),
            halt: Cell::default(),
        }
    }

    /// Runs a copy of `size` bytes that has this pacer. Fails if the mover must stop.
    pub async fn run<T>(&self, size: u64, copy: impl Future<Output = T>) -> Result<T, Halt> {
        let (mover, runtime) = (self.mover, &self.mover.coordinator.runtime);
        while self.sleep_for(&mover.rate).await? {}
        // Charged in full, so that further copies do not begin and hold memory while this one uses up the rate.
        mover.rate.charge(size);
        mover.pace.resumed().await;
        runtime.bulk_turn().await;
        // The time before the copy does not pay for its first slice.
        mover.slice_rate.delay(self.limit());
        self.slice_began.set(runtime.now());
        let _copying = Counted::new(&mover.copying);
        let background = mover.drive.background_work();
        let result = copy.await;
        drop(background);
        if let Some(halt) = self.halt.take() {
            mover.rate.refund(size.saturating_sub(self.reported_bytes.get()));
            return Err(halt);
        }
        mover.pace.rest(self.slice_began.get()).await;
        Ok(result)
    }

    async fn wait_after_slice(&self, bytes: u64) -> Result<(), Halt> {
        let mover = self.mover;
        self.reported_bytes.set(self.reported_bytes.get() + bytes);
        mover.note_copied(bytes);
        mover.pace.note_own(bytes / BYTES_PER_REQUEST);
        mover.pace.rest(self.slice_began.get()).await;
        mover.slice_rate.charge(bytes);
        let until = mover.coordinator.after(LONGEST_SLICE_WAIT);
        while self.sleep_for(&mover.slice_rate).await? && mover.coordinator.runtime.now() < until {}
        // Otherwise the copies that began at a higher level would keep it until they end.
        while mover.copying.get() - mover.parked.get() > mover.pace.at_once(MAX_AT_ONCE) && mover.coordinator.runtime.now() < until {
            self.check_may_continue()?;
            let _parked = Counted::new(&mover.parked);
            mover.coordinator.runtime.sleep(OPTIONS_INTERVAL).await;
        }
        mover.pace.resumed().await;
        self.slice_began.set(mover.coordinator.runtime.now());
        Ok(())
    }

    /// This source's share of the rate, in bytes per second.
    fn limit(&self) -> Option<f64> {
        let limit = self.mover.options().rate_bytes_per_second;
        limit.map(|limit| limit as f64 / self.running.sources as f64)
    }

    fn check_may_continue(&self) -> Result<(), Halt> {
        self.mover.check_not_paused()?;
        if self.mover.coordinator.slots.layout().placements.epoch != self.running.layout.placements.epoch {
            return Err(Halt::Preempted("the layout has changed".to_owned()));
        }
        Ok(())
    }

    /// Sleeps briefly if `rate` is ahead of the limit, and returns whether it did.
    async fn sleep_for(&self, rate: &Rate) -> Result<bool, Halt> {
        self.check_may_continue()?;
        let Some(delay) = rate.delay(self.limit()) else { return Ok(false) };
        self.mover.coordinator.runtime.sleep(delay.min(OPTIONS_INTERVAL)).await;
        Ok(true)
    }
}

impl Pacer for CopyPace<'_> {
    fn after_slice(&self, bytes: u64) -> LocalBoxFuture<'_, bool> {
        async move {
            let waited = self.wait_after_slice(bytes).await;
            waited.map_err(|halt| self.halt.set(Some(halt))).is_ok()
        }
        .boxed_local()
    }
}
