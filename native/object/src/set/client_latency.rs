//! Histograms of the latency of client requests, by which healing throttles itself. Nodes exchange them, so the buckets are part of the
//! peer protocol: four for each power of two, from 16 us on.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

pub(crate) const BUCKETS: usize = 80;
/// A latency twice as long is this many buckets higher.
pub(crate) const BUCKETS_PER_DOUBLING: usize = 4;
const MIN_US: u64 = 16;

pub(crate) fn bucket_of(latency: Duration) -> usize {
    let us = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX).max(MIN_US);
    let doublings = (us.ilog2() - MIN_US.ilog2()) as usize;
    let quarter = ((us >> (us.ilog2() - 2)) & 3) as usize;
    (doublings * BUCKETS_PER_DOUBLING + quarter).min(BUCKETS - 1)
}

/// The requests of one core. Only that core writes.
#[derive(Debug)]
pub(crate) struct CoreLatency([AtomicU64; BUCKETS]);

impl Default for CoreLatency {
    fn default() -> CoreLatency {
        CoreLatency([const { AtomicU64::new(0) }; BUCKETS])
    }
}

impl CoreLatency {
    pub fn record(&self, latency: Duration) {
        let count = &self.0[bucket_of(latency)];
        count.store(count.load(Ordering::Relaxed) + 1, Ordering::Relaxed);
    }
}

/// The requests of all cores of a node.
#[derive(Debug, Default)]
pub(crate) struct NodeLatency(Mutex<Vec<Arc<CoreLatency>>>);

impl NodeLatency {
    pub fn add_core(&self, core: Arc<CoreLatency>) {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).push(core);
    }
    /// Requests in each bucket since the node started.
    pub fn counts(&self) -> Vec<u64> {
        let cores = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let sum = |bucket: usize| cores.iter().map(|core| core.0[bucket].load(Ordering::Relaxed)).sum::<u64>();
        (0..BUCKETS).map(sum).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn twice_the_latency_is_a_fixed_number_of_buckets_higher() {
        let bucket = |us: u64| bucket_of(Duration::from_micros(us));
        for us in [16, 19, 20, 100, 1_234, 900_000] {
            assert_eq!(bucket(2 * us), bucket(us) + BUCKETS_PER_DOUBLING, "{us}");
        }
        assert_eq!([bucket(0), bucket(20), bucket_of(Duration::MAX)], [0, 1, BUCKETS - 1]);
    }
}
