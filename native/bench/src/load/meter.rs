//! Counts the work that falls into the measured time of a step.

use crate::histogram::Histogram;
use crate::load::options::{Load, Work};
use crate::report::KEPT_FAILURES;
use openlake_io::blocking;
use std::collections::BTreeMap;
use std::time::Duration;

/// Keeps a stream from spinning on a server that refuses connections.
pub(crate) const ERROR_PAUSE: Duration = Duration::from_millis(50);

/// Monotonic time. It is signed, because a start that has passed may precede the clock's origin.
pub(crate) fn now_ns() -> i64 {
    blocking::now().0 as i64
}

/// The times of a step.
#[derive(Clone, Copy)]
pub(crate) struct Window {
    start_ns: i64,
    /// The end of the warm-up.
    from_ns: i64,
    /// No request begins later.
    stop_ns: i64,
    /// Writes count in full, however long the last one takes.
    until_ns: i64,
}

impl Window {
    pub(crate) fn of(load: &Load) -> Window {
        let start_ns = now_ns() + (load.start_wall_ms as i64 - blocking::wall_ms() as i64).saturating_mul(1_000_000);
        let from_ns = start_ns + load.warm_up.as_nanos() as i64;
        let stop_ns = from_ns + load.duration.as_nanos() as i64;
        let writes = matches!(load.work, Work::Write | Work::Checkpoint);
        Window {
            start_ns,
            from_ns,
            stop_ns,
            until_ns: if writes { i64::MAX } else { stop_ns },
        }
    }

    /// Blocks until the start, and returns a meter that knows by how much it was missed.
    pub(crate) fn await_start(&self) -> Meter {
        while let Ok(left_ns) = u64::try_from(self.start_ns - now_ns()) {
            blocking::sleep(Duration::from_nanos(left_ns));
        }
        Meter {
            late_ns: (now_ns() - self.start_ns) as u64,
            ..Meter::default()
        }
    }

    pub(crate) fn is_open(&self) -> bool {
        now_ns() < self.stop_ns
    }
}

/// The requests to one endpoint.
#[derive(Clone, Copy, Debug, Default)]
pub struct Served {
    pub requests: u64,
    pub latency_sum_ns: u64,
}

/// The results of a step, or of a part of it.
#[derive(Clone, Debug, Default)]
pub struct Meter {
    /// A request that crosses an end of the measured time counts with its share inside.
    pub requests: f64,
    /// The keys of a page count with the share of its request.
    pub listed_keys: f64,
    /// From the end of the warm-up to the last response.
    pub elapsed_ns: u64,
    pub late_ns: u64,
    pub errors: u64,
    pub retries: u64,
    pub failures: Vec<String>,
    /// By the index of the endpoint, where the load chooses it.
    pub served: BTreeMap<usize, Served>,
    /// The share of the bytes that fell back to HTTP, and why.
    pub fallback: Option<(f64, String)>,
    latency: Histogram,
}

impl Meter {
    /// The upper bound in nanoseconds and the count of each latency bucket that has requests.
    pub fn latencies(&self) -> impl Iterator<Item = (u64, u64)> {
        self.latency.buckets()
    }

    /// The whole latency of a request counts if any of it was measured, so that a stall at the end does not hide.
    pub(crate) fn record(&mut self, window: &Window, (began_ns, ended_ns): (i64, i64), endpoint: Option<usize>) {
        let inside_ns = ended_ns.min(window.until_ns) - began_ns.max(window.from_ns);
        if inside_ns <= 0 {
            return;
        }
        let latency_ns = (ended_ns - began_ns) as u64;
        self.requests += inside_ns as f64 / latency_ns as f64;
        self.latency.record(latency_ns);
        self.extend_to(window, ended_ns);
        if let Some(endpoint) = endpoint {
            let served = self.served.entry(endpoint).or_default();
            served.requests += 1;
            served.latency_sum_ns += latency_ns;
        }
    }

    pub(crate) fn extend_to(&mut self, window: &Window, ended_ns: i64) {
        self.elapsed_ns = self.elapsed_ns.max((ended_ns - window.from_ns).max(0) as u64);
    }

    pub(crate) fn fail(&mut self, text: String) {
        self.errors += 1;
        if self.failures.len() < KEPT_FAILURES {
            self.failures.push(text);
        }
    }

    pub(crate) fn merge(&mut self, other: Meter) {
        self.requests += other.requests;
        self.listed_keys += other.listed_keys;
        self.elapsed_ns = self.elapsed_ns.max(other.elapsed_ns);
        self.late_ns = self.late_ns.max(other.late_ns);
        self.errors += other.errors;
        self.failures.extend(other.failures);
        self.failures.truncate(KEPT_FAILURES);
        self.latency.merge(&other.latency);
        for (endpoint, theirs) in other.served {
            let mine = self.served.entry(endpoint).or_default();
            mine.requests += theirs.requests;
            mine.latency_sum_ns += theirs.latency_sum_ns;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_counts_with_its_share_of_the_measured_time_and_its_whole_latency() {
        let window = Window {
            start_ns: 0,
            from_ns: 10,
            stop_ns: 20,
            until_ns: 20,
        };
        let mut meter = Meter::default();
        for times in [(0, 8), (8, 12), (12, 18), (18, 26), (26, 30)] {
            meter.record(&window, times, Some(3));
        }
        assert!((meter.requests - 1.75).abs() < 1e-9);
        assert_eq!(meter.latencies().collect::<Vec<_>>(), [(4, 1), (6, 1), (8, 1)]);
        assert_eq!((meter.served[&3].requests, meter.served[&3].latency_sum_ns), (3, 18));
    }
}
