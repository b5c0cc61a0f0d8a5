//! Revision fences: a node rejects requests that were made under an older bucket revision (protocol.md, "Buckets").

use foldhash::HashMap;
use openlake_drive::Ballot;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, RwLock};

/// Under which bucket and revision of it a request was made for a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fence {
    pub bucket: u64,
    pub revision: Ballot,
    /// The signer, unless it is the root user.
    pub signer: Option<Signer>,
}

/// The record of a key or a role, and its revision by which a request was allowed. Such records are buckets too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signer {
    pub id: u64,
    pub revision: Ballot,
}

/// The newest revision known per bucket id. Shared by all cores of a node.
#[derive(Debug, Default)]
pub struct Fences {
    loaded: AtomicBool,
    revisions: RwLock<HashMap<u64, Ballot>>,
    /// Writes in flight, by the fence that they passed.
    passing: Mutex<HashMap<(u64, Ballot), usize>>,
}

/// A write that passed the fence and is not answered yet.
#[derive(Debug)]
pub struct Passage {
    fences: Arc<Fences>,
    fence: Fence,
}

impl Drop for Passage {
    fn drop(&mut self) {
        let key = (self.fence.bucket, self.fence.revision);
        let mut passing = self.fences.passing();
        if let Some(count) = passing.get_mut(&key) {
            *count -= 1;
            if *count == 0 {
                passing.remove(&key);
            }
        }
    }
}

impl Fences {
    /// Learns a revision; older ones than known change nothing.
    pub fn learn(&self, bucket: u64, revision: Ballot) {
        let mut revisions = self.revisions.write().unwrap_or_else(|poisoned| poisoned.into_inner());
        let known = revisions.entry(bucket).or_insert(revision);
        *known = (*known).max(revision);
    }
    /// Records that all bucket records were read after startup, so that requests can be checked.
    pub fn set_loaded(&self) {
        self.loaded.store(true, Ordering::Release);
    }
    /// Whether `set_loaded` was called.
    pub fn is_loaded(&self) -> bool {
        self.loaded.load(Ordering::Acquire)
    }
    fn passing(&self) -> MutexGuard<'_, HashMap<(u64, Ballot), usize>> {
        self.passing.lock().unwrap_or_else(|poisoned| poisoned.into_inner())
    }
    /// Admits a write as [`Fences::admits`] does. The write is in flight until the passage is dropped.
    pub fn pass(self: &Arc<Self>, fence: Fence) -> Option<Passage> {
        // Count first: a caller that learns a newer revision and then looks for older writes either sees this one or causes its rejection.
        *self.passing().entry((fence.bucket, fence.revision)).or_default() += 1;
        let passage = Passage {
            fences: self.clone(),
            fence,
        };
        self.admits(fence).then_some(passage)
    }
    /// Whether a write that was admitted under an older revision is still in flight. It may become durable and visible later.
    pub fn is_passed_by_older(&self, bucket: u64, revision: Ballot) -> bool {
        self.passing().keys().any(|(other, under)| *other == bucket && *under < revision)
    }
    /// Whether a request under `fence` may be served: not before loading, not under a revision older than known.
    pub fn admits(&self, fence: Fence) -> bool {
        let revisions = self.revisions.read().unwrap_or_else(|poisoned| poisoned.into_inner());
        let is_newest = |id: u64, revision: Ballot| revisions.get(&id).is_none_or(|known| *known <= revision);
        self.is_loaded()
            && is_newest(fence.bucket, fence.revision)
            && fence.signer.is_none_or(|signer| is_newest(signer.id, signer.revision))
    }
}
