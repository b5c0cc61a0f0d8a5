//! What buckets use, as this drive counts its set.

use crate::protocol::Answer;
use crate::queries::Queries;
use std::ops::Bound;

/// Buckets in one answer at most.
const MAX_BUCKETS: usize = 4096;

impl Queries {
    /// Usage by bucket id, from `from` on, at most `limit` buckets.
    pub fn usage(&self, from: u64, limit: u32) -> Answer {
        let mut index = self.index.borrow_mut();
        let Some(usage) = index.usage().filter(|_| self.acceptor.state().backfilling.is_none()) else {
            return Answer::Usage {
                buckets: Vec::new(),
                has_more: false,
                is_complete: false,
            };
        };
        let limit = (limit as usize).clamp(1, MAX_BUCKETS);
        let mut rest = usage.range((Bound::Included(from), Bound::Unbounded));
        Answer::Usage {
            buckets: rest
                .by_ref()
                .take(limit)
                .map(|(bucket, usage)| (*bucket, usage.at_least_zero()))
                .collect(),
            has_more: rest.next().is_some(),
            is_complete: true,
        }
    }
}
