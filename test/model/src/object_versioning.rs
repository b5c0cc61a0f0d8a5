//! A separate model of object versioning (protocol.md, "Object versioning"). The current version is stored under the object's key and
//! each noncurrent version under its own. Every key is one register: a prepare raises its minimum ballot, below which accepts fail.
//! The main model verifies that the drives implement such a register.
//!
//! Requests write, delete and list versions concurrently. Any step may happen late or never, which models a crash. In every state, some
//! order of the requests must explain all responses and what a listing would return.

use std::collections::HashSet;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash};

/// A mutation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// Deleting a noncurrent version reads the object's key instead of preparing it.
    RemovalOnRead,
    /// A version is preserved without rechecking that it is still current.
    PreservedUnchecked,
    /// The version that replaces a deleted one carries no note of the deletion.
    NoNote,
    /// A delete replaces a record with the note of another delete, without finishing that one.
    NoteLost,
    /// A delete does not verify that the next older version still exists.
    NoTouch,
    /// A version is deleted without marking its upload as done.
    UploadUnmarked,
    /// A completion reads its upload's record before it looks for its version.
    RecordReadFirst,
}

/// A request. At the start there are version 0 and, on top of it, version 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Request {
    /// Writes the version that has the number of this request, counted from 2.
    Write,
    /// Writes the version [`UPLOADED`]. All of these repeat one CompleteMultipartUpload, and none gets to mark the upload as done.
    Complete,
    Remove(u8),
    List,
}

const REQUESTS: usize = 5;
const VERSIONS: usize = REQUESTS + 3;
pub const UPLOADED: u8 = VERSIONS as u8 - 1;
/// The record under the object's key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Newest {
    version: Option<u8>,
    ballot: u8,
    removed: Option<u8>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Kept {
    is_there: bool,
    min_ballot: u8,
}

/// All versions, newest first.
type Versions = [Option<u8>; VERSIONS];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Process {
    step: u8,
    tries: u8,
    is_over: bool,
    /// Requests that had ended when this one began.
    before: u8,
    /// Ballots on the object's key and on that of a noncurrent version.
    ballot: u8,
    kept_ballot: u8,
    found: Newest,
    next_older: Option<u8>,
    /// How many of its two lookups a completion has made since its prepare.
    lookups: u8,
    saw: Versions,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    newest: Newest,
    min_ballot: u8,
    kept: [Kept; VERSIONS],
    /// When each version was first written; 0: it was not.
    order: [u8; VERSIONS],
    last_ballot: u8,
    is_upload_done: bool,
    processes: [Process; REQUESTS],
}

impl State {
    fn first() -> State {
        let mut state = State {
            newest: Newest {
                version: Some(1),
                ballot: 2,
                removed: None,
            },
            min_ballot: 2,
            kept: Default::default(),
            order: [0; VERSIONS],
            last_ballot: 2,
            is_upload_done: false,
            processes: Default::default(),
        };
        // The current version was noncurrent before, and that record still exists.
        (state.kept[0].is_there, state.kept[1].is_there) = (true, true);
        (state.order[0], state.order[1]) = (1, 2);
        state
    }
    fn ballot(&mut self) -> u8 {
        self.last_ballot += 1;
        self.last_ballot
    }
    /// Whether a version may be preserved, given the current version.
    fn may_keep(&self, version: u8) -> bool {
        let order = self.order[usize::from(version)];
        self.newest
            .version
            .is_some_and(|newest| order > 0 && order < self.order[usize::from(newest)])
    }
    fn next_older(&self, than: u8) -> Option<u8> {
        let older = (0..VERSIONS as u8).filter(|version| {
            let place = usize::from(*version);
            self.kept[place].is_there && self.order[place] < self.order[usize::from(than)]
        });
        older.max_by_key(|version| self.order[usize::from(*version)])
    }
    fn versions(&self) -> Versions {
        let mut all = Versions::default();
        let mut next = self.newest.version;
        for place in &mut all {
            *place = next;
            next = next.and_then(|version| self.next_older(version));
        }
        all
    }
    fn prepare_kept(&mut self, version: u8) -> u8 {
        let ballot = self.ballot();
        self.kept[usize::from(version)].min_ballot = ballot;
        ballot
    }
    /// Writes or removes a noncurrent version. `false`: refused.
    fn accept_kept(&mut self, version: u8, ballot: u8, is_there: bool) -> bool {
        let kept = &mut self.kept[usize::from(version)];
        let is_accepted = kept.min_ballot == ballot;
        if is_accepted {
            kept.is_there = is_there;
        }
        is_accepted
    }
}

