//! Derives the value of the key from a set of responses (protocol.md, "Evaluating responses").

use crate::config::Config;
use crate::record::{Ballot, Record, bit, descending};
use crate::state::{Answer, State};

/// Result of an evaluation.
#[derive(Clone, Copy, Debug)]
pub struct Found {
    pub record: Option<Record>,
    /// Known committed; without it the record is only possibly committed.
    pub committed: bool,
    /// Answers that hold the record's write id, at whatever ballot.
    pub holders: usize,
    /// Too few answers, or too many blank drives among them: ask more.
    pub too_few: bool,
}

impl Found {
    /// The record's ballot; 0: none.
    pub fn ballot(&self) -> Ballot {
        self.record.map_or(0, |record| record.ballot)
    }
}

impl Config {
    /// Evaluates responses, newest ballot first.
    pub fn evaluate(&self, state: &State, answers: &[Answer]) -> Found {
        self.evaluate_by(self.write_quorum, state, answers)
    }
    /// The same with this W.
    pub fn evaluate_by(&self, write_quorum: usize, state: &State, answers: &[Answer]) -> Found {
        let silent = self.drives - answers.len();
        let hidden = |above: Ballot| {
            let blank = answers.iter().filter(|answer| answer.backfilling > above).count();
            silent + if self.bugs.blank_counts() { 0 } else { blank } >= write_quorum
        };
        let held = answers.iter().fold(0, |set, answer| set | answer.records);
        for ballot in descending(held) {
            let record = *state.record(ballot);
            let accepted = answers.iter().filter(|answer| answer.records & bit(ballot) != 0).count();
            let lacking = answers
                .iter()
                .filter(|answer| answer.records & bit(ballot) == 0 && answer.backfilling >= ballot);
            let unknown = silent + if self.bugs.blank_counts() { 0 } else { lacking.count() };
            let marked = answers.iter().any(|answer| answer.marks & bit(ballot) != 0);
            let committed = marked || accepted >= write_quorum;
            if !committed && accepted + unknown < write_quorum {
                continue;
            }
            let holders = self.holders(state, answers, &record);
            if !committed && self.bugs.skip_undecodable() && holders < self.shards_of(&record) {
                continue;
            }
            return Found {
                record: Some(record),
                committed,
                holders,
                too_few: hidden(ballot),
            };
        }
        Found {
            record: None,
            committed: true,
            holders: 0,
            too_few: hidden(0),
        }
    }
    /// Answers that hold a record's bytes, at whatever ballot: those of its write id and of its origin. Without the second a write that
    /// counts a try as dead, as too few drives took it, would help to bring it back by its next one.
    fn holders(&self, state: &State, answers: &[Answer], wanted: &Record) -> usize {
        let same =
            |record: &&Record| record.write_id == wanted.write_id && (record.origin == wanted.origin || self.bugs.shards_of_any_origin());
        let ballots = state.records.iter().filter(same).fold(0, |set, record| set | bit(record.ballot));
        answers.iter().filter(|answer| answer.records & ballots != 0).count()
    }
}
