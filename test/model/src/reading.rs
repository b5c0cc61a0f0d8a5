//! Decisions on the answers to a plain read: protocol.md, "Reads", "Backfilling" and "Collecting tombstones".

use crate::config::{Config, Kind};
use crate::evaluate::Found;
use crate::record::{Ballot, NOTHING, Record, bit, descending};
use crate::state::{Answer, Goal, Operation, Outcome, Phase, State};
use std::collections::BTreeSet;

impl Config {
    /// Decides on lists.
    pub fn decide_read(&self, state: &mut State, operation: usize, answers: &[Answer], seen: Ballot) -> Option<()> {
        if answers.len() < self.read_quorum {
            return None;
        }
        let kind = self.operations[operation];
        let found = self.evaluate_by(self.readers_write_quorum(), state, answers);
        if found.too_few {
            return None;
        }
        match kind {
            Kind::Collect => self.decide_collection(state, operation, answers),
            Kind::Heal => self.decide_heal(state, operation, &found),
            Kind::Create | Kind::Replace(_) => self.decide_on_plain_read(state, operation, &found, seen),
            _ => self.answer(state, operation, answers, &found, seen),
        }
    }

    /// Returns the value, after committing it if it is in doubt.
    fn answer(&self, state: &mut State, operation: usize, answers: &[Answer], found: &Found, seen: Ballot) -> Option<()> {
        let Some(record) = found.record else {
            self.finish(state, operation, Outcome::Value, NOTHING);
            return Some(());
        };
        let needs_holders = !self.reads_ranges || !found.committed && !self.bugs.no_writeback();
        if needs_holders && found.holders < self.shards_of(&record) {
            return None;
        }
        let origin = record.value();
        let newest: BTreeSet<_> = answers.iter().map(|answer| descending(answer.records).next()).collect();
        let equal = self.bugs.r_equal() && newest.len() == 1 && answers.len() >= self.data.max(self.read_quorum);
        if found.committed || self.bugs.no_writeback() || equal {
            if found.committed && state.committed.count_ones() < 8 {
                state.committed |= bit(record.ballot);
            }
            self.finish(state, operation, Outcome::Value, origin);
            return Some(());
        }
        if answers.len() < self.write_quorum {
            return None;
        }
        if self.same_ballot {
            let mine = &mut state.operations[operation];
            (mine.goal, mine.goal_value) = (Goal::Value, origin);
            self.round(state, operation, Phase::Accept, record.ballot);
            return Some(());
        }
        self.prepare_above(state, operation, seen)
    }

    /// Planted bug `cond_read`: a condition evaluated on a plain read.
    fn decide_on_plain_read(&self, state: &mut State, operation: usize, found: &Found, seen: Ballot) -> Option<()> {
        if !found.committed {
            return None;
        }
        let current = found.record.map_or(NOTHING, |record| state.writer(record.value()));
        if !self.condition(self.operations[operation], current) {
            self.finish(state, operation, Outcome::Failure, 0);
            return Some(());
        }
        let ballot = ((seen >> 3) + 1) * 8 + operation as Ballot;
        self.propose(state, operation, ballot, self.own(operation, ballot, found.ballot()))
    }

    /// A tombstone is collected when all drives hold only it, with its commit mark. No other operation is in flight: the grace period.
    fn decide_collection(&self, state: &mut State, operation: usize, answers: &[Answer]) -> Option<()> {
        let running = |other: &Operation| !matches!(other.phase, Phase::Idle | Phase::Done | Phase::Crashed);
        let others = state.operations.iter().enumerate().filter(|(other, _)| *other != operation);
        if !self.bugs.gc_no_grace() && others.into_iter().any(|(_, other)| running(other)) {
            return None;
        }
        let needed = if self.bugs.gc_w() { self.write_quorum } else { self.drives };
        let tombstones: Vec<Record> = state.records.iter().copied().filter(|record| record.tombstone).collect();
        for tombstone in tombstones {
            let own = bit(tombstone.ballot);
            let alone = |answer: &&Answer| answer.records == own && answer.marks & own != 0 && answer.backfilling == 0;
            if answers.iter().filter(alone).count() >= needed {
                state.dropped |= own;
                self.finish(state, operation, Outcome::None, 0);
                return Some(());
            }
        }
        None
    }

    /// A healer fills in only a committed version that it can decode.
    fn decide_heal(&self, state: &mut State, operation: usize, found: &Found) -> Option<()> {
        let record = found.record?;
        if !found.committed && !self.bugs.heal_in_doubt() || found.holders < self.shards_of(&record) {
            return None;
        }
        state.operations[operation].fill = record.ballot;
        self.round(state, operation, Phase::Fill, 0);
        Some(())
    }

    /// Whether a condition holds, given the writer of the current version.
    pub fn condition(&self, kind: Kind, current: u8) -> bool {
        match kind {
            Kind::Create => current == NOTHING,
            Kind::Replace(expected) => current == expected,
            _ => true,
        }
    }
}
