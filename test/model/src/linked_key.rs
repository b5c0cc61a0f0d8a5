//! A separate model of one key of a linked bucket in the mode `WriteBack`. Clients write and delete it, a leader sends it to the remote,
//! requests land late, and a paused leader continues after a takeover. Imports, fetches, evictions and the collection of tombstones
//! change its record, and an outside writer changes the remote.
//!
//! The record and the link's state are atomic registers with compare-and-swap, which the main model justifies. Records are compared by
//! value, which admits more histories than the product's write ids do. `check` has the invariants.

mod steps;

use crate::reachable::{can_always_reach, reachable};

/// A mutation, with the rule that it breaks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    None,
    /// A delete of a key without a record writes no tombstone.
    DeleteNeedsRecord,
    /// A delete from the first listing is sent although a later listing has an object.
    StaleDelete,
    /// A round skips a key that was deleted between its listing and its upload.
    SkipsVanished,
    /// The leader sends without logging.
    NotLogged,
    /// The log is written without compare-and-swap.
    LogUnconditional,
    /// An unknown outcome counts as a failure.
    NoDoubt,
    /// A request that succeeds ends the doubt about earlier ones for the same version.
    SuccessEndsDoubt,
    /// A new leader does not doubt the logged requests.
    TakeoverForgets,
    /// A paused leader sends after the doubt has ended.
    NoDeadline,
    /// The clean mark goes to whichever version is current.
    MarksAnyVersion,
    /// A round that withheld a key advances the recovery point.
    WithheldIsComplete,
    /// A flush accepts a round that began before it.
    FlushJoinsRound,
    /// An import reads the record after it has asked the remote.
    AsksFirst,
    /// An import replaces a pending record.
    ImportsOverPending,
    /// An import does not distinguish a tombstone from no record.
    TombstoneIsAbsent,
    /// An import takes longer than a tombstone lasts.
    SlowImport,
    FetchUnconditional,
    EvictsPending,
    EvictionUnconditional,
    CollectsPending,
}

/// How often each event may happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Scenario {
    /// Writes and deletes by clients.
    pub changes: u8,
    pub outside_changes: u8,
    pub takeovers: u8,
}

/// A write or a delete. The number also serves as the ETag; the remote begins with object 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Version {
    number: u8,
    is_delete: bool,
}

impl Version {
    fn bit(self) -> u8 {
        1 << self.number
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Record {
    Absent,
    Pending(Version),
    Clean(Version),
    Stub(Version),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Stage {
    Idle,
    Begun,
    ListedOnce(Option<Version>),
    Listed(Version),
    Chosen(Version),
    Logged(Version),
    Answered(Version),
    Finished,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Round {
    stage: Stage,
    /// The last change that was acknowledged when it began.
    covers: u8,
    /// Only with `Bug::StaleDelete`.
    stale_delete: Option<Version>,
}

const NO_ROUND: Round = Round {
    stage: Stage::Idle,
    covers: 0,
    stale_delete: None,
};

/// An import, a fetch or an eviction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Task {
    Idle,
    Read(Record),
    /// Only with `Bug::AsksFirst`.
    Asked(Version),
    Replacing {
        read: Record,
        with: Record,
        is_conditional: bool,
    },
}

/// Fields that name several versions have one bit for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct State {
    left: Scenario,
    record: Record,
    remote: Version,
    leader: Round,
    deposed: Round,
    /// The doubt that the takeover began has ended.
    is_deposed_overdue: bool,
    logged: u8,
    doubted: u8,
    /// A request without an answer, which can still land, even repeatedly.
    late: Option<Version>,
    synced: u8,
    task: Task,
    /// A client has changed the record since the task read it.
    is_task_overtaken: bool,
    // The rest is history, which only `check` and the numbering read.
    newest: u8,
    acknowledged: Version,
    /// The newest change by a client that has reached the remote.
    landed: u8,
    has_gone_back: bool,
    /// The acknowledged change, and the outside changes since it reached the remote.
    readable: u8,
}

/// Explores every history, and returns the number of states.
pub fn explore(scenario: Scenario, bug: Bug) -> Result<usize, &'static str> {
    let initial = Version {
        number: 0,
        is_delete: false,
    };
    let first = State {
        left: scenario,
        record: Record::Absent,
        remote: initial,
        leader: NO_ROUND,
        deposed: NO_ROUND,
        is_deposed_overdue: false,
        logged: 0,
        doubted: 0,
        late: None,
        synced: 0,
        task: Task::Idle,
        is_task_overtaken: false,
        newest: 0,
        acknowledged: initial,
        landed: 0,
        has_gone_back: false,
        readable: initial.bit(),
    };
    let steps = |state: &State, next: &mut Vec<State>| steps::steps(bug, state, next);
    let states = reachable(first, steps, check)?;
    let is_settled = |state: &State| state.synced == state.acknowledged.number && !matches!(state.record, Record::Pending(_));
    can_always_reach(&states, steps, is_settled)
        .then_some(states.len())
        .ok_or("a flush never ends")
}

fn check(state: &State) -> Option<&'static str> {
    let is_readable = |version: Version| state.readable & version.bit() != 0;
    let is_current = match state.record {
        Record::Absent => is_readable(state.remote),
        Record::Pending(version) => is_readable(version),
        // Either can be dropped at any time, and the remote answers instead.
        Record::Clean(version) | Record::Stub(version) => is_readable(version) && is_readable(state.remote),
    };
    if state.has_gone_back {
        Some("the remote went back")
    } else if !is_current && state.acknowledged.is_delete {
        Some("a deleted key is back")
    } else if !is_current {
        Some("a write is lost")
    } else {
        (state.landed < state.synced).then_some("a flush ended early")
    }
}
