//! Finds how many calls a congested server should have in flight (fair-shares.md, "Gates").
//!
//! The controller tries half or twice the depth, and keeps what raises the product of the users' throughputs (proportional fairness). A
//! depth beyond the server's parallelism only moves throughput from a user with few calls to one with many, which lowers that product. So
//! does a depth that leaves the server idle. Latency would be the wrong measure: a delay that other nodes cause must not shrink the depth.

use crate::user::User;
use openlake_io::Instant;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

const FIRST_DEPTH: u64 = 8;
const LARGEST_DEPTH: u64 = 1 << 16;
/// A measurement lasts this long and this many calls, but not longer than the longest interval.
const INTERVAL: Duration = Duration::from_millis(400);
const INTERVAL_CALLS: u32 = 100;
const LONGEST_INTERVAL: Duration = Duration::from_secs(1);
/// A depth is worth twice another if it raises the product by this factor.
const WORTHWHILE_GAIN: f64 = 1.15;
/// A difference between two counts of calls is no chance beyond this many standard deviations.
const SIGNIFICANT_DEVIATIONS: f64 = 2.5;
/// Added to each user's calls in a measurement, so that the chance arrivals of an occasional user decide nothing.
const DAMPING_CALLS: f64 = 8.0;
/// Measurements between a failed trial of half the depth and the next trial.
const REST_INTERVALS: u32 = 4;

/// When a gate limits its server, and at what price.
#[derive(Clone, Copy, Debug)]
pub struct GatePolicy {
    /// With a lower mean latency, no queue is worth reordering.
    pub congested: Duration,
    /// Whether a depth is also kept for the throughput of all users together. That is flat at a busy drive, but grows with the depth
    /// while the CPU is the limit, because more work is batched.
    pub keeps_total: bool,
}

/// It is told only of calls that are made while users compete.
pub(crate) struct DepthControl {
    policy: GatePolicy,
    is_limiting: bool,
    /// It is kept while there is no limit, so that the next limit need not be searched again.
    depth: u64,
    /// The answers to earlier calls show the previous depth, and are not measured.
    changed_at: Instant,
    phase: Phase,
    next_trial: Direction,
    interval: Interval,
}

