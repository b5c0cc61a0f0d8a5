//! A key that is revoked during an outage is refused until it is activated again, and every rule of that is needed.

use openlake_model::revocation::{Bug, Rival, explore};

#[test]
fn a_revoked_key_is_refused_until_it_is_activated() {
    assert_eq!(explore(Bug::None, Rival::PolicyChange), Ok(370_099));
    assert_eq!(explore(Bug::None, Rival::Deletion), Ok(516_002));
}

#[test]
fn each_rule_of_the_revocation_is_needed() {
    let (served, refused, lost) = ("a drive serves a revoked key", "an activated key is refused", "a change is lost");
    for (bug, violation) in [
        (Bug::StartsWithoutIntents, served),
        (Bug::DrivesServe, served),
        (Bug::CoordinatorsServe, "the control plane serves a revoked key"),
        (Bug::AnnouncesOnce, served),
        (Bug::RevisionUnblocks, served),
        (Bug::SkipsChange, served),
        (Bug::NoToken, refused),
        (Bug::KeepsId, refused),
        (Bug::NoCopy, lost),
        (Bug::UnconditionalSwap, lost),
        (Bug::WriterIgnoresSwap, lost),
        (Bug::ForgetsId, served),
        (Bug::ActivatesEarly, refused),
    ] {
        assert_eq!(explore(bug, Rival::PolicyChange), Err(violation), "{bug:?}");
    }
    assert_eq!(explore(Bug::NoSecondRead, Rival::Deletion), Err(served));
}
