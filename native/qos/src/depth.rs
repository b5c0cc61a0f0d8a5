//! Finds the smallest queue depth that keeps the drives as busy as a larger one (fair-shares.md, "Drives").
//!
//! Calls beyond that depth gain nothing in a drive's FIFO, so they can wait by user instead. The controller compares throughput, not
//! latency: a delay that other nodes cause must not shrink the depth, because that would slow this node's users and help nobody.

use openlake_io::Instant;
use std::time::Duration;

/// With a lower mean latency no queue is worth reordering.
const CONGESTED: Duration = Duration::from_millis(4);
const FIRST_DEPTH: u64 = 8;
const LARGEST_DEPTH: u64 = 1 << 16;
/// A measurement lasts this long and this many calls, but not longer than the longest interval.
const INTERVAL: Duration = Duration::from_millis(200);
const INTERVAL_CALLS: u32 = 100;
const LONGEST_INTERVAL: Duration = Duration::from_secs(1);
/// A depth is worth twice another if it gives this much more throughput, in percent.
const WORTHWHILE_GAIN_PERCENT: u64 = 20;
/// Measurements between a failed trial and the next one.
const REST_INTERVALS: u32 = 4;

/// The depth for the drives that one core calls. It is told only of calls that are made while users compete.
#[derive(Clone, Debug)]
pub struct DepthControl {
    is_limiting: bool,
    /// It is kept while there is no limit, so that the next limit need not be searched again.
    depth: u64,
    phase: Phase,
    next_trial: Direction,
    interval: Interval,
}

#[derive(Clone, Copy, Debug)]
enum Phase {
    Resting {
        intervals_left: u32,
    },
    /// The depth is half or twice the one that gave this throughput.
    Trying {
        direction: Direction,
        baseline: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Shallower,
    Deeper,
}

#[derive(Clone, Copy, Debug, Default)]
struct Interval {
    began: Option<Instant>,
    calls: u32,
    work: u64,
    latency: Duration,
    has_waiters: bool,
}

impl Default for DepthControl {
    fn default() -> DepthControl {
        DepthControl {
            is_limiting: false,
            depth: FIRST_DEPTH,
            phase: Phase::Resting { intervals_left: 0 },
            next_trial: Direction::Shallower,
            interval: Interval::default(),
        }
    }
}

impl DepthControl {
    /// The work that each drive may have in flight. `None`: any amount.
    pub fn depth(&self) -> Option<u64> {
        self.is_limiting.then_some(self.depth)
    }

    /// Users no longer compete.
    pub fn lift(&mut self) {
        if let Phase::Trying { direction, .. } = self.phase {
            self.depth = direction.opposite().apply(self.depth);
        }
        self.is_limiting = false;
        self.phase = Phase::Resting { intervals_left: 0 };
        self.interval = Interval::default();
    }

    /// A call has to wait because of the depth.
    pub fn note_waiter(&mut self) {
        self.interval.has_waiters = true;
    }

    /// A call has been answered. `latency` does not include its wait.
    pub fn note_call(&mut self, work: u64, latency: Duration, now: Instant) {
        let interval = &mut self.interval;
        let elapsed = now.since(*interval.began.get_or_insert(now));
        interval.calls += 1;
        interval.work += work;
        interval.latency += latency;
        if elapsed >= LONGEST_INTERVAL || elapsed >= INTERVAL && interval.calls >= INTERVAL_CALLS {
            let ended = std::mem::take(interval);
            self.interval.began = Some(now);
            self.evaluate(ended, elapsed);
        }
    }

    fn evaluate(&mut self, interval: Interval, elapsed: Duration) {
        let is_congested = interval.latency / interval.calls >= CONGESTED;
        if !self.is_limiting {
            self.is_limiting = is_congested;
            return;
        }
        if !is_congested && !interval.has_waiters {
            return self.lift();
        }
        let throughput = interval.work * 1_000_000 / elapsed.as_micros() as u64;
        match self.phase {
            Phase::Resting { intervals_left: 0 } if interval.has_waiters => self.begin_trial(self.next_trial, throughput),
            Phase::Resting { intervals_left: 0 } => self.begin_trial(Direction::Shallower, throughput),
            Phase::Resting { intervals_left } => self.rest(intervals_left - 1),
            Phase::Trying { direction, baseline } if direction.is_better(baseline, throughput) => self.begin_trial(direction, throughput),
            Phase::Trying { direction, .. } => {
                self.next_trial = direction.opposite();
                self.depth = self.next_trial.apply(self.depth);
                self.rest(REST_INTERVALS);
            }
        }
    }

    fn begin_trial(&mut self, direction: Direction, baseline: u64) {
        let depth = direction.apply(self.depth);
        if (1..=LARGEST_DEPTH).contains(&depth) {
            self.depth = depth;
            self.phase = Phase::Trying { direction, baseline };
        } else {
            self.next_trial = direction.opposite();
            self.rest(REST_INTERVALS);
        }
    }

    fn rest(&mut self, intervals_left: u32) {
        self.phase = Phase::Resting { intervals_left };
    }
}

impl Direction {
    fn opposite(self) -> Direction {
        match self {
            Direction::Shallower => Direction::Deeper,
            Direction::Deeper => Direction::Shallower,
        }
    }

    fn apply(self, depth: u64) -> u64 {
        match self {
            Direction::Shallower => depth / 2,
            Direction::Deeper => depth * 2,
        }
    }

    /// Whether a step in this direction is kept.
    fn is_better(self, baseline: u64, throughput: u64) -> bool {
        let gains = |deep: u64, shallow: u64| deep * 100 >= shallow * (100 + WORTHWHILE_GAIN_PERCENT);
        match self {
            Direction::Shallower => !gains(baseline, throughput),
            Direction::Deeper => gains(throughput, baseline),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Clients keep `demand` calls in flight for a minute, at drives that serve `parallel` calls at once in `service` each. Returns the
    /// median depth, and the throughput as a fraction of the best possible.
    fn run(demand: u64, parallel: u64, service: Duration) -> (u64, f64) {
        let (mut control, mut now) = (DepthControl::default(), Instant(0));
        let (mut depths, mut calls) = (Vec::new(), 0);
        while now < Instant(60_000_000_000) {
            let in_flight = demand.min(control.depth().unwrap_or(demand));
            if in_flight < demand {
                control.note_waiter();
            }
            let busy = in_flight.min(parallel) as u32;
            now = now.after(service / busy);
            control.note_call(1, service * in_flight as u32 / busy, now);
            depths.push(in_flight);
            calls += 1;
        }
        depths.sort_unstable();
        let best = 60.0 / service.as_secs_f64() * demand.min(parallel) as f64;
        (depths[depths.len() / 2], f64::from(calls) / best)
    }

    #[test]
    fn fast_drives_get_no_limit() {
        assert_eq!(run(16, 8, Duration::from_millis(1)).0, 16);
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn the_depth_is_near_the_parallelism_and_costs_little(parallel in 1..64_u64, service_ms in 5..20_u64) {
            let (depth, efficiency) = run(1_000, parallel, Duration::from_millis(service_ms));
            prop_assert!(depth <= 2 * parallel && efficiency > 0.75, "depth {depth}, efficiency {efficiency}");
        }

        #[test]
        fn a_delay_that_others_cause_does_not_shrink_the_depth(demand in 16..200_u64) {
            let (_, efficiency) = run(demand, u64::MAX, Duration::from_millis(20));
            prop_assert!(efficiency > 0.75, "efficiency {efficiency}");
        }
    }
}
