//! A bucket as this node knows it, and its cached settings.

use crate::bucket::lookup::live_record;
use crate::error::Pending;
use crate::set::bucket_view::BucketView;
use crate::store::Store;
use std::rc::Rc;

impl Store {
    /// The live bucket of a name, if this node knows it. Most requests need no more than that.
    pub fn known_bucket(&self, name: &str) -> Option<BucketView> {
        self.buckets.table.fresh(name)
    }
    /// A setting's text as of the bucket's revision that this node knows. Cached, so every request may call it. `current`: as of the
    /// revision that is applied now, which costs a quorum read.
    pub fn cached_bucket_settings<'a>(&'a self, bucket: &'a str, name: &'static str, current: bool) -> Pending<'a, Option<Rc<str>>> {
        Box::pin(async move {
            if current {
                Box::pin(live_record(&self.buckets, bucket)).await?;
            }
            self.buckets.cached_setting(bucket, name).await
        })
    }
    /// Increases whenever this node learns that a bucket was created or a setting changed. Cached values are valid while it does not.
    pub fn bucket_changes(&self) -> u64 {
        self.buckets.table.changes()
    }
}
