//! The steps of coordinators, homes and movers in a cache bucket.

use super::{Bug, FIRST_RECORD, Home, INITIAL, Kind, Model, Operation, Outcome, Phase, Record, Stage, State};
use crate::reachable::changed;

/// Why a home does not serve a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refusal {
    /// Its cursors show that the key has moved since the request was routed.
    Moved,
    Redirect,
    Generation,
}

impl Model {
    pub(super) fn steps(&self, state: &State, next: &mut Vec<State>) {
        let is_done = |operation: &Operation| matches!(operation.stage, Stage::Done(_));
        if state.operations[..self.kinds.len()].iter().all(is_done) {
            return;
        }
        self.cluster_steps(state, next);
        for number in 0..self.kinds.len() {
            let operation = state.operations[number];
            if operation.is_in_flight {
                next.extend([false, true].map(|declines| changed(state, |state| self.accept(state, number, declines))));
            }
            if operation.stage != Stage::Idle {
                self.coordinator_steps(state, number, next);
            } else if !self.follows[number] || is_done(&state.operations[number - 1]) {
                let ended = (0..self.kinds.len()).filter(|other| is_done(&state.operations[*other]));
                let begun = Operation {
                    stage: Stage::Begun,
                    after: ended.map(|other| 1 << other).sum(),
                    ..operation
                };
                let begin = |view| changed(state, |state| state.operations[number] = Operation { view, ..begun });
                next.extend((0..=state.phase.0).map(Phase).map(begin));
            }
        }
    }

    fn cluster_steps(&self, state: &State, next: &mut Vec<State>) {
        // A set becomes a target again only after all of its drives have purged.
        let needs_purge = state.phase == Phase(2) && state.homes[0].known < Phase(2);
        if state.phase < self.last_phase && !needs_purge {
            next.push(changed(state, |state| state.phase.0 += 1));
        }
        for set in 0..=usize::from(state.phase > Phase(0)) {
            next.push(changed(state, |state| {
                let home = &mut state.homes[set];
                home.known = state.phase;
                if has_left(set, home.known) && self.bug != Bug::NotPurged {
                    home.value = None;
                }
            }));
            if state.restarts > 0 {
                next.push(changed(state, |state| {
                    state.restarts -= 1;
                    (state.homes[set].generation, state.homes[set].value) = (0, None);
                }));
            }
            // Any other key of the slot may have lost a write.
            next.push(changed(state, |state| state.records[set].is_closed = true));
            if state.reopenings > 0 && state.records[set].is_closed {
                next.push(changed(state, |state| {
                    state.reopenings -= 1;
                    state.records[set] = Record {
                        generation: state.records[set].generation + u8::from(self.bug != Bug::ReopensSame),
                        is_closed: false,
                    };
                }));
            }
        }
    }

    fn coordinator_steps(&self, state: &State, number: usize, next: &mut Vec<State>) {
        let (operation, kind) = (state.operations[number], self.kinds[number]);
        let mut step = |change: &dyn Fn(&mut State)| next.push(changed(state, change));
        let set = operation.view.set();
        let fails = |state: &mut State| {
            enter(
                state,
                number,
                Stage::Done(if kind == Kind::Get { Outcome::Miss } else { Outcome::Unknown }),
            )
        };
        match operation.stage {
            Stage::Idle | Stage::Done(_) => {}
            Stage::Begun => {
                step(&fails);
                step(&|state| self.read_record(state, number));
                let is_home = state.phase == operation.view || self.bug == Bug::HomeUnconfirmed;
                if operation.view.may_have_moved() && is_home {
                    step(&|state| {
                        state.operations[number].is_confirmed = true;
                        self.admit(state, number);
                    });
                }
            }
            Stage::Admitted if kind == Kind::Put => step(&|state| send(state, number)),
            Stage::Admitted => {
                step(&|state| self.lose(state, number, false));
                step(&|state| self.read(state, number));
            }
            Stage::Sent | Stage::Answered(_) => {
                if let Stage::Answered(outcome) = operation.stage {
                    step(&|state| enter(state, number, Stage::Done(outcome)));
                }
                step(&|state| self.lose(state, number, true));
                if self.bug == Bug::Resends && kind != Kind::Get {
                    step(&|state| send(state, number));
                }
            }
            Stage::Closing { may_have_arrived } => {
                step(&fails);
                step(&|state| {
                    let admitted = operation.record.map(|record| record.generation);
                    state.records[set].is_closed |= admitted == Some(state.records[set].generation) && self.bug != Bug::NotClosed;
                    enter(state, number, Stage::Done(self.evicted(number, may_have_arrived)));
                });
            }
        }
    }

    fn read_record(&self, state: &mut State, number: usize) {
        let operation = &mut state.operations[number];
        if operation.record.is_none() && (operation.view.epoch() == state.phase.epoch() || self.bug == Bug::EpochRaised) {
            operation.record = Some(match self.bug {
                Bug::RecordKept => FIRST_RECORD,
                _ => state.records[operation.view.set()],
            });
            self.admit(state, number);
        }
    }

