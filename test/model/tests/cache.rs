//! A cache bucket never serves a stale value, and every rule of it is needed.

use openlake_model::cache::Kind::{Create, Get, Put, Swap};
use openlake_model::cache::{Bug, Kind, Scenario, explore};

/// One restart and one reopening, without a move.
const fn faults(clients: &'static [&'static [Kind]]) -> Scenario<'static> {
    Scenario {
        clients,
        restarts: 1,
        reopenings: 1,
        moves: 0,
    }
}

const OVERWRITES: Scenario = faults(&[&[Put], &[Get, Put, Get]]);
const LATE_READER: Scenario = faults(&[&[Put, Put], &[Get, Get]]);
const SWAPS: Scenario = faults(&[&[Swap], &[Swap], &[Get]]);
const LOCKS: Scenario = faults(&[&[Create, Get], &[Swap, Create]]);
const MOVE: Scenario = Scenario {
    clients: &[&[Put], &[Swap, Get]],
    restarts: 0,
    reopenings: 0,
    moves: 1,
};
const RETURN: Scenario = Scenario {
    clients: &[&[Put, Get, Get]],
    moves: 2,
    ..MOVE
};

#[test]
fn restarts_closes_and_moves_keep_the_promise() {
    let states = [OVERWRITES, LATE_READER, SWAPS, LOCKS, MOVE, RETURN].map(|scenario| explore(scenario, Bug::None));
    assert_eq!(states, [132_012, 257_502, 91_318, 402_501, 519_930, 87_180].map(Ok));
}

#[test]
#[ignore = "explores 12 million states"]
fn moves_keep_the_promise_under_faults() {
    let moving = Scenario {
        moves: 1,
        ..faults(MOVE.clients)
    };
    let returning = Scenario {
        clients: &[&[Put], &[Get, Get]],
        reopenings: 1,
        ..RETURN
    };
    let states = [moving, returning].map(|scenario| explore(scenario, Bug::None));
    assert_eq!(states, [7_092_699, 5_297_934].map(Ok));
}

#[test]
fn each_rule_of_cache_buckets_is_needed() {
    for (bug, scenario) in [
        (Bug::RecordKept, OVERWRITES),
        (Bug::HomeUnconfirmed, MOVE),
        (Bug::EpochRaised, MOVE),
        (Bug::KeepsGeneration, OVERWRITES),
        (Bug::IgnoresBase, SWAPS),
        (Bug::Resends, OVERWRITES),
        (Bug::DeclineKeeps, OVERWRITES),
        (Bug::NotClosed, OVERWRITES),
        (Bug::LostSwapSucceeds, SWAPS),
        (Bug::LostSwapFails, SWAPS),
        (Bug::AnyRedirectEvicts, MOVE),
        (Bug::ReopensSame, OVERWRITES),
        (Bug::NotPurged, RETURN),
    ] {
        assert_eq!(explore(scenario, bug), Err("not linearizable"), "{bug:?}");
    }
}
