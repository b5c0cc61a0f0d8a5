//! A linked bucket drops the last copy of a guarded object only with consent, and every rule for that is needed.

use openlake_model::linked_consent::{Bug, explore};

#[test]
fn no_last_copy_is_dropped_without_consent() {
    assert_eq!(explore(Bug::None), Ok(103_841));
}

#[test]
fn each_rule_for_consent_is_needed() {
    let unasked = "a last copy was dropped without consent";
    let left_out = "the repair of an empty remote has left out a copy";
    for bug in [
        Bug::FollowsSingleLoss,
        Bug::InheritsExpiration,
        Bug::TrustsStoredExpiration,
        Bug::ManifestConfirms,
        Bug::ForceConfirms,
        Bug::AllIsLenient,
        Bug::TrustsNewEndpoint,
    ] {
        assert_eq!(explore(bug), Err(unasked), "{bug:?}");
    }
    assert_eq!(
        explore(Bug::GuardsVerifiedCopies),
        Err("a verified copy does not follow the remote")
    );
    assert_eq!(explore(Bug::RepairIgnoresEmptyRemote), Err(left_out));
}
