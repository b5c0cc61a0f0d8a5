//! A separate model of a linked bucket whose remote is wrong: it loses objects, goes back to old versions, copies metadata onto other
//! bytes, damages bytes and refuses keys. Imports, evictions, first uploads and repairs run meanwhile, one request at a time.
//!
//! Each step asks the product's comparison and table what to do. Clients do not write here: `linked_key` covers their races.
//! `State::violation` has the invariants.

use crate::link_decision::compare::{Ours, Theirs, compare};
use crate::link_decision::table::{Action, Case, Contents, Guard, Origin, Purpose};
use crate::reachable::{can_always_reach, changed, reachable};

const KEYS: usize = 4;
/// The key whose object was fetched. Those before it were written here.
const FETCHED: usize = 3;

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// An import drops an upload that the remote has lost or replaced.
    FollowsLoss,
    /// An object with our stamp is taken for our bytes.
    TrustsStamp,
    /// An older stamp is taken for a late request.
    UndoesRestore,
    /// An eviction only compares ETags.
    EvictsUnread,
    /// An object from before the link is sent without a look at the remote.
    UploadsBlindly,
    /// A fetched copy counts as an upload.
    GuardsFetched,
    /// An import does not look whether the remote is empty.
    FollowsEmptyRemote,
    /// Every repair is forced.
    RepairsOverNewer,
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
    Comparing { key: usize, has_losses: bool },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    faults_left: u8,
    records: [Record; KEYS],
    remote: [Option<Object>; KEYS],
    import: Import,
    is_held: bool,
    // The rest is history.
    /// Nothing else has happened during the import.
    is_undisturbed: bool,
    violation: Option<&'static str>,
}

/// Explores every history with so many faults of the remote, and returns the number of states.
pub fn explore(faults: u8, bug: Bug) -> Result<usize, &'static str> {
    let first = State {
        faults_left: faults,
        records: [Record::Clean, Record::Clean, Record::Unsent, Record::Clean],
        remote: [
            Some(UPLOADED),
            Some(UPLOADED),
            None,
            Some(Object {
                stamp: Bytes::Theirs,
                ..UPLOADED
            }),
        ],
        import: Import::Idle,
        is_held: false,
        is_undisturbed: true,
        violation: None,
    };
    let steps = |state: &State, next: &mut Vec<State>| {
        faults_of_remote(state, next);
        (0..KEYS).for_each(|key| work_on_key(bug, state, key, next));
        next.push(changed(state, |state| import(bug, state)));
    };
    let states = reachable(first, steps, |state| state.violation)?;
    let agrees = |state: &State| !state.is_held && (0..KEYS).all(|key| !state.differs(key));
    can_always_reach(&states, steps, agrees)
        .then_some(states.len())
        .ok_or("a repair does not end the hold")
}

