//! Creating and resizing cache buckets, and what is reported of them.

use crate::bucket::cache_limits;
use crate::set::bucket_view::{BucketView, CacheLimits};
use crate::store::{Pending, Store};
use openlake_drive::CacheUsage;

/// The limits of a cache bucket, and its usage now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct CacheReport {
    pub limits: CacheLimits,
    pub usage: CacheUsage,
    /// Drives that did not answer, and are missing from `usage`.
    pub unavailable_drives: u32,
}

impl Store {
    /// Creates a cache bucket. `PreconditionFailed`: a bucket of either kind has the name.
    pub fn create_cache_bucket<'a>(&'a self, name: &'a str, limits: CacheLimits) -> Pending<'a, BucketView> {
        Box::pin(cache_limits::create(&self.buckets, name, limits))
    }
    /// Replaces the limits of a cache bucket. Each drive applies them with its next request. `InvalidBucketState`: the bucket is durable.
    pub fn resize_cache<'a>(&'a self, name: &'a str, limits: CacheLimits) -> Pending<'a, ()> {
        Box::pin(cache_limits::resize(&self.buckets, name, limits))
    }
    /// The name under which this node last saw a bucket id.
    pub fn bucket_name(&self, id: u64) -> Option<String> {
        self.buckets.table.name_of(id)
    }
}
