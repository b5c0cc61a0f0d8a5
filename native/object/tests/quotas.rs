//! Quotas: what fits is accepted, what does not is refused on every node, and the overshoot is small.

use crate::support::body::{TestBody, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part};
use crate::support::world::{Faults, World};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_io::Runtime;
use openlake_object::{Condition, Metadata, PutTarget, Store, StoreError, Versioning};
use std::rc::Rc;
use std::time::Duration;

async fn cluster(runtime: &Runtime, quota: &'static str) -> (Rc<World>, Vec<Store>) {
    let world = World::new(runtime, 1, 3, 2, 2);
    let stores: Vec<Store> = (0..4).map(|node| world.store(node)).collect();
    stores[0].catalog.create_bucket("bucket").await.expect("create");
    limit(&stores[0], quota).await;
    (world, stores)
}

async fn limit(store: &Store, quota: &'static str) {
    let text = (!quota.is_empty()).then(|| Bytes::from_static(quota.as_bytes()));
    store
        .catalog
        .write_bucket_settings("bucket", "quota", text, Condition::None)
        .await
        .expect("a quota");
}

async fn put(store: &Store, key: String, bytes: usize) -> Result<(), StoreError> {
    let bucket = store.bucket("bucket").await?;
    let target = PutTarget {
        bucket,
        key: key.into(),
        condition: Condition::None,
    };
    let mut body = TestBody::new(&pattern(1, bytes), 100_000, [1; 16]);
    store.put(target, &mut body).await.map(drop)
}

async fn delete(store: &Store, key: &'static str) {
    let bucket = store.bucket("bucket").await.expect("a bucket");
    let target = PutTarget {
        bucket,
        key: Bytes::from_static(key.as_bytes()),
        condition: Condition::None,
    };
    store.delete(target).await.expect("deletes always work");
}

fn is_refused(result: &Result<(), StoreError>) -> bool {
    matches!(result, Err(StoreError::QuotaExceeded(_)))
}

#[test]
fn a_write_beyond_the_quota_is_refused_on_every_node_until_something_is_deleted() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "bytes 1000\n").await;
        put(&stores[0], "a".to_owned(), 900).await.expect("it fits");
        for store in &stores {
            let refused = put(store, "b".to_owned(), 101).await;
            assert!(is_refused(&refused), "{refused:?}");
        }
        put(&stores[1], "c".to_owned(), 100).await.expect("it just fits");
        delete(&stores[2], "a").await;
        runtime.sleep(Duration::from_secs(1)).await;
        put(&stores[3], "d".to_owned(), 900).await.expect("there is room again");
    });
}

#[test]
fn a_quota_applies_everywhere_when_it_is_set_and_nowhere_when_it_is_removed() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "").await;
        for store in &stores {
            put(store, "a".to_owned(), 10).await.expect("there is no quota");
        }
        limit(&stores[0], "objects 1\n").await;
        for store in &stores {
            let refused = put(store, "b".to_owned(), 10).await;
            assert!(is_refused(&refused), "{refused:?}");
        }
        limit(&stores[1], "").await;
        for store in &stores {
            put(store, "b".to_owned(), 10).await.expect("there is no quota any more");
        }
    });
}

#[test]
fn parts_count_and_an_upload_that_was_sent_can_be_completed() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "bytes 6000000\nobjects 1\n").await;
        let store = &stores[0];
        let bucket = store.bucket("bucket").await.expect("a bucket");
        let upload = store.create_upload(bucket, &KEY, Metadata::default()).await.expect("upload");
        let first = part(store, bucket, upload, 1, &pattern(2, 5 << 20)).await.expect("it fits");
        runtime.sleep(Duration::from_secs(1)).await;
        let refused = part(store, bucket, upload, 2, &pattern(2, 1 << 20)).await;
        assert!(matches!(refused, Err(StoreError::QuotaExceeded(_))), "{refused:?}");
        let last = part(store, bucket, upload, 2, b"end").await.expect("it fits");
        store
            .complete_upload(bucket, &KEY, upload, &[first, last], Condition::None)
            .await
            .expect("complete");
        runtime.sleep(Duration::from_secs(1)).await;
        let refused = store.create_upload(bucket, &KEY, Metadata::default()).await;
        assert!(matches!(refused, Err(StoreError::QuotaExceeded(_))), "{refused:?}");
    });
}

