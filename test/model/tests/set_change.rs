//! Related keys stay linearizable while they move between erasure sets, and every rule of the move is needed.

use openlake_model::set_change::Change::{Interrupted, Move, Return};
use openlake_model::set_change::{Budget, Bug, Change, Scenario, explore};

/// One letter for each event that may happen.
fn scenario(change: Change, events: &str, bug: Bug) -> Scenario {
    let count = |letter: char| events.matches(letter).count() as u8;
    let budget = Budget {
        writes: count('w'),
        interrupted_writes: count('i'),
        copies: count('c'),
        takeovers: count('t'),
        collections: count('g'),
        blank_drives: count('b'),
        lists: count('l'),
        sweeps: count('s'),
    };
    Scenario {
        change,
        budget,
        drives_diverge: events.contains('d'),
        bug,
    }
}

fn assert_correct(scenarios: &[(Change, &str)]) {
    for (change, events) in scenarios {
        let report = explore(scenario(*change, events, Bug::None));
        println!("{change:?} {events}: {} states", report.states);
        assert_eq!((report.violation, report.finishes), (None, true), "{change:?} {events}");
    }
}

const MUTATIONS: [(Bug, Change, &str); 18] = [
    (Bug::SealOfOneDrive, Move, "dw"),
    (Bug::SealAdmitsReads, Move, "w"),
    (Bug::HandoffWithoutCondition, Move, "wt"),
    (Bug::RelativesStay, Move, ""),
    (Bug::TombstonesStay, Move, "wc"),
    (Bug::SourceCollects, Move, "wcg"),
    (Bug::ReadBeforePrepare, Move, "wc"),
    (Bug::BeginsEarly, Interrupted, ""),
    (Bug::MovesForeignCopies, Interrupted, "wc"),
    (Bug::BlankServes, Move, "dwb"),
    (Bug::BlankTrustsMessage, Move, "dwb"),
    (Bug::AnyEpoch, Return, ""),
    (Bug::ReturnBeforePurge, Return, "wg"),
    (Bug::PurgesSealed, Move, ""),
    (Bug::ListKeepsPage, Move, "l"),
    (Bug::ListUnfiltered, Move, "wcl"),
    (Bug::SweepUnfiltered, Move, "s"),
    (Bug::SweepFollows, Move, "s"),
];

#[test]
fn a_moving_family_stays_linearizable() {
    let mut scenarios = MUTATIONS.map(|(_, change, events)| (change, events)).to_vec();
    scenarios.extend([
        (Move, "wic"),
        (Move, "wct"),
        (Move, "dl"),
        (Move, "ds"),
        (Return, "l"),
        (Interrupted, "w"),
    ]);
    // The longer histories include this one.
    scenarios.retain(|scenario| *scenario != (Interrupted, "wc"));
    scenarios.sort_by_key(|(change, events)| (*change as u8, *events));
    scenarios.dedup();
    assert_correct(&scenarios);
}

#[test]
fn each_rule_of_the_move_is_needed() {
    let is_missed = |(bug, change, events): &(Bug, Change, &str)| explore(scenario(*change, events, *bug)).violation.is_none();
    assert_eq!(MUTATIONS.into_iter().filter(is_missed).collect::<Vec<_>>(), []);
}

#[test]
#[ignore = "explores over a million states"]
fn longer_histories_of_a_moving_family_are_linearizable() {
    assert_correct(&[
        (Move, "wwccg"),
        (Move, "dwcs"),
        (Move, "dwtb"),
        (Move, "dwcg"),
        (Return, "wcg"),
        (Return, "wl"),
        (Return, "s"),
        (Return, "dwg"),
        (Interrupted, "s"),
        (Interrupted, "l"),
        (Interrupted, "wcg"),
        (Interrupted, "d"),
    ]);
}
