//! A write-off during a move loses only the keys of the lost set, the move can always finish, and every rule for that is needed.

use openlake_model::lost_set::{Bug, Scenario, explore};

const fn scenario(last: [usize; 2], lost: usize, sources: [&'static [usize]; 2]) -> Scenario {
    Scenario {
        last,
        lost,
        sources,
        diverging: None,
        writes: 1,
        bug: Bug::None,
    }
}

const LOST_SOURCE: Scenario = scenario([1, 1], 0, [&[0, 2], &[2]]);
/// The key was to stay in the lost set, and falls to another source.
const LOST_RESIDENCE: Scenario = scenario([0, 2], 0, [&[0, 2], &[2]]);
const LOST_ONLY_TARGET: Scenario = scenario([1, 0], 1, [&[0], &[]]);
const BACK_TO_SOURCE: Scenario = scenario([1, 0], 1, [&[0], &[0]]);
const ON_TO_OTHER_TARGET: Scenario = scenario([1, 2], 1, [&[0], &[0]]);
const LOST_BYSTANDER: Scenario = scenario([1, 1], 2, [&[0], &[0]]);
const ALL: [Scenario; 6] = [
    LOST_SOURCE,
    LOST_RESIDENCE,
    LOST_ONLY_TARGET,
    BACK_TO_SOURCE,
    ON_TO_OTHER_TARGET,
    LOST_BYSTANDER,
];

fn diverging(scenario: Scenario, set: usize) -> Scenario {
    let diverging = Some(set);
    Scenario { diverging, ..scenario }
}

fn assert_correct(scenario: Scenario) {
    let report = explore(scenario).unwrap_or_else(|why| panic!("{why}: {scenario:?}"));
    println!("{scenario:?}: {} states", report.states);
    let is_copied_from_lost_set = scenario.lost == 0 && scenario.last[0] != 0;
    assert_eq!(report.revives_copy, is_copied_from_lost_set, "{scenario:?}");
}

#[test]
fn only_the_keys_of_the_lost_set_are_affected() {
    ALL.into_iter().for_each(assert_correct);
    assert_correct(diverging(LOST_ONLY_TARGET, 0));
}

#[test]
fn each_rule_of_the_write_off_is_needed() {
    let wrong_read = "a read returns the wrong value";
    for (bug, scenario, why) in [
        (Bug::ForgetsLostSource, LOST_SOURCE, wrong_read),
        (Bug::AwaitsLostCursor, LOST_SOURCE, "the key has no home"),
        (Bug::CursorsRestart, LOST_BYSTANDER, wrong_read),
        (Bug::InheritsBeforePurge, BACK_TO_SOURCE, wrong_read),
        (Bug::PurgeOfQuorum, diverging(BACK_TO_SOURCE, 0), wrong_read),
        (Bug::HandoffNeedsNoPurge, BACK_TO_SOURCE, wrong_read),
        (Bug::WritesOffEarly, LOST_RESIDENCE, wrong_read),
        (Bug::EndsBeforeEntering, LOST_ONLY_TARGET, "the move cannot finish"),
        (Bug::ServesBothLayouts, LOST_SOURCE, wrong_read),
        (Bug::DropsUnprovenCopies, LOST_SOURCE, wrong_read),
    ] {
        assert_eq!(explore(Scenario { bug, ..scenario }).err(), Some(why), "{bug:?}");
    }
}

#[test]
#[ignore = "explores over a million states"]
fn longer_histories_affect_only_the_keys_of_the_lost_set() {
    for scenario in ALL {
        (0..3).for_each(|set| assert_correct(diverging(Scenario { writes: 2, ..scenario }, set)));
    }
}
