//! Revision fences: a node rejects requests that were made under an older bucket revision (protocol.md, "Buckets").

use crate::cluster::incarnations::Incarnations;
use crate::cluster::read_mostly::{CoreCache, ReadMostly};
use foldhash::HashMap;
use openlake_drive::Ballot;
use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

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

/// The newest revision known per bucket id. Shared by all cores of a node, which check requests through a `CoreFences` each.
#[derive(Debug, Default)]
pub struct Fences {
    /// Fences the machines that were replaced.
    pub incarnations: Arc<Incarnations>,
    loaded: AtomicBool,
    /// Placement epochs, as in `NodeRequest::Layout`.
    wanted_reload: AtomicU32,
    reloaded_for: AtomicU32,
    revisions: ReadMostly<HashMap<u64, Ballot>>,
    passing: Mutex<Vec<Arc<Passing>>>,
}

/// One core's writes in flight, by the fence that they passed. Other cores lock it only to confirm a revision. The alignment keeps it off
/// the cache lines of other data.
#[derive(Debug, Default)]
#[repr(align(128))]
struct Passing(Mutex<HashMap<(u64, Ballot), usize>>);

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A write that passed the fence and is not answered yet.
#[derive(Debug)]
pub struct Passage {
    passing: Arc<Passing>,
    key: (u64, Ballot),
}

impl Drop for Passage {
    fn drop(&mut self) {
        let mut passing = lock(&self.passing.0);
        if let Some(count) = passing.get_mut(&self.key) {
            *count -= 1;
            if *count == 0 {
                passing.remove(&self.key);
            }
        }
    }
}

impl Fences {
    /// Learns a revision; older ones than known change nothing.
    pub fn learn(&self, bucket: u64, revision: Ballot) {
        self.revisions.update(|revisions| {
            let is_newer = revisions.get(&bucket).is_none_or(|known| *known < revision);
            if is_newer {
                revisions.insert(bucket, revision);
            }
            is_newer
        });
    }
    /// Records that all bucket records were read after startup, so that requests can be checked.
    pub fn set_loaded(&self) {
        self.loaded.store(true, Ordering::Release);
    }
    /// Whether `set_loaded` was called.
    pub fn is_loaded(&self) -> bool {
        self.loaded.load(Ordering::Acquire)
    }
    /// Asks for all records to be read again, because the node's sets gain keys in this placement epoch.
    pub fn request_reload(&self, epoch: u32) {
        self.wanted_reload.fetch_max(epoch, Ordering::AcqRel);
    }
    /// The highest placement epoch for which a reload was requested, or 0.
    pub fn wanted_reload(&self) -> u32 {
        self.wanted_reload.load(Ordering::Acquire)
    }
    /// Records the end of a reload that began after it was requested for `epoch`.
    pub fn set_reloaded(&self, epoch: u32) {
        self.reloaded_for.fetch_max(epoch, Ordering::AcqRel);
    }
    /// The highest placement epoch that was passed to `set_reloaded`, or 0.
    pub fn reloaded_for(&self) -> u32 {
        self.reloaded_for.load(Ordering::Acquire)
    }
    /// Whether a write that was admitted under an older revision is still in flight on any core. It may become durable and visible later.
    /// The caller has learned `revision` before.
    pub fn is_passed_by_older(&self, bucket: u64, revision: Ballot) -> bool {
        let is_older = |(other, under): &(u64, Ballot)| *other == bucket && *under < revision;
        lock(&self.passing).iter().any(|core| lock(&core.0).keys().any(is_older))
    }
    /// Whether a request under `fence` may be served: not before loading, not under a revision older than known.
    pub fn admits(&self, fence: Fence) -> bool {
        self.admits_by(fence, |id| self.revisions.read().get(&id).copied())
    }
    fn admits_by(&self, fence: Fence, known: impl Fn(u64) -> Option<Ballot>) -> bool {
        let is_newest = |id: u64, revision: Ballot| known(id).is_none_or(|known| known <= revision);
        // `is_loaded` comes first, so that the lookups see all that was loaded. They need no common snapshot: revisions only rise, so if
        // both pass, both would have passed at the time of the first.
        self.is_loaded()
            && is_newest(fence.bucket, fence.revision)
            && fence.signer.is_none_or(|signer| is_newest(signer.id, signer.revision))
    }
}

/// One core's access to the fences. While no revision changes, it writes to no memory that another core uses.
#[derive(Debug)]
pub struct CoreFences {
    pub node: Arc<Fences>,
    /// Unknown ids are cached too: a node serves its drives for buckets whose records it has never read.
    revisions: CoreCache<u64, Option<Ballot>>,
    passing: Arc<Passing>,
}

impl CoreFences {
    /// Registers a core for the lifetime of the node.
    pub fn new(node: Arc<Fences>) -> CoreFences {
        let passing = Arc::<Passing>::default();
        lock(&node.passing).push(passing.clone());
        CoreFences {
            node,
            revisions: CoreCache::default(),
            passing,
        }
    }
    /// As [`Fences::admits`].
    pub fn admits(&self, fence: Fence) -> bool {
        let known = |id: u64| self.revisions.get(&self.node.revisions, &id, |all| Some(all.get(&id).copied()));
        self.node.admits_by(fence, |id| known(id).flatten())
    }
    /// Admits a write as [`Fences::admits`] does. The write is in flight until the passage is dropped.
    pub fn pass(&self, fence: Fence) -> Option<Passage> {
        // A write counts itself and then checks the revision. A core that confirms a revision learns it and then reads the counts. This
        // core's mutex orders the two accesses to its count:
        // - If the write locks first, the confirming core sees it until the passage is dropped.
        // - Otherwise learning happens before the check, which sees the new revision (`read_mostly.rs`) and rejects the write. This also
        //   holds if a third core learned the revision first, because `learn` always takes the write lock.
        // The mutex of the list orders a core that registers meanwhile in the same way.
        let key = (fence.bucket, fence.revision);
        *lock(&self.passing.0).entry(key).or_default() += 1;
        let passage = Passage {
            passing: self.passing.clone(),
            key,
        };
        self.admits(fence).then_some(passage)
    }
}
