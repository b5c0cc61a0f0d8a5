//! A separate model of revoking an access key while an erasure set is down (protocol.md, "Revocation during an outage"). One client
//! deactivates the key and activates it again, while another deletes it or changes its policy. Two nodes complete the intents, and
//! nodes restart.
//!
//! Each node stands for a read quorum of one set, and the second may miss announcements. Records are registers, which the main model
//! justifies, and the set with the intents stays readable. A coordinator may have cached any version of the signer record.

use crate::reachable::{changed, reachable};

/// A mutation, with the step that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// 1: a starting node does not load the intents.
    StartsWithoutIntents,
    /// 2: only coordinators refuse the signer.
    DrivesServe,
    /// 2: only drives refuse the signer.
    CoordinatorsServe,
    /// 2: a node that missed the announcement is not told later.
    AnnouncesOnce,
    /// 2: a new revision of the record ends the block.
    RevisionUnblocks,
    /// 2: the call returns although the record has another id by now.
    NoSecondRead,
    /// 3: the record gets its new id without the ordinary change.
    SkipsChange,
    /// 3: the key does not remember the intents that were applied to it.
    NoToken,
    /// 4: the record keeps its id.
    KeepsId,
    /// 4: the new id starts without the text.
    NoCopy,
    /// 4: the id is replaced although the record has changed since the copy.
    UnconditionalSwap,
    /// 4: a write under the previous id counts as done.
    WriterIgnoresSwap,
    /// 4: the previous id is not retained.
    ForgetsId,
    /// 5: an activation does not wait for the intents.
    ActivatesEarly,
}

/// What the other client does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rival {
    Deletion,
    PolicyChange,
}

const IDS: usize = 3;
const DEACTIVATE: usize = 0;
const DELETE: usize = 1;

/// The identities, or the text that derives from them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Text {
    change: u8,
    is_active: bool,
}

