//! What each bucket uses, counted as rows change.
//!
//! The counts follow the rows: a checkpoint keeps them as of its freeze, and a replay of the log changes them as it changes rows. So they
//! are exact after every start. 0.1.0 keeps none. After one of its checkpoints, what the runs hold is counted once in the background, while
//! changes are added up separately.

use crate::index::run::Run;
use crate::protocol::{BucketUsage, Key, LOCAL_BUCKET};
use crate::versions::Row;
use std::collections::BTreeMap;
use std::rc::Rc;

/// By bucket id.
pub(crate) type BucketUsages = BTreeMap<u64, BucketUsage>;

/// The counts of one drive.
#[derive(Default)]
pub(super) struct UsageCounts {
    pub buckets: BucketUsages,
    /// What the row that is being changed added before.
    before: BucketUsage,
    /// Runs whose rows are not in the counts yet. Held, so that merges leave them as they are.
    pub uncounted: Option<Rc<Vec<Rc<Run>>>>,
}

impl UsageCounts {
    /// A row is about to change.
    pub fn begin_change(&mut self, key: &Key, row: &Row) {
        self.before = row_usage(key, row);
    }
    /// It has changed.
    pub fn end_change(&mut self, key: &Key, row: &Row) {
        let after = row_usage(key, row);
        let before = std::mem::replace(&mut self.before, after);
        if before != after && key.bucket != LOCAL_BUCKET {
            add_usage(&mut self.buckets, key.bucket, after.minus(before));
        }
    }
}

/// Adds to what a bucket uses; one that uses nothing is not there.
pub(crate) fn add_usage(buckets: &mut BucketUsages, bucket: u64, more: BucketUsage) {
    let usage = buckets.entry(bucket).or_default();
    *usage = usage.plus(more);
    if *usage == BucketUsage::default() {
        buckets.remove(&bucket);
    }
}

/// What a row adds to what its bucket uses.
pub(crate) fn row_usage(key: &Key, row: &Row) -> BucketUsage {
    let committed = row.committed_entry();
    committed.map_or_else(BucketUsage::default, |entry| BucketUsage::of(key.space, &entry.head))
}
