//! Changing an object's metadata affects neither its bytes nor concurrent writes.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use futures_util::future::{join, join_all};
use openlake_object::{BucketView, Condition, Listing, Metadata, ObjectInfo, PartRange, PutTarget, Store, StoreError};
use std::time::Duration;

const AGE: Duration = Duration::from_secs(60);

async fn put(store: &Store, bucket: BucketView, bytes: &[u8], etag: u8) -> ObjectInfo {
    let target = PutTarget {
        bucket,
        key: KEY.clone(),
        condition: Condition::None,
    };
    let mut body = TestBody::new(bytes, 200_000, [etag; 16]);
    store.put(target, &mut body).await.expect("put")
}

async fn tag(store: &Store, bucket: BucketView, key: &str) -> Result<ObjectInfo, StoreError> {
    let add = |metadata: &mut Metadata| {
        let known: Vec<(String, String)> = metadata.tags().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
        let all = known
            .iter()
            .map(|(key, value)| (key.as_str(), value.as_str()))
            .chain([(key, "yes")]);
        metadata.set_tags(all);
        Ok(())
    };
    store.change_metadata(bucket, &KEY, None, &add).await
}

async fn read(store: &Store, bucket: BucketView) -> Vec<u8> {
    let (_, _, _, body) = store.get(bucket, &KEY, None, None).await.expect("get");
    collect(body).await.expect("body")
}

#[test]
fn bytes_etag_and_time_stay() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 2, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        assert_eq!(tag(&store, bucket, "a").await.map(drop), Err(StoreError::NoSuchKey));
        for length in [0, 5, 3 << 20] {
            let bytes = pattern(7, length);
            let stored = put(&store, bucket, &bytes, 9).await;
            runtime.sleep(AGE).await;
            for (key, count) in [("a", 1), ("b", 2)] {
                let changed = tag(&world.store(1), bucket, key).await.expect("changed");
                assert_eq!(store.head(bucket, &KEY, None).await, Ok(changed.clone()));
                assert_eq!(
                    (changed.size, changed.etag, changed.last_modified_ms),
                    (stored.size, stored.etag, stored.last_modified_ms)
                );
                assert!(changed.version > stored.version);
                assert_eq!(changed.metadata.tags().count(), count);
            }
            assert!(read(&store, bucket).await == bytes, "{length} bytes");
            let page = store.list(bucket, Listing::new(b"", b"", b"", 9)).await.expect("list");
            assert_eq!(page.rows[0].last_modified_ms, stored.last_modified_ms);
        }
        let before = store.head(bucket, &KEY, None).await.expect("head");
        let same = store.change_metadata(bucket, &KEY, None, &|_| Ok(())).await;
        assert_eq!(same, Ok(before), "what changes nothing writes nothing");
        let long = "v".repeat(17_000);
        let refused = store
            .change_metadata(bucket, &KEY, None, &|metadata| {
                metadata.set_tags([("a", long.as_str())]);
                Ok(())
            })
            .await;
        assert!(matches!(refused, Err(StoreError::Body(error)) if error.code == "MetadataTooLarge"));
    });
}

