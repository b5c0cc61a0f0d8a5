//! An unrecoverable version holds up neither a move nor its key. It keeps its record and its intact bytes, and stays listed until it is
//! deleted.

use super::{ALL, FIRST, LIMIT, PAUSED, Scene};
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Key, Record, Request, Shard, Space, Want, WriteId};
use openlake_object::{
    BucketView, Condition, HealOptions, Listing, Metadata, PutTarget, Range, RebalanceOptions, StoreError, VersionId, Versioning,
};
use openlake_peer::SlotId;
use openlake_simulation::node::{Serving, usual_healing};
use openlake_simulation::operator::Step;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::{ValueBody, content, first_wrong_byte};
use std::collections::BTreeSet;
use std::time::Duration;

const NAME: Bytes = Bytes::from_static(b"lost");
/// Of the first pool.
const STRIPE_BYTES: u64 = 256 << 10;
const BLOCK_BYTES: u64 = STRIPE_BYTES / 2;
const LARGE_BYTES: u64 = 5 * STRIPE_BYTES;
const SMALL_BYTES: u64 = 5_000;
/// Values that no object of the archive has.
const DAMAGED: u64 = 1_000_000;
const INTACT: u64 = 2_000_000;

fn target(bucket: BucketView, key: Bytes) -> PutTarget {
    let condition = Condition::None;
    PutTarget { bucket, key, condition }
}

fn is_refused<T>(result: &Result<T, StoreError>) -> bool {
    matches!(result, Err(StoreError::Unavailable(_)))
}

impl Scene {
    pub fn client<T: 'static>(&mut self, work: impl AsyncFnOnce(Serving) -> T + 'static) -> T {
        let serving = self.cluster.serving(0).expect("node 0 serves");
        let done = self
            .cluster
            .run_on(&serving.runtime.clone(), LIMIT, async move { work(serving).await });
        done.expect("a response in time")
    }
    fn versioned_bucket(&mut self) -> BucketView {
        self.client(async |Serving { store, .. }| {
            store.catalog.create_bucket("b").await.expect("a bucket");
            store.catalog.set_versioning("b", Versioning::Enabled).await.expect("versioning");
            store.bucket("b").await.expect("the bucket")
        })
    }
    fn put_version(&mut self, target: PutTarget, value: u64, size: u64) -> VersionId {
        let put = self.client(async move |serving| serving.store.put(target, &mut ValueBody::new(value, size, 1 << 16)).await);
        self.cluster.run_for(Duration::from_secs(1));
        put.expect("a version").version_id
    }
    fn tag(&mut self, bucket: BucketView, version: VersionId) {
        let tag = |metadata: &mut Metadata| {
            metadata.set_tags([("state", "lost")]);
            Ok(())
        };
        let tagged = self.client(async move |serving| serving.store.change_metadata(bucket, &NAME, Some(version), &tag).await);
        assert_eq!(tagged.expect("the version is tagged").version_id, version);
    }
    fn remove(&mut self, bucket: BucketView, key: Bytes, version: VersionId) {
        let removed = self.client(async move |serving| serving.store.delete_version(bucket, &key, version, false).await);
        assert!(matches!(removed, Ok(Some(_))), "{removed:?}");
    }
    /// The number of bytes read, all of which must be those of `value`.
    fn read(&mut self, bucket: BucketView, (version, value): (VersionId, u64), range: Option<Range>) -> Result<u64, StoreError> {
        self.client(async move |serving| {
            let (_, first, _, mut body) = serving.store.get(bucket, &NAME, Some(version), range).await?;
            let mut length = 0;
            while let Some(bytes) = body.next().await.transpose()? {
                assert_eq!(first_wrong_byte(value, first + length, &bytes), None);
                length += bytes.len() as u64;
            }
            Ok(length)
        })
    }
    /// Corrupts the blocks that hold the bytes at these offsets, in whichever slot they are.
    fn corrupt(&mut self, value: u64, offsets: &[u64]) {
        for offset in offsets {
            let bytes = content(value, *offset, 32);
            let slots = (0..4).map(|slot| self.cluster.corrupt_occurrences(usize::from(slot), SlotId { set: 0, slot }, &bytes));
            assert!(slots.sum::<usize>() > 0, "no drive holds byte {offset}");
        }
    }
    /// Restarts nodes, which empties their caches. From then on, nothing is scrubbed or compared by schedule.
    fn restart(&mut self, nodes: std::ops::Range<usize>) {
        let week = Duration::from_secs(7 * 86_400);
        self.cluster.set_healing(HealOptions {
            compare_every: week,
            scrub_every: week,
            ..usual_healing()
        });
        nodes.for_each(|node| self.cluster.restart(node));
        assert!(self.cluster.wait_until_serving(LIMIT));
        self.cluster.run_for(Duration::from_secs(3));
    }
    /// With two data blocks of a stripe corrupt, a replaced parity drive makes it unrecoverable.
    fn replace_parity_drive(&mut self) {
        self.cluster.wipe(3);
        self.cluster.start(3);
    }
    fn replace_drives(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|node| self.cluster.wipe(*node));
        nodes.iter().for_each(|node| self.cluster.start(*node));
        self.run_until("the drives are filled", |scene| {
            nodes.iter().all(|node| scene.cluster.is_filled(*node))
        });
        assert!(self.cluster.wait_until_serving(LIMIT));
    }
    fn listed(&self, nodes: std::ops::Range<usize>) -> BTreeSet<String> {
        let statuses = nodes
            .filter_map(|node| self.cluster.serving(node))
            .flat_map(|serving| serving.store.drives.heal_status());
        statuses.flat_map(|(_, status)| status.unrecoverable).collect()
    }
    #[track_caller]
    fn wait_until_listed(&mut self, nodes: std::ops::Range<usize>, names: &[&str]) {
        self.run_until(&format!("nodes {nodes:?} list {names:?}"), |scene| {
            scene.listed(nodes.clone()).iter().eq(names)
        });
    }
    /// Commits a version of which only slot 0 has a shard, and returns its ID.
    fn commit_on_one_drive(&mut self, bucket: BucketView) -> VersionId {
        self.client(async move |Serving { mesh, runtime, .. }| {
            let ask = async |request| mesh.call(SlotId { set: 0, slot: 0 }, None, request, LIMIT).await;
            let (key, want) = (Key::new(bucket.id, Space::Object, NAME), Want::Heads);
            let Ok(Answer::State { state, .. }) = ask(Request::Read { key: key.clone(), want }).await else {
                panic!("slot 0 returns no state")
            };
            let before = &state.records[0];
            let ballot = Ballot {
                clock: (runtime.wall_ms() + 1) << 16,
                node: 9,
                boot: 1,
            };
            let record = Record {
                ballot,
                // With the same write id, the other slots would hold its bytes.
                write_id: WriteId(ballot.to_bytes()),
                origin: ballot,
                base: None,
                kind: before.kind,
                unconditional: true,
                size: before.size,
                etag: before.etag,
                etag_parts: 0,
                metadata: before.metadata.clone(),
                coding: before.coding,
                slot: 0,
                payload_size: before.payload_size,
                shard: Shard::Inline(Bytes::from(vec![9; before.payload_size as usize / 2])),
            };
            assert_eq!(ask(Request::Accept { key: key.clone(), record }).await, Ok(Answer::Ack));
            ask(Request::MarkCommitted { key, ballot }).await.expect("slot 0 responds");
            runtime.sleep(Duration::from_secs(1)).await;
            VersionId::Named(ballot)
        })
    }
}

