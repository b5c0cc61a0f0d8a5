//! Bucket usage, summed over the sets of a cluster: also while drives are unavailable or stale.

use crate::support::body::{TestBody, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part};
use crate::support::world::World;
use bytes::Bytes;
use openlake_drive::{BucketUsage, Key, Space};
use openlake_io::Runtime;
use openlake_object::{BucketView, Condition, Metadata, PutTarget, Store};
use std::rc::Rc;
use std::time::Duration;

const SETS: u32 = 3;
/// A sum may be given out again for this long.
const AGE: Duration = Duration::from_secs(31);

fn target(bucket: BucketView, key: &str) -> PutTarget {
    PutTarget {
        bucket,
        key: Bytes::copy_from_slice(key.as_bytes()),
        condition: Condition::None,
    }
}

async fn put(store: &Store, bucket: BucketView, key: &str, bytes: usize) {
    let mut body = TestBody::new(&pattern(1, bytes), 100_000, [1; 16]);
    store.put(target(bucket, key), &mut body).await.expect("put");
}

/// Forty objects of 100 to 139 bytes, the first ten deleted, and one overwritten.
async fn filled(runtime: &Runtime) -> (Rc<World>, Store, BucketView, BucketUsage) {
    let world = World::new(runtime, 1, SETS, 2, 2);
    let store = world.store(0);
    let bucket = store.catalog.create_bucket("bucket").await.expect("create");
    for number in 0..40 {
        put(&store, bucket, &format!("k{number}"), 100 + number).await;
    }
    for number in 0..10 {
        store.delete(target(bucket, &format!("k{number}"))).await.expect("delete");
    }
    put(&store, bucket, "k39", 1000).await;
    let usage = BucketUsage {
        objects: 30,
        bytes: (110..139).sum::<u64>() + 1000,
        ..BucketUsage::default()
    };
    runtime.sleep(Duration::from_secs(1)).await;
    (world, store, bucket, usage)
}

async fn used(store: &Store) -> (BucketUsage, usize) {
    let (buckets, missing_sets) = store.catalog.report_bucket("bucket").await.expect("a report");
    (buckets[0].usage, missing_sets)
}

#[test]
fn deleted_and_overwritten_objects_do_not_count() {
    run(async move |runtime| {
        let (_world, store, _, expected) = filled(&runtime).await;
        assert_eq!(used(&store).await, (expected, 0));
        store.catalog.create_bucket("empty").await.expect("create");
        let (all, _) = store.catalog.report_buckets().await.expect("a report");
        let all: Vec<_> = all.iter().map(|bucket| (&bucket.name[..], bucket.usage)).collect();
        assert_eq!(all, [("bucket", expected), ("empty", BucketUsage::default())]);
    });
}

#[test]
fn the_sum_stays_correct_while_a_drive_is_unavailable_and_when_it_returns_stale() {
    run(async move |runtime| {
        let (world, store, bucket, mut expected) = filled(&runtime).await;
        world.set_down(0, true);
        put(&store, bucket, "while away", 50).await;
        (expected.objects, expected.bytes) = (expected.objects + 1, expected.bytes + 50);
        assert_eq!(used(&store).await, (expected, 0), "a drive of each set is away");
        world.set_down(0, false);
        runtime.sleep(AGE).await;
        let lacks = Key {
            bucket: bucket.id,
            space: Space::Object,
            name: Bytes::from_static(b"while away"),
        };
        for set in 0..SETS {
            world.drive_of(set, 0, |drive| drive.forget(&lacks));
        }
        assert_eq!(used(&store).await, (expected, 0), "the drives are back and lack an object");
    });
}

#[test]
fn drives_without_usage_are_skipped_and_a_set_without_others_is_reported() {
    run(async move |runtime| {
        let (world, store, _, expected) = filled(&runtime).await;
        for set in 0..SETS {
            (0..3).for_each(|slot| world.drive_of(set, slot, |drive| drive.is_release_0_1 = true));
        }
        assert_eq!(used(&store).await, (expected, 0), "one drive of each set knows the request");
        runtime.sleep(AGE).await;
        world.drive_of(1, 3, |drive| drive.is_release_0_1 = true);
        let (usage, missing_sets) = used(&store).await;
        assert_eq!(missing_sets, 1);
        assert!(usage.objects < expected.objects, "{usage:?}");
    });
}

#[test]
fn parts_count_apart_until_an_object_is_made_of_them() {
    run(async move |runtime| {
        let (_world, store, bucket, mut expected) = filled(&runtime).await;
        let upload = store.create_upload(bucket, &KEY, Metadata::default()).await.expect("upload");
        let sizes = [5 << 20, 700];
        let mut parts = Vec::new();
        for (number, size) in (1..).zip(sizes) {
            parts.push(part(&store, bucket, upload, number, &pattern(2, size)).await.expect("part"));
        }
        let bytes = sizes.iter().sum::<usize>() as u64;
        runtime.sleep(AGE).await;
        (expected.parts, expected.part_bytes) = (2, bytes);
        assert_eq!(used(&store).await, (expected, 0));
        assert_eq!(expected.loose_parts(), (2, bytes));
        store
            .complete_upload(bucket, &KEY, upload, &parts, Condition::None)
            .await
            .expect("complete");
        runtime.sleep(AGE).await;
        (expected.objects, expected.bytes) = (expected.objects + 1, expected.bytes + bytes);
        (expected.joined_parts, expected.joined_bytes) = (2, bytes);
        assert_eq!(used(&store).await, (expected, 0));
        assert_eq!(expected.loose_parts(), (0, 0));
    });
}
