//! Decides which slots a round of reads asks, and when it does without a late one (protocol.md, "Rounds"). Pure.
//!
//! ```text
//!   unasked --Ask--> timely --answers--> useful, or useless
//!                      |                    ^
//!                      +--Hedge--> late ----+   others are asked in its place, but its answer still counts
//! ```

use crate::set::hedge_budget::MAX_HEDGE_DELAY;
use crate::set::operation::USUAL_PAUSE;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::set::slot_order::SlotOrder;
use openlake_io::Instant;
use std::time::Duration;

/// Where doing without a slot costs more than one call, it gets this multiple of the hedge delay.
pub(crate) const STRAGGLER_FACTOR: u32 = 4;

/// The first rounds of a burst may all wait in queues that no answer has shown yet.
const FIRST_ROUNDS_DELAY: Duration = Duration::from_secs(1);

/// The answers that a round is after.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    /// Those of any `needed` slots. The slots of `first` are asked in any case.
    Quorum { first: SlotMask, needed: usize },
    /// The blocks of `wanted`, or else any `needed`, from which they are reconstructed. Only `likely` slots are asked for their own.
    Blocks { wanted: SlotMask, likely: SlotMask, needed: usize },
    /// The slices of `wanted`, and `needed` answers in all. A slice that is given up takes `fallback` calls in a later round.
    Slices { wanted: SlotMask, needed: usize, fallback: usize },
    /// Those of all slots. Once `needed` have answered, the others only get a while, and `ignored` ones none.
    Everyone { needed: usize, ignored: SlotMask },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Ask(SlotMask),
    /// Some slots have become late, which takes so many further calls.
    Hedge {
        calls: usize,
    },
    /// For the next answer, or until then.
    WaitUntil(Instant),
    /// No other slot could take the place of those that are awaited.
    Wait,
    /// The goal is reached, or no answer is left to wait for.
    Done,
}

/// What the core knows about the set. It is consulted only when a decision needs it.
pub(crate) trait Conditions {
    /// All slots, the most promising first.
    fn order(&self) -> SlotOrder;
    /// How long an answer takes at most while nothing is wrong.
    fn hedge_delay(&self) -> Duration;
    /// How long the recent rounds of this kind took.
    fn usual_time(&self) -> Duration;
    /// Whether the hedge budget covers so many calls.
    fn affords(&self, calls: usize) -> bool;
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Plan {
    pub goal: Goal,
    unasked: SlotMask,
    timely: SlotMask,
    late: SlotMask,
    useful: SlotMask,
    /// When the last call was sent, and when anything last happened.
    sent: Instant,
    changed: Instant,
    /// The longest time that a useful answer took.
    slowest: Option<Duration>,
}

/// Slots that the round could do without.
struct Dispensable {
    slots: SlotMask,
    calls: usize,
    is_straggler: bool,
}

impl Plan {
    /// `useful`: the slots whose answers are known already.
    pub fn new(goal: Goal, candidates: SlotMask, useful: SlotMask, now: Instant) -> Plan {
        Plan {
            goal,
            unasked: candidates & !useful,
            timely: 0,
            late: 0,
            useful,
            sent: now,
            changed: now,
            slowest: None,
        }
    }

    pub fn unasked(&self) -> SlotMask {
        self.unasked
    }
    pub fn useful(&self) -> SlotMask {
        self.useful
    }
    /// The slots that were asked, and have neither answered nor failed.
    pub fn awaited(&self) -> SlotMask {
        self.timely | self.late
    }
    pub fn slowest(&self) -> Option<Duration> {
        self.slowest
    }

    /// Late slots get another chance, because the new goal may need them.
    pub fn restart_with(&mut self, goal: Goal) {
        self.goal = goal;
        self.timely |= std::mem::take(&mut self.late);
    }

    /// A call was held back on this node until then, which is not its slot's fault.
    pub fn note_sent(&mut self, at: Instant) {
        self.sent = self.sent.max(at);
        self.changed = self.changed.max(at);
    }

    pub fn note_reply(&mut self, slot: u8, is_useful: bool, now: Instant) {
        self.timely &= !bit(slot);
        self.late &= !bit(slot);
        self.changed = now;
        if is_useful {
            self.useful |= bit(slot);
            self.slowest = self.slowest.max(Some(now.since(self.sent)));
        }
    }

