//! The one slot that holds a key of a cache bucket, as a client's operation found it when it was admitted (cache.md).

use crate::metadata::info::CacheWrite;
use std::cell::Cell;
use std::time::Duration;

/// A read waits this long for its admission, or for its home, before it counts as a miss.
pub(crate) const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// What the set's cache record showed of the slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Admission {
    Open,
    /// Everything in the slot was evicted during the operation, or before it.
    Closed,
    /// The record could not be read. Only reads continue, and miss.
    Unknown,
}

/// Shared by all operations of one client request.
pub(crate) struct CacheHome {
    pub slot: u8,
    pub generation: u64,
    pub admission: Cell<Admission>,
    /// It has failed to answer, so later reads do not wait for it again.
    pub is_silent: Cell<bool>,
    /// A node has refused the client's terms.
    pub terms_expired: Cell<bool>,
    /// A write of the request was acknowledged without being stored.
    pub has_declined: Cell<bool>,
}

impl CacheHome {
    pub fn new(slot: u8, generation: u64, admission: Admission) -> CacheHome {
        CacheHome {
            slot,
            generation,
            admission: Cell::new(admission),
            is_silent: Cell::new(false),
            terms_expired: Cell::new(false),
            has_declined: Cell::new(false),
        }
    }
    /// Whether it counts as empty without being asked.
    pub fn is_absent(&self) -> bool {
        self.admission.get() != Admission::Open || self.is_silent.get()
    }
    /// What became of the request's writes.
    pub fn outcome(&self) -> CacheWrite {
        match self.has_declined.get() {
            true => CacheWrite::Declined,
            false => CacheWrite::Stored,
        }
    }
}