impl State {
    fn differs(&self, key: usize) -> bool {
        self.records[key] == Record::Clean && self.remote[key].is_none_or(|object| object.etag != Bytes::Ours)
    }
    fn is_empty(&self) -> bool {
        self.remote == [None; KEYS]
    }
    /// For a record that has the bytes `Ours`.
    fn action(&self, bug: Bug, key: usize, purpose: Purpose) -> Action {
        let (etag, written_ms) = (|bytes: Bytes| ([bytes as u8; 16], 0), |bytes: Bytes| 1000 * bytes as u64);
        let is_pending = self.records[key] == Record::Unsent;
        let ours = Ours {
            given_etag: (!is_pending).then(|| etag(Bytes::Ours)),
            own_etag: Some(etag(Bytes::Ours)),
            written_ms: written_ms(Bytes::Ours),
            seen_ms: written_ms(Bytes::Ours),
            has_data: true,
            is_pending,
            was_in_doubt: bug == Bug::UndoesRestore,
            ..Ours::default()
        };
        let theirs = self.remote[key].map(|object| {
            let stamp_ms = (object.stamp != Bytes::Theirs && !is_pending).then(|| written_ms(object.stamp));
            let is_trusted = bug == Bug::TrustsStamp && object.stamp == Bytes::Ours;
            Theirs {
                etag: etag(if is_trusted { Bytes::Ours } else { object.etag }),
                // An old version is restored by a copy.
                modified_ms: written_ms(if object.etag == Bytes::Ours { Bytes::Ours } else { Bytes::Theirs }),
                own_stamp_ms: stamp_ms,
                fitting_stamp_ms: stamp_ms.filter(|_| object.stamp == object.etag),
                ..Theirs::default()
            }
        });
        let case = Case {
            origin: if key == FETCHED && bug != Bug::GuardsFetched {
                Origin::Fetched
            } else {
                Origin::Uploaded
            },
            has_data: true,
            uploads: true,
            imports: true,
            guard: Guard::Uploads,
            contents: match self.is_empty() && bug != Bug::FollowsEmptyRemote {
                true => Contents::Empty,
                false => Contents::Objects,
            },
        };
        case.action(purpose, compare(&ours, theirs.as_ref()))
    }
    fn followed(&self, key: usize) -> Record {
        self.remote[key].map_or(Record::Absent, |object| Record::Stub(object.etag))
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
    let action = |purpose| state.action(bug, key, purpose);
    match state.records[key] {
        Record::Unsent if action(Purpose::FirstUpload) == Action::Refuse && bug != Bug::UploadsBlindly => {}
        Record::Unsent => step(Record::Clean, Some(UPLOADED), is_newer.then_some("a newer object was overwritten")),
        Record::Pending { is_asked } => step(
            Record::Clean,
            Some(UPLOADED),
            (!is_asked).then_some("a restored object was overwritten"),
        ),
        Record::Clean => {
            let (repaired, fetched) = (
                Record::Pending { is_asked: true },
                (key == FETCHED && !state.is_empty()).then_some("a fetched copy was uploaded"),
            );
            if action(if bug == Bug::RepairsOverNewer {
                Purpose::ForcedRepair
            } else {
                Purpose::Repair
            }) == Action::Upload
            {
                step(repaired, theirs, fetched.or(is_newer.then_some("a repair replaced a newer object")));
            } else if action(Purpose::ForcedRepair) == Action::Upload {
                step(repaired, theirs, fetched);
            }
            if key == FETCHED && state.is_held && state.is_empty() {
                // A forced import.
                step(Record::Absent, theirs, None);
            }
            let is_readable = theirs.is_some_and(|object| object.is_readable && object.etag == Bytes::Ours);
            let (evicts, is_needed) = (action(Purpose::Evict), key != FETCHED || state.is_empty());
            if evicts == Action::Proceed || evicts == Action::Prove && (is_readable || bug == Bug::EvictsUnread) {
                step(
                    Record::Stub(Bytes::Ours),
                    theirs,
                    (is_needed && !is_readable).then_some("the last readable copy was evicted"),
                );
            }
        }
        Record::Stub(_) | Record::Absent => {}
    }
}

fn import(bug: Bug, state: &mut State) {
    state.import = match state.import {
        Import::Idle => {
            state.is_undisturbed = true;
            Import::Comparing { key: 0, has_losses: false }
        }
        Import::Comparing { key: KEYS, has_losses } => {
            if state.is_undisturbed && !has_losses && (0..KEYS).any(|key| state.differs(key)) {
                state.violation = Some("a change at the remote was neither imported nor reported");
            }
            if state.is_undisturbed && has_losses && state.differs(FETCHED) && !state.is_empty() {
                state.violation = Some("a hold has kept a fetched copy");
            }
            state.is_held = has_losses;
            Import::Idle
        }
        Import::Comparing { key, mut has_losses } => {
            let action = match state.action(bug, key, Purpose::Import) {
                Action::Hold if bug == Bug::FollowsLoss => Action::Follow,
                action => action,
            };
            match (state.records[key], action) {
                (Record::Absent | Record::Stub(_), _) => state.records[key] = state.followed(key),
                (Record::Clean, Action::Follow) if key != FETCHED => state.violation = Some("an import dropped an upload"),
                (Record::Clean, Action::Follow) if state.is_empty() => state.violation = Some("a copy was dropped for an empty remote"),
                (Record::Clean, Action::Follow) => state.records[key] = state.followed(key),
                (Record::Clean, Action::Upload) => state.records[key] = Record::Pending { is_asked: false },
                (Record::Clean, Action::Hold) => has_losses = true,
                _ => {}
            }
            Import::Comparing { key: key + 1, has_losses }
        }
    };
}
