//! HeadObjects in a cache bucket: one call to the store for all keys, if no answer depends on an object's metadata.

use crate::access::authorize::{authorize, may_see_missing_key};
use crate::errors::Failure;
use crate::objects::Objects;
use crate::operations::batch::entry::Shared;
use crate::request::Request;
use crate::request::key_list::Entry;
use crate::request::route::Operation;
use crate::state::ServerState;
use bytes::Bytes;
use openlake_object::{BucketView, Presence};

/// Keys that are parsed, and keys that are authorized, before other requests get a turn.
const PARSED_AT_ONCE: usize = 1024;
const AUTHORIZED_AT_ONCE: usize = 128;

/// Whether each key exists. `None`: each needs a HeadObject of its own, which also finds the error if there is one.
pub(super) async fn look_up<O: Objects>(
    state: &ServerState<O>,
    batch: &Request<'_>,
    shared: &Shared,
    entries: impl Iterator<Item = Result<Entry, Failure>>,
) -> Result<Option<Vec<Presence>>, Failure> {
    // Anonymous callers are refused objects with SSE-KMS, and a customer's key is checked against each object.
    if batch.caller.is_anonymous() || shared.customer.is_some() {
        return Ok(None);
    }
    let mut keys = Vec::new();
    for entry in entries {
        keys.push(entry?.key);
        if keys.len().is_multiple_of(PARSED_AT_ONCE) {
            state.runtime.bulk_turn().await;
        }
    }
    let Some(bucket) = authorize_all(state, batch, shared, &keys).await else {
        return Ok(None);
    };
    Ok(Some(state.objects.exists_cached(bucket, &keys).await?))
}

/// `None`: some key is denied, or its permission depends on its object. That includes a key whose absence the caller may not learn: its
/// miss would deny the request after the lookup has pinned the others.
async fn authorize_all<O: Objects>(state: &ServerState<O>, batch: &Request<'_>, shared: &Shared, keys: &[Bytes]) -> Option<BucketView> {
    let mut bucket = None;
    for (position, key) in keys.iter().enumerate() {
        let entry = Entry {
            key: key.clone(),
            range: None,
            version: None,
        };
        let request = batch.for_entry("HEAD", Operation::HeadObject { part: None }, &entry);
        authorize(state, &request, shared.client).await.ok()?;
        // The first key has the oldest access mark, so the store refuses the lookup if the policies change during this loop.
        if bucket.is_none() {
            bucket = Some(request.object(&state.objects).await.ok()?.0);
        }
        match request.authorization.get() {
            // The root user, and no policies: nothing can be denied.
            None => break,
            Some(authorization) if authorization.is_provisional || !may_see_missing_key(&request) => return None,
            Some(_) => {}
        }
        if (position + 1).is_multiple_of(AUTHORIZED_AT_ONCE) {
            state.runtime.yield_bulk().await;
        }
    }
    // The name may belong to a durable bucket by now.
    bucket.filter(|bucket| bucket.cache.is_some())
}