#[test]
fn an_open_upload_counts_as_an_object_until_it_is_aborted() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "objects 3\n").await;
        let (store, mut uploads) = (&stores[0], Vec::new());
        let bucket = store.bucket("bucket").await.expect("a bucket");
        for store in stores.iter().cycle().take(30) {
            match store.create_upload(bucket, &KEY, Metadata::default()).await {
                Ok(upload) => uploads.push(upload),
                Err(error) => assert!(error.to_string().contains("contains 0, and 3 incomplete"), "{error:?}"),
            }
        }
        assert_eq!(uploads.len(), 3);
        assert!(is_refused(&put(&stores[1], "a".to_owned(), 1).await));
        let only = part(store, bucket, uploads[0], 1, b"part").await.expect("its upload fits");
        let completed = store.complete_upload(bucket, &KEY, uploads[0], &[only], Condition::None).await;
        completed.expect("complete");
        store.abort_upload(bucket, &KEY, uploads[1]).await.expect("abort");
        runtime.sleep(Duration::from_secs(1)).await;
        put(&stores[1], "a".to_owned(), 1).await.expect("the aborted upload made room");
        runtime.sleep(Duration::from_secs(1)).await;
        assert!(is_refused(&put(&stores[2], "b".to_owned(), 1).await));
    });
}

#[test]
fn uploads_that_one_node_creates_at_once_stay_within_the_quota() {
    run(async move |runtime| {
        let (world, stores) = cluster(&runtime, "objects 3\n").await;
        let bucket = stores[0].bucket("bucket").await.expect("a bucket");
        world.faults.set(Faults {
            delay_us: 3000,
            ..Faults::default()
        });
        let creations = (0..30).map(|number| {
            let (store, runtime) = (&stores[0], &runtime);
            async move {
                runtime.sleep(Duration::from_millis(number)).await;
                store.create_upload(bucket, &KEY, Metadata::default()).await
            }
        });
        let created = join_all(creations).await.into_iter().flatten().count();
        assert!((1..=3).contains(&created), "{created}");
    });
}

#[test]
fn what_was_written_without_a_quota_counts_as_soon_as_there_is_one_again() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "bytes 1000\n").await;
        put(&stores[0], "a".to_owned(), 1).await.expect("it fits");
        limit(&stores[0], "").await;
        put(&stores[0], "b".to_owned(), 2000).await.expect("there is no quota");
        limit(&stores[0], "bytes 1000\n").await;
        runtime.sleep(Duration::from_millis(20)).await;
        assert!(is_refused(&put(&stores[0], "c".to_owned(), 1).await));
    });
}

#[test]
fn the_room_of_a_multipart_object_is_free_as_soon_as_it_is_deleted_or_overwritten() {
    for is_deleted in [true, false] {
        run(async move |runtime| {
            let (_world, stores) = cluster(&runtime, "bytes 1000\n").await;
            let store = &stores[0];
            let bucket = store.bucket("bucket").await.expect("a bucket");
            let upload = store.create_upload(bucket, &KEY, Metadata::default()).await.expect("upload");
            let only = part(store, bucket, upload, 1, &pattern(2, 700)).await.expect("it fits");
            let completed = store.complete_upload(bucket, &KEY, upload, &[only], Condition::None).await;
            completed.expect("complete");
            let open = store.create_upload(bucket, &KEY, Metadata::default()).await.expect("upload");
            part(store, bucket, open, 1, &pattern(3, 200)).await.expect("it fits");
            let key = String::from_utf8_lossy(&KEY).into_owned();
            if is_deleted {
                let (key, condition) = (key.into(), Condition::None);
                store.delete(PutTarget { bucket, key, condition }).await.expect("a delete");
            } else {
                put(store, key, 0).await.expect("an overwrite");
            }
            // Commit marks follow the reply.
            runtime.sleep(Duration::from_millis(20)).await;
            let refused = put(&stores[1], "next".to_owned(), 801).await;
            assert!(is_refused(&refused), "the open upload counts: {refused:?}");
            put(store, "next".to_owned(), 800)
                .await
                .expect("the parts of the object do not count");
        });
    }
}

