//! Chooses the destination of a client's request by the kind of its bucket.

pub(crate) use crate::cache::admit::Intent;

use crate::cache::admit::{admit_all, admit_key};
use crate::cache::lookup::look_up;
use crate::error::StoreError;
use crate::metadata::info::Presence;
use crate::read::route::confirm_home;
use crate::set::bucket_view::Terms;
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use bytes::Bytes;
use openlake_drive::Key;
use openlake_peer::ClusterLayout;
use std::rc::Rc;
use std::sync::Arc;

/// Where a client's operation on `key` goes: to the presumed home of its family, and in a cache bucket to one slot of that.
pub(crate) async fn destination_of(
    coordinator: &Rc<Coordinator>,
    key: &Key,
    terms: Terms,
    intent: Intent,
) -> Result<Destination, StoreError> {
    match terms.cache {
        None => Destination::home_of(coordinator, key),
        Some(limits) => Box::pin(admit_key(coordinator, key, (terms, limits), intent)).await,
    }
}

/// A client's operation on `key`.
pub(crate) async fn operation_on(
    coordinator: &Rc<Coordinator>,
    key: Key,
    terms: Terms,
    intent: Intent,
) -> Result<Rc<Operation>, StoreError> {
    let destination = destination_of(coordinator, &key, terms, intent).await?;
    Operation::at(coordinator, key, Some(terms), destination)
}

/// Where a listing goes: to each set that has keys, and in a cache bucket to each of its open slots.
pub(crate) async fn destinations_of_listing(
    coordinator: &Rc<Coordinator>,
    layout: &Arc<ClusterLayout>,
    terms: Terms,
) -> Result<Vec<Destination>, StoreError> {
    match terms.cache {
        None => Ok(layout
            .sets_with_keys()
            .map(|position| Destination::at(layout.clone(), position))
            .collect()),
        Some(limits) => Box::pin(admit_all(coordinator, layout, (terms, limits))).await,
    }
}

/// Whether each key has an object, as far as the bucket can look up many keys at once. `None`: the key needs a separate read.
pub(crate) async fn look_up_at_once(
    coordinator: &Rc<Coordinator>,
    terms: Terms,
    keys: &[Bytes],
    is_valid: fn(&Bytes) -> bool,
) -> Result<Vec<Option<Presence>>, StoreError> {
    let Some(limits) = terms.cache else {
        return Ok(vec![None; keys.len()]);
    };
    match following(async || look_up(coordinator, (terms, limits), keys, is_valid).await).await {
        // Each valid key gets an admission of its own, which ends in a hit or a miss.
        Err(StoreError::Moved) => Ok(keys.iter().map(|key| (!is_valid(key)).then_some(Presence::Missing)).collect()),
        known => known,
    }
}

/// Precedes a write that does not begin with a read. In a cache bucket, [`destination_of`] confirms the home.
pub(crate) async fn prepare_blind_write(coordinator: &Rc<Coordinator>, key: &Key, terms: Terms) {
    if terms.cache.is_none() {
        confirm_home(coordinator, key, Some(terms)).await;
    }
}
