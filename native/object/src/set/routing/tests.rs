//! Homes of families under one and two moves, stale cursors, and pinned keys.

use super::*;
use bytes::Bytes;
use openlake_drive::{Move, Placement, Placements, RESERVED_BUCKET, Space, handoff_key};
use openlake_peer::SetLayout;

const SERIES: u32 = 5;

/// A layout of three sets that passes through these placements, each a list of sets of equal weight.
fn layout(placements: &[&[u32]]) -> ClusterLayout {
    let placement = |sets: &[u32]| Placement(sets.iter().map(|set| (*set, 100)).collect());
    let (last, earlier) = placements.split_last().expect("a placement");
    let step = |(epoch, sets): (u32, &&[u32])| Move {
        epoch,
        from: placement(sets),
    };
    let set = |id: u32| SetLayout {
        id,
        data: 2,
        parity: 2,
        write_quorum: None,
        weight: if last.contains(&id) { 100 } else { 0 },
        slots: Vec::new(),
    };
    ClusterLayout {
        epoch: 9,
        hash: [0; 16],
        write_offs: Vec::new(),
        sets: (0..3).map(set).collect(),
        placements: Placements {
            epoch: SERIES + earlier.len() as u32 - 1,
            moves: (SERIES..).zip(earlier).map(step).collect(),
            last: placement(last),
        },
        nodes: Vec::new(),
    }
}

fn cursors(sequence: u64, positions: &[Position]) -> Cursors {
    Cursors {
        sequence,
        epoch: SERIES + positions.len() as u32 - 1,
        series: SERIES,
        positions: positions.to_vec(),
    }
}

fn object(name: &str) -> Key {
    Key::new(7, Space::Object, Bytes::copy_from_slice(name.as_bytes()))
}

#[test]
fn a_family_changes_its_home_as_a_whole_when_the_cursor_passes_it() {
    let (layout, mut routing) = (layout(&[&[0], &[1]]), Routing::default());
    let upload = Key::new(7, Space::Upload, [&b"m\0"[..], &[255; 16]].concat().into());
    let keys = [object("m"), upload, object("m!")];
    assert_eq!(keys.each_ref().map(|key| routing.home(&layout, key)), [Some(0); 3]);
    let snapshot = routing.clone();
    assert!(routing.learn(0, &cursors(2, &[Position::after_family(&keys[0])])));
    assert_eq!(keys.each_ref().map(|key| routing.home(&layout, key)), [Some(1), Some(1), Some(0)]);
    assert_eq!(
        keys.each_ref().map(|key| routing.may_have_moved(&layout, key)),
        [false, false, true]
    );
    assert_eq!(snapshot.home(&layout, &keys[0]), Some(0));
}

#[test]
fn only_a_higher_sequence_with_other_positions_is_a_change() {
    let (layout, mut routing) = (layout(&[&[0], &[1]]), Routing::default());
    assert!(!routing.learn(0, &cursors(1, &[Position::START])));
    assert!(routing.learn(0, &cursors(3, &[Position::END])));
    assert!(!routing.learn(0, &cursors(2, &[Position::START])));
    assert!(!routing.learn(0, &cursors(4, &[Position::END])));
    assert_eq!(routing.home(&layout, &object("a")), Some(1));
}

#[test]
fn each_move_is_judged_by_the_cursor_of_the_home_so_far() {
    // A growth by set 2 interrupts the decommission of set 0.
    let (layout, mut routing) = (layout(&[&[0], &[1], &[1, 2]]), Routing::default());
    let mut keys = (0..100).map(|number| object(&number.to_string()));
    let key = keys.find(|key| layout.placements.reassigns(1, key).is_some()).expect("a key");
    routing.learn(1, &cursors(9, &[Position::START, Position::END]));
    assert_eq!(routing.home(&layout, &key), Some(0));
    routing.learn(0, &cursors(9, &[Position::START, Position::END]));
    assert_eq!(routing.home(&layout, &key), Some(2));
    routing.learn(0, &cursors(10, &[Position::END, Position::END]));
    assert_eq!(routing.home(&layout, &key), Some(2));

    let mut stale = Routing::default();
    stale.learn(0, &cursors(10, &[Position::END, Position::END]));
    assert_eq!((stale.home(&layout, &key), stale.may_have_moved(&layout, &key)), (Some(1), true));
}

#[test]
fn cursors_of_another_series_or_a_later_epoch_do_not_count_and_hide_no_reported_ones() {
    let (layout, key) = (layout(&[&[0], &[1]]), object("a"));
    for (series, epoch) in [(SERIES - 2, SERIES - 2), (SERIES, SERIES + 1)] {
        let mut routing = Routing::default();
        let other = Cursors {
            series,
            epoch,
            ..cursors(8, &[Position::END])
        };
        routing.learn(0, &other);
        assert_eq!(routing.home(&layout, &key), Some(0), "series {series}, epoch {epoch}");
        assert_eq!(routing.home_given(&layout, &key, 0, &cursors(7, &[Position::END])), Some(1));
    }
}

#[test]
fn pinned_keys_ignore_cursors() {
    let (layout, mut routing) = (layout(&[&[0], &[1]]), Routing::default());
    let copy = Key::new(RESERVED_BUCKET, Space::Object, Bytes::from_static(b"copy/1@5/a"));
    for _ in 0..2 {
        assert_eq!([0, 1, 2].map(|set| routing.home(&layout, &handoff_key(set))), [0, 1, 2].map(Some));
        assert_eq!(
            (routing.home(&layout, &copy), routing.may_have_moved(&layout, &copy)),
            (Some(1), false)
        );
        routing.learn(0, &cursors(2, &[Position::END]));
    }
}
