//! An object and one of its parts move between erasure sets (rebalancing.md), in every order of movers, drives, clients and layouts.
//!
//! A key in a set is one atomic register, as the rest of the model shows. What each of a set's three drives knows of the handoff is
//! explicit, and a request needs two of them. A crash, a lost message or a full target is a step that never happens. Every write also goes
//! to `State::truth`, with which every possible read is compared.

mod clients;
mod drives;
mod mover;
mod state;

use state::State;
use std::collections::HashSet;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The layouts that the operator publishes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// From set 0 to set 1.
    Move,
    /// From set 0 to set 1, which is then decommissioned, so the keys return.
    Return,
    /// From set 0 to set 1, interrupted at any moment by a growth that takes the keys to set 2.
    Interrupted,
}

/// A rule left out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    None,
    /// The mover compares the sets when only one drive is sealed.
    SealOfOneDrive,
    /// A sealed drive refuses only writes.
    SealAdmitsReads,
    /// A mover hands off although its seal was lifted.
    HandoffWithoutCondition,
    /// The object is handed off without its part.
    RelativesStay,
    /// Tombstones are not copied.
    TombstonesStay,
    /// The source collects tombstones of keys that are leaving.
    SourceCollects,
    /// A copy reads the source before it prepares in the target.
    ReadBeforePrepare,
    /// A mover begins before all sets have entered the layout.
    BeginsEarly,
    /// A mover passes on whatever its set holds, even a copy of a key whose home is elsewhere.
    MovesForeignCopies,
    /// A blank drive serves without a handoff state.
    BlankServes,
    /// A blank drive takes its first state from a delayed message.
    BlankTrustsMessage,
    /// Drives serve coordinators of earlier layouts.
    AnyEpoch,
    /// A set receives keys again before it has purged them.
    ReturnBeforePurge,
    /// Drives purge sealed keys.
    PurgesSealed,
    /// A listing keeps a target's page from before it learned of the handoff.
    ListKeepsPage,
    /// A listing shows rows of keys whose home is elsewhere.
    ListUnfiltered,
    /// A sweep looks at keys whose home is elsewhere.
    SweepUnfiltered,
    /// A sweep deletes in the new home because of what it missed in the old one.
    SweepFollows,
}

/// How often each thing may happen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct Budget {
    /// Puts and deletes, of either key.
    pub writes: u8,
    /// Writes whose coordinator crashes, and which stay in doubt.
    pub interrupted_writes: u8,
    /// Copies outside a seal, by any mover, however stale.
    pub copies: u8,
    /// Seals that are lifted while their mover continues.
    pub takeovers: u8,
    pub collections: u8,
    pub blank_drives: u8,
    pub lists: u8,
    pub sweeps: u8,
}

/// What to explore.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    pub change: Change,
    pub budget: Budget,
    /// The drives of a set learn each handoff state independently. Otherwise they learn it together, which allows longer histories.
    pub drives_diverge: bool,
    pub bug: Bug,
}

/// The outcome of an exploration.
#[derive(Debug)]
pub struct Report {
    pub states: usize,
    /// Some history ends in the last layout, with the keys readable in their new home and purged everywhere else.
    pub finishes: bool,
    pub violation: Option<&'static str>,
}

/// Visits every reachable state, up to the first violation.
pub fn explore(scenario: Scenario) -> Report {
    let first = State::first(scenario.budget);
    let mut seen = HashSet::from([fingerprint(&first)]);
    let mut waiting = vec![first];
    let (mut finishes, mut violation, mut next) = (false, None, Vec::new());
    while let Some(state) = waiting.pop() {
        violation = scenario.violation(&state);
        if violation.is_some() {
            break;
        }
        finishes |= scenario.is_finished(&state);
        scenario.layout_steps(&state, &mut next);
        scenario.drive_steps(&state, &mut next);
        scenario.mover_steps(&state, &mut next);
        scenario.client_steps(&state, &mut next);
        waiting.extend(next.drain(..).filter(|state| seen.insert(fingerprint(state))));
    }
    Report {
        states: seen.len(),
        finishes,
        violation,
    }
}

fn fingerprint(state: &State) -> u64 {
    let mut hasher = DefaultHasher::new();
    state.hash(&mut hasher);
    hasher.finish()
}
