//! Which erasure sets hold the copies of a record, and under which keys.
//!
//! Key of a copy: `copy/HOME/NAME SALT`. HOME is the id of the record's home set. SALT is the smallest number with which the ordinary
//! placement puts the key into the wanted set, so healing and older releases treat a copy like any other key. A write-off changes
//! where records and copies belong, so the copies start again under `copy/HOME@EPOCH/`, with the epoch of the latest write-off.

use crate::error::StoreError;
use crate::set::bucket_view::{RESERVED_BUCKET, reserved_key};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::placement::place;
use openlake_peer::{ClusterLayout, SetLayout, WriteOff};
use std::rc::Rc;

/// With two copies, a change does not depend on either of their sets.
const COPIES: usize = 2;
/// Enough for a set with a 50,000th of the total weight.
const MOST_SALTS: u32 = 1 << 20;

/// Position of a record's home set in the layout.
pub(crate) fn home_of(layout: &ClusterLayout, name: &str) -> usize {
    place(RESERVED_BUCKET, name.as_bytes(), &layout.sets).unwrap_or(0)
}

/// Positions of the sets with copies of the records of `home`: those that share the fewest nodes with it, and of these the next ones.
pub(crate) fn copy_sets(layout: &ClusterLayout, home: usize) -> Vec<usize> {
    let sets = &layout.sets;
    let shared_slots = |set: &SetLayout| {
        let is_shared = |node: u32| sets[home].slots.iter().any(|slot| slot.node == node);
        set.slots.iter().filter(|slot| is_shared(slot.node)).count()
    };
    let mut others: Vec<usize> = layout.sets_with_keys().filter(|position| *position != home).collect();
    others.sort_by_cached_key(|position| (shared_slots(&sets[*position]), *position < home, *position));
    others.truncate(COPIES);
    others
}

/// How the keys of all copies of the records of `home` begin.
pub(super) fn copy_prefix(layout: &ClusterLayout, home: usize) -> String {
    prefix_since(layout.sets.get(home).map_or(0, |set| set.id), layout.write_offs.last())
}

/// The same for the set with this id, from a write-off until the next.
pub(super) fn prefix_since(set: u32, write_off: Option<&WriteOff>) -> String {
    match write_off {
        None => format!("copy/{set}/"),
        Some(write_off) => format!("copy/{set}@{}/", write_off.epoch),
    }
}

/// The record's name in what follows that prefix.
pub(super) fn without_salt(rest: &str) -> &str {
    rest.rsplit_once(' ').map_or(rest, |(name, _)| name)
}

/// One operation for each copy of a record. None in a cluster of one set.
pub(super) fn copies_of(coordinator: &Rc<Coordinator>, home: usize, name: &str) -> Result<Vec<Rc<Operation>>, StoreError> {
    let layout = coordinator.slots.layout();
    let prefix = copy_prefix(&layout, home);
    let copy_in = |position: usize| {
        let mut keys = (0..MOST_SALTS).map(|salt| format!("{prefix}{name} {salt}"));
        let key = keys.find(|key| home_of(&layout, key) == position);
        let key = key.ok_or_else(|| StoreError::Unavailable(format!("no copy of {name} can be placed in set number {position}")))?;
        Operation::new(coordinator, reserved_key(key), None)
    };
    copy_sets(&layout, home).into_iter().map(copy_in).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_peer::SlotPlace;

    fn layout(first_nodes: &[u32]) -> ClusterLayout {
        let set = |(id, first): (u32, &u32)| SetLayout {
            id,
            data: 2,
            parity: 2,
            weight: 100,
            slots: (*first..first + 4).map(|node| SlotPlace { node, drive: id }).collect(),
        };
        ClusterLayout {
            epoch: 1,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: (0..).zip(first_nodes).map(set).collect(),
            nodes: Vec::new(),
        }
    }

    #[test]
    fn copies_go_to_the_next_sets_on_other_nodes() {
        assert_eq!(copy_sets(&layout(&[0]), 0), []);
        assert_eq!(copy_sets(&layout(&[0, 0]), 1), [0]);
        assert_eq!(copy_sets(&layout(&[0, 0, 0, 0]), 2), [3, 0]);
        assert_eq!(copy_sets(&layout(&[0, 0, 2, 4, 0, 4]), 0), [3, 5]);
    }

    #[test]
    fn a_set_of_weight_0_moves_no_copy() {
        let mut joined = layout(&[0, 0, 0, 4]);
        joined.sets[3].weight = 0;
        for home in 0..3 {
            assert_eq!(copy_sets(&joined, home), copy_sets(&layout(&[0, 0, 0]), home));
        }
    }
}
