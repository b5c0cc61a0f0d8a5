//! A separate model of a drive that has missed one version and its hint, and follows the change logs of the others (protocol.md,
//! "Catching up"). Every drive restarts at any time.
//!
//! It assumes that the commit marks of a version arrive within one round of each other, and sooner than a drive restarts.

use crate::reachable::{changed, reachable};

/// A mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// Positions advance without reading the logs.
    TrustsHints,
    /// M - 2 logs suffice.
    TooFewLogs,
    /// The logs that were not read advance to their present ends.
    VouchesEarly,
    /// Positions are stored while keys wait in the queue.
    StoresQueued,
    /// Positions are stored after a gap.
    StoresGap,
}

/// Masks of the other drives. With N = 5 and W = 3, M is 3.
const OTHERS: u8 = 0b1111;
const HOLDERS: u8 = 0b0111;
const NEEDED: u32 = 2;

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Positions {
    /// In the drive's present log.
    valid: u8,
    /// Behind the version's entry.
    passed: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct State {
    marked: u8,
    logged: u8,
    logged_last_round: u8,
    /// A round has begun since the first mark.
    are_marks_due: bool,
    positions: Positions,
    stored: Positions,
    has_gap: bool,
    is_queued: bool,
    is_held: bool,
    is_overlooked: bool,
}

/// Explores every history, and returns the number of states.
pub fn explore(bug: Bug) -> Result<usize, &'static str> {
    let check = |state: &State| state.is_overlooked.then_some("the drive has caught up without the version");
    reachable(State::default(), |state, next| steps(bug, state, next), check).map(|states| states.len())
}

fn steps(bug: Bug, state: &State, next: &mut Vec<State>) {
    let mut step = |change: &dyn Fn(&mut State)| next.push(changed(state, change));
    let is_marking = state.marked != 0 && state.marked != HOLDERS;
    for drive in (0..OTHERS.count_ones()).map(|slot| 1 << slot) {
        if drive & HOLDERS & !state.marked != 0 {
            step(&|state| (state.marked, state.logged) = (state.marked | drive, state.logged | drive));
        }
        if !is_marking {
            step(&|state| lose_log(state, drive));
        }
    }
    for answered in (0..=OTHERS).filter(|_| !(is_marking && state.are_marks_due)) {
        for read in (0..=OTHERS).filter(|read| read & answered & state.positions.valid == *read) {
            step(&|state| round(bug, state, answered, read));
        }
    }
    // Healing, a comparison, and a restart.
    step(&|state| state.is_held |= std::mem::take(&mut state.is_queued));
    step(&|state| (state.is_held, state.has_gap) = (state.marked != 0, false));
    step(&|state| (state.positions, state.logged_last_round, state.has_gap, state.is_queued) = (state.stored, 0, false, false));
    if (!state.is_queued || bug == Bug::StoresQueued) && (!state.has_gap || bug == Bug::StoresGap) {
        step(&|state| state.stored = state.positions);
    }
}

fn lose_log(state: &mut State, drive: u8) {
    state.logged &= !drive;
    state.logged_last_round &= !drive;
    for positions in [&mut state.positions, &mut state.stored] {
        positions.valid &= !drive;
        positions.passed &= !drive;
    }
}

fn round(bug: Bug, state: &mut State, answered: u8, read: u8) {
    let (positions, ends) = (&mut state.positions, state.logged & answered);
    state.is_queued |= read & ends & !positions.passed != 0 && !state.is_held && bug != Bug::TrustsHints;
    if read.count_ones() + u32::from(bug == Bug::TooFewLogs) >= NEEDED {
        let vouched = if bug == Bug::VouchesEarly {
            OTHERS
        } else {
            state.logged_last_round
        };
        positions.valid |= answered;
        positions.passed |= ends & (read | vouched);
    } else {
        (positions.valid, positions.passed, state.has_gap) = (answered, ends, true);
    }
    (state.logged_last_round, state.are_marks_due) = (ends, state.marked != 0);
    state.is_overlooked = state.marked == HOLDERS && !(state.is_held || state.is_queued || state.has_gap);
}
