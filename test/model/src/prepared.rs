//! Decisions on promises: protocol.md, "Refused writes" and "Conditional writes".

use crate::config::{Config, Kind};
use crate::evaluate::Found;
use crate::record::{BLIND, Ballot, NOTHING};
use crate::state::{Answer, Drive, Goal, Outcome, Reply, State};

impl Config {
    /// Decides on the answers to a prepare.
    pub fn decide_prepared(&self, state: &mut State, operation: usize, answers: &[Answer], seen: Ballot) -> Option<()> {
        let promises = self.promises(answers);
        let quorum = if self.bugs.cond_few() {
            self.drives - self.write_quorum
        } else {
            self.write_quorum
        };
        if promises.len() < quorum {
            let refused = answers.iter().any(|answer| answer.reply == Reply::Refuse);
            return if refused {
                self.prepare_above(state, operation, seen)
            } else {
                None
            };
        }
        let found = self.evaluate(state, &promises);
        if found.too_few && !self.bugs.cond_few() {
            return None;
        }
        match self.operations[operation] {
            Kind::Get => self.return_prepared(state, operation, &found),
            Kind::Resolve if found.committed => {
                self.finish(state, operation, Outcome::None, 0);
                Some(())
            }
            Kind::Resolve => self.repropose(state, operation, &found, (Goal::Resolve, 0)),
            _ => self.decide_write(state, operation, found),
        }
    }

    fn return_prepared(&self, state: &mut State, operation: usize, found: &Found) -> Option<()> {
        if found.record.is_some_and(|record| found.holders < self.shards_of(&record)) {
            return None;
        }
        let value = found.record.map_or(NOTHING, |record| record.value());
        if found.committed {
            self.finish(state, operation, Outcome::Value, value);
            return Some(());
        }
        self.repropose(state, operation, found, (Goal::Value, value))
    }

    /// The table in protocol.md, "Refused writes".
    fn decide_write(&self, state: &mut State, operation: usize, found: Found) -> Option<()> {
        let kind = self.operations[operation];
        let own = self.write_id(operation);
        // A version that cannot be decoded can still be replaced: by an unconditional write, or by any once it is committed.
        let is_lost = found.record.is_some_and(|record| found.holders < self.shards_of(&record));
        if is_lost && kind.is_conditional() && !found.committed {
            return None;
        }
        if let Some(record) = found.record.filter(|record| record.write_id == own) {
            if is_lost {
                return None;
            }
            if found.committed {
                self.finish(state, operation, Outcome::Success, record.origin);
                return Some(());
            }
            return self.repropose(state, operation, &found, (Goal::Own, record.origin));
        }
        let mine = state.operations[operation];
        let promised = if mine.evidence == 0 {
            mine.ballot
        } else {
            mine.evidence.min(mine.ballot)
        };
        let attempts = &mine.attempts[..usize::from(mine.proposed)];
        if !attempts
            .iter()
            .enumerate()
            .all(|(at, ballot)| self.is_dead(state, operation, &found, (at, *ballot)))
        {
            let record = found.record.filter(|_| !is_lost)?;
            let overwritten = self.is_unconditional(own) && self.is_unconditional(record.write_id) && mine.evidence != 0;
            if !(self.bugs.no_supersede_check() || overwritten && mine.evidence < record.origin) {
                return None;
            }
            if found.committed {
                self.finish(state, operation, Outcome::Success, promised);
                return Some(());
            }
            state.operations[operation].evidence = promised;
            return self.repropose(state, operation, &found, (Goal::Overwritten, promised));
        }
        state.operations[operation].evidence = promised;
        if kind.is_conditional() {
            let current = found.record.map_or(NOTHING, |record| state.writer(record.value()));
            if !self.condition(kind, current) {
                return self.fail(state, operation, &found, attempts.iter().any(|ballot| *ballot > found.ballot()));
            }
        }
        let ballot = mine.ballot;
        self.propose(state, operation, ballot, self.own(operation, ballot, found.ballot()))
    }

    /// Whether an own attempt can't return (protocol.md, "Refused writes"): whether it was never committed and cannot become so, once
    /// something is proposed above what was found.
    fn is_dead(&self, state: &State, operation: usize, found: &Found, (at, ballot): (usize, Ballot)) -> bool {
        let base = found.record.map_or(BLIND, |record| record.base);
        if self.bugs.blind_retry() {
            return true;
        }
        if self.bugs.refuse_means_dead() {
            return self.refusals(state, operation, at).count() > self.drives - self.write_quorum;
        }
        found.ballot() < ballot || base != BLIND && base < ballot || self.never_adopted(state, operation, (at, ballot))
    }

    /// 412 needs a committed conflicting version, and no own attempt above it that another coordinator could still commit.
    fn fail(&self, state: &mut State, operation: usize, found: &Found, own_above: bool) -> Option<()> {
        if found.record.is_some() && (!found.committed || own_above) && !self.bugs.fail_unresolved() {
            return self.repropose(state, operation, found, (Goal::Failure, 0));
        }
        if own_above {
            return None;
        }
        self.finish(state, operation, Outcome::Failure, 0);
        Some(())
    }

    /// Whether so many drives refused an attempt that it can never be re-proposed (T in protocol.md, "Quorums"). A refusal is lost if its
    /// drive is replaced, so refusals of silent or replaced drives are discounted, up to the number of drives that may be blank at once.
    fn never_adopted(&self, state: &State, operation: usize, (at, ballot): (usize, Ballot)) -> bool {
        let left = self.drives - self.refusals(state, operation, at).count();
        let doubtful = self.refusals(state, operation, at).filter(|drive| {
            let answer = drive.answers[operation];
            answer.reply == Reply::None || answer.forgotten >= ballot
        });
        let blanks = if self.bugs.blank_refusals() {
            0
        } else {
            doubtful.count().min(((self.drives - self.data) / 2).max(1))
        };
        let needed = self.shards_needed(self.write_id(operation));
        left < needed.max((2 * self.write_quorum).saturating_sub(self.drives + blanks))
    }

    fn refusals<'state>(&self, state: &'state State, operation: usize, attempt: usize) -> impl Iterator<Item = &'state Drive> {
        let drives = state.drives.iter();
        drives.filter(move |drive| drive.attempts[operation] >> (2 * attempt) & 3 == 2)
    }
}