    pub fn next(&mut self, now: Instant, conditions: &impl Conditions) -> Step {
        if self.is_reached() {
            return Step::Done;
        }
        let to_ask = self.slots_to_ask(conditions);
        if to_ask != 0 {
            self.unasked &= !to_ask;
            self.timely |= to_ask;
            self.note_sent(now);
            return Step::Ask(to_ask);
        }
        if self.awaited() == 0 {
            return Step::Done;
        }
        let Some(dispensable) = self.dispensable() else { return Step::Wait };
        let (overdue, behind_peers) = self.times_to_hedge(&dispensable, conditions);
        if now < overdue {
            return Step::WaitUntil(overdue);
        }
        if now < behind_peers && !conditions.affords(dispensable.calls.max(1)) {
            return Step::WaitUntil(behind_peers);
        }
        self.timely &= !dispensable.slots;
        self.late |= dispensable.slots;
        self.changed = now;
        Step::Hedge { calls: dispensable.calls }
    }

    fn is_reached(&self) -> bool {
        let has = |needed| count(self.useful) >= needed;
        let is_open = self.unasked | self.timely;
        match self.goal {
            Goal::Quorum { first, needed } => has(needed) && self.timely == 0 && first & self.unasked == 0,
            Goal::Blocks { wanted, needed, .. } => has(needed) || wanted & !self.useful == 0,
            Goal::Slices { wanted, needed, .. } => has(needed) && wanted & is_open == 0,
            Goal::Everyone { needed, ignored } => has(needed) && self.unasked == 0 && self.timely & !ignored == 0,
        }
    }

    /// How many further slots the goal needs, if those of `expected` answer.
    fn lacking(&self, expected: SlotMask) -> usize {
        match self.goal {
            Goal::Blocks { wanted, .. } if wanted & !expected == 0 => 0,
            Goal::Quorum { needed, .. } | Goal::Blocks { needed, .. } | Goal::Slices { needed, .. } | Goal::Everyone { needed, .. } => {
                needed.saturating_sub(count(expected))
            }
        }
    }

    fn slots_to_ask(&self, conditions: &impl Conditions) -> SlotMask {
        let named = self.unasked
            & match self.goal {
                Goal::Quorum { first, .. } => first,
                Goal::Blocks { wanted, likely, .. } => wanted & likely,
                Goal::Slices { wanted, .. } => wanted,
                Goal::Everyone { .. } => SlotMask::MAX,
            };
        let (lacking, others) = (self.lacking(self.useful | self.timely | named), self.unasked & !named);
        if lacking == 0 || others == 0 {
            return named;
        }
        let order = conditions.order().into_iter().filter(|slot| others & bit(*slot) != 0);
        order.take(lacking).fold(named, |slots, slot| slots | bit(slot))
    }

    /// If more slots are late than the set can replace, a hedge would finish nothing sooner.
    fn dispensable(&self) -> Option<Dispensable> {
        let replacing = |slots: SlotMask| {
            let calls = self.lacking((self.useful | self.timely) & !slots);
            (slots != 0 && calls <= count(self.unasked)).then_some(Dispensable {
                slots,
                calls,
                is_straggler: matches!(self.goal, Goal::Everyone { .. }),
            })
        };
        let Goal::Slices { wanted, fallback, .. } = self.goal else {
            return replacing(self.timely);
        };
        let slices = Dispensable {
            slots: self.timely & wanted,
            calls: fallback,
            is_straggler: true,
        };
        let heads = replacing(self.timely & !wanted).filter(|heads| heads.calls > 0);
        heads.or((slices.slots != 0).then_some(slices))
    }

    /// From when the budget may be spent on these slots, and from when they are so far behind their peers that they need none. Both times
    /// grow with the queues that the peers show, so that a saturated set causes no hedges.
    fn times_to_hedge(&self, dispensable: &Dispensable, conditions: &impl Conditions) -> (Instant, Instant) {
        let (delay, usual, peers) = (conditions.hedge_delay(), conditions.usual_time(), self.slowest.unwrap_or_default());
        let straggler_delay = (delay * STRAGGLER_FACTOR).max(USUAL_PAUSE);
        let quiet = if dispensable.is_straggler { straggler_delay } else { delay };
        // The queues of sound drives differ by several times. Waiting for a longer one is cheaper than a call to each of the others.
        let calls_per_slot = (dispensable.calls / count(dispensable.slots)) as u32;
        let overdue = self
            .changed
            .after(quiet.max(peers / 2))
            .max(self.sent.after(usual * calls_per_slot.max(2)));
        // Without an answer to compare with, the load or this node is the likelier cause. That of a head says nothing about a slice.
        let least = match self.slowest {
            None if usual.is_zero() => FIRST_ROUNDS_DELAY,
            Some(_) if usual.is_zero() && calls_per_slot > 1 => FIRST_ROUNDS_DELAY,
            None => MAX_HEDGE_DELAY,
            Some(_) => straggler_delay.min(MAX_HEDGE_DELAY),
        };
        (overdue, overdue.max(self.sent.after(least.max(usual * 4).max(peers * 2))))
    }
}

#[cfg(test)]
mod tests;
