//! The rule for deleted buckets (protocol.md, "Buckets") on whole nodes: a write that comes late does not succeed in a bucket that is gone,
//! also if nodes that knew of the deletion have started again since.

use bytes::Bytes;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_io::SimOptions;
use openlake_object::{Condition, PutTarget, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

/// W = 2.
const SHAPE: Shape = Shape {
    data: 2,
    parity: 1,
    nodes: 3,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(60);

/// Node 1 does not hear that nodes 0 and 2 delete a bucket. Node 0 starts again, then node 1 writes to that bucket.
fn late_write(mutation: Option<Mutation>) -> Result<(), StoreError> {
    switch_on(mutation);
    let mut cluster = Cluster::new(3, (SHAPE, 1), SimOptions::default(), History::default());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let late = cluster.serving(1).expect("node 1 serves");
    let (runtime, store) = (late.runtime.clone(), late.store.clone());
    let bucket = cluster.run_on(&runtime, LIMIT, async move { store.catalog.create_bucket("b").await });
    let bucket = bucket.expect("an end").expect("a bucket");
    let connect = |cluster: &mut Cluster, connected| {
        for other in [0, 2] {
            cluster.set_connected(1, other, connected);
            cluster.set_connected(other, 1, connected);
        }
    };
    connect(&mut cluster, false);
    // The others give up their links to it, so nothing is left on them for later.
    cluster.run_for(Duration::from_secs(60));
    let first = cluster.serving(0).expect("node 0 serves");
    let runtime = first.runtime.clone();
    let deleted = cluster.run_on(&runtime, LIMIT, async move { first.store.catalog.delete_bucket("b").await });
    assert_eq!(deleted, Some(Ok(true)));
    cluster.kill(0);
    cluster.start(0);
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    connect(&mut cluster, true);
    cluster.run_for(Duration::from_secs(20));
    let runtime = late.runtime.clone();
    let written = cluster.run_on(&runtime, LIMIT, async move {
        let target = PutTarget {
            bucket,
            key: Bytes::from_static(b"key"),
            condition: Condition::None,
        };
        late.store.put(target, &mut ValueBody::new(1, 100, 100)).await
    });
    switch_on(None);
    written.expect("an end").map(drop)
}

#[test]
fn a_late_write_does_not_succeed_in_a_deleted_bucket() {
    // Node 1 itself may have taken it.
    let written = late_write(None);
    assert!(
        matches!(written, Err(StoreError::NoSuchBucket | StoreError::Unknown(_))),
        "{written:?}"
    );
}

#[test]
fn a_node_that_forgets_deleted_buckets_is_found() {
    assert_eq!(late_write(Some(Mutation::DeletedForgotten)), Ok(()));
}
