//! A separate model of the order across the keys of a linked bucket. A job saves a checkpoint (a shard, then `.metadata`, here called
//! the marker), and deletes the previous one. Rounds list three times, and a listing sees each key at any moment of its duration.
//! Uploads fail or land late, and a round can end at any step.
//!
//! `linked_key` justifies that the requests for one key land in order. Invariants: the remote, which begins with a complete checkpoint,
//! always has one, and its newest marker has its shard.

use crate::reachable::{can_always_reach, changed, reachable};

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// Deletes also come from the second listing.
    LateDeletes,
    /// Markers come only from the first listing.
    EarlyMarkers,
    /// Markers also come from the third listing.
    LateMarkers,
    /// There is no third listing.
    TwoListings,
    /// Markers are sent together with shards.
    MarkersWithShards,
    /// Deletes are sent together with markers.
    DeletesWithMarkers,
    /// A marker does not wait for a shard that failed.
    IgnoresFailedShard,
    /// A marker does not wait for a shard that vanished between its listing and its upload.
    IgnoresVanishedShard,
    /// The tombstone of such a shard is marked clean in the same round, so the next one does not see it.
    CleansVanishedShard,
    /// A marker does not wait for a shard whose tombstone only a later listing has.
    IgnoresNewShardTombstone,
    /// A marker whose shard has a tombstone in the first listing is sent together with the other markers.
    DamagedMarkerEarly,
    /// Such a marker is never sent.
    DamagedMarkerWaits,
    /// A round continues although a marker vanished between its listing and its upload.
    IgnoresVanishedMarker,
    /// A round continues although the second listing has a new tombstone of a marker.
    IgnoresNewMarkerTombstone,
    /// Deletes are sent after a failure.
    DeletesAfterFailure,
}

/// How the job removes its previous checkpoint.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Removal {
    MarkerFirst,
    ShardFirst,
    /// It leaves the marker for ever.
    ShardOnly,
}

/// What is explored.
#[derive(Clone, Copy, Debug)]
pub struct Scenario {
    /// At most 4, including the one that the remote begins with.
    pub checkpoints: u8,
    pub removal: Removal,
    /// Whether the job flushes before each removal.
    pub flushes: bool,
}

/// One bit for each key: checkpoint N has the shard 2N and the marker 2N + 1.
type Keys = u8;
const SHARDS: Keys = 0b0101_0101;
const MARKERS: Keys = !SHARDS;
const FIRST_CHECKPOINT: Keys = 0b11;

fn each(keys: Keys) -> impl Iterator<Item = Keys> {
    (0..Keys::BITS).map(|at| 1 << at).filter(move |key| keys & key != 0)
}

fn markers_of(shards: Keys) -> Keys {
    (shards & SHARDS) << 1
}

/// What the job has done so far.
#[derive(Clone, Copy, Debug)]
struct Progress {
    written: Keys,
    deleted: Keys,
    is_flushing: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Round {
    listings: u8,
    /// The job's position when the current listing began.
    listing_from: u8,
    /// The job has been waiting in a flush since the round began.
    ends_flush: bool,
    uploads: Keys,
    deletes: Keys,
    /// The markers of the shards that have tombstones in the first listing.
    damaged: Keys,
    waiting: Keys,
    /// Deletes that take the place of uploads. Their tombstones stay pending.
    vanished: Keys,
    has_failed: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    position: u8,
    clean_objects: Keys,
    clean_tombstones: Keys,
    remote: Keys,
    /// An upload in doubt, which can still land.
    late: Keys,
    round: Round,
}

struct Model {
    bug: Bug,
    job: Vec<Progress>,
}

fn job(scenario: Scenario) -> Vec<Progress> {
    let mut now = Progress {
        written: FIRST_CHECKPOINT,
        deleted: 0,
        is_flushing: false,
    };
    let mut job = vec![now];
    for checkpoint in 1..scenario.checkpoints {
        let (shard, marker): (Keys, Keys) = (1 << (2 * checkpoint), 2 << (2 * checkpoint));
        let removed = match scenario.removal {
            Removal::MarkerFirst => vec![marker >> 2, shard >> 2],
            Removal::ShardFirst => vec![shard >> 2, marker >> 2],
            Removal::ShardOnly => vec![shard >> 2],
        };
        for (written, deleted) in [(shard, 0), (marker, 0)].into_iter().chain(removed.into_iter().map(|key| (0, key))) {
            now.written |= written;
            now.deleted |= deleted;
            now.is_flushing = scenario.flushes && written == marker;
            job.push(now);
        }
    }
    job
}

/// Explores every history, and returns the number of states.
pub fn explore(scenario: Scenario, bug: Bug) -> Result<usize, &'static str> {
    let model = Model { bug, job: job(scenario) };
    let first = State {
        clean_objects: FIRST_CHECKPOINT,
        remote: FIRST_CHECKPOINT,
        ..State::default()
    };
    let steps = |state: &State, next: &mut Vec<State>| model.steps(state, next);
    let states = reachable(first, steps, check)?;
    let last = model.job[model.job.len() - 1];
    can_always_reach(&states, steps, |state| state.remote == last.written & !last.deleted)
        .then_some(states.len())
        .ok_or("the remote never catches up")
}

fn check(state: &State) -> Option<&'static str> {
    let complete = state.remote & markers_of(state.remote);
    if complete == 0 {
        return Some("no checkpoint is complete");
    }
    (complete.ilog2() != (state.remote & MARKERS).ilog2()).then_some("the newest marker lacks its shard")
}

