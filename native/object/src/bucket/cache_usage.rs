//! The usage of cache buckets. An object has one copy, so every drive is asked and all answers are added up.

use crate::set::coordinator::Coordinator;
use futures_util::future::join_all;
use openlake_drive::{Answer, CacheUsage, MAX_LOOKUPS, Request, Route};
use openlake_peer::SlotId;
use std::collections::BTreeMap;
use std::time::Duration;

/// A drive that takes longer counts as unavailable. It answers from memory.
const TIMEOUT: Duration = Duration::from_secs(1);

/// The sums over the drives that answered.
#[derive(Default)]
pub(crate) struct CacheSums {
    pub buckets: BTreeMap<u64, CacheUsage>,
    pub unavailable_drives: u32,
}

/// The usage of the cache buckets with these ids. Without any, no drive is asked.
pub(crate) async fn sum(coordinator: &Coordinator, buckets: &[u64]) -> CacheSums {
    let mut sums = CacheSums::default();
    if buckets.is_empty() {
        return sums;
    }
    let layout = coordinator.slots.layout();
    let sets = layout.sets_with_keys().map(|position| &layout.sets[position]);
    let slots = sets.flat_map(|set| (0..set.slots.len() as u8).map(|slot| SlotId { set: set.id, slot }));
    for of_drive in join_all(slots.map(|slot| usage_by(coordinator, slot, buckets))).await {
        sums.unavailable_drives += u32::from(of_drive.is_none());
        for (bucket, more) in buckets.iter().zip(of_drive.unwrap_or_default()) {
            let sum = sums.buckets.entry(*bucket).or_default();
            *sum = sum.plus(more);
        }
    }
    sums
}

/// As one drive counts it, in the order of `ids`.
async fn usage_by(coordinator: &Coordinator, slot: SlotId, ids: &[u64]) -> Option<Vec<CacheUsage>> {
    if !coordinator.slots.is_reachable(slot) {
        return None;
    }
    let mut found = Vec::with_capacity(ids.len());
    for some in ids.chunks(MAX_LOOKUPS) {
        let request = Request::CacheUsage { buckets: some.to_vec() };
        match coordinator.slots.call(slot, None, Route::default(), request, TIMEOUT).await {
            Ok(Answer::CacheUsage { buckets, .. }) if buckets.len() == some.len() => found.extend(buckets),
            _ => return None,
        }
    }
    Some(found)
}
