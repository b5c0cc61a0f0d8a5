//! What a node knows of unfinished revocations, so that it lists and announces them only while there may be one. Shared by its cores.

use std::collections::HashSet;
use std::sync::{Mutex, MutexGuard, PoisonError};

#[derive(Clone, Debug, Default)]
pub(super) struct Known {
    /// The blocked ids whose intents may still exist.
    pending: HashSet<u64>,
    /// Counts the reasons to expect an intent.
    suspicions: u64,
    /// How many of these preceded the last complete listing.
    settled: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Progress {
    known: Mutex<Known>,
}

impl Progress {
    fn known(&self) -> MutexGuard<'_, Known> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
    pub(super) fn suspect(&self) {
        self.known().suspicions += 1;
    }
    pub(super) fn is_suspected(&self) -> bool {
        let known = self.known();
        known.suspicions > known.settled
    }
    pub(super) fn add(&self, id: u64) {
        self.known().pending.insert(id);
    }
    pub(super) fn is_pending(&self, id: u64) -> bool {
        self.known().pending.contains(&id)
    }
    pub(super) fn snapshot(&self) -> Known {
        self.known().clone()
    }
    /// Takes in a complete listing. It says nothing about what the node has learned since `before`, when it began.
    pub(super) fn settle(&self, before: &Known, is_listed: impl Fn(u64) -> bool) {
        let mut known = self.known();
        known.pending.retain(|id| is_listed(*id) || !before.pending.contains(id));
        known.settled = known.settled.max(before.suspicions);
    }
}
