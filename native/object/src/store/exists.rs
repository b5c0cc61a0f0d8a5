//! Checks many keys for existence.

use crate::admission::look_up_at_once;
use crate::error::{Pending, StoreError};
use crate::metadata::info::Presence;
use crate::set::bucket_view::BucketView;
use crate::store::{Store, check_key};
use bytes::Bytes;
use futures_util::{StreamExt, stream};

/// Keys that are checked one by one at the same time.
const AT_ONCE: usize = 64;

impl Store {
    /// Whether each key has an object, with the guarantees of [`Store::head`]. In a durable bucket it also has that cost.
    pub fn exists_cached<'a>(&'a self, bucket: BucketView, keys: &'a [Bytes]) -> Pending<'a, Vec<Presence>> {
        Box::pin(async move {
            let known = look_up_at_once(&self.coordinator, bucket.terms(), keys, |key| check_key(key).is_ok()).await?;
            let mut exists: Vec<Presence> = known.iter().map(|known| known.unwrap_or(Presence::Missing)).collect();
            let mut heads = stream::iter((0..keys.len()).filter(|index| known[*index].is_none()))
                .map(|index| async move { (index, self.head(bucket, &keys[index], None).await) })
                .buffer_unordered(AT_ONCE);
            while let Some((index, head)) = heads.next().await {
                match head {
                    Ok(_) => exists[index] = Presence::Found,
                    Err(StoreError::NoSuchKey | StoreError::Deleted(_)) => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(exists)
        })
    }
}