/// States seen, and the first history without an explanation. `requests` begin at any time, and again at most `tries` times.
pub fn explore(requests: &[Request], tries: u8, bug: Bug) -> (usize, Option<String>) {
    let hasher: BuildHasherDefault<DefaultHasher> = BuildHasherDefault::default();
    let first = State::first();
    let mut seen = HashSet::from([hasher.hash_one(first)]);
    let mut waiting = vec![first];
    while let Some(state) = waiting.pop() {
        for number in 0..requests.len() {
            let Some(next) = step(state, requests, (number, tries), bug) else {
                continue;
            };
            if !seen.insert(hasher.hash_one(next)) {
                continue;
            }
            if !is_explained(&next, requests) {
                return (seen.len(), Some(format!("{:?} in {next:#?}", next.versions())));
            }
            waiting.push(next);
        }
    }
    (seen.len(), None)
}

/// The next step of a request; `None`: it has ended, or gave up.
fn step(mut state: State, requests: &[Request], (number, tries): (usize, u8), bug: Bug) -> Option<State> {
    let mut process = state.processes[number];
    if process.is_over || process.tries > tries {
        return None;
    }
    if process.step == 0 && process.tries == 0 {
        let ended = (0..requests.len()).filter(|other| state.processes[*other].is_over);
        process.before = ended.fold(0, |mask, other| mask | 1 << other);
    }
    match requests[number] {
        Request::Write => write(&mut state, &mut process, number as u8 + 2, bug),
        Request::Complete => complete(&mut state, &mut process, bug),
        Request::Remove(version) => remove(&mut state, &mut process, version, bug),
        Request::List => {
            process.saw = state.versions();
            process.is_over = true;
        }
    }
    state.processes[number] = process;
    Some(state)
}

fn again(process: &mut Process) {
    (process.step, process.lookups) = (0, 0);
    process.tries += 1;
}

fn complete(state: &mut State, process: &mut Process, bug: Bug) {
    if process.step == 0 || process.lookups == 2 {
        return write(state, process, UPLOADED, bug);
    }
    process.is_over = if (process.lookups == 0) == (bug == Bug::RecordReadFirst) {
        state.is_upload_done
    } else {
        process.found.version == Some(UPLOADED) || state.kept[usize::from(UPLOADED)].is_there
    };
    process.lookups += 1;
}

fn write(state: &mut State, process: &mut Process, version: u8, bug: Bug) {
    let after_cleaning = |found: Newest| if found.version.is_some() { 3 } else { 6 };
    match process.step {
        0 => {
            process.ballot = state.ballot();
            state.min_ballot = process.ballot;
            process.found = state.newest;
            process.step = if state.newest.removed.is_some() {
                1
            } else {
                after_cleaning(state.newest)
            };
        }
        // What others kept of a version that was removed.
        1 => {
            process.kept_ballot = process.found.removed.map_or(0, |removed| state.prepare_kept(removed));
            process.step = 2;
        }
        2 => {
            let is_gone = process
                .found
                .removed
                .is_none_or(|removed| state.accept_kept(removed, process.kept_ballot, false));
            if is_gone {
                process.step = after_cleaning(process.found);
            } else {
                again(process);
            }
        }
        3 => {
            process.kept_ballot = process.found.version.map_or(0, |found| state.prepare_kept(found));
            process.step = 4;
        }
        4 if bug == Bug::PreservedUnchecked || state.newest.ballot == process.found.ballot => process.step = 5,
        5 if process
            .found
            .version
            .is_some_and(|found| state.accept_kept(found, process.kept_ballot, true)) =>
        {
            process.step = 6
        }
        6 if state.min_ballot == process.ballot => {
            state.newest = Newest {
                version: Some(version),
                ballot: process.ballot,
                removed: None,
            };
            state.order[usize::from(version)] = process.ballot;
            process.is_over = true;
        }
        _ => again(process),
    }
}

