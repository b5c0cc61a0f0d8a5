//! Cancellation, progress and parallelism of one operation.

use crate::error::{Error, Kind, Result};
use openlake_io::Instant;
use openlake_io::blocking::{self, TICK};
use std::cell::Cell;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// Locks a mutex whose data stays valid if a holder panics.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A rate limit of the cluster that has slowed an operation down.
pub struct Throttling {
    /// Such as `user-requests`.
    pub limit: String,
    /// The node's description, if it has refused a request.
    pub refusal: Option<String>,
}

/// One thread's view of an operation.
pub struct Call<'a> {
    /// Only the calling thread has it.
    observer: Option<&'a dyn Fn(u64) -> bool>,
    observed_at: Cell<Instant>,
    is_cancelled: Cell<bool>,
    /// Only worker threads have it.
    stop: Option<&'a AtomicBool>,
    unreported_bytes: Arc<AtomicU64>,
    waits_for_sets: Cell<bool>,
    throttling: Arc<OnceLock<Throttling>>,
}

impl<'a> Call<'a> {
    /// The calling thread calls `observer` about every 50 ms with the bytes completed since the last time. `false` cancels the operation.
    pub fn new(observer: Option<&'a dyn Fn(u64) -> bool>) -> Call<'a> {
        Call {
            observer,
            observed_at: Cell::new(blocking::now()),
            is_cancelled: Cell::new(false),
            stop: None,
            unreported_bytes: Arc::default(),
            waits_for_sets: Cell::new(true),
            throttling: Arc::default(),
        }
    }

    /// The first limit that slows the operation down is left in `throttling`, where the observer can find it.
    pub fn reporting_to(self, throttling: Arc<OnceLock<Throttling>>) -> Call<'a> {
        Call { throttling, ..self }
    }

    pub(crate) fn note_throttling(&self, throttling: Throttling) {
        self.throttling.get_or_init(|| throttling);
    }

    /// Without it, the retries of a request end when two responses name the same unavailable erasure set. Parallel parts always wait.
    pub fn set_waits_for_sets(&self, waits: bool) {
        self.waits_for_sets.set(waits);
    }

    pub(crate) fn waits_for_sets(&self) -> bool {
        self.waits_for_sets.get()
    }

    /// The completed bytes that the observer has not seen.
    pub fn take_progress(&self) -> u64 {
        self.unreported_bytes.swap(0, Ordering::Relaxed)
    }

    pub(crate) fn add_progress(&self, bytes: u64) {
        self.unreported_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Fails if the operation was cancelled.
    pub fn check(&self) -> Result<()> {
        if let Some(observer) = self.observer
            && !self.is_cancelled.get()
            && blocking::now().since(self.observed_at.get()) >= TICK
        {
            self.is_cancelled.set(!observer(self.take_progress()));
            self.observed_at.set(blocking::now());
        }
        if self.is_cancelled.get() || self.stop.is_some_and(|stop| stop.load(Ordering::Relaxed)) {
            return Err(Error::cancelled());
        }
        Ok(())
    }

    pub(crate) fn sleep(&self, duration: Duration) -> Result<()> {
        let began = blocking::now();
        loop {
            self.check()?;
            let left = duration.saturating_sub(blocking::now().since(began));
            if left.is_zero() {
                return Ok(());
            }
            blocking::sleep(left);
        }
    }

    /// Runs up to `width` jobs at a time, and returns their results in order. The first error cancels the others. No job runs after the
    /// return.
    pub(crate) fn parallel<Job: Send, Output: Send>(
        &self,
        width: usize,
        jobs: Vec<Job>,
        run: impl Fn(&Call<'_>, Job) -> Result<Output> + Sync,
    ) -> Result<Vec<Output>> {
        let threads = width.min(jobs.len());
        if threads <= 1 {
            return jobs.into_iter().map(|job| run(self, job)).collect();
        }
        let outputs = Mutex::new(Vec::with_capacity(jobs.len()));
        let queue = Mutex::new(jobs.into_iter().enumerate());
        let (stop, failure) = (AtomicBool::new(false), Mutex::new(None::<Error>));
        let fail = |error: Error| {
            lock(&failure).get_or_insert(error);
            stop.store(true, Ordering::Relaxed);
        };
        let (unreported_bytes, throttling) = (&self.unreported_bytes, &self.throttling);
        let work = || {
            let call = Call {
                stop: Some(&stop),
                unreported_bytes: Arc::clone(unreported_bytes),
                throttling: Arc::clone(throttling),
                ..Call::new(None)
            };
            while !stop.load(Ordering::Relaxed) {
                let Some((index, job)) = lock(&queue).next() else { break };
                match run(&call, job) {
                    Ok(output) => lock(&outputs).push((index, output)),
                    Err(error) => fail(error),
                }
            }
        };
        let on_tick = || {
            if let Err(error) = self.check() {
                fail(error);
            }
        };
        blocking::run_threads("openlake", threads, &work, &on_tick)
            .map_err(|error| Error::new(Kind::Other, "OutOfResources", format!("cannot start a thread: {error}")))?;
        if let Some(error) = lock(&failure).take() {
            return Err(error);
        }
        let mut outputs = outputs.into_inner().unwrap_or_else(PoisonError::into_inner);
        outputs.sort_unstable_by_key(|(index, _)| *index);
        Ok(outputs.into_iter().map(|(_, output)| output).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    #[test]
    fn results_keep_the_order_of_their_jobs() {
        let doubled = Call::new(None).parallel(4, (0..100_u32).collect(), |_, job| Ok(job * 2));
        assert_eq!(doubled.unwrap(), (0..100).map(|job| job * 2).collect::<Vec<u32>>());
    }

    #[test]
    fn the_first_error_cancels_the_other_jobs_and_is_the_result() {
        let result = Call::new(None).parallel(3, vec![false, false, true], |call, fails| {
            if fails { Err(Error::changed()) } else { call.sleep(HOUR) }
        });
        assert_eq!(result.unwrap_err().kind, Kind::Changed);
    }

    #[test]
    fn the_observer_cancels_nested_jobs() {
        let observer = |_: u64| false;
        let result = Call::new(Some(&observer)).parallel(2, vec![1, 2], |call, _| call.parallel(2, vec![1, 2], |call, _| call.sleep(HOUR)));
        assert_eq!(result.unwrap_err().kind, Kind::Cancelled);
    }
}
