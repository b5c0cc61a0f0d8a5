//! A job that rotates checkpoints in a linked bucket always leaves a complete one at the remote, and every rule of the order is needed.

use openlake_model::linked_order::Removal::{MarkerFirst, ShardFirst, ShardOnly};
use openlake_model::linked_order::{Bug, Removal, Scenario, explore};

fn rotation(removal: Removal, flushes: bool) -> Scenario {
    Scenario {
        checkpoints: 3,
        removal,
        flushes,
    }
}

#[test]
fn a_rotation_always_leaves_a_complete_checkpoint() {
    let states = |flushes| [MarkerFirst, ShardFirst, ShardOnly].map(|removal| explore(rotation(removal, flushes), Bug::None));
    assert_eq!(states(true), [2_009, 2_038, 830].map(Ok));
    assert_eq!(states(false), [35_063, 36_939, 8_924].map(Ok));
}

#[test]
#[ignore = "explores 2 million states"]
fn a_rotation_of_four_checkpoints_does_too() {
    let longer = |removal| Scenario {
        checkpoints: 4,
        ..rotation(removal, false)
    };
    let states = [MarkerFirst, ShardFirst, ShardOnly].map(|removal| explore(longer(removal), Bug::None));
    assert_eq!(states, [826_815, 919_112, 139_540].map(Ok));
}

#[test]
fn each_rule_of_the_order_is_needed() {
    let (none, partial) = ("no checkpoint is complete", "the newest marker lacks its shard");
    for (bug, removal, violation) in [
        (Bug::LateDeletes, MarkerFirst, none),
        (Bug::EarlyMarkers, MarkerFirst, none),
        (Bug::LateMarkers, MarkerFirst, partial),
        (Bug::TwoListings, MarkerFirst, partial),
        (Bug::MarkersWithShards, MarkerFirst, partial),
        (Bug::DeletesWithMarkers, MarkerFirst, none),
        (Bug::IgnoresFailedShard, MarkerFirst, partial),
        (Bug::IgnoresVanishedShard, MarkerFirst, partial),
        (Bug::CleansVanishedShard, ShardFirst, partial),
        (Bug::IgnoresNewShardTombstone, MarkerFirst, partial),
        (Bug::DamagedMarkerEarly, ShardFirst, partial),
        (Bug::DamagedMarkerWaits, ShardOnly, "the remote never catches up"),
        (Bug::IgnoresVanishedMarker, MarkerFirst, none),
        (Bug::IgnoresNewMarkerTombstone, MarkerFirst, none),
        (Bug::DeletesAfterFailure, MarkerFirst, none),
    ] {
        assert_eq!(explore(rotation(removal, false), bug), Err(violation), "{bug:?}");
    }
}
