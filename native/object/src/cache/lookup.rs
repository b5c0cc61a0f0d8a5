//! Looks up many keys of a cache bucket with one admission for each set, and one request for up to [`MAX_LOOKUPS`] keys of a drive.

use crate::cache::admit::{admit_set, confirm_from};
use crate::error::StoreError;
use crate::metadata::info::Presence;
use crate::set::bucket_view::{BucketView, CacheLimits, Terms};
use crate::set::coordinator::Coordinator;
use crate::set::destination::Destination;
use crate::set::operation::Operation;
use bytes::Bytes;
use futures_util::future::{join_all, try_join_all};
use openlake_drive::{Answer, Key, MAX_LOOKUPS, Request, Space, cache_slot};
use openlake_peer::{ClusterLayout, SlotId};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Indexes into the keys, by the set's position in the layout and by slot.
type Groups = BTreeMap<usize, Vec<Vec<usize>>>;

/// Whether each key exists. `None`: it may have moved, so it needs an admission of its own.
pub(crate) async fn look_up(
    coordinator: &Rc<Coordinator>,
    (terms, limits): (Terms, CacheLimits),
    keys: &[Bytes],
    is_valid: fn(&Bytes) -> bool,
) -> Result<Vec<Option<Presence>>, StoreError> {
    let layout = &coordinator.slots.layout();
    let (mut exists, mut groups) = (vec![Some(Presence::Missing); keys.len()], Groups::new());
    let routing = coordinator.routing.borrow().clone();
    let key_of = |name: &Bytes| Key::new(terms.fence.bucket, Space::Object, name.clone());
    // By set: the first of the keys that a move has yet to take from it, and the indexes of all of them.
    let mut leaving: BTreeMap<usize, (&Bytes, Vec<usize>)> = BTreeMap::new();
    for (index, name) in keys.iter().enumerate().filter(|(_, name)| is_valid(name)) {
        let key = key_of(name);
        let may_have_moved = routing.may_have_moved(layout, &key);
        // Several moves have a cursor each.
        let home = routing
            .home(layout, &key)
            .filter(|_| !may_have_moved || layout.placements.moves.len() == 1);
        match home.and_then(|home| position_of(layout, home)) {
            Some(position) => {
                let slots = layout.sets[position].slots.len();
                let by_slot = groups.entry(position).or_insert_with(|| vec![Vec::new(); slots.max(1)]);
                by_slot[usize::from(cache_slot(key.bucket, name, slots))].push(index);
                if may_have_moved {
                    let (first, indexes) = leaving.entry(position).or_insert((name, Vec::new()));
                    *first = name.min(first);
                    indexes.push(index);
                }
            }
            None => exists[index] = None,
        }
    }
    let confirmations = leaving.iter().map(|(position, (first, _))| {
        let destination = Destination::at(layout.clone(), *position);
        confirm_from(coordinator, key_of(first), terms, destination)
    });
    let confirmed = try_join_all(confirmations).await?;
    let sets = groups.iter().map(|(position, by_slot)| async move {
        let homes = admit_set(coordinator, layout, *position, (terms, limits)).await?;
        let (mut requests, mut learned) = (Vec::new(), Vec::new());
        for (home, indexes) in homes.iter().zip(by_slot) {
            match home {
                Some(home) => requests.extend(indexes.chunks(MAX_LOOKUPS).map(|some| ask(coordinator, terms, home, keys, some))),
                None => learned.extend(indexes.iter().map(|index| (*index, Presence::Unreachable))),
            }
        }
        let found = try_join_all(requests).await?;
        learned.extend(found.into_iter().flatten().map(|index| (index, Presence::Found)));
        Ok::<_, StoreError>(learned)
    });
    for (index, presence) in try_join_all(sets).await?.into_iter().flatten() {
        exists[index] = Some(presence);
    }
    // Like any read that is not admitted, these miss.
    for ((_, indexes), _) in leaving.values().zip(confirmed).filter(|(_, is_confirmed)| !is_confirmed) {
        indexes.iter().for_each(|index| exists[*index] = Some(Presence::Missing));
    }
    Ok(exists)
}

fn position_of(layout: &ClusterLayout, set: u32) -> Option<usize> {
    layout.sets.iter().position(|known| known.id == set)
}

/// Tells the drives that `is_wanted` selects a bucket's limits, by a lookup of no keys. A drive that does not answer is skipped.
pub(crate) async fn deliver_limits(coordinator: &Rc<Coordinator>, view: BucketView, is_wanted: impl Fn(SlotId) -> bool) {
    let Some(limits) = view.cache else { return };
    let (layout, terms, is_wanted) = (&coordinator.slots.layout(), view.for_owner().terms(), &is_wanted);
    let in_set = |position: usize| async move {
        let set = &layout.sets[position];
        let is_wanted = |slot: usize| {
            is_wanted(SlotId {
                set: set.id,
                slot: slot as u8,
            })
        };
        if !(0..set.slots.len()).any(is_wanted) {
            return;
        }
        let homes = admit_set(coordinator, layout, position, (terms, limits)).await.unwrap_or_default();
        let wanted = homes.iter().enumerate().filter(|(slot, _)| is_wanted(*slot));
        let open = wanted.filter_map(|(_, home)| home.as_ref());
        join_all(open.map(|home| ask(coordinator, terms, home, &[], &[]))).await;
    };
    join_all(layout.sets_with_keys().map(in_set)).await;
}

/// Returns those of `indexes` whose keys the home holds.
async fn ask(
    coordinator: &Rc<Coordinator>,
    terms: Terms,
    home: &Destination,
    keys: &[Bytes],
    indexes: &[usize],
) -> Result<Vec<usize>, StoreError> {
    let bucket = terms.fence.bucket;
    let operation = Operation::at(
        coordinator,
        Key::new(bucket, Space::Object, Bytes::new()),
        Some(terms),
        home.clone(),
    )?;
    let names = indexes.iter().map(|index| keys[*index].clone()).collect();
    let Ok(Answer::Found(bits)) = operation.ask(0, &Request::CacheLookup { bucket, names }).await else {
        return Err(operation.unavailable("lookup: the home of the cached keys refused the request"));
    };
    let is_found = |(bit, _): &(usize, &usize)| bits.get(bit / 8).is_some_and(|byte| byte >> (bit % 8) & 1 != 0);
    Ok(indexes.iter().enumerate().filter(is_found).map(|(_, index)| *index).collect())
}
