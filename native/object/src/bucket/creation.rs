//! Creations that take several writes (protocol.md, "Creating a bucket"). Until the last of them, the bucket's record holds a token by which
//! a retry recognizes it.

use crate::bucket::buckets::{Buckets, MAX_RACES, create_as, rewrite};
use crate::bucket::lookup::live_record;
use crate::bucket::revision::bring_into_force;
use crate::bucket::{cache_limits, settings};
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::set::bucket_view::{BucketView, CacheLimits};
use bytes::Bytes;
use std::rc::Rc;

/// Creates a bucket of either kind with a token. `PreconditionFailed`: the name is taken.
pub(crate) async fn begin(buckets: &Rc<Buckets>, name: &str, cache: Option<CacheLimits>, token: &str) -> Result<BucketView, StoreError> {
    let token = Some(token.to_owned());
    match cache {
        Some(limits) => cache_limits::create(buckets, name, limits, token).await,
        None => create_as(buckets, name, None, token).await,
    }
}

/// The bucket, if it has this token.
pub(crate) async fn find(buckets: &Rc<Buckets>, name: &str, token: &str) -> Result<Option<BucketView>, StoreError> {
    let record = live_record(buckets, name).await?;
    Ok((record.creation_token.as_deref() == Some(token)).then_some(record.view))
}

/// Gives the bucket a setting, unless it has that already. False: it does not have this token.
pub(crate) async fn add_setting(buckets: &Rc<Buckets>, bucket: &str, token: &str, name: &str, text: Bytes) -> Result<bool, StoreError> {
    settings::check(name, Some(&text))?;
    let Some(view) = find(buckets, bucket, token).await? else {
        return Ok(false);
    };
    match settings::write_under(buckets, (bucket, view), name, Some(text), &Condition::Absent).await {
        // The earlier write may have ended before it was applied.
        Err(StoreError::PreconditionFailed) => settings::read_applied(buckets, bucket, name).await.map(|_| true),
        written => written.map(|()| true),
    }
}

/// Removes this token, or any if none is given.
pub(crate) async fn end(buckets: &Rc<Buckets>, name: &str, token: Option<&str>) -> Result<(), StoreError> {
    for _ in 0..MAX_RACES {
        let mut record = live_record(buckets, name).await?;
        let removed = record.creation_token.take_if(|stored| token.is_none_or(|token| token == stored));
        if removed.is_none() {
            return Ok(());
        }
        match rewrite(buckets, name, record).await {
            Err(StoreError::ConditionalConflict) => {}
            written => {
                // Tokens are read by quorum. This only spares the bucket's first requests a round trip.
                let _ = bring_into_force(buckets, name, written?.view).await;
                return Ok(());
            }
        }
    }
    Err(StoreError::ConditionalConflict)
}