fn remove(state: &mut State, process: &mut Process, version: u8, bug: Bug) {
    let is_newest = |state: &State| state.newest.version == Some(version);
    // As late as the rule allows: with the step that deletes the version.
    state.is_upload_done |= version == UPLOADED && matches!(process.step, 2 | 7) && bug != Bug::UploadUnmarked;
    match process.step {
        // What another removal left has to go first, as this one's note takes the place of that one's.
        0 if is_newest(state) && state.newest.removed.is_some() && bug != Bug::NoteLost => {
            process.found = state.newest;
            process.kept_ballot = state.newest.removed.map_or(0, |removed| state.prepare_kept(removed));
            process.step = 3;
        }
        3 => match process.found.removed {
            Some(removed) if !state.accept_kept(removed, process.kept_ballot, false) => again(process),
            _ => look_below(state, process, version),
        },
        0 if is_newest(state) => look_below(state, process, version),
        0 if !state.may_keep(version) => process.is_over = true,
        0 => {
            process.kept_ballot = state.prepare_kept(version);
            if state.kept[usize::from(version)].is_there {
                process.step = 1;
            } else {
                process.is_over = true;
            }
        }
        1 if !is_newest(state) && state.may_keep(version) => {
            if bug != Bug::RemovalOnRead {
                state.min_ballot = state.ballot();
            }
            process.step = 2;
        }
        2 if state.accept_kept(version, process.kept_ballot, false) => process.is_over = true,
        4 if state.newest.ballot == process.found.ballot => {
            process.ballot = state.ballot();
            state.min_ballot = process.ballot;
            process.step = if process.next_older.is_some() && bug != Bug::NoTouch {
                5
            } else {
                7
            };
        }
        5 if process.next_older.is_some_and(|next| state.kept[usize::from(next)].is_there) => {
            process.kept_ballot = process.next_older.map_or(0, |next| state.prepare_kept(next));
            process.step = 6;
        }
        6 if process
            .next_older
            .is_some_and(|next| state.accept_kept(next, process.kept_ballot, true)) =>
        {
            process.step = 7
        }
        7 if state.min_ballot == process.ballot => {
            state.newest = Newest {
                version: process.next_older,
                ballot: process.ballot,
                removed: (bug != Bug::NoNote).then_some(version),
            };
            process.step = 8;
        }
        8 => {
            process.kept_ballot = state.prepare_kept(version);
            process.step = 9;
        }
        9 if state.accept_kept(version, process.kept_ballot, false) => process.is_over = true,
        9 => process.step = 8,
        _ => again(process),
    }
}

/// The newest version is to be removed: finds the one that takes its place.
fn look_below(state: &State, process: &mut Process, version: u8) {
    if state.newest.version == Some(version) {
        process.found = state.newest;
        process.next_older = state.next_older(version);
        process.step = 4;
    } else {
        again(process);
    }
}

/// Whether some order of the requests explains all answers, and a list at this moment. What has not ended may have had its effect.
fn is_explained(state: &State, requests: &[Request]) -> bool {
    search(state, requests, 0, &[0, 1])
}

fn search(state: &State, requests: &[Request], done: u8, stack: &[u8]) -> bool {
    let is_open = |number: usize| done >> number & 1 == 0;
    let shows = |versions: &Versions| stack.iter().rev().copied().eq(versions.iter().flatten().copied());
    let all_explained = (0..requests.len()).all(|number| !is_open(number) || !state.processes[number].is_over);
    if all_explained && shows(&state.versions()) {
        return true;
    }
    (0..requests.len()).filter(|number| is_open(*number)).any(|number| {
        let process = &state.processes[number];
        let has_begun = process.is_over || process.step > 0 || process.tries > 0;
        if !has_begun || process.before & !done != 0 {
            return false;
        }
        let next: Vec<u8> = match requests[number] {
            Request::Write => [stack, &[number as u8 + 2]].concat(),
            Request::Complete if (0..requests.len()).any(|other| !is_open(other) && requests[other] == Request::Complete) => stack.to_vec(),
            Request::Complete => [stack, &[UPLOADED]].concat(),
            Request::Remove(version) => stack.iter().copied().filter(|other| *other != version).collect(),
            Request::List if shows(&process.saw) => stack.to_vec(),
            Request::List => return false,
        };
        search(state, requests, done | 1 << number, &next)
    })
}
