//! A set is written off at any point of a move, or after it (rebalancing.md, "A lost set").
//!
//! One key is an atomic register in each set, as in `set_change`. The lost set takes no step after the write-off; an earlier loss is a
//! history in which it takes none before. Every possible read is compared with `State::truth`, which the write-off changes only if the
//! key's home is the lost set.

mod state;
mod steps;

use crate::reachable::{can_always_reach, reachable};
use state::State;

/// A rule left out.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Bug {
    None,
    /// The lost set leaves the placement before the move too.
    ForgetsLostSource,
    /// Coordinators wait for the cursor of the lost set.
    AwaitsLostCursor,
    /// The other sources begin the move again.
    CursorsRestart,
    /// A set enters the write-off although it needs a purge.
    InheritsBeforePurge,
    /// "Needs purge" is cleared when W drives have caught up.
    PurgeOfQuorum,
    /// A handoff does not set "needs purge" again.
    HandoffNeedsNoPurge,
    /// A set is written off before the others have entered the move.
    WritesOffEarly,
    /// The operator removes the move without waiting for sets that are no longer sources.
    EndsBeforeEntering,
    /// Nodes that have the write-off serve those that do not.
    ServesBothLayouts,
    /// A target drops its copy unless a remaining drive of the lost source proves the handoff.
    DropsUnprovenCopies,
}

/// What to explore. Sets are numbered 0 to 2, and the key begins in set 0.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// The key's set in the last placement, before and after the write-off.
    pub last: [usize; 2],
    pub lost: usize,
    /// The sources of the move, before and after the write-off.
    pub sources: [&'static [usize]; 2],
    /// The set whose drives learn each handoff state independently. Those of the others learn it together.
    pub diverging: Option<usize>,
    pub writes: u8,
    pub bug: Bug,
}

/// The outcome of an exploration without a violation.
#[derive(Debug)]
pub struct Report {
    pub states: usize,
    /// In some history, an outdated copy from the lost source becomes the key's value.
    pub revives_copy: bool,
}

/// Visits every reachable state, and checks that the move can finish from each.
pub fn explore(scenario: Scenario) -> Result<Report, &'static str> {
    let steps = |state: &State, next: &mut Vec<State>| scenario.steps(state, next);
    let states = reachable(State::first(), steps, |state| scenario.violation(state))?;
    if !can_always_reach(&states, steps, |state| scenario.is_finished(state)) {
        return Err("the move cannot finish");
    }
    Ok(Report {
        states: states.len(),
        revives_copy: states.iter().any(|state| state.has_revived_copy),
    })
}
