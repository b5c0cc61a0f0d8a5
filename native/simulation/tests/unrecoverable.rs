//! One object unrecoverable costs no other one anything: a replaced drive is filled all the same, and the next one after it.

use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Key, Record, Request, Shard, Space, Want, WriteId};
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition, PutTarget, StoreError, Versioning};
use openlake_peer::SlotId;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

/// A write succeeds with one drive away, and a replaced one leaves nothing to spare.
const THREE: Shape = Shape {
    data: 2,
    parity: 1,
    nodes: 3,
    sets: 1,
    has_minimal_quorum: false,
};
const LIMIT: Duration = Duration::from_secs(60);
const OBJECTS: usize = 20;
const OBJECT_BYTES: u64 = 5_000;
/// The one that is lost.
const LOST: usize = 7;

fn target(bucket: BucketView, number: usize) -> PutTarget {
    PutTarget {
        bucket,
        key: Bytes::from(format!("key-{number:02}")),
        condition: Condition::None,
    }
}

struct Scene {
    cluster: Cluster,
    bucket: BucketView,
}

impl Scene {
    fn new() -> Scene {
        let mut cluster = Cluster::new(3, (THREE, 1), SimOptions::default(), History::default());
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        let serving = cluster.serving(0).expect("node 0 serves");
        let bucket = cluster.run_on(&serving.runtime, LIMIT, async move {
            let bucket = serving.store.catalog.create_bucket("b").await.expect("a bucket");
            for number in 0..OBJECTS {
                let mut body = ValueBody::new(number as u64, OBJECT_BYTES, 1 << 16);
                serving.store.put(target(bucket, number), &mut body).await.expect("an object");
            }
            bucket
        });
        cluster.run_for(Duration::from_secs(2));
        let bucket = bucket.expect("written in time");
        Scene { cluster, bucket }
    }
    fn lost(&self) -> Key {
        Key {
            bucket: self.bucket.id,
            space: Space::Object,
            name: target(self.bucket, LOST).key,
        }
    }
    /// A writer reaches slot 1 with a new version of an object, and ends.
    fn write_to_one_drive(&mut self) {
        let (key, serving) = (self.lost(), self.cluster.serving(1).expect("node 1 serves"));
        let clock = serving.runtime.wall_ms() << 16;
        let answer = self.cluster.run_on(&serving.runtime, LIMIT, async move {
            let ask = async |request| serving.mesh.call(SlotId { set: 0, slot: 1 }, None, request, LIMIT).await;
            let read = Request::Read {
                key: key.clone(),
                want: Want::Heads,
            };
            let Ok(Answer::State { state, .. }) = ask(read).await else {
                panic!("no state")
            };
            let before = &state.records[0];
            let ballot = Ballot { clock, node: 9, boot: 1 };
            let record = Record {
                ballot,
                write_id: WriteId([9; 16]),
                origin: ballot,
                base: None,
                kind: before.kind,
                unconditional: true,
                size: before.size,
                etag: [9; 16],
                etag_parts: 0,
                metadata: before.metadata.clone(),
                coding: before.coding,
                slot: 1,
                payload_size: before.payload_size,
                shard: Shard::Inline(Bytes::from(vec![9; OBJECT_BYTES as usize / 2])),
            };
            ask(Request::Accept { key, record }).await
        });
        assert!(matches!(answer, Some(Ok(Answer::Ack))), "{answer:?}");
    }
    fn replace(&mut self, node: usize) {
        self.cluster.wipe(node);
        self.cluster.start(node);
        self.wait_filled(node);
    }
    fn wait_filled(&mut self, node: usize) {
        for _ in 0..600 {
            if self.cluster.is_filled(node) {
                // Status follows the drive with the next look.
                return self.cluster.run_for(Duration::from_secs(1));
            }
            self.cluster.run_for(Duration::from_millis(100));
        }
        panic!("node {node} is not filled: {}", self.cluster.healing(node));
    }
    /// Objects that a node cannot read.
    fn unreadable(&mut self, node: usize) -> Vec<usize> {
        let (serving, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let read = self.cluster.run_on(&serving.runtime.clone(), LIMIT * 4, async move {
            let mut unreadable = Vec::new();
            for number in 0..OBJECTS {
                match serving.store.get(bucket, &target(bucket, number).key, None, None).await {
                    Ok(_) => {}
                    Err(StoreError::Unavailable(_)) => unreadable.push(number),
                    Err(other) => panic!("{other:?}"),
                }
            }
            unreadable
        });
        read.expect("replies in time")
    }
    /// What the drives name as unrecoverable.
    fn unrecoverable(&self, node: usize) -> Vec<String> {
        let status = self.cluster.serving(node).expect("the node serves").store.drives.heal_status();
        status.into_values().flat_map(|status| status.unrecoverable).collect()
    }
}

#[test]
fn an_unrecoverable_object_keeps_no_replaced_drive_from_being_filled() {
    let mut scene = Scene::new();
    // What drive 2 had of it nobody will ever know: it may have made the version complete.
    scene.cluster.wipe(2);
    scene.write_to_one_drive();
    scene.cluster.start(2);
    scene.wait_filled(2);
    assert_eq!(scene.unrecoverable(2), ["b/key-07"]);
    assert_eq!(scene.unreadable(0), [LOST], "never the version before");
    // The new drive counts for all others.
    scene.cluster.cut_power(0);
    assert_eq!(scene.unreadable(2), [LOST]);
    scene.cluster.start(0);
    assert!(scene.cluster.wait_until_serving(LIMIT));
    // And it keeps no other one from being replaced.
    scene.replace(0);
    assert_eq!(scene.unrecoverable(0), ["b/key-07"]);
    scene.cluster.restart(2);
    assert!(scene.cluster.wait_until_serving(LIMIT));
    assert_eq!(scene.unreadable(1), [LOST]);

    let (serving, bucket) = (scene.cluster.serving(1).expect("node 1 serves"), scene.bucket);
    let deleted = scene.cluster.run_on(&serving.runtime.clone(), LIMIT, async move {
        // The first try may only learn that the floor of a new drive lies ahead of all clocks.
        let first = serving.store.delete(target(bucket, LOST)).await.map(drop);
        match first {
            Err(StoreError::Unavailable(_)) => serving.store.delete(target(bucket, LOST)).await.map(drop),
            other => other,
        }
    });
    assert_eq!(deleted, Some(Ok(())));
    scene.cluster.run_for(Duration::from_secs(10));
    for node in 0..3 {
        assert!(scene.unrecoverable(node).is_empty());
    }
}

#[test]
fn what_most_drives_forgot_is_not_taken_for_the_version_before() {
    let mut scene = Scene::new();
    scene.cluster.wipe(2);
    scene.write_to_one_drive();
    scene.cluster.start(2);
    scene.wait_filled(2);
    // With it goes the last that anybody knew of the new version; the version before lies on drive 0, known to be complete.
    scene.replace(1);
    assert_eq!(scene.unrecoverable(1), ["b/key-07"]);
    for node in 0..3 {
        assert_eq!(scene.unreadable(node), [LOST]);
    }

    let (serving, bucket) = (scene.cluster.serving(1).expect("node 1 serves"), scene.bucket);
    let written = scene.cluster.run_on(&serving.runtime.clone(), LIMIT, async move {
        let mut body = ValueBody::new(99, OBJECT_BYTES, 1 << 16);
        serving.store.put(target(bucket, LOST), &mut body).await.map(drop)
    });
    assert_eq!(written, Some(Ok(())));
    scene.cluster.run_for(Duration::from_secs(10));
    for node in 0..3 {
        assert!(scene.unrecoverable(node).is_empty());
        assert!(scene.unreadable(node).is_empty());
    }
}

#[test]
fn a_version_that_survives_as_a_noncurrent_one_is_not_marked_as_lost() {
    for survives in [false, true] {
        let mut scene = Scene::new();
        let serving = scene.cluster.serving(0).expect("node 0 serves");
        let store = serving.store.clone();
        if survives {
            // Removing the delete marker makes the version current again, and leaves its noncurrent copy.
            let undeleted = scene.cluster.run_on(&serving.runtime, LIMIT, async move {
                store.catalog.set_versioning("b", Versioning::Enabled).await?;
                let target = target(store.bucket("b").await?, LOST);
                let marker = store.delete(target.clone()).await?.expect("a delete marker");
                store.delete_version(target.bucket, &target.key, marker, false).await.map(drop)
            });
            assert_eq!(undeleted, Some(Ok(())));
            scene.cluster.run_for(Duration::from_secs(2));
        }
        // A write quorum of drives may have lost a newer version.
        let (clock, node, boot) = (serving.runtime.wall_ms() << 16, 9, 1);
        for holder in [1, 2].map(|number| scene.cluster.serving(number).expect("the node serves")) {
            let (drive, lost) = (holder.drives[0].clone(), vec![(scene.lost(), Ballot { clock, node, boot })]);
            drive.note_lost();
            let noted = async move { drive.note_unrecoverable(lost, 1).await };
            assert_eq!(scene.cluster.run_on(&holder.runtime, LIMIT, noted), Some(Ok(true)));
        }
        scene.cluster.run_for(LIMIT * 3);
        assert_eq!(scene.unreadable(0), [LOST]);
        // Only the marked record lets the key be evaluated again.
        let is_marked = scene.cluster.run_on(&serving.runtime.clone(), LIMIT, async move {
            let bucket = serving.store.bucket("b").await.expect("the bucket");
            serving.store.head(bucket, &target(bucket, LOST).key, None).await.is_ok()
        });
        assert_eq!(is_marked, Some(!survives));
    }
}

#[test]
fn what_is_left_of_a_write_that_came_to_nothing_costs_the_version_below_nothing() {
    let mut scene = Scene::new();
    scene.write_to_one_drive();
    scene.cluster.run_for(Duration::from_secs(180));
    scene.replace(2);
    assert!(scene.unrecoverable(2).is_empty());
    for node in 0..3 {
        assert!(scene.unreadable(node).is_empty());
    }
}

#[test]
fn a_backfill_waits_for_other_drives_and_ends_when_they_return() {
    let mut scene = Scene::new();
    scene.cluster.wipe(2);
    scene.cluster.cut_power(0);
    scene.cluster.start(2);
    scene.cluster.run_for(LIMIT);
    assert!(!scene.cluster.is_filled(2) && scene.unrecoverable(1).is_empty());
    scene.cluster.start(0);
    scene.wait_filled(2);
    scene.cluster.cut_power(1);
    assert!(scene.unrecoverable(2).is_empty() && scene.unreadable(2).is_empty());
}