#[test]
fn a_damaged_version_moves_with_its_intact_bytes_and_stays_listed() {
    let mut scene = Scene::new(None, 4, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    let lost = (scene.put_version(target(bucket, NAME), DAMAGED, LARGE_BYTES), DAMAGED);
    scene.restart(0..4);
    // Beyond the first read of a copy, so that the mover has staged bytes when it fails.
    let first = 3 * STRIPE_BYTES;
    scene.corrupt(DAMAGED, &[first, first + BLOCK_BYTES]);
    scene.replace_parity_drive();
    scene.run_until("the drive is filled", |scene| scene.cluster.is_filled(3));
    scene.wait_until_listed(0..4, &["b/lost"]);
    let newest = (scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES), INTACT);
    let name = format!("b/lost?versionId={}", lost.0);
    scene.wait_until_listed(0..2, &[&name]);

    // The second move copies a record that is marked already, and whose lost range lies across stripes.
    for (pool, shape, weight) in [(1, Shape::one_set(3, 1), ALL / 300), (2, FIRST, ALL)] {
        let nodes = 4 * pool..4 * pool + 4;
        scene.take(&[Step::Join(shape), Step::Grow { pool, weight }]);
        scene.finish(&[]);
        scene.wait_until_listed(nodes.clone(), &[&name]);
        scene.wait_until_listed(0..nodes.start, &[]);
        let end = first + STRIPE_BYTES;
        for range in [None, Some(Range::FromTo(first - 1, first)), Some(Range::From(end - 1))] {
            assert!(is_refused(&scene.read(bucket, lost, range)), "{range:?}");
        }
        assert_eq!(scene.read(bucket, lost, Some(Range::FromTo(0, first - 1))), Ok(first));
        assert_eq!(scene.read(bucket, lost, Some(Range::From(end))), Ok(LARGE_BYTES - end));
        assert_eq!(scene.read(bucket, newest, None), Ok(SMALL_BYTES));
    }
    scene.tag(bucket, lost.0);
    assert!(is_refused(&scene.read(bucket, lost, None)));
    scene.restart(8..12);
    scene.wait_until_listed(8..12, &[&name]);
    scene.remove(bucket, NAME, lost.0);
    scene.wait_until_listed(0..12, &[]);
}

