//! One drive's share of a cache bucket's size. It follows the keys that its set holds, also while they move (cache.md, "Moves").

use crate::set::routing::Routing;
use openlake_drive::{Placement, Position};
use openlake_peer::{ClusterLayout, SetLayout};

/// The share of each drive of `set` in the `max_bytes` of a bucket.
///
/// A source keeps its share until its cursor has passed the whole bucket, and a target gains as soon as any source has reached the bucket.
/// The shares therefore exceed the size while some sources have passed the bucket and others have not.
pub(crate) fn share_bytes(routing: &Routing, layout: &ClusterLayout, set: &SetLayout, bucket: u64, max_bytes: u64) -> u64 {
    let part = |weight: u32, whole: u64| (u128::from(max_bytes) * u128::from(weight) / u128::from(whole.max(1))) as u64;
    let part_in = |placement: &Placement| {
        part(
            placement.weight(set.id),
            placement.0.iter().map(|(_, weight)| u64::from(*weight)).sum(),
        )
    };
    let placements = &layout.placements;
    let mut bytes = match (placements.moves.first(), layout.sets.iter().map(|set| u64::from(set.weight)).sum()) {
        (Some(first), _) => part_in(&first.from),
        (None, 0) => part(1, layout.sets.len() as u64),
        (None, whole) => part(set.weight, whole),
    };
    for (index, step) in placements.moves.iter().enumerate() {
        let is_at = |source: u32, is_far_enough: &dyn Fn(&Position) -> bool| {
            layout.is_written_off(source) || routing.cursor(layout, source, index).is_some_and(is_far_enough)
        };
        let has_reached = |source: u32| is_at(source, &|cursor| cursor.is_after(bucket, b"")) && placements.is_source(index, source);
        let (before, after) = (part_in(&step.from), part_in(placements.to(index)));
        if after < before && is_at(set.id, &|cursor| cursor.bucket > bucket) {
            bytes = bytes.saturating_sub(before - after);
        } else if after > before && step.from.0.iter().any(|(source, _)| has_reached(*source)) {
            bytes += after - before;
        }
    }
    bytes.min(max_bytes) / set.slots.len().max(1) as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use openlake_drive::{Cursors, Move, Placements};
    use openlake_peer::SlotPlace;

    const BUCKET: u64 = 7;
    const EPOCH: u32 = 2;

    /// Two sets of 4 and 6 drives that move from one pair of weights to another, with the cursor of set 0 if it is known.
    fn shares(from: [u32; 2], to: [u32; 2], cursor: Option<(u64, &'static [u8])>) -> Vec<u64> {
        let placement = |weights: [u32; 2]| Placement((0..).zip(weights).filter(|(_, weight)| *weight > 0).collect());
        let set = |(id, slots): (u32, u8)| SetLayout {
            id,
            data: slots - 1,
            parity: 1,
            write_quorum: None,
            weight: to[id as usize],
            slots: vec![SlotPlace { node: 0, drive: 0 }; slots.into()],
        };
        let moving = Placements {
            epoch: EPOCH,
            moves: vec![Move {
                epoch: EPOCH,
                from: placement(from),
            }],
            last: placement(to),
        };
        let layout = ClusterLayout {
            epoch: EPOCH,
            hash: [0; 16],
            write_offs: Vec::new(),
            sets: (0..).zip([4, 6]).map(set).collect(),
            placements: if from == to { Placements::default() } else { moving },
            nodes: Vec::new(),
        };
        let mut routing = Routing::default();
        if let Some((bucket, name)) = cursor {
            let positions = vec![Position {
                bucket,
                name: Bytes::from_static(name),
            }];
            routing.learn(
                0,
                &Cursors {
                    sequence: 1,
                    epoch: EPOCH,
                    series: EPOCH,
                    positions,
                },
            );
        }
        layout
            .sets
            .iter()
            .map(|set| share_bytes(&routing, &layout, set, BUCKET, 4800))
            .collect()
    }

    #[test]
    fn the_shares_of_all_drives_add_up_to_the_size() {
        assert_eq!(shares([1, 3], [1, 3], None), [300, 600]);
        assert_eq!(shares([1, 0], [1, 0], None), [1200, 0]);
        assert_eq!(shares([0, 0], [0, 0], None), [600, 400]);
        assert_eq!(shares([u32::MAX; 2], [u32::MAX; 2], None), [600, 400]);
    }

    #[test]
    fn shares_change_when_a_move_passes_the_bucket() {
        for (from, to, before, after) in [([1, 0], [1, 3], [1200, 0], [300, 600]), ([3, 1], [0, 1], [900, 200], [0, 800])] {
            assert_eq!(shares(from, to, None), before);
            assert_eq!(shares(from, to, Some((BUCKET, b""))), before);
            assert_eq!(shares(from, to, Some((BUCKET, b"m"))), [before[0], after[1]]);
            assert_eq!(shares(from, to, Some((BUCKET + 1, b""))), after);
        }
    }
}
