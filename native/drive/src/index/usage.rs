//! The index's interface to the usage counts of buckets.

use crate::index::resident::Index;
use crate::index::run::Run;
use crate::index::usage_counts::{BucketUsages, UsageCounts, add_usage};
use std::rc::Rc;

impl Index {
    /// Takes the counts that a checkpoint kept of the runs; `None`: it kept none, and they are to be counted.
    pub fn set_usage(&mut self, kept: Option<BucketUsages>) {
        let mut usage = UsageCounts::default();
        match kept {
            Some(kept) => usage.buckets = kept,
            None => usage.uncounted = Some(self.runs()),
        }
        self.usage = usage;
    }
    /// What each bucket uses; `None`: that is still being counted.
    pub fn usage(&mut self) -> Option<&BucketUsages> {
        self.weigh();
        let usage = &self.usage;
        usage.uncounted.is_none().then_some(&usage.buckets)
    }
    /// The runs that are still to be counted, newest first.
    pub fn uncounted_runs(&self) -> Option<Rc<Vec<Rc<Run>>>> {
        self.usage.uncounted.clone()
    }
    /// Adds the usage that was counted in the runs.
    pub fn add_counted(&mut self, counted: BucketUsages) {
        self.usage.uncounted = None;
        for (bucket, usage) in counted {
            add_usage(&mut self.usage.buckets, bucket, usage);
        }
    }
}