#[test]
fn a_bucket_beyond_its_quota_takes_changes_of_metadata() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "").await;
        let store = &stores[0];
        put(store, "a".to_owned(), 900).await.expect("there is no quota");
        limit(store, "bytes 100\n").await;
        let (bucket, key) = (store.bucket("bucket").await.expect("a bucket"), Bytes::from_static(b"a"));
        let tag = |metadata: &mut Metadata| {
            metadata.set_tags([("a", "b")]);
            Ok(())
        };
        let tagged = store.change_metadata(bucket, &key, None, &tag).await.expect("tags");
        // As a copy onto itself.
        let condition = Condition::Version(tagged.version);
        let mut body = TestBody::new(&pattern(1, 900), 100_000, [1; 16]);
        store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("a copy");
    });
}

#[test]
fn an_undeleted_object_counts_once() {
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "bytes 1000\n").await;
        let (store, key) = (&stores[0], Bytes::from_static(b"a"));
        store
            .catalog
            .set_versioning("bucket", Versioning::Enabled)
            .await
            .expect("versioning");
        let bucket = store.bucket("bucket").await.expect("a bucket");
        put(store, "a".to_owned(), 600).await.expect("it fits");
        let must_have_room = async |bytes: usize| {
            runtime.sleep(Duration::from_secs(2)).await;
            let refused = put(store, "b".to_owned(), bytes + 1).await;
            let holds = format!("and it contains {};", 1000 - bytes);
            assert!(
                matches!(&refused, Err(StoreError::QuotaExceeded(text)) if text.contains(&holds)),
                "{refused:?}"
            );
        };
        for round in ["1", "2"] {
            let (key, condition) = (key.clone(), Condition::None);
            let marker = store
                .delete(PutTarget {
                    bucket,
                    key: key.clone(),
                    condition,
                })
                .await
                .expect("a delete");
            must_have_room(400).await;
            store
                .delete_version(bucket, &key, marker.expect("a marker"), false)
                .await
                .expect("an undelete");
            must_have_room(400).await;
            let tag = |metadata: &mut Metadata| {
                metadata.set_tags([("round", round)]);
                Ok(())
            };
            store.change_metadata(bucket, &key, None, &tag).await.expect("tags");
            must_have_room(400).await;
        }
        let version = store.head(bucket, &key, None).await.expect("the object").version_id;
        store.delete_version(bucket, &key, version, false).await.expect("removed");
        must_have_room(1000).await;
    });
}

#[test]
fn many_writers_on_all_nodes_at_once_hardly_get_past_a_quota() {
    const WRITERS: usize = 16;
    const BYTES: usize = 1000;
    run(async move |runtime| {
        let (_world, stores) = cluster(&runtime, "bytes 1000000\n").await;
        let writers = (0..WRITERS * stores.len()).map(|writer| {
            let store = stores[writer % stores.len()].clone();
            async move {
                let mut written = 0;
                while put(&store, format!("{writer}/{written}"), BYTES).await.is_ok() {
                    written += 1;
                }
                written
            }
        });
        let written: usize = join_all(writers).await.into_iter().sum();
        let in_flight = WRITERS * stores.len();
        assert!(
            (1000 - in_flight..=1000 + in_flight).contains(&written),
            "{written} objects were written where 1000 fit"
        );
    });
}
