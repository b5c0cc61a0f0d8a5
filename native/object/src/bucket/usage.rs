//! Bucket usage: each drive counts its erasure set, and a node adds up the sets.
//!
//! The median of three drives of a set counts, because a drive that was unavailable may unknowingly lack objects until it is healed.

use crate::set::coordinator::Coordinator;
use futures_util::future::join_all;
use openlake_drive::{Answer, BucketUsage, Request, Route};
use openlake_io::Instant;
use openlake_peer::{SetLayout, SlotId};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Drives of a set whose answers are compared.
const COMPARED: usize = 3;
/// Sets that are asked at a time.
const SETS_AT_ONCE: usize = 16;
/// Buckets in one answer.
const PAGE_BUCKETS: u32 = 4096;
/// A drive that takes longer is passed over. It answers from memory.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long a sum is cached; up to the second limit while a refresh is in flight.
const FRESH: Duration = Duration::from_secs(5);
const USABLE: Duration = Duration::from_secs(30);

/// Usage by bucket id. Buckets without any keys are not there.
pub(crate) type Usages = BTreeMap<u64, BucketUsage>;

/// What all buckets use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterUsage {
    pub(crate) buckets: Usages,
    /// Erasure sets that are missing from the sums, because none of their drives reported.
    pub missing_sets: usize,
}

impl ClusterUsage {
    /// What the bucket of an id uses.
    pub fn of(&self, bucket: u64) -> BucketUsage {
        self.buckets.get(&bucket).copied().unwrap_or_default()
    }
}

/// The last sum, shared by all cores of a node.
#[derive(Debug, Default)]
pub(crate) struct LastUsage {
    last: Mutex<Option<(Instant, Arc<ClusterUsage>)>>,
    is_renewed: AtomicBool,
}

impl LastUsage {
    fn last(&self) -> Option<(Instant, Arc<ClusterUsage>)> {
        self.last.lock().unwrap_or_else(|poisoned| poisoned.into_inner()).clone()
    }
    async fn renew(&self, coordinator: &Rc<Coordinator>) -> Arc<ClusterUsage> {
        let began = coordinator.runtime.now();
        let usage = Arc::new(sum(coordinator, None).await);
        *self.last.lock().unwrap_or_else(|poisoned| poisoned.into_inner()) = Some((began, usage.clone()));
        usage
    }
}

/// What all buckets use, at most half a minute ago.
pub(crate) async fn recent(coordinator: &Rc<Coordinator>, last: &Arc<LastUsage>) -> Arc<ClusterUsage> {
    let age = |since: Instant| coordinator.runtime.now().since(since);
    match last.last() {
        Some((since, usage)) if age(since) < FRESH => usage,
        Some((since, usage)) if age(since) < USABLE => {
            if !last.is_renewed.swap(true, Ordering::Relaxed) {
                let (coordinator, last) = (coordinator.clone(), last.clone());
                coordinator.runtime.clone().spawn(async move {
                    last.renew(&coordinator).await;
                    last.is_renewed.store(false, Ordering::Relaxed);
                });
            }
            usage
        }
        _ => last.renew(coordinator).await,
    }
}

/// What buckets use now, all of them or one.
pub(crate) async fn sum(coordinator: &Rc<Coordinator>, only: Option<u64>) -> ClusterUsage {
    let layout = coordinator.slots.layout();
    let mut usage = ClusterUsage::default();
    let with_keys: Vec<&SetLayout> = layout.sets_with_keys().map(|position| &layout.sets[position]).collect();
    for sets in with_keys.chunks(SETS_AT_ONCE) {
        for of_set in join_all(sets.iter().map(|set| usage_in(coordinator, set, only))).await {
            match of_set {
                Some(buckets) => buckets.into_iter().for_each(|(bucket, more)| {
                    let sum = usage.buckets.entry(bucket).or_default();
                    *sum = sum.plus(more);
                }),
                None => usage.missing_sets += 1,
            }
        }
    }
    usage
}

async fn usage_in(coordinator: &Coordinator, set: &SetLayout, only: Option<u64>) -> Option<Usages> {
    let slots = (0..set.slots.len() as u8).map(|slot| SlotId { set: set.id, slot });
    let (reachable, others): (Vec<_>, Vec<_>) = slots.partition(|slot| coordinator.slots.is_reachable(*slot));
    let mut left = reachable.into_iter().chain(others);
    let mut reported = Vec::new();
    while reported.len() < COMPARED {
        let asked: Vec<_> = left.by_ref().take(COMPARED - reported.len()).collect();
        if asked.is_empty() {
            break;
        }
        let answers = join_all(asked.into_iter().map(|slot| usage_by(coordinator, slot, only))).await;
        reported.extend(answers.into_iter().flatten());
    }
    middle(&reported)
}

/// As one drive counts it; `None`: it does not know, or is older than this request.
async fn usage_by(coordinator: &Coordinator, slot: SlotId, only: Option<u64>) -> Option<Usages> {
    let limit = if only.is_some() { 1 } else { PAGE_BUCKETS };
    let (mut found, mut from) = (Usages::new(), only.unwrap_or(0));
    loop {
        let request = Request::Usage { from, limit };
        let Ok(Answer::Usage {
            buckets,
            has_more,
            is_complete: true,
        }) = coordinator.slots.call(slot, None, Route::default(), request, TIMEOUT).await
        else {
            return None;
        };
        let last = buckets.last().map(|(bucket, _)| *bucket);
        found.extend(buckets.into_iter().filter(|(bucket, _)| only.is_none_or(|only| only == *bucket)));
        match last.filter(|_| has_more && only.is_none()).and_then(|last| last.checked_add(1)) {
            Some(next) => from = next,
            None => return Some(found),
        }
    }
}

/// Of each bucket the middle one of the answers, the higher one of two; `None` without any.
fn middle(reported: &[Usages]) -> Option<Usages> {
    let buckets = reported.iter().flat_map(|usages| usages.keys().copied());
    let middle_of = |bucket: u64| {
        let mut answers: Vec<_> = reported
            .iter()
            .map(|usages| usages.get(&bucket).copied().unwrap_or_default().to_array())
            .collect();
        answers.sort_unstable();
        let middle = answers.get(answers.len() / 2).copied().unwrap_or_default();
        (bucket, BucketUsage::from_array(middle))
    };
    (!reported.is_empty()).then(|| buckets.map(middle_of).collect())
}
