//! A drive that has caught up lacks no committed version, and every rule of that is needed.

use openlake_model::catch_up::{Bug, explore};

#[test]
fn a_missed_version_is_found_without_its_hint() {
    assert_eq!(explore(Bug::None), Ok(78_469));
}

#[test]
fn each_rule_of_catching_up_is_needed() {
    for bug in [
        Bug::TrustsHints,
        Bug::TooFewLogs,
        Bug::VouchesEarly,
        Bug::StoresQueued,
        Bug::StoresGap,
    ] {
        assert!(explore(bug).is_err(), "{bug:?}");
    }
}
