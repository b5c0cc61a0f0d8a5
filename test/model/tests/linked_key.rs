//! A key of a linked bucket loses no write and never goes back, and every rule of it is needed.

use openlake_model::linked_key::{Bug, Scenario, explore};

const TAKEOVER: Scenario = Scenario {
    changes: 2,
    outside_changes: 0,
    takeovers: 1,
};
const ONE_LEADER: Scenario = Scenario { takeovers: 0, ..TAKEOVER };
const THREE_CHANGES: Scenario = Scenario { changes: 3, ..ONE_LEADER };
const OUTSIDE_WRITER: Scenario = Scenario {
    outside_changes: 1,
    ..ONE_LEADER
};

#[test]
fn a_key_survives_late_requests_takeovers_and_outside_writers() {
    let states = [TAKEOVER, THREE_CHANGES, OUTSIDE_WRITER].map(|scenario| explore(scenario, Bug::None));
    assert_eq!(states, [479_734, 46_856, 92_309].map(Ok));
}

#[test]
fn each_rule_for_a_linked_key_is_needed() {
    let (older, back, lost, early) = (
        "the remote went back",
        "a deleted key is back",
        "a write is lost",
        "a flush ended early",
    );
    for (bug, scenario, violation) in [
        (Bug::DeleteNeedsRecord, ONE_LEADER, back),
        (Bug::StaleDelete, ONE_LEADER, older),
        (Bug::SkipsVanished, ONE_LEADER, early),
        (Bug::NotLogged, TAKEOVER, older),
        (Bug::LogUnconditional, TAKEOVER, older),
        (Bug::NoDoubt, ONE_LEADER, older),
        (Bug::SuccessEndsDoubt, ONE_LEADER, older),
        (Bug::TakeoverForgets, TAKEOVER, older),
        (Bug::NoDeadline, TAKEOVER, older),
        (Bug::MarksAnyVersion, ONE_LEADER, back),
        (Bug::WithheldIsComplete, ONE_LEADER, early),
        (Bug::FlushJoinsRound, ONE_LEADER, early),
        (Bug::AsksFirst, ONE_LEADER, back),
        (Bug::ImportsOverPending, ONE_LEADER, back),
        (Bug::TombstoneIsAbsent, ONE_LEADER, back),
        (Bug::SlowImport, ONE_LEADER, back),
        (Bug::FetchUnconditional, ONE_LEADER, back),
        (Bug::EvictsPending, ONE_LEADER, lost),
        (Bug::EvictionUnconditional, ONE_LEADER, back),
        (Bug::CollectsPending, ONE_LEADER, back),
    ] {
        assert_eq!(explore(scenario, bug), Err(violation), "{bug:?}");
    }
}
