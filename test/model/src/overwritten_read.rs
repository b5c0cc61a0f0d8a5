//! A separate model of a GET of a key that is overwritten meanwhile (protocol.md, "Overwritten keys"). The main model lets a reader
//! give up at any time. This one checks when it may: each drive answers at a moment of its own, so a round is no snapshot.
//!
//! The set is 2 + 2. Writers take turns, as on a contended key, and none crashes.

use crate::reachable::{can_always_reach, changed, reachable};

/// A mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// Too few holders in one round fail the GET.
    OneRound,
    /// Too few holders in two rounds do, whichever versions they show.
    CountsRounds,
    /// A version that was in doubt is read with however few holders its resolution saw.
    ResolvedUnchecked,
    /// A GET starts over only so often, whichever versions have vanished.
    CountsRestarts,
    /// A large version needs k holders in one round too.
    LargeNeedsHolders,
    /// Rounds are repeated although they show the same version.
    NeverGivesUp,
}

/// What is explored.
#[derive(Clone, Copy, Debug, Default)]
pub struct Scene {
    /// Drives keep the shards of overwritten versions for readers.
    pub is_large: bool,
    /// One drive takes no step.
    pub lacks_a_drive: bool,
    /// Only one drive has a shard of the first version, and nobody writes.
    pub is_unreadable: bool,
}

const DRIVES: usize = 4;
const DATA: usize = 2;
const WRITE_QUORUM: usize = 3;
const READ_QUORUM: usize = 2;
/// Enough for two rounds, or two attempts, that are each overtaken by a write.
const NEWEST: u8 = 2;