/// With the id of the record that the call has read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Revoker {
    #[default]
    Idle,
    Read(u8),
    Stored(u8),
    Announced(u8),
    Returned,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Activator {
    #[default]
    Idle,
    FoundNoIntent,
    Committed,
    Returned,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Writer {
    #[default]
    Idle,
    Committed(Text),
    Stored(Text, u8),
    Returned(u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Stage {
    Listed,
    Committed,
    Enforced,
    Copied { revision: u8, text: Text },
    Swapped,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Node {
    is_blocked: [bool; IDS],
    fences: [u8; IDS],
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    root: Text,
    is_deleted: bool,
    /// By call and id, like `intents`.
    tokens: [[bool; IDS]; 2],
    intents: [[bool; IDS]; 2],
    id: u8,
    revision: u8,
    text: Text,
    /// The change of the text when the record last got a revision.
    in_effect: u8,
    /// For each id, the latest revision under which the key was active.
    cached: [Option<u8>; IDS],
    nodes: [Node; 2],
    /// The second node has missed an announcement, and has neither restarted nor been reached since.
    is_cut_off: bool,
    revokers: [Revoker; 2],
    activator: Activator,
    writer: Writer,
    /// The call and id of an intent, and how far its completion is.
    finishers: [Option<(u8, u8, Stage)>; 2],
}

/// Explores every history, and returns the number of states.
pub fn explore(bug: Bug, rival: Rival) -> Result<usize, &'static str> {
    let active = Text {
        change: 1,
        is_active: true,
    };
    let first = State {
        root: active,
        text: active,
        cached: [Some(0), None, None],
        ..State::default()
    };
    let states = reachable(first, |state, next| steps(bug, rival, state, next), |state| check(bug, state))?;
    let ends = |state: &State| {
        let is_done = state.is_deleted || matches!(state.writer, Writer::Returned(_));
        is_done && state.activator == Activator::Returned && !has_intent(state)
    };
    states.iter().any(ends).then_some(states.len()).ok_or("the calls never complete")
}

fn has_intent(state: &State) -> bool {
    state.intents.as_flattened().contains(&true)
}

fn check(bug: Bug, state: &State) -> Option<&'static str> {
    let id = usize::from(state.id);
    let is_deactivated = state.revokers[DEACTIVATE] == Revoker::Returned && state.activator == Activator::Idle;
    if is_deactivated || state.revokers[DELETE] == Revoker::Returned {
        for node in &state.nodes[..if state.is_cut_off { 1 } else { 2 }] {
            let admits = |id: usize| {
                (!node.is_blocked[id] || bug == Bug::DrivesServe) && state.cached[id].is_some_and(|cached| cached >= node.fences[id])
            };
            if (0..IDS).any(admits) {
                return Some("a drive serves a revoked key");
            }
            if state.text.is_active && (!node.is_blocked[id] || bug == Bug::CoordinatorsServe) {
                return Some("the control plane serves a revoked key");
            }
        }
    }
    let works = state.root.is_active && state.text.is_active && state.nodes.iter().all(|node| !node.is_blocked[id]);
    if state.activator == Activator::Returned && state.revokers[DELETE] == Revoker::Idle && !works {
        return Some("an activated key is refused");
    }
    matches!(state.writer, Writer::Returned(change) if change > state.text.change).then_some("a change is lost")
}

fn steps(bug: Bug, rival: Rival, state: &State, next: &mut Vec<State>) {
    let mut step = |change: &dyn Fn(&mut State)| {
        next.push(changed(state, |state| {
            change(state);
            state.finishers.sort_unstable();
            if state.text.is_active {
                state.cached[usize::from(state.id)] = Some(state.revision);
            }
        }));
    };
    let is_deactivated = state.revokers[DEACTIVATE] == Revoker::Returned;
    for reaches_all in [false, true] {
        step(&|state| revoke(bug, state, DEACTIVATE, reaches_all));
        if is_deactivated && rival == Rival::Deletion {
            step(&|state| revoke(bug, state, DELETE, reaches_all));
        }
    }
    if is_deactivated {
        step(&|state| activate(bug, state));
    }
    if rival == Rival::PolicyChange {
        step(&|state| change_policy(bug, state));
    }
    step(&|state| reconnect(bug, state));
    for index in 0..2 {
        step(&|state| restart(bug, state, index));
        step(&|state| state.finishers[index] = finish(bug, state, index));
        for (call, id) in [(0, 0), (0, 1), (1, 0), (1, 1)] {
            if state.finishers[index].is_none() && state.intents[usize::from(call)][usize::from(id)] {
                step(&|state| state.finishers[index] = Some((call, id, Stage::Listed)));
            }
        }
    }
}

fn revoke(bug: Bug, state: &mut State, call: usize, reaches_all: bool) {
    state.revokers[call] = match state.revokers[call] {
        Revoker::Idle => Revoker::Read(state.id),
        // The last id is never replaced, which bounds the model.
        Revoker::Read(id) if usize::from(id) < IDS - 1 => {
            state.intents[call][usize::from(id)] = true;
            Revoker::Stored(id)
        }
        Revoker::Stored(id) => {
            state.nodes[0].is_blocked[usize::from(id)] = true;
            state.nodes[1].is_blocked[usize::from(id)] |= reaches_all;
            state.is_cut_off |= !reaches_all;
            Revoker::Announced(id)
        }
        Revoker::Announced(id) if id == state.id || bug == Bug::NoSecondRead => Revoker::Returned,
        Revoker::Announced(_) => Revoker::Read(state.id),
        waiting => waiting,
    };
}

fn reconnect(bug: Bug, state: &mut State) {
    for id in (0..IDS).filter(|_| bug != Bug::AnnouncesOnce) {
        state.nodes[1].is_blocked[id] |= state.nodes[0].is_blocked[id] && state.intents.iter().any(|intents| intents[id]);
    }
    state.is_cut_off = false;
}

fn restart(bug: Bug, state: &mut State, index: usize) {
    let mut node = Node::default();
    node.fences[usize::from(state.id)] = state.revision;
    for id in 0..IDS {
        let is_retained = id < usize::from(state.id) && bug != Bug::ForgetsId;
        node.is_blocked[id] = is_retained || state.intents.iter().any(|intents| intents[id]) && bug != Bug::StartsWithoutIntents;
    }
    state.nodes[index] = node;
    state.is_cut_off &= index == 0;
}

fn commit(state: &mut State, is_active: bool) {
    let change = state.root.change + 1;
    state.root = Text { change, is_active };
}

fn store(state: &mut State, text: Text) {
    if state.text.change < text.change {
        state.text = text;
    }
}

/// A new revision, in effect in every set.
fn renew(bug: Bug, state: &mut State) {
    (state.revision, state.in_effect) = (state.revision + 1, state.text.change);
    for node in &mut state.nodes {
        node.fences[usize::from(state.id)] = state.revision;
        node.is_blocked[usize::from(state.id)] &= bug != Bug::RevisionUnblocks;
    }
}

/// Writes the record as the identities have it now, or completes such a write.
fn enforce(bug: Bug, state: &mut State) {
    store(state, state.root);
    if state.in_effect < state.text.change {
        renew(bug, state);
    }
}

fn activate(bug: Bug, state: &mut State) {
    state.activator = match state.activator {
        Activator::Idle if !has_intent(state) || bug == Bug::ActivatesEarly => Activator::FoundNoIntent,
        Activator::FoundNoIntent if !state.is_deleted => {
            commit(state, true);
            Activator::Committed
        }
        Activator::Committed => {
            enforce(bug, state);
            Activator::Returned
        }
        waiting => waiting,
    };
}

fn change_policy(bug: Bug, state: &mut State) {
    state.writer = match state.writer {
        Writer::Idle => {
            commit(state, state.root.is_active);
            Writer::Committed(state.root)
        }
        Writer::Committed(text) => {
            store(state, text);
            Writer::Stored(text, state.id)
        }
        Writer::Stored(text, id) if id == state.id => {
            renew(bug, state);
            Writer::Returned(text.change)
        }
        Writer::Stored(text, _) if bug == Bug::WriterIgnoresSwap => Writer::Returned(text.change),
        Writer::Stored(text, _) => Writer::Committed(text),
        done @ Writer::Returned(_) => done,
    };
}

/// Takes the next step of a node that completes an intent.
fn finish(bug: Bug, state: &mut State, index: usize) -> Option<(u8, u8, Stage)> {
    let (call, id, stage) = state.finishers[index]?;
    let (row, column) = (usize::from(call), usize::from(id));
    let stage = match stage {
        Stage::Listed if bug == Bug::SkipsChange => Stage::Enforced,
        Stage::Listed => {
            let is_applied = std::mem::replace(&mut state.tokens[row][column], true);
            if !is_applied || bug == Bug::NoToken && state.root.is_active {
                commit(state, false);
                state.is_deleted |= row == DELETE;
            }
            Stage::Committed
        }
        Stage::Committed => {
            enforce(bug, state);
            Stage::Enforced
        }
        Stage::Enforced if id != state.id || bug == Bug::KeepsId => Stage::Swapped,
        Stage::Enforced => Stage::Copied {
            revision: state.revision,
            text: if bug == Bug::NoCopy { Text::default() } else { state.text },
        },
        Stage::Copied { revision, text } if id == state.id && (revision == state.revision || bug == Bug::UnconditionalSwap) => {
            (state.id, state.revision, state.text) = (id + 1, 0, text);
            Stage::Swapped
        }
        Stage::Copied { .. } => return None,
        Stage::Swapped => {
            state.intents[row][column] = false;
            return None;
        }
    };
    Some((call, id, stage))
}