#[test]
fn a_move_keeps_the_bytes_between_many_damaged_stripes() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    let lost = (scene.put_version(target(bucket, NAME), DAMAGED, 13 * STRIPE_BYTES), DAMAGED);
    scene.restart(0..4);
    let stripes = |first: u64| (first..13).step_by(2).map(|index| index * STRIPE_BYTES);
    stripes(1).for_each(|first| scene.corrupt(DAMAGED, &[first, first + BLOCK_BYTES]));
    scene.replace_parity_drive();
    scene.run_until("the drive is filled", |scene| scene.cluster.is_filled(3));
    scene.take(&[Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    scene.finish(&[]);
    let mut read = |first| scene.read(bucket, lost, Some(Range::FromTo(first, first + STRIPE_BYTES - 1)));
    assert!(stripes(0).all(|first| read(first) == Ok(STRIPE_BYTES)));
    assert!(stripes(1).all(|first| is_refused(&read(first))));
}

#[test]
fn a_move_gives_up_no_bytes_while_a_device_fails_its_reads() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    let version = (scene.put_version(target(bucket, NAME), DAMAGED, LARGE_BYTES), DAMAGED);
    scene.restart(0..4);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    scene.wait_for_reason("Paused");
    scene.cluster.set_drives_failed(3, true);
    scene.corrupt(DAMAGED, &[3 * STRIPE_BYTES, 3 * STRIPE_BYTES + BLOCK_BYTES]);
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.wait_for_reason("Stuck");
    scene.cluster.run_for(Duration::from_secs(30));
    scene.cluster.set_drives_failed(3, false);
    scene.cluster.restart(3);
    scene.finish(&[]);
    assert_eq!(scene.read(bucket, version, None), Ok(LARGE_BYTES));
}

#[test]
fn a_stuck_move_ends_once_all_drives_answer_or_the_version_is_deleted() {
    for remedy in ["return", "replace", "delete"] {
        let mut scene = Scene::new(None, 4, |_| SMALL_BYTES);
        let bucket = scene.client(async |serving| serving.store.catalog.create_bucket("b").await.expect("a bucket"));
        scene.put_version(target(bucket, NAME), DAMAGED, SMALL_BYTES);
        scene.commit_on_one_drive(bucket);
        scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
        scene.wait_for_reason("Paused");
        scene.cluster.kill(3);
        scene.cluster.set_rebalance(RebalanceOptions::default());
        scene.wait_for_reason("Stuck");
        let stuck: Vec<Key> = scene.status(0).stuck.into_iter().map(|(key, _)| key).collect();
        scene.check(stuck == [Key::new(bucket.id, Space::Object, NAME)], "the status names the object");
        match remedy {
            "return" => scene.cluster.start(3),
            "replace" => scene.replace_parity_drive(),
            _ => scene.client(async move |serving| serving.store.delete(target(bucket, NAME)).await.map(drop).expect("deleted")),
        }
        scene.run_until(remedy, |scene| scene.status(0).is_complete && scene.status(0).stuck.is_empty());
        if remedy != "delete" {
            scene.finish(&[]);
            scene.wait_until_listed(4..8, &["b/lost"]);
            assert!(is_refused(&scene.read(bucket, (VersionId::Null, DAMAGED), None)));
            scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES);
            scene.wait_until_listed(0..8, &[]);
        }
    }
}

#[test]
fn a_version_with_too_few_shards_blocks_no_request_for_its_key() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    let oldest = (scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES), INTACT);
    scene.put_version(target(bucket, NAME), DAMAGED, SMALL_BYTES);
    let tagged = (scene.commit_on_one_drive(bucket), DAMAGED);
    assert_eq!(scene.read(bucket, oldest, None), Ok(SMALL_BYTES));
    scene.tag(bucket, tagged.0);
    scene.put_version(target(bucket, NAME), DAMAGED, SMALL_BYTES);
    let deleted = (scene.commit_on_one_drive(bucket), DAMAGED);
    let marker = scene.client(async move |serving| serving.store.delete(target(bucket, NAME)).await);
    let names = [tagged, deleted].map(|(id, _)| format!("b/lost?versionId={id}"));
    scene.wait_until_listed(0..4, &[&names[0], &names[1]]);
    scene.remove(bucket, NAME, marker.expect("deleted").expect("a marker"));
    for lost in [tagged, deleted] {
        assert!(is_refused(&scene.read(bucket, lost, None)));
        scene.remove(bucket, NAME, lost.0);
    }
    scene.wait_until_listed(0..4, &[]);
}

