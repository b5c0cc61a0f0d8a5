//! A client cannot make a direct write commit shards that disagree, and every rule of it is needed.

use openlake_model::direct_write::{Bug, explore};

#[test]
fn committed_shards_belong_to_the_signed_data() {
    assert_eq!(explore(Bug::None), Ok(37_859));
}

#[test]
fn each_rule_of_a_direct_write_is_needed() {
    let wrong = "a committed shard is wrong";
    for (bug, violation) in [
        (Bug::ParityTrusted, wrong),
        (Bug::DataTrusted, wrong),
        (Bug::QuorumOfDigests, wrong),
        (Bug::BlockRewritten, wrong),
        (Bug::ReportsUnstaged, "a reported shard is missing"),
        (Bug::NoIntake, wrong),
        (Bug::OpensAgain, wrong),
    ] {
        assert_eq!(explore(bug), Err(violation), "{bug:?}");
    }
}
