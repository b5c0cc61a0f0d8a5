//! A separate model of a linked bucket whose remote is wrong: it loses objects, goes back to old versions, copies metadata onto other
//! bytes, damages bytes and refuses keys. Imports, evictions, first uploads and repairs run meanwhile, one request at a time.
//!
//! Clients do not write here: `linked_key` covers their races. `State::violation` has the invariants.

use crate::reachable::{can_always_reach, changed, reachable};

const KEYS: usize = 3;
/// So many losses are a loss in bulk.
const BULK: u8 = 2;

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// The first pass drops what it finds.
    ImportsAtOnce,
    /// The second pass drops more than the first has counted.
    NoBudget,
    /// An import follows the few differences that a repair has left.
    HoldIsForgotten,
    /// An object with our stamp is taken for our bytes.
    TrustsStamp,
    /// An older stamp is taken for a late request.
    UndoesRestore,
    /// An eviction only compares ETags.
    EvictsUnread,
    /// An object from before the link is sent without a look at the remote.
    UploadsBlindly,
}

/// Bytes, which also serve as their ETag and stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bytes {
    Old,
    Ours,
    Theirs,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Object {
    etag: Bytes,
    stamp: Bytes,
    /// Otherwise it is archived, refused or damaged.
    is_readable: bool,
}