#[test]
fn a_lost_version_keeps_its_record_while_all_drives_are_replaced() {
    for loss in ["blocks", "shards"] {
        let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
        let bucket = scene.versioned_bucket();
        let oldest = (scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES), INTACT);
        let mut lost = (scene.put_version(target(bucket, NAME), DAMAGED, SMALL_BYTES), DAMAGED);
        scene.restart(0..4);
        let order = if loss == "blocks" {
            scene.corrupt(DAMAGED, &[0, SMALL_BYTES / 2]);
            [3, 2, 1, 0]
        } else {
            lost.0 = scene.commit_on_one_drive(bucket);
            // Its only holder goes third, and the fourth drive has never seen it.
            [3, 2, 0, 1]
        };
        order.into_iter().for_each(|node| scene.replace_drives(&[node]));
        scene.wait_until_listed(0..4, &["b/lost"]);
        let page = scene.client(async move |serving| serving.store.list(bucket, Listing::new(b"", b"", b"", 10)).await);
        assert_eq!(page.map(|page| page.rows.len()), Ok(1), "{loss}");
        assert!(is_refused(&scene.read(bucket, lost, None)));
        assert_eq!(scene.read(bucket, oldest, None), Ok(SMALL_BYTES));
        scene.take(&[Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
        scene.finish(&[]);
        scene.remove(bucket, NAME, lost.0);
        scene.wait_until_listed(0..8, &[]);
    }
}

#[test]
fn an_intact_version_is_not_marked_in_place_of_the_lost_one_that_followed_it() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES);
    scene.cluster.kill(2);
    scene.put_version(target(bucket, NAME), DAMAGED, SMALL_BYTES);
    scene.restart(0..2);
    scene.corrupt(DAMAGED, &[0, SMALL_BYTES / 2]);
    scene.cluster.start(2);
    scene.wait_until_listed(2..3, &["b/lost"]);
    scene.replace_drives(&[3]);
    // Slot 2 is left, with the version before under the object's key.
    scene.replace_drives(&[0, 1]);
    let answer = scene.client(async move |Serving { mesh, .. }| {
        let (key, want) = (Key::new(bucket.id, Space::Object, NAME), Want::Heads);
        mesh.call(SlotId { set: 0, slot: 2 }, None, Request::Read { key, want }, LIMIT)
            .await
    });
    let Ok(Answer::State { state, .. }) = answer else {
        panic!("{answer:?}")
    };
    assert!(state.records.iter().map(|head| head.payload_size).eq([SMALL_BYTES]), "{state:?}");
}

#[test]
fn a_corrupt_small_version_can_be_overwritten_and_restored() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.versioned_bucket();
    let versions = [DAMAGED, DAMAGED + 1].map(|value| (scene.put_version(target(bucket, NAME), value, SMALL_BYTES), value));
    scene.restart(0..4);
    for (_, value) in versions {
        scene.corrupt(value, &[0, SMALL_BYTES / 2]);
    }
    scene.replace_parity_drive();
    scene.run_until("the drive is filled", |scene| scene.cluster.is_filled(3));
    let newest = scene.put_version(target(bucket, NAME), INTACT, SMALL_BYTES);
    let names = versions.map(|(id, _)| format!("b/lost?versionId={id}"));
    scene.wait_until_listed(0..4, &[&names[0], &names[1]]);
    scene.remove(bucket, NAME, newest);
    for lost in versions.into_iter().rev() {
        assert!(is_refused(&scene.read(bucket, lost, None)));
        scene.remove(bucket, NAME, lost.0);
    }
    scene.wait_until_listed(0..4, &[]);
}

#[test]
fn a_backfill_ends_and_lists_more_objects_than_one_record_holds() {
    let mut scene = Scene::new(None, 1, |_| SMALL_BYTES);
    let bucket = scene.client(async |serving| serving.store.catalog.create_bucket("b").await.expect("a bucket"));
    // Fewer than 16 such names fit into a record.
    for number in 0..20 {
        scene.put_version(
            target(bucket, Bytes::from(format!("{number:01000}"))),
            DAMAGED + number,
            SMALL_BYTES,
        );
    }
    scene.restart(0..4);
    (0..20).for_each(|number| scene.corrupt(DAMAGED + number, &[0, SMALL_BYTES / 2]));
    scene.replace_parity_drive();
    scene.run_until("the drive is filled", |scene| scene.cluster.is_filled(3));
    scene.restart(3..4);
    let listed = scene.listed(3..4);
    assert_eq!(listed.len(), 20);
    for name in listed {
        let target = target(bucket, Bytes::from(name["b/".len()..].to_owned()));
        scene.client(async move |serving| serving.store.delete(target).await.expect("deleted"));
    }
    scene.wait_until_listed(0..4, &[]);
}
