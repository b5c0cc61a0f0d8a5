//! Bucket usage for JavaScript.

use crate::cache::{BucketCache, bucket_cache_object};
use napi_derive::napi;
use openlake_object::BucketReport;

/// The usage of one bucket or of all.
#[napi(object)]
pub struct Usage {
    pub buckets: Vec<BucketUsage>,
    /// Erasure sets that are not included, because none of their drives reported.
    pub missing_sets: u32,
}

/// The usage of a bucket, in logical bytes, and its quota.
#[napi(object)]
pub struct BucketUsage {
    pub name: String,
    pub objects: f64,
    pub bytes: f64,
    pub noncurrent_versions: f64,
    pub noncurrent_version_bytes: f64,
    /// Parts of incomplete multipart uploads.
    pub upload_parts: f64,
    pub upload_bytes: f64,
    /// Its quota, if it has one.
    pub max_objects: Option<f64>,
    pub max_bytes: Option<f64>,
    /// Present for a cache bucket.
    pub cache: Option<BucketCache>,
}

/// Converts the store's report.
pub fn usage_object((buckets, missing_sets): (Vec<BucketReport>, usize)) -> Usage {
    let limit = |limit: u64| (limit != u64::MAX).then_some(limit as f64);
    let convert = |BucketReport { name, usage, quota, cache }| {
        let (upload_parts, upload_bytes) = usage.loose_parts();
        BucketUsage {
            name,
            objects: usage.objects as f64,
            bytes: usage.bytes as f64,
            noncurrent_versions: usage.older_versions as f64,
            noncurrent_version_bytes: usage.older_version_bytes as f64,
            upload_parts: upload_parts as f64,
            upload_bytes: upload_bytes as f64,
            max_objects: limit(quota.objects),
            max_bytes: limit(quota.bytes),
            cache: cache.map(bucket_cache_object),
        }
    };
    Usage {
        buckets: buckets.into_iter().map(convert).collect(),
        missing_sets: missing_sets as u32,
    }
}