const UPLOADED: Object = Object {
    etag: Bytes::Ours,
    stamp: Bytes::Ours,
    is_readable: true,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Record {
    Absent,
    /// Written before the link.
    Unsent,
    /// By a repair, or with `Bug::UndoesRestore` by an import.
    Pending {
        is_asked: bool,
    },
    Clean,
    Stub(Bytes),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Import {
    Idle,
    Counting { key: usize, losses: u8 },
    Applying { key: usize, budget: u8 },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    faults_left: u8,
    records: [Record; KEYS],
    remote: [Option<Object>; KEYS],
    import: Import,
    is_held: bool,
    // The rest is history.
    dropped: u8,
    /// Nothing else has happened during the import.
    is_undisturbed: bool,
    /// An import has stopped, and the difference has not been resolved since.
    has_asked: bool,
    violation: Option<&'static str>,
}

/// Explores every history with so many faults of the remote, and returns the number of states.
pub fn explore(faults: u8, bug: Bug) -> Result<usize, &'static str> {
    let first = State {
        faults_left: faults,
        records: [Record::Clean, Record::Clean, Record::Unsent],
        remote: [Some(UPLOADED), Some(UPLOADED), None],
        import: Import::Idle,
        is_held: false,
        dropped: 0,
        is_undisturbed: true,
        has_asked: false,
        violation: None,
    };
    let steps = |state: &State, next: &mut Vec<State>| {
        faults_of_remote(state, next);
        (0..KEYS).for_each(|key| work_on_key(bug, state, key, next));
        next.push(changed(state, |state| import(bug, state)));
    };
    let states = reachable(first, steps, |state| state.violation)?;
    let agrees = |state: &State| !state.is_held && (0..KEYS).all(|key| !state.is_loss(Bug::None, key));
    can_always_reach(&states, steps, agrees)
        .then_some(states.len())
        .ok_or("a repair does not end the hold")
}

impl State {
    fn is_loss(&self, bug: Bug, key: usize) -> bool {
        let is_ours = |object: Object| object.etag == Bytes::Ours || bug == Bug::TrustsStamp && object.stamp == Bytes::Ours;
        self.records[key] == Record::Clean && !self.remote[key].is_some_and(is_ours)
    }
    fn followed(&self, key: usize) -> Record {
        self.remote[key].map_or(Record::Absent, |object| Record::Stub(object.etag))
    }
    fn drop_local(&mut self, key: usize) {
        (self.records[key], self.dropped) = (self.followed(key), self.dropped + 1);
        if self.dropped >= BULK || self.has_asked {
            self.violation = Some("an import lost objects without asking");
        }
    }
}

fn faults_of_remote(state: &State, next: &mut Vec<State>) {
    let mut fault = |change: &dyn Fn(&mut State)| {
        next.extend((state.faults_left > 0).then(|| {
            changed(state, |state| {
                (state.faults_left, state.is_undisturbed) = (state.faults_left - 1, false);
                change(state);
            })
        }));
    };
    fault(&|state| state.remote = [None; KEYS]);
    for key in 0..KEYS {
        let known = state.remote[key];
        let stamp = known.map_or(Bytes::Theirs, |object| object.stamp);
        let written = [(Bytes::Old, Bytes::Old), (Bytes::Theirs, stamp)].map(|(etag, stamp)| Some(Object { etag, stamp, ..UPLOADED }));
        let unreadable = known.map(|object| Object {
            is_readable: false,
            ..object
        });
        for object in written.into_iter().chain([None, unreadable]) {
            fault(&|state| state.remote[key] = object);
        }
    }
}

/// An upload, an eviction or a repair.
fn work_on_key(bug: Bug, state: &State, key: usize, next: &mut Vec<State>) {
    let theirs = state.remote[key];
    let mut step = |record, remote, violation| {
        next.push(changed(state, |state| {
            (state.records[key], state.remote[key], state.violation, state.is_undisturbed) = (record, remote, violation, false);
        }));
    };
    let is_newer = theirs.is_some_and(|object| object.etag == Bytes::Theirs);
    match state.records[key] {
        Record::Unsent if is_newer && bug != Bug::UploadsBlindly => {}
        Record::Unsent => step(Record::Clean, Some(UPLOADED), is_newer.then_some("a newer object was overwritten")),
        Record::Pending { is_asked } => step(
            Record::Clean,
            Some(UPLOADED),
            (!is_asked).then_some("a restored object was overwritten"),
        ),
        Record::Clean if state.is_loss(Bug::None, key) => step(Record::Pending { is_asked: true }, theirs, None),
        Record::Clean if theirs.is_some_and(|object| object.is_readable) => step(Record::Stub(Bytes::Ours), theirs, None),
        Record::Clean if bug == Bug::EvictsUnread => step(Record::Stub(Bytes::Ours), theirs, Some("the last readable copy was evicted")),
        Record::Clean | Record::Stub(_) | Record::Absent => {}
    }
}

fn import(bug: Bug, state: &mut State) {
    let is_old = |state: &State, key: usize| state.remote[key].is_some_and(|object| object.stamp == Bytes::Old);
    state.import = match state.import {
        Import::Idle => {
            (state.dropped, state.is_undisturbed) = (0, true);
            Import::Counting { key: 0, losses: 0 }
        }
        Import::Counting { key: KEYS, losses: 0 } | Import::Applying { key: KEYS, .. } => {
            if state.is_undisturbed && (0..KEYS).any(|key| state.is_loss(Bug::None, key)) {
                state.violation = Some("a change at the remote was not imported");
            }
            (state.is_held, state.has_asked) = (false, false);
            Import::Idle
        }
        Import::Counting { key: KEYS, losses } if losses >= BULK || state.is_held && bug != Bug::HoldIsForgotten => {
            (state.is_held, state.has_asked) = (true, true);
            Import::Idle
        }
        Import::Counting { key: KEYS, losses } => Import::Applying { key: 0, budget: losses },
        Import::Counting { key, mut losses } => {
            match (state.records[key], state.is_loss(bug, key)) {
                (Record::Absent | Record::Stub(_), _) => state.records[key] = state.followed(key),
                (_, true) if bug == Bug::UndoesRestore && is_old(state, key) => state.records[key] = Record::Pending { is_asked: false },
                (_, true) if bug == Bug::ImportsAtOnce => state.drop_local(key),
                (_, is_loss) => losses += u8::from(is_loss),
            }
            Import::Counting { key: key + 1, losses }
        }
        Import::Applying { key, budget } if !state.is_loss(bug, key) => Import::Applying { key: key + 1, budget },
        Import::Applying { budget: 0, .. } if bug != Bug::NoBudget => Import::Idle,
        Import::Applying { key, budget } => {
            state.drop_local(key);
            let budget = budget.saturating_sub(1);
            Import::Applying { key: key + 1, budget }
        }
    };
}
