//! A key that a round could not send: when it is tried again, and when it makes its link `Stuck`.

use crate::link::failure::{Cause, Failure};
use openlake_drive::Ballot;
use openlake_io::Instant;
use std::time::Duration;

/// After this many rounds, a last key no longer waits for deletes in its folder to end, and the status names a key that keeps failing.
pub(super) const MAX_WAITS: u32 = 3;
/// A key that was replaced before its upload in this many rounds counts as stuck.
const MAX_SUPERSEDED: u32 = 30;

/// Why a key was not even tried.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Wait {
    Deletes,
    Doubt,
}

#[derive(Clone)]
pub(super) struct Stuck {
    pub origin: Ballot,
    pub failure: Failure,
    pub wait: Option<Wait>,
    /// The rounds in a row with this cause and wait.
    pub rounds: u32,
    pub failed_at: Instant,
}

impl Stuck {
    /// An outage is the state of the whole link, not a fault of its keys.
    pub fn is_reported(&self) -> bool {
        match self.failure.cause {
            Cause::Rejected => true,
            Cause::Superseded | Cause::Local => self.rounds > MAX_WAITS,
            Cause::Lost | Cause::Throttled | Cause::Unavailable | Cause::Denied | Cause::Suspended => false,
        }
    }

    /// A lost part or a lost master key fails a read just as a restart does. Only its recurrence tells them apart.
    fn is_unreadable(&self) -> bool {
        self.failure.cause == Cause::Local && self.wait.is_none() && self.rounds > MAX_WAITS
    }

    pub fn failure_of_link(&self) -> Failure {
        if self.is_unreadable() {
            Failure::new(Cause::Rejected, self.failure.text.clone())
        } else if self.rounds >= MAX_SUPERSEDED && self.failure == Failure::superseded() {
            Failure::new(Cause::Rejected, "it is overwritten faster than it can be uploaded, or lacks a part")
        } else {
            self.failure.clone()
        }
    }

    pub fn retry_at(&self) -> Instant {
        let rounds = match self.failure.cause {
            Cause::Rejected => self.rounds,
            _ if self.is_unreadable() => self.rounds - MAX_WAITS,
            _ => return self.failed_at,
        };
        self.failed_at.after(Duration::from_secs(1 << rounds.min(5)))
    }
}
