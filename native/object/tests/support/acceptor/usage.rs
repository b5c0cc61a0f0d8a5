//! What buckets use, counted by walking all keys.

use super::{Acceptor, head};
use openlake_drive::{Answer, BucketUsage};
use std::collections::BTreeMap;

impl Acceptor {
    pub(super) fn usage(&self, from: u64) -> Answer {
        if self.is_release_0_1 {
            return Answer::Space(None);
        }
        let mut buckets: BTreeMap<u64, BucketUsage> = BTreeMap::new();
        for (key, versions) in self.keys.iter().filter(|(key, _)| key.bucket >= from) {
            let committed = versions
                .records
                .iter()
                .find(|version| Some(version.record.ballot) == versions.committed);
            if let Some(version) = committed {
                let sum = buckets.entry(key.bucket).or_default();
                *sum = sum.plus(BucketUsage::of(key.space, &head(&version.record)));
            }
        }
        Answer::Usage {
            buckets: buckets.into_iter().collect(),
            has_more: false,
            is_complete: self.backfilling.is_none(),
        }
    }
}

/// The answer to `CacheUsage`. These drives have no cache; the simulation tests cache buckets on real ones.
pub(super) fn of_empty_cache(buckets: usize) -> Answer {
    let buckets = vec![openlake_drive::CacheUsage::default(); buckets];
    Answer::CacheUsage { generation: 0, buckets }
}
