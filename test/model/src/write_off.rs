//! A separate model of a write-off (protocol.md, "Writing off a set"): three nodes restore one record, such as an access key, from its two
//! copies. They crash at any point. Clients of nodes that have joined change or delete the record, and the lost set may return and serve a
//! node that still has the previous layout.
//!
//! Each set is one register with a prepare and an accept, which the main model justifies. Invariant: once a node has joined, the record's
//! new home has the last acknowledged value, and so have its copies if they may be read.

use crate::reachable::{changed, reachable};

/// A mutation, with the step that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// 1: the epoch rises by one, so drives serve both layouts.
    AdjacentEpoch,
    /// 2: a node joins before the records are restored.
    JoinsEarly,
    /// 2: the first copy is restored instead of the newest.
    FirstCopy,
    /// 2: the mark is written before the record.
    MarksEarly,
    /// 2: a write does not look for the mark.
    NoMarkCheck,
    /// 2: a write looks for the mark before its prepare.
    ChecksBeforePrepare,
    /// 3: the copies keep their keys, and with them the note that they are complete.
    SameCopyKeys,
    /// 3: a node reconciles the copies before it has joined.
    ReconcilesEarly,
}

const NODES: usize = 3;
const COPIES: usize = 2;

/// The versions of the record, in the order in which they are written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Value {
    First,
    Second,
    Third,
    #[default]
    Absent,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
enum Stage {
    #[default]
    Started,
    FoundNoMark,
    ReadFirstCopy(Value),
    ReadCopies(Value),
    Prepared(Value),
    Permitted(Value),
    Restored,
    Joined,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    nodes: [Stage; NODES],
    acknowledged: Value,
    old_copies: [Value; COPIES],
    /// Whether the set with each copy has restarted with the new layout.
    has_new_epoch: [bool; COPIES],
    home: Value,
    /// The node whose prepare was the last one on the new home. Only its accept succeeds.
    promised: Option<usize>,
    is_marked: bool,
    new_copy: Value,
    is_complete: bool,
}

/// Explores every history, and returns the number of states.
pub fn explore(bug: Bug) -> Result<usize, &'static str> {
    let first = State {
        acknowledged: Value::First,
        old_copies: [Value::First; COPIES],
        is_complete: bug == Bug::SameCopyKeys,
        ..State::default()
    };
    let states = reachable(first, |state, next| steps(bug, state, next), check)?;
    let finishes = states
        .iter()
        .any(|state| state.nodes == [Stage::Joined; NODES] && state.is_complete);
    finishes.then_some(states.len()).ok_or("the write-off never completes")
}

fn check(state: &State) -> Option<&'static str> {
    if !state.nodes.contains(&Stage::Joined) {
        return None;
    }
    if state.home != state.acknowledged {
        return Some(match (state.home, state.acknowledged) {
            (Value::Absent, _) => "a record is missing",
            (_, Value::Absent) => "a deleted record is back",
            _ => "a record is outdated",
        });
    }
    (state.is_complete && state.new_copy != state.acknowledged).then_some("a complete copy is wrong")
}

fn steps(bug: Bug, state: &State, next: &mut Vec<State>) {
    let changes = [Value::Second, Value::Third, Value::Absent];
    let changes = changes.into_iter().filter(|value| *value > state.acknowledged);
    for copy in 0..COPIES {
        next.push(changed(state, |state| state.has_new_epoch[copy] = true));
        // A change under the previous layout is acknowledged once one copy has it.
        if !state.has_new_epoch[copy] || bug == Bug::AdjacentEpoch {
            let change = |value| changed(state, |state| (state.old_copies[copy], state.acknowledged) = (value, value));
            next.extend(changes.clone().map(change));
        }
    }
    let is_serving = state.nodes.contains(&Stage::Joined);
    for value in changes.filter(|_| is_serving) {
        next.push(changed(state, |state| {
            (state.home, state.new_copy, state.acknowledged, state.promised) = (value, value, value, None);
        }));
    }
    if is_serving || bug == Bug::ReconcilesEarly {
        next.push(changed(state, |state| (state.new_copy, state.is_complete) = (state.home, true)));
    }
    for node in 0..NODES {
        next.push(changed(state, |state| state.nodes[node] = Stage::Started));
        next.push(changed(state, |state| state.nodes[node] = restore(bug, state, node)));
    }
}

/// Takes the next step of a node, and returns its stage.
fn restore(bug: Bug, state: &mut State, node: usize) -> Stage {
    match state.nodes[node] {
        Stage::Started if state.is_marked || bug == Bug::JoinsEarly => Stage::Joined,
        Stage::Started => Stage::FoundNoMark,
        Stage::FoundNoMark if state.has_new_epoch[0] => Stage::ReadFirstCopy(state.old_copies[0]),
        Stage::ReadFirstCopy(first) if state.has_new_epoch[1] => {
            state.is_marked |= bug == Bug::MarksEarly;
            match if bug == Bug::FirstCopy {
                first
            } else {
                first.max(state.old_copies[1])
            } {
                Value::Absent => Stage::Restored,
                _ if bug == Bug::ChecksBeforePrepare && state.is_marked => Stage::Restored,
                newest => Stage::ReadCopies(newest),
            }
        }
        Stage::ReadCopies(value) => {
            state.promised = Some(node);
            match state.home {
                Value::Absent => Stage::Prepared(value),
                _ => Stage::Restored,
            }
        }
        Stage::Prepared(_) if state.is_marked && !matches!(bug, Bug::NoMarkCheck | Bug::ChecksBeforePrepare) => Stage::Restored,
        Stage::Prepared(value) => Stage::Permitted(value),
        Stage::Permitted(value) if state.promised == Some(node) => {
            state.home = value;
            Stage::Restored
        }
        Stage::Permitted(value) => Stage::ReadCopies(value),
        Stage::Restored => {
            state.is_marked = true;
            Stage::Joined
        }
        waiting @ (Stage::FoundNoMark | Stage::ReadFirstCopy(_) | Stage::Joined) => waiting,
    }
}
