//! Write conditions that the stored object does not meet.

use crate::body::expected_digests::CHECKSUM_PREFIX;
use crate::errors::{Failure, code};
use crate::objects::Objects;
use bytes::Bytes;
use openlake_object::{Body, BucketView, CacheWrite, CallMark, Condition, Metadata, ObjectInfo, PutTarget, StoreError};

/// Why an If-Match that names no possible ETag fails: the key is absent, or holds something else.
pub(crate) async fn unmet_condition<O: Objects>(objects: &O, bucket: BucketView, key: &Bytes) -> Failure {
    match objects.peek(bucket, key, None).await {
        Ok(_) => Failure::plain(code::PreconditionFailed),
        Err(error) => error.into(),
    }
}

/// Fails if `condition` does not hold for what is stored, unless an earlier try of the same call stored it.
pub(crate) async fn precheck<O: Objects>(
    objects: &O,
    bucket: BucketView,
    key: &Bytes,
    condition: &Condition,
    call: Option<CallMark>,
) -> Result<(), Failure> {
    match objects.peek(bucket, key, None).await {
        Ok(info) if !condition.holds(Some((info.etag, info.etag_parts))) => match call {
            Some(call) if objects.was_written_in(bucket, key, call).await => Ok(()),
            _ => Err(Failure::plain(code::PreconditionFailed)),
        },
        Err(StoreError::NoSuchKey | StoreError::Deleted(_)) if !condition.holds(None) => Err(Failure::plain(code::NoSuchKey)),
        _ => Ok(()),
    }
}

/// Stores a body in a call that the client may repeat. The store recognizes an earlier try by its ETag, but each try with SSE-C or SSE-KMS
/// has another one. These are recognized here, by size and checksum.
pub(crate) async fn put_in_call<O: Objects>(
    objects: &O,
    target: PutTarget,
    call: Option<CallMark>,
    body: &mut dyn Body,
) -> Result<ObjectInfo, StoreError> {
    let (bucket, key) = (target.bucket, target.key.clone());
    let outcome = objects.put(target, call, body).await;
    let (Err(StoreError::PreconditionFailed), Some(call)) = (&outcome, call) else {
        return outcome;
    };
    let sent = Metadata::decode(&body.finish().metadata);
    let has_checksum = |stored: &ObjectInfo| {
        let mut checksums = sent.pairs.iter().filter(|(name, _)| name.starts_with(CHECKSUM_PREFIX));
        checksums.any(|checksum| stored.metadata.pairs.contains(checksum))
    };
    if sent.has_opaque_etag()
        && let Ok(stored) = objects.peek(bucket, &key, None).await
        && stored.size == body.length()
        && has_checksum(&stored)
        && objects.was_written_in(bucket, &key, call).await
    {
        let cache_write = bucket.cache.map(|_| CacheWrite::Stored);
        return Ok(ObjectInfo { cache_write, ..stored });
    }
    outcome
}
