//! What follows from placements and cursors for a key.

use super::*;
use crate::protocol::handoff::{Residence, handoff_key};
use crate::protocol::{LOCAL_BUCKET, RESERVED_BUCKET};

/// The keys of an object's family, one in each space.
fn family(name: &[u8]) -> [Key; 4] {
    [Space::Object, Space::Upload, Space::Part, Space::Version].map(|space| {
        let suffix = (0..space.suffix_bytes()).map(|index| if index == 0 { 0 } else { 0xff });
        Key::new(5, space, name.iter().copied().chain(suffix).collect())
    })
}

#[test]
fn a_position_divides_no_family_even_among_names_with_zero_bytes() {
    let names: [&[u8]; 8] = [b"a", b"a\0", b"a\0\0b", b"a\x01", b"a\x01\0", b"ab", b"b", &[0xff; 1024]];
    for last in names.iter().flat_map(|name| family(name)) {
        let position = Position::after_family(&last);
        assert!(position.is_after(5, last.placement_name()));
        for name in names {
            let sides = family(name).map(|key| position.is_after(5, &key.name));
            assert_eq!(sides, [sides[0]; 4], "{name:?} at {position:?}");
        }
    }
    assert!(!Position::after_family(&key("a")).is_after(5, b"a\x01"));
}

#[test]
fn the_position_after_a_name_longer_than_an_object_key_can_be_stored() {
    for byte in [b'a', 0xff] {
        let long = Key::new(RESERVED_BUCKET, Space::Object, vec![byte; 1088].into());
        let state = growing(1, Position::after_family(&long), None);
        assert!(state.positions[0].is_after(long.bucket, &long.name));
        assert_eq!(HandoffState::decode(&state.encode()), Some(state));
    }
}

#[test]
fn a_family_shares_its_residence_and_pinned_keys_stay() {
    let state = growing(1, at("b"), Some("c"));
    for (name, residence) in [
        (leaving("a"), Residence::Moved),
        (leaving("b"), Residence::Sealed),
        (leaving("c"), Residence::Leaves),
        (staying("a"), Residence::Stays),
        (staying("b"), Residence::Stays),
    ] {
        assert_eq!(family(name.as_bytes()).map(|key| state.residence(3, &key)), [residence; 4]);
    }
    let copy = Key {
        bucket: RESERVED_BUCKET,
        ..key("copy/3/record")
    };
    let local = Key {
        bucket: LOCAL_BUCKET,
        ..key("handoff")
    };
    // No placement assigns anything to set 9.
    assert_eq!(
        [handoff_key(9), copy, local].map(|key| state.residence(9, &key)),
        [Residence::Stays; 3]
    );
    assert_eq!(state.residence(9, &key("copy/3/record")), Residence::Moved);
}

#[test]
fn a_growth_that_interrupts_a_decommission_takes_families_from_both_sets() {
    let placements = Placements {
        epoch: 6,
        moves: vec![
            Move {
                epoch: 4,
                from: placement(&[2, 3]),
            },
            Move {
                epoch: 6,
                from: placement(&[3]),
            },
        ],
        last: placement(&[3, 4]),
    };
    let roles = |index| [2, 3, 4].map(|set| (placements.is_source(index, set), placements.is_target(index, set)));
    assert_eq!(roles(0), [(true, false), (false, true), (false, false)]);
    assert_eq!(roles(1), [(true, false), (true, false), (false, true)]);
    assert_eq!(placements.series(), 4);
    // Families that begin in set 2 and end in `set`.
    let of_set_2 = |prefix: &str, set| {
        let mut keys = names(prefix, set).map(|name| key(&name));
        keys.find(|key| placements.reassigns(0, key) == Some(3)).expect("a name")
    };
    let state = |decommission| HandoffState {
        placements: placements.clone(),
        positions: vec![decommission, at("c")],
        ..HandoffState::default()
    };
    let (second, third) = (state(at("b")), state(Position::START));
    for (key, in_second, in_third) in [
        (of_set_2("a", 3), Residence::Moved, Residence::Stays),
        (of_set_2("b", 3), Residence::Leaves, Residence::Stays),
        (of_set_2("b", 4), Residence::Moved, Residence::Moved),
        (of_set_2("c", 4), Residence::Leaves, Residence::Leaves),
    ] {
        assert_eq!(
            (second.residence(2, &key), third.residence(3, &key)),
            (in_second, in_third),
            "{key:?}"
        );
    }
}

#[test]
fn malformed_states_are_rejected() {
    let valid = growing(1, at("b"), Some("c"));
    assert_eq!(HandoffState::decode(&[&valid.encode()[..], &[0]].concat()), None);
    let changes: [fn(&mut HandoffState); 5] = [
        |state| state.positions[0] = at("a\0b"),
        |state| state.seal = Some(Seal { index: 1, end: at("c") }),
        |state| state.placements.moves = vec![state.placements.moves[0].clone(); 5],
        |state| state.placements.last = placement(&[4, 3]),
        |state| state.placements.last = Placement((1..700).map(|set| (set, set)).collect()),
    ];
    for change in changes {
        let mut state = valid.clone();
        change(&mut state);
        assert_eq!(HandoffState::decode(&state.encode()), None);
    }
}
