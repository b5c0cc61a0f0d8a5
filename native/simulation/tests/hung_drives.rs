//! A drive that hangs while its node serves: it is named, it costs each request little, and the node's other drive works on.

use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::DriveState;
use openlake_io::SimOptions;
use openlake_object::{Condition, PutTarget};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

/// Two drives on every node, one of each set.
const TWICE_FOUR: Shape = Shape {
    data: 2,
    parity: 2,
    nodes: 4,
    sets: 2,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(600);
const ROUNDS: u64 = 120;
const WRITERS: u64 = 2;
/// Not all in one record, so that bytes are staged.
const SIZE_BYTES: u64 = 200_000;
const NODE: usize = 1;
const HUNG: usize = 1;
/// For the requests that find out, and to hear of it.
const KNOWN_AFTER: Duration = Duration::from_secs(5);

#[test]
fn a_drive_that_hangs_costs_little_and_its_neighbour_works_on() {
    let history = History::default();
    let mut cluster = Cluster::new(5, (TWICE_FOUR, 1), SimOptions::default(), history.clone());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let serving = cluster.serving(0).expect("node 0 serves");
    let (store, runtime) = (serving.store, serving.runtime.clone());
    let creating = store.clone();
    let bucket = cluster.run_on(&runtime, LIMIT, async move {
        creating.catalog.create_bucket("b").await.expect("a bucket")
    });
    let bucket = bucket.expect("in time");

    cluster.set_drive_hangs(NODE, HUNG, true);
    let clock = runtime.clone();
    let slowest = cluster.run_on(&runtime, LIMIT, async move {
        let (began, mut slowest) = (clock.now(), Duration::ZERO);
        for round in 0..ROUNDS {
            let start = clock.now();
            let writes = (0..WRITERS).map(|writer| {
                let (store, number) = (store.clone(), round * WRITERS + writer);
                async move {
                    let target = PutTarget {
                        bucket,
                        key: Bytes::from(format!("key-{number:04}")),
                        condition: Condition::None,
                    };
                    let mut body = ValueBody::new(number, SIZE_BYTES, 65_536);
                    store.put(target, &mut body).await.expect("an object is stored");
                }
            });
            join_all(writes).await;
            clock.sleep(Duration::from_millis(25)).await;
            if start.since(began) > KNOWN_AFTER {
                slowest = slowest.max(clock.now().since(start));
            }
        }
        slowest
    });
    let slowest = slowest.expect("all are written in time");
    assert!(slowest < Duration::from_millis(300), "the slowest round took {slowest:?}");
    let drives = cluster.serving(NODE).expect("the node serves").drives;
    let state = drives[HUNG].status().state;
    assert!(
        matches!(&state, DriveState::Suspect(concern) if concern.to_string().contains("not responded")),
        "{state:?}"
    );
    assert_eq!(drives[0].status().state, DriveState::Healthy);
    // Half of the objects lie in its set, and it has a shard of nearly all of them.
    let held = drives[0].status().keys;
    assert!(held > ROUNDS * WRITERS * 2 / 5, "{held} keys");

    cluster.set_drive_hangs(NODE, HUNG, false);
    cluster.run_for(Duration::from_secs(60));
    assert_eq!(drives[HUNG].status().state, DriveState::Healthy);
    assert!(cluster.is_filled(NODE));
    assert_eq!(history.problems(), Vec::<String>::new());
}
