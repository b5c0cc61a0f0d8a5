//! Steps that all coordinators share: begin, send a round, propose, re-propose, finish. The decisions are in `reading`, `prepared` and
//! `accepted`.

use crate::config::{Config, Kind};
use crate::evaluate::Found;
use crate::record::{BLIND, Ballot, Record};
use crate::state::{ATTEMPTS, Answer, Goal, Operation, Outcome, Phase, Reply, State};

impl Config {
    /// What `operation` does on the answers of the drives in `subset`; `None`: it keeps waiting (or gives up with 503).
    pub fn decide(&self, state: &State, operation: usize, subset: u32) -> Option<State> {
        let drives: Vec<usize> = (0..self.drives).filter(|drive| subset >> drive & 1 == 1).collect();
        let answers: Vec<Answer> = drives.iter().map(|drive| state.drives[*drive].answers[operation]).collect();
        let seen = answers.iter().map(|answer| answer.min_ballot).max().unwrap_or(0);
        let seen = seen.max(state.operations[operation].ballot);
        let mut next = state.clone();
        let done = match state.operations[operation].phase {
            Phase::Read => self.decide_read(&mut next, operation, &answers, seen),
            Phase::Prepare => self.decide_prepared(&mut next, operation, &answers, seen),
            Phase::Accept => self.decide_accepted(&mut next, operation, &drives, seen),
            _ => None,
        };
        done.map(|()| next)
    }

    /// First step of an operation: every state in which it has begun.
    pub fn begin(&self, state: &State, operation: usize) -> Vec<State> {
        let mut begun = state.clone();
        let ended = |other: &usize| state.operations[*other].phase == Phase::Done && state.operations[*other].outcome != Outcome::None;
        begun.operations[operation].before = (0..self.operations.len()).filter(ended).fold(0, |set, other| set | 1 << other);
        let kind = self.operations[operation];
        let reads_first = match kind {
            Kind::Get | Kind::Collect | Kind::Heal => true,
            Kind::Create | Kind::Replace(_) => self.bugs.cond_read(),
            _ => false,
        };
        if reads_first {
            self.round(&mut begun, operation, Phase::Read, 0);
            return vec![begun];
        }
        let mut states = Vec::new();
        for clock in &self.clocks {
            let mut at_clock = begun.clone();
            // A retry starts above every ballot that the first attempt recorded.
            let noted = if kind == Kind::Retry {
                state.operations[0].attempts.iter().max().map_or(0, |ballot| (ballot >> 3) + 1)
            } else {
                0
            };
            let ballot = clock.max(&noted) * 8 + operation as Ballot;
            if matches!(kind, Kind::Put | Kind::Delete) {
                self.propose(&mut at_clock, operation, ballot, self.own(operation, ballot, BLIND));
            } else {
                if kind == Kind::Retry {
                    self.take_over(&mut at_clock, operation);
                }
                at_clock.operations[operation].rounds += 1;
                self.round(&mut at_clock, operation, Phase::Prepare, ballot);
            }
            states.push(at_clock);
        }
        states
    }

    /// A retry resumes operation 0 after its coordinator crashed, with the ballots that it had recorded.
    fn take_over(&self, state: &mut State, operation: usize) {
        let first = state.operations[0];
        state.operations[0].phase = Phase::Crashed;
        if !self.bugs.retry_knows_nothing() {
            state.operations[operation].attempts = first.attempts;
            state.operations[operation].proposed = first.proposed;
        }
    }

    /// The record that an operation itself writes.
    pub fn own(&self, operation: usize, ballot: Ballot, base: Ballot) -> Record {
        let kind = match self.operations[operation] {
            Kind::Retry => self.operations[0],
            kind => kind,
        };
        Record {
            ballot,
            write_id: self.write_id(operation),
            origin: ballot,
            base,
            tombstone: kind == Kind::Delete,
        }
    }

    /// Ends an operation.
    pub fn finish(&self, state: &mut State, operation: usize, outcome: Outcome, result: Ballot) {
        let Operation {
            before,
            attempts,
            proposed,
            ..
        } = state.operations[operation];
        let keeps = self.operations[operation] == Kind::Retry;
        state.operations[operation] = Operation {
            phase: Phase::Done,
            outcome,
            result,
            before,
            attempts: if keeps { attempts } else { [0; ATTEMPTS] },
            proposed: if keeps { proposed } else { 0 },
            ..Operation::default()
        };
        for drive in &mut state.drives {
            drive.answers[operation] = Answer::default();
            drive.attempts[operation] = 0;
        }
    }

    /// Begins a round; answers to the one before are forgotten.
    pub fn round(&self, state: &mut State, operation: usize, phase: Phase, ballot: Ballot) {
        state.operations[operation].phase = phase;
        state.operations[operation].ballot = ballot;
        for drive in &mut state.drives {
            drive.answers[operation] = Answer::default();
        }
    }

    /// Prepares above all minimum ballots seen, if rounds are left.
    pub fn prepare_above(&self, state: &mut State, operation: usize, seen: Ballot) -> Option<()> {
        let clock = (seen >> 3) + 1;
        if clock > 7 || state.operations[operation].rounds >= self.rounds {
            return None;
        }
        let mine = &mut state.operations[operation];
        mine.rounds += 1;
        mine.goal = Goal::None;
        mine.goal_value = 0;
        self.round(state, operation, Phase::Prepare, clock * 8 + operation as Ballot);
        Some(())
    }

    /// Proposes a record of its own.
    pub fn propose(&self, state: &mut State, operation: usize, ballot: Ballot, record: Record) -> Option<()> {
        let mine = &mut state.operations[operation];
        let slot = mine.attempts.get_mut(usize::from(mine.proposed))?;
        *slot = ballot;
        mine.proposed += 1;
        mine.goal = Goal::Own;
        mine.goal_value = record.origin;
        state.send(record);
        self.round(state, operation, Phase::Accept, ballot);
        Some(())
    }

    /// Re-proposes the version that the promises show, at the prepared ballot; `None`: too few of its shards are available.
    pub fn repropose(&self, state: &mut State, operation: usize, found: &Found, goal: (Goal, u8)) -> Option<()> {
        let record = found.record.filter(|record| found.holders >= self.shards_of(record))?;
        let mine = &mut state.operations[operation];
        let ballot = mine.ballot;
        (mine.goal, mine.goal_value) = goal;
        state.send(Record {
            ballot,
            base: record.ballot,
            ..record
        });
        self.round(state, operation, Phase::Accept, ballot);
        Some(())
    }

    /// Answers that are promises.
    pub fn promises(&self, answers: &[Answer]) -> Vec<Answer> {
        answers.iter().copied().filter(|answer| answer.reply == Reply::Promise).collect()
    }
}