    /// The record is read and the home is confirmed in either order.
    fn admit(&self, state: &mut State, number: usize) {
        let operation = state.operations[number];
        match operation.record {
            _ if operation.view.may_have_moved() && !operation.is_confirmed => {}
            None => {}
            Some(record) if record.is_closed => enter(state, number, Stage::Done(self.evicted(number, false))),
            Some(_) => enter(state, number, Stage::Admitted),
        }
    }

    /// The result of an operation that overlaps an eviction of the whole slot.
    fn evicted(&self, number: usize, may_have_arrived: bool) -> Outcome {
        match (self.kinds[number], self.bug) {
            (Kind::Get, _) => Outcome::Miss,
            (Kind::Put | Kind::Create, _) => Outcome::Written,
            (Kind::Swap, _) if !may_have_arrived => Outcome::PreconditionFailed,
            (Kind::Swap, Bug::LostSwapSucceeds) => Outcome::Written,
            (Kind::Swap, Bug::LostSwapFails) => Outcome::PreconditionFailed,
            (Kind::Swap, _) => Outcome::Unknown,
        }
    }

    fn lose(&self, state: &mut State, number: usize, may_have_arrived: bool) {
        let stage = match self.kinds[number] {
            Kind::Get => Stage::Done(Outcome::Miss),
            _ => Stage::Closing { may_have_arrived },
        };
        enter(state, number, stage);
    }

    fn refused(&self, state: &mut State, number: usize, refusal: Refusal) {
        if refusal == Refusal::Moved || refusal == Refusal::Redirect && self.bug == Bug::AnyRedirectEvicts {
            enter(state, number, Stage::Answered(self.evicted(number, false)));
        } else {
            self.lose(state, number, false);
        }
    }

    /// The home, once a request has passed its gate and its generation.
    fn serving<'a>(&self, state: &'a mut State, number: usize) -> Result<&'a mut Home, Refusal> {
        let Operation { view, record, .. } = state.operations[number];
        let (home, generation) = (&mut state.homes[view.set()], record.map_or(0, |record| record.generation));
        if home.known.handoffs() > view.handoffs() {
            return Err(Refusal::Moved);
        }
        if home.known.epoch() > view.epoch() || has_left(view.set(), home.known) {
            return Err(Refusal::Redirect);
        }
        if home.generation > generation {
            return Err(Refusal::Generation);
        }
        if home.generation < generation && self.bug != Bug::KeepsGeneration {
            home.value = None;
        }
        home.generation = generation;
        Ok(home)
    }

    /// A GET, or the read on which a condition is evaluated.
    fn read(&self, state: &mut State, number: usize) {
        let kind = self.kinds[number];
        match self.serving(state, number).map(|home| home.value) {
            Err(refusal) => self.refused(state, number, refusal),
            Ok(value) if kind == Kind::Get => enter(state, number, Stage::Answered(value.map_or(Outcome::Miss, Outcome::Hit))),
            Ok(value) if allows(kind, value) => send(state, number),
            Ok(_) => enter(state, number, Stage::Answered(Outcome::PreconditionFailed)),
        }
    }

    /// The home handles an `Accept`. Values are as unique as ballots, so the condition stands for the base.
    fn accept(&self, state: &mut State, number: usize, declines: bool) {
        let applied = self.serving(state, number).map(|home| {
            let applies = allows(self.kinds[number], home.value) || self.bug == Bug::IgnoresBase;
            if applies && !(declines && self.bug == Bug::DeclineKeeps) {
                home.value = (!declines).then_some(number as u8);
            }
            applies
        });
        state.operations[number].is_in_flight = false;
        match (state.operations[number].stage, applied) {
            (Stage::Sent, Ok(true)) => enter(state, number, Stage::Answered(Outcome::Written)),
            (Stage::Sent, Ok(false)) => enter(state, number, Stage::Admitted),
            (Stage::Sent, Err(refusal)) => self.refused(state, number, refusal),
            (stage, _) => enter(state, number, stage),
        }
    }
}

/// Whether the key has left a set that is not the target of the next move yet.
fn has_left(set: usize, known: Phase) -> bool {
    known.handoffs() > 0 && known.set() != set && !known.may_have_moved()
}

fn allows(kind: Kind, value: Option<u8>) -> bool {
    match kind {
        Kind::Swap => value == Some(INITIAL),
        Kind::Create => value.is_none(),
        Kind::Put | Kind::Get => true,
    }
}

fn send(state: &mut State, number: usize) {
    (state.operations[number].stage, state.operations[number].is_in_flight) = (Stage::Sent, true);
}

/// An operation that has ended forgets its admission, which merges equivalent states.
fn enter(state: &mut State, number: usize, stage: Stage) {
    let operation = &mut state.operations[number];
    operation.stage = stage;
    if matches!(stage, Stage::Done(_)) && !operation.is_in_flight {
        (operation.view, operation.record, operation.is_confirmed) = (Phase(0), None, false);
    }
}
