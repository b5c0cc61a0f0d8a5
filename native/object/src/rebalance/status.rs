//! Options and status of rebalancing, and the reasons for which a mover waits (rebalancing.md, "When the mover waits").

use crate::error::StoreError;
use openlake_drive::Key;

pub(super) const PAUSED: &str = "Paused";
pub(super) const WAITING_FOR_NODES: &str = "WaitingForNodes";
pub(super) const TARGET_FULL: &str = "TargetFull";
pub(super) const TARGET_DEGRADED: &str = "TargetDegraded";
pub(super) const SOURCE_UNAVAILABLE: &str = "SourceUnavailable";
pub(super) const STUCK: &str = "Stuck";

/// The most keys that a status names.
pub(super) const MAX_STUCK: usize = 100;

/// How the whole cluster rebalances.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct RebalanceOptions {
    pub paused: bool,
    /// Shared equally by the sources of the running move. `None`: limited only by the latency of clients.
    pub rate_bytes_per_second: Option<u64>,
}

/// The progress of one erasure set.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RebalanceStatus {
    pub set: u32,
    /// Of the committed handoff record; 0 without one.
    pub sequence: u64,
    pub placement_epoch: u32,
    /// The set has handed off all families that leave it in the layout of `placement_epoch`.
    pub is_complete: bool,
    pub needs_purge: bool,
    pub waiting: Option<&'static str>,
    pub message: String,
    /// Handed off in the current series of moves.
    pub moved_keys: u64,
    pub moved_bytes: u64,
    /// An estimate until the set is complete.
    pub planned_bytes: u64,
    pub bytes_per_second: u64,
    /// Counters of this process. `copied_bytes` includes copies that were repeated.
    pub copied_bytes: u64,
    pub seals: u64,
    pub lifted_seals: u64,
    pub sealed_ms: u64,
    /// Keys that cannot be copied, and why.
    pub stuck: Vec<(Key, String)>,
}

/// Why a mover starts over from its set's record.
#[derive(Debug)]
pub(super) enum Halt {
    /// One of the reasons above, and a message.
    Waiting(&'static str, String),
    /// These keys could not be copied. They are stuck if further attempts fail too.
    Failed(Vec<(Key, String)>),
    /// Another mover or a newer layout interfered.
    Preempted(String),
}

/// For errors of the mover's own set.
impl From<StoreError> for Halt {
    fn from(error: StoreError) -> Halt {
        match error {
            StoreError::PreconditionFailed | StoreError::ConditionalConflict | StoreError::Moved => {
                Halt::Preempted("another mover has changed the handoff record".to_owned())
            }
            other => Halt::Waiting(SOURCE_UNAVAILABLE, other.to_string()),
        }
    }
}