enum Phase {
    Resting {
        intervals_left: u32,
    },
    /// The depth is half or twice that of the baseline.
    Trying {
        direction: Direction,
        baseline: Interval,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Direction {
    Shallower,
    Deeper,
}

/// One measurement.
#[derive(Default)]
struct Interval {
    began: Option<Instant>,
    elapsed: Duration,
    calls: u32,
    calls_by_user: BTreeMap<User, u32>,
    latency: Duration,
    has_waiters: bool,
}

impl Interval {
    fn throughput(&self) -> f64 {
        f64::from(self.calls) / self.elapsed.as_secs_f64()
    }

    /// Whether a user has less than a third of the calls (of two users), and had more in another measurement than chance explains.
    fn starves_a_user_of(&self, other: &Interval) -> bool {
        let scale = other.elapsed.as_secs_f64() / self.elapsed.as_secs_f64();
        let least_calls = f64::from(self.calls) / (other.calls_by_user.len() + 1) as f64;
        other.calls_by_user.iter().any(|(user, calls_there)| {
            let calls = f64::from(self.calls_by_user.get(user).copied().unwrap_or(0));
            let (here, there) = (scale * calls, f64::from(*calls_there));
            calls < least_calls && there - here > SIGNIFICANT_DEVIATIONS * (there + here).sqrt()
        })
    }

    /// The product of the users' throughputs, relative to that of another measurement.
    fn gain_over(&self, other: &Interval) -> f64 {
        let scale = other.elapsed.as_secs_f64() / self.elapsed.as_secs_f64();
        let calls = |interval: &Interval, user: &User| f64::from(interval.calls_by_user.get(user).copied().unwrap_or(0));
        let users: BTreeSet<&User> = self.calls_by_user.keys().chain(other.calls_by_user.keys()).collect();
        let gain = |user| (scale * calls(self, user) + DAMPING_CALLS) / (calls(other, user) + DAMPING_CALLS);
        users.into_iter().map(gain).product()
    }
}

impl DepthControl {
    pub fn new(policy: GatePolicy) -> DepthControl {
        DepthControl {
            policy,
            is_limiting: false,
            depth: FIRST_DEPTH,
            changed_at: Instant(0),
            phase: Phase::Resting { intervals_left: 0 },
            // A needless trial of a larger depth costs no throughput.
            next_trial: Direction::Deeper,
            interval: Interval::default(),
        }
    }

    /// The work that each server may have in flight. `None`: any amount.
    pub fn depth(&self) -> Option<u64> {
        self.is_limiting.then_some(self.depth)
    }

    /// Users no longer compete.
    pub fn lift(&mut self) {
        if self.interval.began.is_none() && !self.is_limiting {
            return;
        }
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

    /// A call has been answered. `sent`: when its wait had ended.
    pub fn note_call(&mut self, user: User, sent: Instant, now: Instant) {
        if sent < self.changed_at {
            return;
        }
        let interval = &mut self.interval;
        interval.elapsed = now.since(*interval.began.get_or_insert(now));
        interval.calls += 1;
        *interval.calls_by_user.entry(user).or_default() += 1;
        interval.latency += now.since(sent);
        if interval.elapsed >= LONGEST_INTERVAL || interval.elapsed >= INTERVAL && interval.calls >= INTERVAL_CALLS {
            let (ended, previous) = (std::mem::take(interval), self.depth());
            self.evaluate(ended);
            match self.depth() == previous {
                true => self.interval.began = Some(now),
                false => self.changed_at = now,
            }
        }
    }

    fn evaluate(&mut self, interval: Interval) {
        let is_congested = interval.latency / interval.calls >= self.policy.congested;
        if !self.is_limiting {
            self.is_limiting = is_congested;
            return;
        }
        if !is_congested && !interval.has_waiters {
            return self.lift();
        }
        match &self.phase {
            Phase::Resting { intervals_left: 0 } if interval.has_waiters => self.begin_trial(self.next_trial, interval),
            Phase::Resting { intervals_left: 0 } => self.begin_trial(Direction::Shallower, interval),
            Phase::Resting { intervals_left } => self.rest(intervals_left - 1),
            Phase::Trying { direction, baseline } if self.is_better(*direction, baseline, &interval) => {
                self.begin_trial(*direction, interval)
            }
            Phase::Trying { direction, .. } => {
                self.next_trial = direction.opposite();
                self.depth = self.next_trial.apply(self.depth);
                self.rest(if self.next_trial == Direction::Deeper { REST_INTERVALS } else { 0 });
            }
        }
    }

    /// Whether a step in this direction is kept.
    fn is_better(&self, direction: Direction, baseline: &Interval, trial: &Interval) -> bool {
        let is_worthwhile = |deep: &Interval, shallow: &Interval| {
            let gains_in_total = self.policy.keeps_total && deep.throughput() >= WORTHWHILE_GAIN * shallow.throughput();
            gains_in_total || deep.gain_over(shallow) >= WORTHWHILE_GAIN && !deep.starves_a_user_of(shallow)
        };
        match direction {
            Direction::Shallower => !is_worthwhile(baseline, trial),
            Direction::Deeper => is_worthwhile(trial, baseline),
        }
    }

    fn begin_trial(&mut self, direction: Direction, baseline: Interval) {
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
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// For a minute, a user keeps `demand` calls in flight at a server that serves `parallel` at once in `service` each. Another user gets
    /// `bystander` instant answers for each `service`. Returns the median depth, and the first user's fraction of its best throughput.
    fn run(demand: u64, parallel: u64, service: Duration, bystander: u32) -> (u64, f64) {
        let policy = GatePolicy {
            congested: Duration::from_millis(4),
            keeps_total: true,
        };
        let (mut control, mut now) = (DepthControl::new(policy), Instant(0));
        let (mut depths, mut calls) = (Vec::new(), 0);
        while now < Instant(60_000_000_000) {
            let in_flight = demand.min(control.depth().unwrap_or(demand));
            if in_flight < demand {
                control.note_waiter();
            }
            let busy = in_flight.min(parallel) as u32;
            for _ in 0..busy {
                now = now.after(service / busy);
                control.note_call(User::ROOT, now.before(service * in_flight as u32 / busy), now);
            }
            // It comes once the limit is in place.
            for _ in 0..control.depth().map_or(0, |_| bystander) {
                control.note_call(User::ANONYMOUS, now, now);
            }
            depths.push(in_flight);
            calls += busy;
        }
        depths.sort_unstable();
        let best = 60.0 / service.as_secs_f64() * demand.min(parallel) as f64;
        (depths[depths.len() / 2], f64::from(calls) / best)
    }

    #[test]
    fn a_fast_server_gets_no_limit() {
        assert_eq!(run(16, 8, Duration::from_millis(1), 0).0, 16);
    }

    #[test]
    fn the_many_quick_calls_of_one_user_do_not_hide_what_another_loses() {
        let (_, efficiency) = run(64, 64, Duration::from_millis(10), 500);
        assert!(efficiency > 0.75, "efficiency {efficiency}");
    }

    #[test]
    fn a_larger_product_is_no_reason_to_push_a_user_below_a_third() {
        let interval = |few: u32, many: u32| Interval {
            elapsed: INTERVAL,
            calls: few + many,
            calls_by_user: [(User::ANONYMOUS, few), (User::ROOT, many)].into(),
            ..Interval::default()
        };
        let control = DepthControl::new(GatePolicy {
            congested: Duration::ZERO,
            keeps_total: false,
        });
        let keeps_deeper = |shallow: Interval, deep: Interval| control.is_better(Direction::Deeper, &shallow, &deep);
        assert!(!keeps_deeper(interval(500, 500), interval(330, 1_000)));
        assert!(
            keeps_deeper(interval(500, 500), interval(500, 1_500)),
            "the user with few calls loses nothing"
        );
        assert!(keeps_deeper(interval(9, 500), interval(5, 1_000)), "its loss is chance");
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]

        #[test]
        fn the_depth_is_near_the_parallelism_and_costs_little(parallel in 1..64_u64, service_ms in 5..20_u64) {
            let (depth, efficiency) = run(1_000, parallel, Duration::from_millis(service_ms), 0);
            prop_assert!(depth <= 2 * parallel && efficiency > 0.75, "depth {depth}, efficiency {efficiency}");
        }

        #[test]
        fn a_delay_that_others_cause_does_not_shrink_the_depth(demand in 16..200_u64) {
            let (_, efficiency) = run(demand, u64::MAX, Duration::from_millis(20), 0);
            prop_assert!(efficiency > 0.75, "efficiency {efficiency}");
        }
    }
}
