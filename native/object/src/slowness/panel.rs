//! Which nodes probe a slot, and which slots they compare it with. Pure.

use openlake_peer::{SetLayout, SlotPlace};

/// Two must agree, and one may fail.
const PROBERS: usize = 3;
/// Their median is right although one of them is slow too.
const REFERENCES: usize = 3;

/// The slots of a set after `slot` and then those before it.
fn following(set: &SetLayout, slot: usize) -> impl Iterator<Item = (u8, SlotPlace)> + Clone {
    let slots = set.slots.len();
    (1..slots)
        .map(move |step| (slot + step) % slots)
        .map(|index| (index as u8, set.slots[index]))
}

/// Other nodes of the set, or the slot's own if it has no two others. Nodes that have the same view choose the same.
pub(super) fn probers(set: &SetLayout, slot: u8, is_sound: impl Fn(u8) -> bool) -> Vec<u32> {
    let Some(own) = set.slots.get(usize::from(slot)).map(|place| place.node) else {
        return Vec::new();
    };
    let others = following(set, slot.into()).filter(|(_, place)| place.node != own);
    if one_for_each_node(others.clone()).len() < 2 {
        return vec![own];
    }
    let sound = one_for_each_node(others.filter(|(slot, _)| is_sound(*slot)));
    sound.into_iter().take(PROBERS).map(|(_, place)| place.node).collect()
}

/// Slots that the prober reaches in the same way as the suspect: on third nodes, or else its own. They change with the `turn`.
pub(super) fn references(set: &SetLayout, slot: u8, prober: u32, turn: usize, is_reachable: impl Fn(u8) -> bool) -> Vec<(u8, SlotPlace)> {
    let Some(own) = set.slots.get(usize::from(slot)).map(|place| place.node) else {
        return Vec::new();
    };
    let is_alike = |place: &SlotPlace| match own == prober {
        true => place.node == own,
        false => place.node != own && place.node != prober,
    };
    let mut alike: Vec<_> = following(set, slot.into())
        .filter(|(slot, place)| is_alike(place) && is_reachable(*slot))
        .collect();
    let first = turn * REFERENCES % alike.len().max(1);
    alike.rotate_left(first);
    let mut chosen = one_for_each_node(alike.iter().copied());
    alike.retain(|slot| !chosen.contains(slot));
    chosen.extend(alike);
    chosen.truncate(REFERENCES);
    chosen
}

fn one_for_each_node(slots: impl Iterator<Item = (u8, SlotPlace)>) -> Vec<(u8, SlotPlace)> {
    let mut firsts: Vec<(u8, SlotPlace)> = Vec::new();
    for (slot, place) in slots {
        if firsts.iter().all(|(_, known)| known.node != place.node) {
            firsts.push((slot, place));
        }
    }
    firsts
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(nodes: u32) -> SetLayout {
        let place = |slot| SlotPlace {
            node: slot % nodes,
            drive: slot / nodes,
        };
        SetLayout {
            id: 0,
            data: 12,
            parity: 4,
            write_quorum: None,
            weight: 1,
            slots: (0..16).map(place).collect(),
        }
    }

    #[test]
    fn other_nodes_probe_a_slot_wherever_there_are_two() {
        assert_eq!(probers(&set(8), 6, |_| true), [7, 0, 1]);
        assert_eq!(probers(&set(8), 6, |slot| slot % 8 != 0), [7, 1, 2]);
        assert_eq!(probers(&set(3), 1, |_| true), [2, 0]);
        assert_eq!([probers(&set(2), 1, |_| true), probers(&set(1), 1, |_| true)], [[1], [0]]);
    }

    #[test]
    fn references_are_neither_nearer_than_the_suspect_nor_on_its_node() {
        let nodes_of = |nodes, prober, turn| {
            Vec::from_iter(
                references(&set(nodes), 1, prober, turn, |_| true)
                    .iter()
                    .map(|(_, place)| place.node),
            )
        };
        assert_eq!([nodes_of(8, 2, 0), nodes_of(8, 2, 1)], [[3, 4, 5], [6, 7, 0]]);
        assert_eq!([nodes_of(3, 2, 0), nodes_of(2, 1, 0)], [[0; 3], [1; 3]]);
    }
}
