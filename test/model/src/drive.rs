//! The steps of a drive: protocol.md, "Prepare", "Accept" and "Commit marks".

use crate::config::{Config, Kind};
use crate::record::{Ballot, bit, descending};
use crate::state::{Answer, Phase, Reply, State};

impl Config {
    /// Drive `drive` handles the present request of `operation`; `false`: it gives no answer.
    pub fn handle(&self, state: &mut State, operation: usize, drive: usize) -> bool {
        let asked = state.operations[operation];
        let held = state.drives[drive];
        let mut answer = Answer {
            reply: Reply::List,
            min_ballot: held.min_ballot,
            backfilling: held.backfilling,
            records: held.records,
            marks: held.marks,
            forgotten: 0,
        };
        match asked.phase {
            Phase::Read => {
                if self.operations[operation] == Kind::Heal && !self.bugs.heal_nobarrier() {
                    let barrier = state.drives.iter().map(|drive| drive.backfilling).max().unwrap_or(0);
                    state.drives[drive].min_ballot = held.min_ballot.max(barrier);
                }
            }
            Phase::Prepare if asked.ballot > held.min_ballot => {
                state.drives[drive].min_ballot = asked.ballot;
                answer.reply = Reply::Promise;
            }
            Phase::Prepare => answer = refusal(held.min_ballot),
            Phase::Accept => answer = self.accept(state, drive, asked.ballot),
            _ => return false,
        }
        answer.forgotten = held.forgotten;
        state.drives[drive].answers[operation] = answer;
        true
    }

    /// Accepts at or above the minimum ballot; never removes another record.
    pub fn accept(&self, state: &mut State, drive: usize, ballot: Ballot) -> Answer {
        let ack = Answer {
            reply: Reply::Ack,
            ..Answer::default()
        };
        let held = state.drives[drive];
        if held.records & bit(ballot) != 0 {
            return ack;
        }
        let newer_mark = held.marks >> ballot != 0;
        let allowed = if self.bugs.accept_older() {
            !newer_mark
        } else {
            ballot >= held.min_ballot && !newer_mark
        };
        if !allowed {
            return refusal(held.min_ballot);
        }
        let target = &mut state.drives[drive];
        target.records = if self.bugs.early_discard() {
            bit(ballot)
        } else {
            held.records | bit(ballot)
        };
        target.marks &= target.records;
        target.min_ballot = held.min_ballot.max(ballot);
        ack
    }

    /// Gives a record its commit mark and drops the older ones.
    pub fn mark(&self, state: &mut State, drive: usize, ballot: Ballot) {
        let target = &mut state.drives[drive];
        target.marks |= bit(ballot);
        target.records &= !(bit(ballot) - 1);
        target.marks &= target.records;
    }

    /// Whether a drive has a record that it would mark.
    pub fn may_mark(&self, state: &State, drive: usize, ballot: Ballot) -> bool {
        let held = state.drives[drive];
        held.records & bit(ballot) != 0 && held.marks >> ballot == 0
    }

    /// Drops a tombstone that is the key's only record, and raises the minimum ballot above it.
    pub fn drop_tombstone(&self, state: &mut State, drive: usize, ballot: Ballot) -> bool {
        let held = state.drives[drive];
        if held.records != bit(ballot) {
            return false;
        }
        let target = &mut state.drives[drive];
        target.records &= !bit(ballot);
        target.marks &= target.records;
        target.min_ballot = if self.bugs.gc_no_min_ballot() {
            0
        } else {
            held.min_ballot.max(ballot + 1)
        };
        true
    }

    /// A restart loses marks, nothing else.
    pub fn restart(&self, state: &mut State, drive: usize) {
        let target = &mut state.drives[drive];
        target.marks = 0;
        if self.bugs.volatile_promise() {
            target.min_ballot = descending(target.records).next().unwrap_or(0);
        }
    }

    /// A blank drive takes the slot: its minimum ballot and what it does not know are above all that the others have seen.
    pub fn replace_by_blank(&self, state: &mut State, drive: usize) {
        let min_ballots = state.drives.iter().map(|drive| drive.min_ballot);
        let ballots = state.operations.iter().map(|operation| operation.ballot);
        let sent = state.records.iter().map(|record| record.ballot);
        let above = min_ballots.chain(ballots).chain(sent).max().unwrap_or(0) | 7;
        let target = &mut state.drives[drive];
        target.records = 0;
        target.marks = 0;
        target.min_ballot = if self.bugs.blank_no_min_ballot() { 0 } else { above };
        target.backfilling = above;
        target.forgotten = above;
    }

    /// Fills in a committed record, unless the drive has a commit mark at or above it.
    pub fn fill(&self, state: &mut State, drive: usize, ballot: Ballot) {
        let target = &mut state.drives[drive];
        target.backfilling = 0;
        if self.bugs.heal_force() {
            target.records = bit(ballot);
        } else if target.marks >> ballot != 0 {
            return;
        } else {
            target.records |= bit(ballot);
        }
        if !self.bugs.heal_in_doubt() {
            target.marks |= bit(ballot);
            target.records &= !(bit(ballot) - 1);
        }
        target.marks &= target.records;
        target.min_ballot = target.min_ballot.max(ballot);
    }
}

fn refusal(min_ballot: Ballot) -> Answer {
    Answer {
        reply: Reply::Refuse,
        min_ballot,
        ..Answer::default()
    }
}
