//! Admits a client's operation on a cache bucket: proves that, after the operation began, its set was the key's home and its slot had a
//! certain generation (cache.md). The home alone cannot prove either, because it may have been cut off.

use crate::cache::record::{PROBE_INTERVAL, not_admitted, probe, read_for_client};
use crate::error::StoreError;
use crate::read::route::prove_home;
use crate::set::bucket_view::{CacheLimits, Terms};
use crate::set::cache_slot::home::{Admission, CacheHome, READ_TIMEOUT};
use crate::set::cache_slot::record::{NotAdmitted, RecordRead, SlotState};
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use futures_util::future::{join, try_join_all};
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Key, cache_slot};
use openlake_peer::{ClusterLayout, SlotId};
use std::rc::Rc;
use std::sync::Arc;

/// What a client's operation may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Intent {
    /// If it cannot be admitted soon, it misses.
    Read,
    /// If it cannot be admitted, it fails.
    Write,
}

/// The slot of its set to which a client's operation on `key` goes.
pub(crate) async fn admit_key(
    coordinator: &Rc<Coordinator>,
    key: &Key,
    (terms, limits): (Terms, CacheLimits),
    intent: Intent,
) -> Result<Destination, StoreError> {
    match following(async || admit(coordinator, key, (terms, limits), intent).await).await {
        // The read misses. It asks no slot, so any will do.
        Err(StoreError::Moved) if intent == Intent::Read => {
            let unknown = CacheHome::new(0, 0, Admission::Unknown);
            Ok(Destination::home_of(coordinator, key)?.in_cache(coordinator, unknown, key.bucket, limits))
        }
        admitted => admitted,
    }
}

async fn admit(
    coordinator: &Rc<Coordinator>,
    key: &Key,
    (terms, limits): (Terms, CacheLimits),
    intent: Intent,
) -> Result<Destination, StoreError> {
    let destination = Destination::home_of(coordinator, key)?;
    let (layout, set) = (destination.layout().clone(), destination.set());
    let slot = SlotId {
        set: set.id,
        slot: cache_slot(key.bucket, key.placement_name(), set.slots.len()),
    };
    let must_confirm = coordinator.routing.borrow().may_have_moved(&layout, key) && !is_on(Mutation::CacheHomeUnconfirmed);
    let proofs = async {
        if !must_confirm {
            return read_for_client(coordinator, slot.set, terms).await;
        }
        let confirming = confirm(coordinator, key, terms, destination.clone());
        let (confirmed, record) = Box::pin(join(confirming, read_for_client(coordinator, slot.set, terms))).await;
        confirmed.and(record)
    };
    let record = match intent {
        Intent::Read => in_time_for_a_read(coordinator, proofs).await,
        Intent::Write => proofs.await,
    };
    let mut state = record.map(|record| record.slot(slot.slot));
    // A reopened slot is empty, so only a write gains by waiting for it.
    if state.as_ref().is_ok_and(|state| state.is_closed)
        && let Some(reopened) = probe(coordinator, slot).filter(|_| intent == Intent::Write)
        && let Ok(Ok(record)) = coordinator.runtime.timeout(PROBE_INTERVAL, reopened).await
    {
        state = Ok(record.slot(slot.slot));
    }
    check_epoch(coordinator, &layout)?;
    let home = match state {
        Ok(state) => cache_home_in(slot.slot, state),
        Err(NotAdmitted::Unknown(error)) if intent == Intent::Read && error != StoreError::Moved => {
            CacheHome::new(slot.slot, 0, Admission::Unknown)
        }
        Err(NotAdmitted::Unknown(error) | NotAdmitted::TermsExpired(error)) => return Err(error),
    };
    Ok(destination.in_cache(coordinator, home, key.bucket, limits))
}

/// The open slots of all sets with keys, for a list.
pub(crate) async fn admit_all(
    coordinator: &Rc<Coordinator>,
    layout: &Arc<ClusterLayout>,
    terms: (Terms, CacheLimits),
) -> Result<Vec<Destination>, StoreError> {
    let sets = layout
        .sets_with_keys()
        .map(|position| admit_set(coordinator, layout, position, terms));
    Ok(try_join_all(sets).await?.into_iter().flatten().flatten().collect())
}

/// The destination of each slot of a set for a read of many keys, or `None` if the slot is closed. Empty if that is not known.
pub(super) async fn admit_set(
    coordinator: &Rc<Coordinator>,
    layout: &Arc<ClusterLayout>,
    position: usize,
    (terms, limits): (Terms, CacheLimits),
) -> Result<Vec<Option<Destination>>, StoreError> {
    let destination = Destination::at(layout.clone(), position);
    let (set, slots) = (destination.set().id, destination.set().slots.len() as u8);
    let record = in_time_for_a_read(coordinator, read_for_client(coordinator, set, terms)).await;
    check_epoch(coordinator, layout)?;
    let record = match record {
        Ok(record) => record,
        Err(NotAdmitted::Unknown(_)) => return Ok(Vec::new()),
        Err(NotAdmitted::TermsExpired(error)) => return Err(error),
    };
    let open = |slot: u8| {
        let state = record.slot(slot);
        if state.is_closed {
            drop(probe(coordinator, SlotId { set, slot }));
            return None;
        }
        Some(
            destination
                .clone()
                .in_cache(coordinator, cache_home_in(slot, state), terms.fence.bucket, limits),
        )
    };
    Ok((0..slots).map(open).collect())
}

fn cache_home_in(slot: u8, state: SlotState) -> CacheHome {
    let admission = if state.is_closed { Admission::Closed } else { Admission::Open };
    CacheHome::new(slot, state.generation, admission)
}

/// Has a read quorum confirm that the family has not left the set. The drives answer this from their durable index, so it waits for seals.
async fn confirm(coordinator: &Rc<Coordinator>, key: &Key, terms: Terms, destination: Destination) -> Result<(), NotAdmitted> {
    let durable = Terms { cache: None, ..terms };
    let operation = Operation::at(coordinator, key.clone(), Some(durable), destination).map_err(NotAdmitted::Unknown)?;
    prove_home(&operation).await.map_err(|error| not_admitted(&operation, error))
}

/// Whether a read quorum confirms in time that a key has not left the set. A move seals and hands off keys in order, so that also holds for all
/// later keys of the bucket that the same move takes.
pub(super) async fn confirm_from(
    coordinator: &Rc<Coordinator>,
    key: Key,
    terms: Terms,
    destination: Destination,
) -> Result<bool, StoreError> {
    let confirming = Box::pin(confirm(coordinator, &key, terms, destination));
    match coordinator.runtime.timeout(READ_TIMEOUT, confirming).await {
        Ok(Err(NotAdmitted::Unknown(error @ StoreError::Moved) | NotAdmitted::TermsExpired(error))) => Err(error),
        outcome => Ok(matches!(outcome, Ok(Ok(())))),
    }
}

async fn in_time_for_a_read(coordinator: &Coordinator, proofs: impl Future<Output = RecordRead>) -> RecordRead {
    let late = |_| {
        Err(NotAdmitted::Unknown(StoreError::Unavailable(
            "the cache record was not read in time".to_owned(),
        )))
    };
    coordinator.runtime.timeout(READ_TIMEOUT, proofs).await.unwrap_or_else(late)
}

/// A request that is redirected adopts the node's newer epoch. Its success then proves nothing about a set that the older layout chose.
fn check_epoch(coordinator: &Coordinator, layout: &ClusterLayout) -> Result<(), StoreError> {
    match coordinator.slots.layout().placements.epoch == layout.placements.epoch {
        true => Ok(()),
        false => Err(StoreError::Moved),
    }
}
