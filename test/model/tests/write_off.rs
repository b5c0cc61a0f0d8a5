//! A write-off restores a record as it was last acknowledged, and every rule of it is needed.

use openlake_model::write_off::{Bug, explore};

#[test]
fn a_record_survives_the_write_off_of_its_home_set() {
    assert_eq!(explore(Bug::None), Ok(35_560));
}

#[test]
fn each_rule_of_the_write_off_is_needed() {
    let (missing, back, wrong) = ("a record is missing", "a deleted record is back", "a complete copy is wrong");
    for (bug, violation) in [
        (Bug::AdjacentEpoch, back),
        (Bug::JoinsEarly, missing),
        (Bug::FirstCopy, back),
        (Bug::MarksEarly, missing),
        (Bug::NoMarkCheck, back),
        (Bug::ChecksBeforePrepare, back),
        (Bug::SameCopyKeys, wrong),
        (Bug::ReconcilesEarly, wrong),
    ] {
        assert_eq!(explore(bug), Err(violation), "{bug:?}");
    }
}
