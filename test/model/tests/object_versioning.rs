//! Concurrent writes, deletes and listings of versions are linearizable despite crashes, and every versioning rule is needed.

use openlake_model::object_versioning::{Bug, Request, UPLOADED, explore};

const WRITE: Request = Request::Write;
const COMPLETE: Request = Request::Complete;
const COMPLETED: Request = Request::Remove(UPLOADED);
const LIST: Request = Request::List;
const NEWEST: Request = Request::Remove(1);
const OLDER: Request = Request::Remove(0);

#[test]
fn every_moment_has_an_explanation() {
    for (requests, tries) in [
        (vec![WRITE, WRITE, LIST], 2),
        (vec![NEWEST, OLDER, LIST], 2),
        (vec![WRITE, Request::Remove(2), WRITE], 2),
        (vec![WRITE, NEWEST, WRITE], 0),
        (vec![WRITE, NEWEST, OLDER], 1),
        (vec![NEWEST, NEWEST, WRITE], 1),
        (vec![WRITE, NEWEST, LIST, WRITE], 0),
        (vec![COMPLETE, COMPLETE, WRITE], 1),
        (vec![COMPLETE, COMPLETE, COMPLETED], 2),
        (vec![COMPLETE, COMPLETE, WRITE, COMPLETED], 0),
    ] {
        let (states, wrong) = explore(&requests, tries, Bug::None);
        println!("{requests:?}: {states} states");
        assert_eq!(wrong, None, "{requests:?}");
    }
}

#[test]
fn each_rule_about_versions_is_needed() {
    for (bug, requests) in [
        (Bug::RemovalOnRead, vec![NEWEST, OLDER]),
        (Bug::NoTouch, vec![NEWEST, OLDER]),
        (Bug::PreservedUnchecked, vec![WRITE, NEWEST, WRITE]),
        (Bug::NoNote, vec![WRITE, NEWEST, LIST, WRITE]),
        (Bug::NoteLost, vec![NEWEST, LIST, OLDER, WRITE]),
        (Bug::UploadUnmarked, vec![COMPLETE, COMPLETED, COMPLETE]),
        (Bug::RecordReadFirst, vec![COMPLETE, COMPLETED, WRITE, COMPLETE]),
    ] {
        let (states, wrong) = explore(&requests, 1, bug);
        println!("{bug:?}: {states} states");
        assert!(wrong.is_some(), "{bug:?}");
    }
}
