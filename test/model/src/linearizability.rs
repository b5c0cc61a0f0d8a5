//! The safety invariant: the results that clients see are those of a linearizable register.
//!
//! An operation that has not ended may or may not take effect, and an unfinished write may have any of its ballots as its origin. A write
//! that ended must not be ordered below one that had ended before it began.

use crate::config::{Config, Kind};
use crate::record::{Ballot, INITIAL, NOTHING, WriteId};
use crate::state::{Operation, Outcome, Phase, State};

/// The sequential specification.
#[derive(Clone, Copy)]
struct Register {
    /// Who wrote the current value; [`NOTHING`] if the key is absent.
    writer: WriteId,
    /// The highest origin of any write so far, deletes included.
    origin: Ballot,
}

impl Config {
    /// Whether some order of the operations that ended explains their results.
    pub fn is_linearizable(&self, state: &State) -> bool {
        let first = if self.starts_with_value { INITIAL } else { NOTHING };
        let ended = |operation: &usize| {
            let one = state.operations[*operation];
            one.phase == Phase::Done && one.outcome != Outcome::None
        };
        let must = (0..self.operations.len())
            .filter(ended)
            .fold(0, |set, operation| set | 1 << operation);
        self.explain(
            state,
            Register {
                writer: first,
                origin: first,
            },
            0,
            must,
        )
    }

    fn explain(&self, state: &State, register: Register, done: u8, must: u8) -> bool {
        if must & !done == 0 {
            return true;
        }
        (0..self.operations.len()).any(|operation| {
            let one = state.operations[operation];
            let kind = self.operations[operation];
            let skipped = kind.is_upkeep() || one.phase == Phase::Idle;
            if done >> operation & 1 == 1 || skipped || one.before & must & !done != 0 {
                return false;
            }
            let next = |register: Register| self.explain(state, register, done | 1 << operation, must);
            let ended = one.phase == Phase::Done;
            match kind {
                Kind::Get => ended && state.writer(one.result) == register.writer && next(register),
                Kind::Retry => ended && done & 1 == 1 && next(register),
                _ if kind.is_conditional() && ended && one.outcome == Outcome::Failure => {
                    !self.condition(kind, register.writer) && next(register)
                }
                _ => {
                    let mut origins = self.origins(state, operation).into_iter();
                    self.condition(kind, register.writer)
                        && origins.any(|origin| self.written(register, operation, &one, origin).is_some_and(next))
                }
            }
        })
    }

    /// Origins that a write may have got.
    fn origins(&self, state: &State, operation: usize) -> Vec<Ballot> {
        let one = state.operations[operation];
        if one.phase == Phase::Done {
            return vec![one.result];
        }
        let of = |one: &Operation| one.attempts[..usize::from(one.proposed)].to_vec();
        let retry = (0..self.operations.len()).find(|other| operation == 0 && self.operations[*other] == Kind::Retry);
        match retry.map(|retry| state.operations[retry]) {
            Some(retry) if retry.phase == Phase::Done => vec![retry.result],
            Some(retry) if retry.phase != Phase::Idle => of(&one).into_iter().chain(of(&retry)).collect(),
            _ => of(&one),
        }
    }

    fn written(&self, register: Register, operation: usize, one: &Operation, origin: Ballot) -> Option<Register> {
        if origin < register.origin {
            let overwriter_was_earlier = match register.writer {
                NOTHING => false,
                INITIAL => true,
                writer => one.before >> (writer - 1) & 1 == 1,
            };
            return (one.phase != Phase::Done || !overwriter_was_earlier).then_some(register);
        }
        let writer = if self.operations[operation] == Kind::Delete {
            NOTHING
        } else {
            operation as WriteId + 1
        };
        Some(Register { writer, origin })
    }
}
