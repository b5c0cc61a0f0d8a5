//! Limits and measures the bytes that a mover copies.

use openlake_io::{Instant, Runtime};
use std::cell::Cell;
use std::time::Duration;

/// The measured rate is the mean over about this time.
const WINDOW: Duration = Duration::from_secs(10);

pub(super) struct Rate {
    runtime: Runtime,
    /// Bytes that were copied ahead of the limit. Unlike a deadline, they stay valid when the limit changes.
    debt_bytes: Cell<f64>,
    repaid_at: Cell<Instant>,
    /// The exponentially weighted rate at an instant.
    mean: Cell<(Instant, f64)>,
}

impl Rate {
    pub fn new(runtime: &Runtime) -> Rate {
        Rate {
            runtime: runtime.clone(),
            debt_bytes: Cell::default(),
            repaid_at: Cell::new(runtime.now()),
            mean: Cell::new((runtime.now(), 0.0)),
        }
    }
    /// The time until the next copy may begin. `None`: now.
    pub fn delay(&self, bytes_per_second: Option<f64>) -> Option<Duration> {
        let now = self.runtime.now();
        let seconds = now.since(self.repaid_at.replace(now)).as_secs_f64();
        let Some(limit) = bytes_per_second.map(|limit| limit.max(1.0)) else {
            self.debt_bytes.set(0.0);
            return None;
        };
        let debt_bytes = (self.debt_bytes.get() - seconds * limit).max(0.0);
        self.debt_bytes.set(debt_bytes);
        (debt_bytes >= 1.0).then(|| Duration::from_micros((debt_bytes / limit * 1e6).ceil() as u64))
    }
    /// Counts bytes toward the limit.
    pub fn charge(&self, bytes: u64) {
        self.debt_bytes.set(self.debt_bytes.get() + bytes as f64);
    }
    /// Bytes that were charged will not be copied.
    pub fn refund(&self, bytes: u64) {
        self.debt_bytes.set((self.debt_bytes.get() - bytes as f64).max(0.0));
    }
    /// Counts bytes toward the measured rate.
    pub fn note_copied(&self, bytes: u64) {
        let mean = self.current_mean() + bytes as f64 / WINDOW.as_secs_f64();
        self.mean.set((self.runtime.now(), mean));
    }
    /// In bytes per second.
    pub fn measured(&self) -> u64 {
        self.current_mean() as u64
    }
    fn current_mean(&self) -> f64 {
        let (then, mean) = self.mean.get();
        mean * (-self.runtime.now().since(then).as_secs_f64() / WINDOW.as_secs_f64()).exp()
    }
}
