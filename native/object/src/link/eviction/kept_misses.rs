//! Decides which misses a `KeepCached` bucket stores. In epochs over more than fits, eviction by age would drop each object just before it
//! is read again.
//!
//! One core decides for the whole cluster. If each did, they would exceed the limit together, and an eviction takes all parts of an object.

use crate::bucket::quota_ledger::Amount;
use crate::bucket::usage::sum;
use crate::link::coordination::context::Link;
use crate::link::coordination::job::Task;
use crate::link::eviction::room::{object_limit, size_limit};
use bytes::Bytes;
use openlake_checksum::stable_hash;
use std::time::Duration;

const USAGE_KNOWN_FOR: Duration = Duration::from_secs(1);
/// For so long, the bucket's usage may lack a fetch that was admitted.
const FETCH_TAKES: Duration = Duration::from_secs(10);
/// In thousandths of a drive, and below the use at which eviction begins.
const KEPT_FILL: u32 = 800;
const MAX_REMEMBERED: usize = 16 << 10;

/// Whether a miss is stored. `bytes`: of an object, or of the missing parts of a range, the first of which has this number.
pub(crate) async fn admits_miss(link: &Link, (key, number): (&[u8], u16), bytes: u64) -> bool {
    if !link.settings.keeps_cached {
        return true;
    }
    let miss = stable_hash(number.into(), key);
    link.context.node.fill() < KEPT_FILL && link.run_joined(&Bytes::new(), Task::Admit { miss, bytes }).await.is_ok()
}

/// On the core that decides. Readers of the same `miss` share its fetch, so it counts once.
pub(crate) async fn admit(link: &Link, miss: u64, bytes: u64) -> bool {
    let (mut kept, coordinator) = (link.room.kept_misses.lock().await, link.coordinator());
    if coordinator.runtime.now() >= kept.known_until {
        let usage = sum(coordinator, Some(link.bucket.id)).await.of(link.bucket.id);
        if coordinator.runtime.now() >= kept.fetching_until {
            *kept = Default::default();
        }
        kept.bytes = kept.bytes.max(usage.bytes + usage.loose_parts().1);
        kept.objects = kept.objects.max(Amount::of_usage(&usage).objects);
        kept.known_until = coordinator.after(USAGE_KNOWN_FOR);
    }
    if kept.admitted.contains(&miss) {
        return true;
    }
    let (limit, max_objects) = (size_limit(link).await, object_limit(link).await);
    // Writes need room too.
    let has_room = kept.bytes + bytes <= limit - limit / 50 && kept.objects < max_objects - max_objects / 50;
    if !has_room {
        return false;
    }
    if kept.admitted.len() >= MAX_REMEMBERED {
        kept.admitted.clear();
    }
    kept.admitted.insert(miss);
    (kept.bytes, kept.objects, kept.fetching_until) = (kept.bytes + bytes, kept.objects + 1, coordinator.after(FETCH_TAKES));
    true
}
