//! A separate model of one key of a cache bucket (docs/internals/cache.md). Its home restarts, declines writes, and handles an `Accept`
//! late or never. Slots are closed and reopened. The key moves to a second set and back, and coordinators and homes hear of it late.
//!
//! A set's cache record is an atomic register and a handoff is one step, which the main model and `set_change` justify. Invariant: the
//! results are linearizable for a register that may be emptied at any time, where a miss says nothing.

mod promise;
mod steps;

use crate::reachable::reachable;

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// 1: a coordinator admits by a record that it read before the operation began.
    RecordKept,
    /// 1: a coordinator does not confirm that the family has not moved.
    HomeUnconfirmed,
    /// 1: the record is read under a later epoch than the one that chose the set.
    EpochRaised,
    /// 2: a drive adopts a generation without emptying its cache.
    KeepsGeneration,
    /// 3: a drive does not compare the base, like an acceptor that has lost its promise in a restart.
    IgnoresBase,
    /// 3: an `Accept` without an answer is sent again.
    Resends,
    /// 5: a drive that declines a write keeps the previous value.
    DeclineKeeps,
    /// 5: a lost write is acknowledged without a close.
    NotClosed,
    /// 5: an If-Match write whose answer was lost is acknowledged as evicted.
    LostSwapSucceeds,
    /// 5: an If-Match write whose answer was lost reports a failed precondition.
    LostSwapFails,
    /// 5: a redirect that only names a later epoch takes the place of a close.
    AnyRedirectEvicts,
    /// 6: a slot is reopened in its previous generation.
    ReopensSame,
    /// 7: a purge leaves the cache as it is.
    NotPurged,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Put,
    /// If-Match on the initial value.
    Swap,
    /// `If-None-Match: *`.
    Create,
    Get,
}

/// What is explored.
#[derive(Clone, Copy, Debug)]
pub struct Scenario<'a> {
    /// The operations of each client, in its order.
    pub clients: &'a [&'a [Kind]],
    pub restarts: u8,
    pub reopenings: u8,
    /// 0, 1 (to the second set) or 2 (and back).
    pub moves: u8,
}

const MAX_OPERATIONS: usize = 4;
/// Every other value is the number of the operation that writes it.
const INITIAL: u8 = MAX_OPERATIONS as u8;

/// How far the moves have come. Each has two phases: its layout is entered, and then the key is handed off.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Phase(u8);

impl Phase {
    fn epoch(self) -> u8 {
        self.0.div_ceil(2)
    }
    fn handoffs(self) -> u8 {
        self.0 / 2
    }
    fn set(self) -> usize {
        usize::from(self.handoffs() % 2)
    }
    fn may_have_moved(self) -> bool {
        self.epoch() > self.handoffs()
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Record {
    generation: u8,
    is_closed: bool,
}

const FIRST_RECORD: Record = Record {
    generation: 1,
    is_closed: false,
};

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Home {
    generation: u8,
    value: Option<u8>,
    /// Durable, unlike the rest.
    known: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Outcome {
    Written,
    PreconditionFailed,
    /// 503: the write may take effect at any later time.
    Unknown,
    Hit(u8),
    Miss,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Stage {
    #[default]
    Idle,
    Begun,
    Admitted,
    Sent,
    /// The home's answer is on its way.
    Answered(Outcome),
    Closing {
        may_have_arrived: bool,
    },
    Done(Outcome),
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Operation {
    stage: Stage,
    /// One bit for each operation that had ended when this one began.
    after: u8,
    /// What its coordinator knew of the moves.
    view: Phase,
    record: Option<Record>,
    is_confirmed: bool,
    /// Its `Accept` may still reach the home, even after the operation has ended.
    is_in_flight: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    operations: [Operation; MAX_OPERATIONS],
    records: [Record; 2],
    homes: [Home; 2],
    phase: Phase,
    restarts: u8,
    reopenings: u8,
}

struct Model {
    bug: Bug,
    kinds: Vec<Kind>,
    /// Whether each operation waits for the one before it.
    follows: Vec<bool>,
    last_phase: Phase,
}

/// Explores every history, and returns the number of states.
pub fn explore(scenario: Scenario, bug: Bug) -> Result<usize, &'static str> {
    let positions = scenario.clients.iter().flat_map(|client| 0..client.len());
    let model = Model {
        bug,
        kinds: scenario.clients.concat(),
        follows: positions.map(|position| position > 0).collect(),
        last_phase: Phase(2 * scenario.moves),
    };
    let filled = Home {
        generation: 1,
        value: Some(INITIAL),
        ..Home::default()
    };
    let first = State {
        operations: Default::default(),
        records: [FIRST_RECORD; 2],
        homes: [filled, Home::default()],
        phase: Phase(0),
        restarts: scenario.restarts,
        reopenings: scenario.reopenings,
    };
    let check = |state: &State| (!promise::holds(&model.kinds, &state.operations)).then_some("not linearizable");
    reachable(first, |state, next| model.steps(state, next), check).map(|states| states.len())
}
