//! Which erasure sets hold the copies of a record, and under which keys.
//!
//! Key of a copy: `copy/HOME/NAME SALT`. HOME is the id of the record's home set. SALT is the smallest number with which the ordinary
//! placement puts the key into the wanted set, so healing treats a copy like any other key. A write-off or a move
//! changes where records and copies belong, so the copies start again under `copy/HOME@EPOCH/`, with the epoch of the latest such change.
//! HOME, the sets and the salts follow the layout's last placement, which is the weights of its sets.

use crate::error::StoreError;
use crate::set::bucket_view::{RESERVED_BUCKET, reserved_key};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::placement::place;
use openlake_peer::{ClusterLayout, SetLayout};
use std::rc::Rc;
use std::sync::Arc;

/// How the keys of all copies begin.
pub(crate) const COPIES_PREFIX: &str = "copy/";
/// With two copies, a change does not depend on either of their sets.
const COPIES: usize = 2;
/// Enough for a set with a 50,000th of the total weight.
const MAX_SALTS: u32 = 1 << 20;

/// Position of the set that is a record's home once all moves are complete.
pub(crate) fn home_of(layout: &ClusterLayout, name: &str) -> usize {
    place(RESERVED_BUCKET, name.as_bytes(), &layout.sets).unwrap_or(0)
}

/// Positions of the sets that have keys once all moves are complete.
fn lasting_sets(layout: &ClusterLayout) -> impl Iterator<Item = usize> + '_ {
    let sets = layout.sets_with_keys();
    sets.filter(|position| layout.placements.moves.is_empty() || layout.sets[*position].weight > 0)
}

/// Positions of the sets with copies of the records of `home`: those that share the fewest nodes with it, and of these the next ones.
pub(crate) fn copy_sets(layout: &ClusterLayout, home: usize) -> Vec<usize> {
    let sets = &layout.sets;
    let shared_slots = |set: &SetLayout| {
        let is_shared = |node: u32| sets[home].slots.iter().any(|slot| slot.node == node);
        set.slots.iter().filter(|slot| is_shared(slot.node)).count()
    };
    let mut others: Vec<usize> = lasting_sets(layout).filter(|position| *position != home).collect();
    others.sort_by_cached_key(|position| (shared_slots(&sets[*position]), *position < home, *position));
    others.truncate(COPIES);
    others
}

/// The epoch of the layout's copies; 0 if records have never changed their sets.
pub(crate) fn copy_epoch(layout: &ClusterLayout) -> u32 {
    let written_off = layout.write_offs.last().map_or(0, |write_off| write_off.epoch);
    written_off.max(layout.placements.epoch)
}

/// How the keys of all copies of the records of `home` begin.
pub(super) fn copy_prefix(layout: &ClusterLayout, home: usize) -> String {
    prefix_in(layout.sets.get(home).map_or(0, |set| set.id), copy_epoch(layout))
}

/// The same for the set with this id, in any epoch.
pub(super) fn prefix_in(set: u32, epoch: u32) -> String {
    match epoch {
        0 => format!("{COPIES_PREFIX}{set}/"),
        _ => format!("{COPIES_PREFIX}{set}@{epoch}/"),
    }
}

/// The epoch in the key of a copy.
pub(super) fn epoch_of(key: &str) -> Option<u32> {
    let (home, _) = key.strip_prefix(COPIES_PREFIX)?.split_once('/')?;
    home.split_once('@').map_or(Some(0), |(_, epoch)| epoch.parse().ok())
}

/// The record's name in what follows that prefix.
pub(super) fn without_salt(rest: &str) -> &str {
    rest.rsplit_once(' ').map_or(rest, |(name, _)| name)
}

/// One operation for each copy of a record. None in a cluster of one set.
pub(super) fn copies_of(
    coordinator: &Rc<Coordinator>,
    (layout, home): (&Arc<ClusterLayout>, usize),
    name: &str,
) -> Result<Vec<Rc<Operation>>, StoreError> {
    let prefix = copy_prefix(layout, home);
    let copy_in = |position: usize| {
        let mut keys = (0..MAX_SALTS).map(|salt| format!("{prefix}{name} {salt}"));
        let key = keys.find(|key| home_of(layout, key) == position);
        let key = key.ok_or_else(|| StoreError::Unavailable(format!("no copy of {name} can be placed in set number {position}")))?;
        Operation::in_set(coordinator, reserved_key(key), None, layout.clone(), position)
    };
    copy_sets(layout, home).into_iter().map(copy_in).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_drive::{Move, Placement, Placements};
    use openlake_peer::SlotPlace;

    fn layout(first_nodes: &[u32]) -> ClusterLayout {
        let set = |(id, first): (u32, &u32)| SetLayout {
            id,
            data: 2,
            parity: 2,
            write_quorum: None,
            weight: 100,
            slots: (*first..first + 4).map(|node| SlotPlace { node, drive: id }).collect(),
        };
        ClusterLayout {
            epoch: 1,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: (0..).zip(first_nodes).map(set).collect(),
            nodes: Vec::new(),
            placements: Placements::default(),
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
    fn a_move_starts_new_copies_outside_the_decommissioned_set() {
        let mut shrinking = layout(&[0, 4, 8]);
        assert_eq!(epoch_of(&copy_prefix(&shrinking, 0)), Some(0));
        shrinking.sets[1].weight = 0;
        let from = Placement(vec![(0, 100), (1, 100), (2, 100)]);
        shrinking.placements = Placements {
            epoch: 7,
            moves: vec![Move { epoch: 7, from }],
            last: Placement(vec![(0, 100), (2, 100)]),
        };
        assert_eq!(copy_sets(&shrinking, 0), [2]);
        assert_eq!(copy_prefix(&shrinking, 2), "copy/2@7/");
        assert_eq!(epoch_of("copy/2@7/bucket/a@9/b 3"), Some(7));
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
