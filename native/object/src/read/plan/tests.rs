//! Plays rounds against slots that answer after given times.

use super::*;
use proptest::prelude::*;

const SLOTS: u8 = 16;
const DATA: SlotMask = 0xfff;
const STRIPE: Goal = Goal::Blocks {
    wanted: DATA,
    likely: DATA,
    needed: 12,
};

#[derive(Default)]
struct Set {
    usual_ms: u64,
    has_budget: bool,
}

impl Conditions for Set {
    fn order(&self) -> SlotOrder {
        (0..SLOTS).collect()
    }
    fn hedge_delay(&self) -> Duration {
        Duration::from_millis(2)
    }
    fn usual_time(&self) -> Duration {
        Duration::from_millis(self.usual_ms)
    }
    fn affords(&self, _: usize) -> bool {
        self.has_budget
    }
}

#[derive(Debug, PartialEq)]
struct Outcome {
    calls: usize,
    hedged: usize,
    elapsed_ms: u64,
    useful: usize,
}

/// Each slot replies after this many milliseconds, usefully or not.
fn play(goal: Goal, set: &Set, reply: impl Fn(u8) -> (u64, bool)) -> Outcome {
    let (mut now, mut hedged, mut asked) = (Instant(0), 0, 0);
    let (mut plan, mut due) = (Plan::new(goal, 0xffff, 0, now), Vec::new());
    loop {
        let until = match plan.next(now, set) {
            Step::Done => break,
            Step::Ask(slots) => {
                assert_eq!(slots & asked, 0, "a slot is asked twice");
                asked |= slots;
                let slots = (0..SLOTS).filter(|slot| slots & bit(*slot) != 0);
                due.extend(slots.map(|slot| (now.after(Duration::from_millis(reply(slot).0)), slot)));
                due.sort_unstable_by(|one, other| other.cmp(one));
                continue;
            }
            Step::Hedge { calls } => {
                hedged += calls;
                continue;
            }
            Step::WaitUntil(until) => until,
            Step::Wait => Instant(u64::MAX),
        };
        assert!(until > now && !due.is_empty());
        match due.pop_if(|(at, _)| *at <= until) {
            Some((at, slot)) => {
                now = at;
                plan.note_reply(slot, reply(slot).1, now);
            }
            None => now = until,
        }
    }
    Outcome {
        calls: count(asked),
        hedged,
        elapsed_ms: now.0 / 1_000_000,
        useful: count(plan.useful()),
    }
}

#[test]
fn a_frozen_node_is_replaced_sooner_with_the_budget_and_soon_without_it() {
    let frozen = |slot| (if slot / 2 == 1 { 5000 } else { 1 }, true);
    for (has_budget, elapsed_ms) in [(true, 4), (false, 21)] {
        let outcome = play(STRIPE, &Set { usual_ms: 1, has_budget }, frozen);
        assert_eq!((outcome.calls, outcome.hedged, outcome.elapsed_ms), (14, 2, elapsed_ms));
    }
}

#[test]
fn a_late_slice_costs_the_calls_that_reconstruct_it() {
    let goal = Goal::Slices {
        wanted: bit(7),
        needed: 3,
        fallback: 12,
    };
    let outcome = |usual_ms| {
        let set = Set {
            usual_ms,
            has_budget: true,
        };
        play(goal, &set, |slot| (if slot == 7 { 900 } else { 1 }, true))
    };
    assert_eq!((outcome(1).hedged, outcome(1).elapsed_ms), (12, 22));
    assert_eq!((outcome(100).hedged, outcome(100).calls), (0, 3));
}

#[test]
fn once_enough_have_answered_a_straggler_gets_a_while_and_a_slow_member_none() {
    let elapsed_ms = |needed, ignored| {
        let reply = |slot| (if slot == 0 { 900 } else { 1 }, true);
        play(Goal::Everyone { needed, ignored }, &Set::default(), reply).elapsed_ms
    };
    assert_eq!([elapsed_ms(13, 0), elapsed_ms(13, bit(0)), elapsed_ms(16, 0)], [21, 1, 900]);
}

proptest! {
    #[test]
    fn queues_that_all_drives_have_cause_no_hedge(
        queue_ms in 100..20_000_u64,
        percents in prop::array::uniform16(100..150_u64),
        has_budget: bool,
    ) {
        // The first round of a burst knows no usual time yet.
        let set = Set { usual_ms: 0, has_budget };
        let outcome = play(STRIPE, &set, |slot| (queue_ms * percents[usize::from(slot)] / 100, true));
        prop_assert_eq!((outcome.calls, outcome.hedged), (12, 0));
    }

    #[test]
    fn a_round_gets_what_it_needs_if_enough_slots_have_it(
        replies in prop::array::uniform16((0..400_u64, prop::bool::weighted(0.8))),
        needed in 1..=12_usize,
        has_budget: bool,
    ) {
        let available = replies.iter().filter(|(_, is_useful)| *is_useful).count();
        let goals = [
            Goal::Quorum { first: 0, needed },
            Goal::Blocks { wanted: DATA, likely: bit(3), needed },
            Goal::Slices { wanted: bit(9), needed, fallback: 12 },
            Goal::Everyone { needed, ignored: 0 },
        ];
        for goal in goals {
            let outcome = play(goal, &Set { usual_ms: 0, has_budget }, |slot| replies[usize::from(slot)]);
            prop_assert!(outcome.useful >= needed.min(available), "{goal:?}: {outcome:?}");
        }
    }
}
