//! Derives the speed of a backfill from the latency of clients (decisions/0009-healing.md, "Priority and throttling"). Pure.
//!
//! The level rises by one while the 99th percentile stays close enough to that of the pauses, and is halved when it does not.

use crate::pacing::pace::MAX_AT_ONCE;
use crate::set::client_latency::{BUCKETS, BUCKETS_PER_DOUBLING};

/// With more requests in an interval, clients count as busy.
const BUSY_REQUESTS: u64 = 4;
/// They stay so for this many intervals, because clients that are stalled complete no requests either.
const BUSY_INTERVALS: u32 = 5;

/// Requests of one interval, by the buckets of `set/client_latency.rs`.
pub(crate) type Histogram = [u64; BUCKETS];

/// With fewer requests, the 99th percentile is the maximum. That of several intervals would exceed the baseline's by chance.
const MEASURABLE_REQUESTS: u64 = 100;

#[derive(Clone, Copy)]
pub(crate) struct Tolerance {
    /// How far the 99th percentile may rise above that of the pauses.
    buckets: usize,
    /// The requests of this many intervals are evaluated together.
    intervals: u32,
}

impl Tolerance {
    /// Up to twice, and a quick rise, because redundancy is missing.
    pub const HEALING: Tolerance = Tolerance {
        buckets: BUCKETS_PER_DOUBLING,
        intervals: 1,
    };
    /// Up to 1.4 times, because clients must stay below twice. A single interval exceeds that too often by chance, and a slow rise keeps
    /// one disturbed baseline from taking the level far.
    pub const MOVE: Tolerance = Tolerance {
        buckets: BUCKETS_PER_DOUBLING / 2,
        intervals: 4,
    };
}

pub(crate) struct Throttle {
    tolerance: Tolerance,
    /// Requests during pauses. Each pause halves the weight of the earlier ones.
    baseline: Histogram,
    level: usize,
    /// The requests and the intervals since the last evaluation.
    recent: (Histogram, u32),
    busy_intervals: u32,
}

impl Throttle {
    pub fn new(tolerance: Tolerance) -> Throttle {
        Throttle {
            tolerance,
            baseline: [0; BUCKETS],
            level: 1,
            recent: ([0; BUCKETS], 0),
            busy_intervals: 0,
        }
    }
    /// From 1 to `MAX_AT_ONCE`. `None`: there are too few requests to measure.
    pub fn level(&self) -> Option<usize> {
        (self.busy_intervals > 0).then_some(self.level)
    }
    /// Takes the requests of an interval without healing.
    pub fn note_paused(&mut self, requests: &Histogram) {
        for (kept, count) in self.baseline.iter_mut().zip(requests) {
            *kept = *kept / 2 + count;
        }
    }
    /// Takes the requests of an interval with healing.
    pub fn note_healing(&mut self, requests: &Histogram) {
        let total: u64 = requests.iter().sum();
        self.busy_intervals = match total > BUSY_REQUESTS {
            true => BUSY_INTERVALS,
            false => self.busy_intervals.saturating_sub(1),
        };
        let (recent, intervals) = &mut self.recent;
        recent.iter_mut().zip(requests).for_each(|(sum, count)| *sum += count);
        *intervals += 1;
        if total >= MEASURABLE_REQUESTS && *intervals < self.tolerance.intervals {
            return;
        }
        let (recent, _) = std::mem::replace(&mut self.recent, ([0; BUCKETS], 0));
        if self.busy_intervals == 0 {
            self.level = 1;
        } else if let Some(tail) = p99(&recent) {
            let is_tolerable = p99(&self.baseline).is_some_and(|usual| tail < usual + self.tolerance.buckets);
            let level = if is_tolerable { self.level + 1 } else { self.level / 2 };
            self.level = level.clamp(1, MAX_AT_ONCE);
        }
    }
}

/// The bucket of the 99th percentile. `None`: there are no requests.
fn p99(requests: &Histogram) -> Option<usize> {
    let allowed = requests.iter().sum::<u64>() / 100;
    let mut slower = 0_u64;
    requests.iter().rposition(|count| {
        slower += count;
        slower > allowed
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::set::client_latency::bucket_of;
    use std::time::Duration;

    /// A thousand requests, of which `slow` take `slow_us` and the others 200 us.
    fn requests(slow: u64, slow_us: u64) -> Histogram {
        let mut requests = [0; BUCKETS];
        requests[bucket_of(Duration::from_micros(200))] += 1000 - slow;
        requests[bucket_of(Duration::from_micros(slow_us))] += slow;
        requests
    }

    fn level_after(throttle: &mut Throttle, intervals: u32, requests: &Histogram) -> Option<usize> {
        (0..intervals).for_each(|_| throttle.note_healing(requests));
        throttle.level()
    }

    #[test]
    fn the_level_follows_the_tail_latency_relative_to_the_pauses() {
        let mut throttle = Throttle::new(Tolerance::HEALING);
        assert_eq!(level_after(&mut throttle, 30, &requests(0, 200)), Some(1), "without a baseline");
        throttle.note_paused(&requests(50, 1_000));
        assert_eq!(level_after(&mut throttle, 30, &requests(50, 1_500)), Some(MAX_AT_ONCE));
        assert_eq!(level_after(&mut throttle, 1, &requests(5, 90_000)), Some(MAX_AT_ONCE), "outliers");
        assert_eq!(level_after(&mut throttle, 1, &requests(20, 2_000)), Some(MAX_AT_ONCE / 2));
        assert_eq!(level_after(&mut throttle, 30, &requests(20, 2_000)), Some(1), "healing never stops");
        // Clients that are slow without healing too gain nothing from throttling it.
        throttle.note_paused(&requests(50, 2_000));
        assert_eq!(level_after(&mut throttle, 30, &requests(20, 2_000)), Some(MAX_AT_ONCE));
    }

    #[test]
    fn a_move_accelerates_more_slowly_and_yields_sooner_than_healing() {
        let mut throttle = Throttle::new(Tolerance::MOVE);
        throttle.note_paused(&requests(50, 1_000));
        assert_eq!(level_after(&mut throttle, 12, &requests(50, 1_100)), Some(4));
        assert_eq!(level_after(&mut throttle, 48, &requests(50, 1_100)), Some(MAX_AT_ONCE));
        throttle.note_healing(&requests(30, 9_000));
        assert_eq!(
            level_after(&mut throttle, 3, &requests(50, 1_100)),
            Some(MAX_AT_ONCE),
            "one outlier"
        );
        assert_eq!(level_after(&mut throttle, 16, &requests(50, 1_500)), Some(1));
    }

    #[test]
    fn throttling_ends_only_after_several_intervals_without_requests() {
        let mut throttle = Throttle::new(Tolerance::HEALING);
        assert_eq!(throttle.level(), None);
        throttle.note_healing(&requests(0, 200));
        assert_eq!(level_after(&mut throttle, BUSY_INTERVALS - 1, &[0; BUCKETS]), Some(1));
        assert_eq!(level_after(&mut throttle, 1, &[0; BUCKETS]), None);
    }
}
