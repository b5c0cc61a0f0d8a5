//! A replaced machine causes no stale read, every fencing rule is needed, and two lost members heal only if both are replaced.

use openlake_model::fencing::{Bug, Set, heals};

const FOUR: Set = Set {
    slots: 4,
    data: 2,
    replaced: 1,
    down: 0,
    powered_off: 0,
    bug: Bug::None,
};
const TWO_LOST: Set = Set { replaced: 2, ..FOUR };
const STALE: Result<bool, &str> = Err("a read misses an acknowledged write");

#[test]
fn a_previous_machine_that_keeps_running_causes_no_stale_read() {
    for (slots, data) in [(3, 2), (3, 1), (4, 2)] {
        assert_eq!(heals(Set { slots, data, ..FOUR }), Ok(true), "{data} of {slots}");
    }
}

#[test]
fn each_rule_of_fencing_is_needed() {
    for bug in [
        Bug::LowersIncarnation,
        Bug::TalksToReplaced,
        Bug::ServesStalePeers,
        Bug::ListensBeforeEnforcing,
        Bug::KeepsResponses,
        Bug::FewConfirmations,
        Bug::ConfirmsUnconfigured,
        Bug::ConfirmsUnenforced,
    ] {
        assert_eq!(heals(Set { bug, ..FOUR }), STALE, "{bug:?}");
    }
}

#[test]
fn a_new_machine_waits_for_a_second_lost_member() {
    assert_eq!(heals(Set { down: 1, ..FOUR }), Ok(false));
}

#[test]
fn new_machines_may_confirm_each_other_only_if_a_previous_one_is_powered_off() {
    assert_eq!(heals(TWO_LOST), STALE);
    for powered_off in [0b10, 0b11] {
        assert_eq!(heals(Set { powered_off, ..TWO_LOST }), Ok(true), "{powered_off:b}");
    }
}

#[test]
fn a_machine_that_is_a_read_quorum_by_itself_must_be_powered_off() {
    let mirror = Set { slots: 2, data: 1, ..FOUR };
    assert_eq!(heals(mirror), STALE);
    assert_eq!(heals(Set { powered_off: 1, ..mirror }), Ok(true));
}
