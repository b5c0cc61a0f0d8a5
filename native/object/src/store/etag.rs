//! Chooses the ETag algorithm of a new object or part.

use crate::error::Pending;
use crate::metadata::etag::EtagAlgorithm;
use crate::store::Store;

/// The setting of a bucket whose owner has chosen an algorithm.
const SETTING: &str = "etag";
const CRC64: &str = "CRC64";
const MD5: &str = "MD5";

impl Store {
    /// Whether the bucket is set to MD5, and does not merely have it by default.
    pub fn requires_md5<'a>(&'a self, bucket: &'a str) -> Pending<'a, bool> {
        Box::pin(async move {
            let text = self.buckets.cached_setting(bucket, SETTING).await?;
            Ok(text.is_some_and(|text| text.lines().next() == Some(MD5)))
        })
    }

    /// The ETag algorithm of an object or part that is about to be stored. Cache buckets always have CRC64. `wants_crc64`: it has
    /// SSE-C, or its client has asked for that.
    pub fn etag_of_new<'a>(&'a self, bucket: &'a str, wants_crc64: bool) -> Pending<'a, EtagAlgorithm> {
        Box::pin(async move {
            if wants_crc64 || !self.buckets.find(bucket).await?.properties().has_md5_etags {
                return Ok(EtagAlgorithm::Crc64);
            }
            let text = self.buckets.cached_setting(bucket, SETTING).await?;
            // An algorithm of a later release counts as MD5, which every client accepts.
            let is_crc64 = text.is_some_and(|text| text.lines().next() == Some(CRC64));
            Ok(if is_crc64 { EtagAlgorithm::Crc64 } else { EtagAlgorithm::Md5 })
        })
    }
}