#[test]
fn of_changes_at_once_none_is_lost() {
    run(async move |runtime| {
        let world = World::new(&runtime, 2, 1, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        put(&store, bucket, b"bytes", 1).await;
        let stores: Vec<Store> = (0..4).map(|node| world.store(node)).collect();
        let keys: Vec<String> = (0..4).map(|number| format!("key {number}")).collect();
        let changes = stores.iter().zip(&keys).map(|(store, key)| tag(store, bucket, key));
        for changed in join_all(changes).await {
            changed.expect("changed");
        }
        let info = store.head(bucket, &KEY, None).await.expect("head");
        let mut tags: Vec<&str> = info.metadata.tags().map(|(key, _)| key).collect();
        tags.sort_unstable();
        assert_eq!(tags, keys);
    });
}

#[test]
fn a_change_does_not_bring_back_what_is_overwritten_meanwhile() {
    run(async move |runtime| {
        for round in 0..40u64 {
            let world = World::new(&runtime, round, 1, 2, 2);
            let store = world.store(0);
            let bucket = store.catalog.create_bucket("bucket").await.expect("create");
            // The same ETag: only the version tells the two apart.
            let (old, new) = (pattern(1, 600_000), pattern(2, 600_000));
            put(&store, bucket, &old, 1).await;
            let other = world.store(2);
            let overwrite = async {
                runtime.sleep(Duration::from_micros(round * 40)).await;
                put(&other, bucket, &new, 1).await
            };
            let (changed, _) = join(tag(&store, bucket, "a"), overwrite).await;
            changed.expect("changed");
            assert!(read(&store, bucket).await == new, "round {round}");
        }
    });
}

#[test]
fn a_multipart_object_keeps_its_parts() {
    run(async move |runtime| {
        let world = World::new(&runtime, 3, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let bytes = [pattern(1, 5 << 20), pattern(2, 1000)];
        let mut parts = Vec::new();
        for (number, bytes) in (1..).zip(&bytes) {
            parts.push(part(&store, bucket, upload, number, bytes).await.expect("part"));
        }
        let completed = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        let completed = completed.expect("complete");
        for key in ["a", "b"] {
            runtime.sleep(AGE * 2).await;
            let changed = tag(&store, bucket, key).await.expect("changed");
            assert_eq!((changed.etag, changed.etag_parts), (completed.etag, 2));
            runtime.sleep(AGE * 2).await;
            assert_eq!(store.reconciler.sweep_uploads(bucket, AGE).await, Ok(0));
            assert!(read(&store, bucket).await == bytes.concat());
        }
        let (info, listed, _) = store.object_parts(bucket, &KEY, None, PartRange::ALL).await.expect("parts");
        let sizes: Vec<(u16, u64)> = listed.iter().map(|part| (part.number, part.size)).collect();
        assert_eq!((info.metadata.tags().count(), sizes), (2, vec![(1, 5 << 20), (2, 1000)]));
        // Completing it once more answers the same, and aborting it comes too late.
        let again = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        assert_eq!(again.map(|info| info.etag), Ok(completed.etag));
        assert_eq!(store.abort_upload(bucket, &KEY, upload).await, Err(StoreError::NoSuchUpload));
        put(&store, bucket, b"newer", 4).await;
        runtime.sleep(AGE * 2).await;
        assert_eq!(
            store.reconciler.sweep_uploads(bucket, AGE).await,
            Ok(1),
            "nobody needs the parts any more"
        );
        assert_eq!(
            store
                .object_parts(bucket, &KEY, None, PartRange::ALL)
                .await
                .map(|(_, parts, _)| parts),
            Ok(Vec::new())
        );
    });
}

#[test]
fn parts_stay_also_if_their_upload_could_not_note_that_it_was_completed() {
    let is_there = |calls: &u64| {
        let calls = *calls;
        run(async move |runtime| {
            let world = World::new(&runtime, calls, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
            world.set_down_after(calls, &[2, 3]);
            let _ = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
            world.end_outage();
            match tag(&world.store(1), bucket, "a").await {
                Ok(_) => {}
                Err(StoreError::NoSuchKey) => return false,
                Err(error) => panic!("after {calls} calls: {error:?}"),
            }
            assert_eq!(store.abort_upload(bucket, &KEY, upload).await, Err(StoreError::NoSuchUpload));
            runtime.sleep(AGE * 30).await;
            assert_eq!(store.reconciler.sweep_uploads(bucket, AGE).await, Ok(0));
            assert_eq!(read(&store, bucket).await, b"part", "after {calls} calls");
            true
        })
    };
    let there = (0..60).filter(is_there).count();
    assert!((5..55).contains(&there), "{there} of 60 objects were completed");
}
