//! A wrong remote costs a linked bucket no upload and no last readable copy, and every rule for that is needed.

use openlake_model::link_decision::compare::Comparison;
use openlake_model::link_decision::table::{Case, Contents, Guard, Origin, Purpose};
use openlake_model::linked_trust::{Bug, explore};

#[test]
fn a_bucket_survives_a_wrong_remote() {
    assert_eq!(explore(2, Bug::None), Ok(528_410));
}

#[test]
fn each_rule_for_a_wrong_remote_is_needed() {
    for (bug, violation) in [
        (Bug::FollowsLoss, "an import dropped an upload"),
        (Bug::TrustsStamp, "a change at the remote was neither imported nor reported"),
        (Bug::UndoesRestore, "a restored object was overwritten"),
        (Bug::EvictsUnread, "the last readable copy was evicted"),
        (Bug::UploadsBlindly, "a newer object was overwritten"),
        (Bug::GuardsFetched, "a hold has kept a fetched copy"),
        (Bug::FollowsEmptyRemote, "a copy was dropped for an empty remote"),
        (Bug::RepairsOverNewer, "a repair replaced a newer object"),
    ] {
        assert_eq!(explore(2, bug), Err(violation), "{bug:?}");
    }
}

#[test]
fn the_manual_shows_the_table_that_decides() {
    use Purpose::{Evict, ExpireLocally, ExpireRemotely, FirstUpload, ForcedRepair, Import, Read, Repair, Verify};
    let page = include_str!("../../../docs/internals/linked-buckets.md");
    let purposes = [
        Import,
        Read,
        Verify,
        Repair,
        ForcedRepair,
        Evict,
        ExpireLocally,
        ExpireRemotely,
        FirstUpload,
    ];
    let heading = purposes.map(|purpose| format!("`{purpose:?}`")).join(" | ");
    assert!(page.contains(&format!("| Comparison | {heading} |\n")));
    for comparison in Comparison::ALL {
        let case = |purpose, origin| Case {
            origin,
            has_data: true,
            uploads: true,
            imports: purpose != ExpireLocally,
            guard: Guard::Uploads,
            contents: Contents::Objects,
        };
        let cell = |purpose| match [Origin::Uploaded, Origin::Fetched].map(|origin| case(purpose, origin).action(purpose, comparison)) {
            [guarded, other] if guarded == other => format!("{guarded:?}"),
            [guarded, other] => format!("{guarded:?} / {other:?}"),
        };
        let name = match comparison {
            Comparison::Expired { is_confirmed: true } => "`Expired`, confirmed".to_owned(),
            Comparison::Expired { is_confirmed: false } => "`Expired`, unconfirmed".to_owned(),
            other => format!("`{other:?}`"),
        };
        let row = format!("| {name} | {} |\n", purposes.map(cell).join(" | "));
        assert!(page.contains(&row), "the page lacks {row}");
    }
}