impl Model {
    fn steps(&self, state: &State, next: &mut Vec<State>) {
        let now = self.job[usize::from(state.position)];
        if !now.is_flushing && usize::from(state.position) + 1 < self.job.len() {
            next.push(changed(state, |state| state.position += 1));
        }
        next.push(changed(state, |state| state.remote |= state.late));
        next.push(changed(state, |state| state.late = 0));
        next.push(changed(state, |state| self.begin_round(state)));
        if state.round.listings < if self.bug == Bug::TwoListings { 2 } else { 3 } {
            self.list(state, next);
        } else {
            self.send(state, now, next);
        }
    }

    fn begin_round(&self, state: &mut State) {
        state.round = Round {
            listing_from: state.position,
            ends_flush: self.job[usize::from(state.position)].is_flushing,
            ..Round::default()
        };
    }

    /// Ends a listing, with each combination of the states that the keys had during it.
    fn list(&self, state: &State, next: &mut Vec<State>) {
        let moments = &self.job[usize::from(state.round.listing_from)..=usize::from(state.position)];
        let mut results = vec![(0, 0)];
        for key in each(Keys::MAX) {
            let pending = |at: &Progress| {
                let objects = at.written & !at.deleted & !state.clean_objects;
                (key & objects, key & at.deleted & !state.clean_tombstones)
            };
            let mut views: Vec<(Keys, Keys)> = moments.iter().map(pending).collect();
            views.dedup();
            let extended = |result: (Keys, Keys)| views.iter().map(move |view| (result.0 | view.0, result.1 | view.1));
            results = results.into_iter().flat_map(extended).collect();
        }
        next.extend(results.into_iter().map(|(objects, tombstones)| {
            changed(state, |state| {
                self.plan(&mut state.round, objects, tombstones);
                state.round.listing_from = if state.round.listings < 3 { state.position } else { 0 };
            })
        }));
    }

    fn plan(&self, round: &mut Round, objects: Keys, tombstones: Keys) {
        round.listings += 1;
        let marker_listings = match self.bug {
            Bug::EarlyMarkers => 1,
            Bug::LateMarkers => 3,
            _ => 2,
        };
        round.uploads |= objects & if round.listings <= marker_listings { Keys::MAX } else { SHARDS };
        if round.listings == 1 {
            (round.deletes, round.damaged) = (tombstones, markers_of(tombstones));
        }
        let new = tombstones & !round.deletes;
        if self.bug != Bug::IgnoresNewShardTombstone {
            round.waiting |= markers_of(new);
        }
        if round.listings == 2 {
            round.has_failed |= new & MARKERS != 0 && self.bug != Bug::IgnoresNewMarkerTombstone;
            round.deletes |= if self.bug == Bug::LateDeletes { new } else { 0 };
        }
    }

    fn send(&self, state: &State, now: Progress, next: &mut Vec<State>) {
        let round = state.round;
        let damaged = if self.bug == Bug::DamagedMarkerEarly { 0 } else { round.damaged };
        let (shards, markers) = (round.uploads & SHARDS, round.uploads & MARKERS & !damaged);
        let may_finish = !round.has_failed || self.bug == Bug::DeletesAfterFailure;
        let (uploads, deletes) = match self.bug {
            Bug::MarkersWithShards if shards != 0 => (shards | markers, 0),
            _ if shards != 0 => (shards, 0),
            Bug::DeletesWithMarkers if may_finish => (round.uploads, round.deletes),
            _ if markers != 0 => (markers, 0),
            Bug::DamagedMarkerWaits if round.uploads != 0 => (0, 0),
            _ if round.uploads != 0 => (if round.has_failed { 0 } else { round.uploads }, 0),
            _ => (0, if may_finish { round.deletes } else { 0 }),
        };
        each(uploads).for_each(|key| self.upload(state, key, now.deleted & key != 0, next));
        next.extend(each(deletes & !state.late).map(|key| {
            changed(state, |state| {
                state.round.deletes &= !key;
                state.remote &= !key;
                state.clean_tombstones |= key & !round.vanished;
                state.clean_objects |= key;
            })
        }));
        if round.uploads | round.deletes == 0 && !round.has_failed && round.ends_flush {
            next.push(changed(state, |state| {
                state.position += 1;
                self.begin_round(state);
            }));
        }
    }

    fn upload(&self, state: &State, key: Keys, is_deleted: bool, next: &mut Vec<State>) {
        let state = &changed(state, |state| state.round.uploads &= !key);
        if state.round.waiting & key != 0 {
            return next.push(changed(state, |state| state.round.has_failed = true));
        }
        let hold_marker = |state: &mut State, unless| state.round.waiting |= if self.bug == unless { 0 } else { markers_of(key) };
        next.push(changed(state, |state| {
            state.remote |= key;
            state.clean_objects |= key;
        }));
        // One upload at a time is in doubt; others fail without an effect.
        next.push(changed(state, |state| {
            (state.late, state.round.has_failed) = (key, true);
            hold_marker(state, Bug::IgnoresFailedShard);
        }));
        if is_deleted {
            next.push(changed(state, |state| {
                state.round.deletes |= key & SHARDS;
                state.round.vanished |= if self.bug == Bug::CleansVanishedShard { 0 } else { key & SHARDS };
                state.round.has_failed |= key & MARKERS != 0 && self.bug != Bug::IgnoresVanishedMarker;
                hold_marker(state, Bug::IgnoresVanishedShard);
            }));
        }
    }
}
