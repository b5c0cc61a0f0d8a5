//! Reads of many small objects at once: they return what single reads would, or leave the key to one.

use bytes::Bytes;
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition, PutTarget, Store};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::Serving;
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content, value_of};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(120);
/// Replicated, with an empty shard or not, the largest that is read this way, and two that are not.
const SIZES: [u64; 8] = [1, 100, 289, 4096, 5001, 16 << 10, (16 << 10) + 1, 300_000];
const SMALL: usize = 6;

fn name(key: usize) -> Bytes {
    format!("key-{key}").into()
}

fn target(bucket: BucketView, key: usize) -> PutTarget {
    let (key, condition) = (name(key), Condition::None);
    PutTarget { bucket, key, condition }
}

fn start(seed: u64, shape: Shape) -> (Cluster, BucketView) {
    let mut cluster = Cluster::new(seed, (shape, 1), SimOptions::default(), History::default());
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let Serving { runtime, store, .. } = cluster.serving(0).expect("node 0 serves");
    let bucket = cluster.run_on(&runtime, LIMIT, async move {
        let bucket = store.catalog.create_bucket("b").await.expect("a bucket");
        for (key, size) in SIZES.into_iter().enumerate() {
            store
                .put(target(bucket, key), &mut ValueBody::new(1, size, size))
                .await
                .expect("an object");
        }
        bucket
    });
    cluster.run_for(Duration::from_secs(1));
    (cluster, bucket.expect("the objects are written in time"))
}

/// The value of each key that was read, after its bytes were verified. One more key does not exist.
async fn read_all(store: Store, bucket: BucketView) -> Vec<Option<u64>> {
    let names: Vec<Bytes> = (0..=SIZES.len()).map(name).collect();
    let objects = store.get_small(bucket, &names).await.into_iter();
    let verified = objects.enumerate().map(|(key, object)| {
        let object = object?;
        let value = value_of(&object.info.metadata).expect("a value");
        assert!(object.pieces.concat() == content(value, 0, SIZES[key] as usize), "key {key}");
        Some(value)
    });
    verified.collect()
}

fn read_at(cluster: &mut Cluster, node: usize, bucket: BucketView) -> Vec<Option<u64>> {
    let Serving { runtime, store, .. } = cluster.serving(node).expect("the node serves");
    cluster.run_on(&runtime, LIMIT, read_all(store, bucket)).expect("the read ends")
}

#[test]
fn every_node_reads_the_small_objects_of_all_sets_and_leaves_the_rest() {
    for shape in [
        Shape {
            sets: 2,
            ..Shape::one_set(2, 2)
        },
        Shape::one_set(3, 1),
        Shape::one_set(1, 2),
    ] {
        let (mut cluster, bucket) = start(1, shape);
        let Serving { runtime, store, .. } = cluster.serving(0).expect("node 0 serves");
        cluster.run_on(
            &runtime,
            LIMIT,
            async move { store.delete(target(bucket, 1)).await.expect("deleted") },
        );
        let expected: Vec<Option<u64>> = (0..=SIZES.len()).map(|key| (key < SMALL && key != 1).then_some(1)).collect();
        for node in 0..cluster.nodes() {
            assert_eq!(read_at(&mut cluster, node, bucket), expected, "node {node}");
        }
    }
}

#[test]
fn no_read_returns_less_than_was_acknowledged_or_read_before() {
    for seed in 0..4 {
        let (mut cluster, bucket) = start(seed, Shape::one_set(2, 2));
        let newest: Rc<[Cell<u64>; SMALL]> = Rc::default();
        let (Serving { runtime, store, .. }, acknowledged) = (cluster.serving(0).expect("node 0 serves"), newest.clone());
        runtime.clone().spawn(async move {
            for value in 2.. {
                let key = value as usize % SMALL;
                let written = store
                    .put(target(bucket, key), &mut ValueBody::new(value, SIZES[key], SIZES[key]))
                    .await;
                acknowledged[key].update(|before| if written.is_ok() { value } else { before });
                runtime.sleep(Duration::from_millis(1)).await;
            }
        });
        let (mut random, mut hits) = (Random::new(seed), 0);
        for _ in 0..20 {
            // It misses the writes, but still serves readers.
            let stale = 1 + random.below(3) as usize;
            cluster.set_connected(0, stale, false);
            for round in 0..20 {
                let before = newest.each_ref().map(Cell::get);
                let found = read_at(&mut cluster, 1 + round % 3, bucket);
                for (key, value) in found.into_iter().enumerate().filter_map(|(key, value)| Some((key, value?))) {
                    assert!(value >= before[key], "seed {seed}: key {key} has {value} after {}", before[key]);
                    newest[key].update(|newest| newest.max(value));
                    hits += 1;
                }
                cluster.run_for(Duration::from_millis(3));
            }
            cluster.set_connected(0, stale, true);
            cluster.run_for(Duration::from_millis(200));
        }
        assert!(hits > 400, "seed {seed}: {hits} keys were read");
    }
}