/// Versions are numbered from 0, and a set of them is a mask.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Row {
    held: u8,
    marked: u8,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Drive {
    is_down: bool,
    row: Row,
    /// All versions that it has ever held.
    accepted: u8,
    answer: Option<Row>,
    /// The reader expects it to have the chosen version.
    is_holder: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Phase {
    Idle,
    Locating,
    Resolving,
    Fetching(u8),
    Returned,
    Failed,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct State {
    drives: [Drive; DRIVES],
    committed: u8,
    phase: Phase,
    /// The newest committed version when the GET began.
    floor: u8,
    /// The version of which the previous round found too few holders, and how many rounds did.
    incomplete: Option<u8>,
    rounds: u8,
    has_restarted: bool,
}

/// Explores every history, and returns the number of states.
pub fn explore(scene: Scene, bug: Bug) -> Result<usize, &'static str> {
    let steps = |state: &State, next: &mut Vec<State>| {
        write_steps(scene, state, next);
        read_steps(scene, bug, state, next);
        next.iter_mut().for_each(|state| state.drives.sort_unstable());
    };
    let check = |state: &State| match state.phase {
        Phase::Failed if !scene.is_unreadable => Some("a GET of a readable key fails"),
        Phase::Fetching(version) if version < state.floor || version > state.committed => Some("a GET returns a wrong version"),
        _ if scene.is_large && state.rounds > 1 => Some("writers can keep a GET of a large object waiting"),
        _ => None,
    };
    let states = reachable(first_state(scene), steps, check)?;
    let ends = can_always_reach(&states, steps, |state| matches!(state.phase, Phase::Returned | Phase::Failed));
    ends.then_some(states.len()).ok_or("a GET never ends")
}

fn first_state(scene: Scene) -> State {
    let drives = std::array::from_fn(|drive| {
        let held = u8::from(!scene.is_unreadable || drive == 0);
        Drive {
            is_down: scene.lacks_a_drive && drive == DRIVES - 1,
            row: Row { held, marked: held },
            accepted: held,
            ..Drive::default()
        }
    });
    State {
        drives,
        committed: 0,
        phase: Phase::Idle,
        floor: 0,
        incomplete: None,
        rounds: 0,
        has_restarted: false,
    }
}

fn drives_up(state: &State) -> impl Iterator<Item = usize> {
    (0..DRIVES).filter(|drive| !state.drives[*drive].is_down)
}

fn write_steps(scene: Scene, state: &State, next: &mut Vec<State>) {
    if scene.is_unreadable || state.phase == Phase::Returned {
        return;
    }
    for drive in drives_up(state) {
        let row = state.drives[drive].row;
        for version in (1..=NEWEST.min(state.committed + 1)).filter(|version| row.held >> version == 0) {
            next.push(changed(state, |state| {
                state.drives[drive].row.held |= 1 << version;
                state.drives[drive].accepted |= 1 << version;
                if state.drives.iter().filter(|drive| drive.accepted >> version & 1 == 1).count() >= WRITE_QUORUM {
                    state.committed = state.committed.max(version);
                }
            }));
        }
        for version in (1..=state.committed).filter(|version| row.held >> version & 1 == 1) {
            let (held, marked) = (row.held >> version << version, 1 << version);
            next.push(changed(state, |state| state.drives[drive].row = Row { held, marked }));
        }
    }
}

fn read_steps(scene: Scene, bug: Bug, state: &State, next: &mut Vec<State>) {
    match state.phase {
        Phase::Idle => {
            return next.push(changed(state, |state| {
                (state.phase, state.floor) = (Phase::Locating, state.committed)
            }));
        }
        Phase::Returned | Phase::Failed => return,
        Phase::Locating | Phase::Resolving => next.extend(conclude(scene, bug, state)),
        Phase::Fetching(version) => next.extend(end_fetch(bug, state, version)),
    }
    for drive in drives_up(state).filter(|drive| state.drives[*drive].answer.is_none()) {
        let Drive { row, accepted, .. } = state.drives[drive];
        let answer = match state.phase {
            Phase::Fetching(version) => Row {
                held: if scene.is_large { accepted } else { row.held } & 1 << version,
                marked: 0,
            },
            _ => row,
        };
        next.push(changed(state, |state| state.drives[drive].answer = Some(answer)));
    }
}

fn begin(state: &State, phase: Phase) -> State {
    changed(state, |state| {
        state.phase = phase;
        state
            .drives
            .iter_mut()
            .for_each(|drive| (drive.answer, drive.is_holder) = (None, false));
    })
}

/// What the reader may do with the answers so far. `None`: it waits.
fn conclude(scene: Scene, bug: Bug, state: &State) -> Option<State> {
    let answers = || state.drives.iter().filter_map(|drive| drive.answer);
    let holders = |version: u8| answers().filter(|row| row.held >> version & 1 == 1).count();
    let is_committed = |version: u8| holders(version) >= WRITE_QUORUM || answers().any(|row| row.marked >> version & 1 == 1);
    let answered = answers().count();
    let is_possible = |version: &u8| is_committed(*version) || holders(*version) + DRIVES - answered >= WRITE_QUORUM;
    let version = (0..=NEWEST).rev().find(is_possible).filter(|_| answered >= READ_QUORUM)?;
    let fetch = |presumes: bool| {
        let mut next = begin(state, Phase::Fetching(version));
        for (drive, before) in next.drives.iter_mut().zip(state.drives) {
            drive.is_holder = before.answer.is_some_and(|row| presumes || row.held >> version & 1 == 1);
        }
        (next.incomplete, next.rounds) = (None, 0);
        next
    };
    if is_committed(version) && holders(version) >= DATA {
        return Some(fetch(false));
    }
    if answered < WRITE_QUORUM {
        return None;
    }
    if !is_committed(version) {
        // Its write back is the writer's own steps.
        return Some(begin(state, Phase::Resolving));
    }
    if bug == Bug::ResolvedUnchecked && state.phase == Phase::Resolving {
        return Some(fetch(false));
    }
    let is_final = match bug {
        Bug::OneRound => true,
        Bug::CountsRounds => state.incomplete.is_some(),
        Bug::NeverGivesUp => false,
        _ => state.incomplete == Some(version),
    };
    if is_final {
        return Some(begin(state, Phase::Failed));
    }
    if scene.is_large && state.incomplete.is_some() && bug != Bug::LargeNeedsHolders {
        return Some(fetch(true));
    }
    let mut next = begin(state, Phase::Locating);
    (next.incomplete, next.rounds) = (Some(version), state.rounds + u8::from(scene.is_large));
    Some(next)
}

/// The blocks are read by write id. Only a holder's "gone" shows that the version was overwritten.
fn end_fetch(bug: Bug, state: &State, version: u8) -> Option<State> {
    let has_block = |drive: &&Drive| drive.answer.is_some_and(|row| row.held >> version & 1 == 1);
    if state.drives.iter().filter(has_block).count() >= DATA {
        return Some(begin(state, Phase::Returned));
    }
    if drives_up(state).any(|drive| state.drives[drive].answer.is_none()) {
        return None;
    }
    let has_vanished = state.drives.iter().any(|drive| drive.is_holder && !has_block(&drive));
    if !has_vanished || state.has_restarted {
        return Some(begin(state, Phase::Failed));
    }
    let mut next = begin(state, Phase::Locating);
    next.has_restarted = bug == Bug::CountsRestarts;
    Some(next)
}
