//! Cache buckets for JavaScript: their limits and their counters.

use napi_derive::napi;
use openlake_object::{CacheLimits, CacheReport, CacheUsage, StoreError};

/// JavaScript's numbers are exact up to the end of this range.
const BYTES: (u64, u64) = (1 << 20, (1 << 53) - 1);
const AGE_SECONDS: (u64, u64) = (0, 365 * 24 * 3600);

/// The limits of a cache bucket.
#[napi(object)]
pub struct RawCache {
    pub max_bytes: f64,
    /// 0: no limit.
    pub max_age_seconds: f64,
}

/// `CacheUsage` of native/drive.
#[napi(object)]
pub struct CacheCounters {
    pub objects: f64,
    pub bytes: f64,
    /// Of GETs.
    pub hits: f64,
    pub misses: f64,
    /// Of HEADs and `exists`.
    pub lookup_hits: f64,
    pub lookup_misses: f64,
    pub memory_hits: f64,
    pub evictions: f64,
    /// The sum of the evicted objects' ages.
    pub eviction_age_seconds: f64,
    /// Writes that were acknowledged without being stored.
    pub declined: f64,
    pub read_bytes: f64,
    pub written_bytes: f64,
}

/// A cache bucket in the whole cluster.
#[napi(object)]
pub struct BucketCache {
    pub limits: RawCache,
    pub counters: CacheCounters,
    /// Drives that did not answer, and are missing from the counters.
    pub unavailable_drives: u32,
}

/// A cache bucket on the drives of this node.
#[napi(object)]
pub struct NodeCache {
    pub bucket: String,
    pub counters: CacheCounters,
}

/// The limits, or what is wrong with them.
pub fn read_limits(cache: &RawCache) -> Result<CacheLimits, StoreError> {
    let integer = |field: &str, value: f64, (least, most): (u64, u64)| {
        if value.fract() == 0.0 && (least as f64..=most as f64).contains(&value) {
            return Ok(value as u64);
        }
        let message = format!("{field} is {value}, expected an integer from {least} to {most}.");
        Err(StoreError::Invalid(message))
    };
    Ok(CacheLimits {
        max_bytes: integer("MaxBytes", cache.max_bytes, BYTES)?,
        max_age_seconds: integer("MaxAgeSeconds", cache.max_age_seconds, AGE_SECONDS)? as u32,
    })
}

/// Converts the store's report.
pub fn bucket_cache_object(report: CacheReport) -> BucketCache {
    BucketCache {
        limits: RawCache {
            max_bytes: report.limits.max_bytes as f64,
            max_age_seconds: report.limits.max_age_seconds.into(),
        },
        counters: counters_object(report.usage),
        unavailable_drives: report.unavailable_drives,
    }
}

/// Converts an entry of the node's status.
pub fn node_cache_object((bucket, usage): (String, CacheUsage)) -> NodeCache {
    let counters = counters_object(usage);
    NodeCache { bucket, counters }
}

fn counters_object(usage: CacheUsage) -> CacheCounters {
    CacheCounters {
        objects: usage.objects as f64,
        bytes: usage.bytes as f64,
        hits: usage.hits as f64,
        misses: usage.misses as f64,
        lookup_hits: usage.lookup_hits as f64,
        lookup_misses: usage.lookup_misses as f64,
        memory_hits: usage.memory_hits as f64,
        evictions: usage.evictions as f64,
        eviction_age_seconds: usage.eviction_age_ms as f64 / 1000.0,
        declined: usage.declined as f64,
        read_bytes: usage.read_bytes as f64,
        written_bytes: usage.written_bytes as f64,
    }
}
