//! Encrypted objects can be read entirely and in ranges, with the correct keys only.

use crate::support::body::{OpenBody, TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::KEY;
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{
    AskedEncryption, BucketView, Condition, CustomerKey, MasterKey, Metadata, PutTarget, Range, Store, StoreError, Versioning, opens_object,
};
use std::rc::Rc;
use std::time::Duration;

const CHUNK: usize = 64 << 10;

/// Gives all nodes these master keys, the newest first.
fn set_master_keys(world: &World, ids: &[u8]) {
    let key = |id: &u8| MasterKey {
        id: format!("key-{id}"),
        secret: [*id; 32],
    };
    for state in world.states() {
        state.keys().replace(ids.iter().map(key).collect());
    }
}

async fn start(world: &Rc<World>) -> (Store, BucketView) {
    set_master_keys(world, &[1]);
    let store = world.store(0);
    let bucket = store.catalog.create_bucket("bucket").await.expect("create");
    (store, bucket)
}

fn target(bucket: BucketView) -> PutTarget {
    PutTarget {
        bucket,
        key: KEY.clone(),
        condition: Condition::None,
    }
}

async fn body(store: &Store, bucket: BucketView, asked: AskedEncryption, bytes: &[u8]) -> TestBody {
    let encryption = store.encryption_of_new(("bucket", bucket), &KEY, asked).await.expect("encryption");
    let mut body = TestBody::new(bytes, 70_000, openlake_checksum::md5::digest(bytes));
    body.encryption = encryption;
    body
}

async fn put(store: &Store, bucket: BucketView, asked: AskedEncryption, bytes: &[u8]) {
    let mut body = body(store, bucket, asked, bytes).await;
    let info = store.put(target(bucket), &mut body).await.expect("put");
    assert_eq!(info.size, bytes.len() as u64);
}

async fn read(store: &Store, bucket: BucketView, range: Option<Range>, customer: Option<&CustomerKey>) -> Result<Vec<u8>, StoreError> {
    let (info, first, length, mut body) = store.get(bucket, &KEY, None, range).await?;
    if let Some(customer) = customer {
        assert_eq!(body.unlock(customer), opens_object(customer, (bucket, &KEY), &info.metadata));
    }
    let bytes = collect(body).await?;
    assert!(bytes.len() as u64 == length && first + length <= info.size);
    Ok(bytes)
}

#[test]
fn bodies_of_all_sizes_come_back_whole_and_in_ranges() {
    for (data, parity) in [(1, 0), (2, 1), (4, 2)] {
        run(async move |runtime| {
            let world = World::new(&runtime, 1, 1, data, parity);
            let (store, bucket) = start(&world).await;
            let (inline, stripe) = (usize::from(data) << 16, usize::from(data) << 17);
            let sizes = [
                0,
                1,
                CHUNK - 1,
                CHUNK,
                CHUNK + 1,
                inline,
                stripe - 16,
                stripe,
                3 * stripe + 12_345,
                5 * stripe,
            ];
            for size in sizes {
                let bytes = pattern(size as u64, size);
                put(&store, bucket, AskedEncryption::Cluster, &bytes).await;
                let context = format!("{data}+{parity} of {size}");
                assert!(read(&store, bucket, None, None).await.expect("get") == bytes, "{context}");
                for _ in 0..if size == 0 { 0 } else { 12 } {
                    let first = world.random(size as u64);
                    let last = first + world.random(size as u64 - first);
                    let found = read(&store, bucket, Some(Range::FromTo(first, last)), None).await.expect("get");
                    assert!(found == bytes[first as usize..=last as usize], "{context} {first} to {last}");
                }
                let mut open = OpenBody::new(body(&store, bucket, AskedEncryption::Cluster, &bytes).await, 1 << 30);
                assert_eq!(
                    store.put(target(bucket), &mut open).await.expect("put").size,
                    size as u64,
                    "{context}"
                );
                assert!(read(&store, bucket, None, None).await.expect("get") == bytes, "{context}, open end");
            }
        });
    }
}

#[test]
fn a_reader_may_rest_at_any_byte() {
    run(async |runtime| {
        let world = World::new(&runtime, 3, 1, 2, 1);
        let (store, bucket) = start(&world).await;
        let bytes = pattern(5, 9 << 20);
        put(&store, bucket, AskedEncryption::Cluster, &bytes).await;
        for _ in 0..8 {
            let first = world.random(1 << 20);
            let (_, _, _, mut body) = store.get(bucket, &KEY, None, Some(Range::From(first))).await.expect("get");
            let mut found = Vec::new();
            let mut rests = 0;
            while let Some(next) = body.next().await {
                let next = next.expect("bytes");
                found.extend_from_slice(&next);
                let unsent = world.random(next.len() as u64 + 1);
                if world.random(3) == 0 && body.rest(unsent) {
                    found.truncate(found.len() - unsent as usize);
                    rests += 1;
                }
            }
            assert!(found == bytes[first as usize..], "from {first}, {rests} rests");
            assert!(rests > 0);
        }
    });
}

#[test]
fn a_customers_object_opens_by_that_key_alone() {
    run(async |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 1);
        let (store, bucket) = start(&world).await;
        let (customer, other) = (CustomerKey([7; 32]), CustomerKey([8; 32]));
        for size in [100, 3 << 20] {
            let bytes = pattern(1, size);
            put(&store, bucket, AskedEncryption::Customer(customer.clone()), &bytes).await;
            assert!(read(&store, bucket, None, Some(&customer)).await.expect("get") == bytes);
            for wrong in [None, Some(&other)] {
                assert!(matches!(read(&store, bucket, None, wrong).await, Err(StoreError::Unavailable(_))));
            }
        }
        // An empty object tells who may read it too.
        put(&store, bucket, AskedEncryption::Customer(customer.clone()), b"").await;
        let info = store.head(bucket, &KEY, None).await.expect("head");
        assert!(info.metadata.needs_customer_key());
        assert!(opens_object(&customer, (bucket, &KEY), &info.metadata) && !opens_object(&other, (bucket, &KEY), &info.metadata));
    });
}

#[test]
fn parts_are_encrypted_as_their_upload_was_begun() {
    run(async |runtime| {
        let world = World::new(&runtime, 2, 2, 2, 1);
        let (store, bucket) = start(&world).await;
        let customer = CustomerKey([7; 32]);
        for asked in [AskedEncryption::Cluster, AskedEncryption::Customer(customer.clone())] {
            let is_customers = asked != AskedEncryption::Cluster;
            let encryption = store
                .encryption_of_new(("bucket", bucket), &KEY, asked)
                .await
                .expect("encryption")
                .expect("asked for");
            let upload = store
                .create_upload(bucket, &KEY, Metadata { pairs: encryption.pairs })
                .await
                .expect("upload");
            let bytes = [pattern(1, 5 << 20), pattern(2, (5 << 20) + 77), pattern(3, 1000)];
            let mut parts = Vec::new();
            for (number, bytes) in (1..).zip(&bytes) {
                let etag = openlake_checksum::md5::digest(bytes);
                let mut body = TestBody::new(bytes, 200_000, etag);
                // The key must come exactly if the upload was begun with one.
                for wrong in [
                    (!is_customers).then(|| customer.clone()),
                    is_customers.then_some(CustomerKey([8; 32])),
                    None,
                ] {
                    if wrong.is_none() && !is_customers {
                        continue;
                    }
                    body.customer = wrong;
                    let refused = store.put_part(bucket, &KEY, upload, number, &mut body).await;
                    assert!(matches!(refused, Err(StoreError::Body(error)) if error.code == "InvalidRequest"));
                }
                body.customer = is_customers.then(|| customer.clone());
                let part = store.put_part(bucket, &KEY, upload, number, &mut body).await.expect("part");
                assert_eq!(part.size, bytes.len() as u64);
                parts.push(openlake_object::CompletePart { number, etag: part.etag });
            }
            let info = store
                .complete_upload(bucket, &KEY, upload, &parts, Condition::None)
                .await
                .expect("complete");
            let whole = bytes.concat();
            assert_eq!(info.size, whole.len() as u64);
            let key = is_customers.then_some(&customer);
            assert!(read(&store, bucket, None, key).await.expect("get") == whole);
            for (first, last) in [(0, 0), ((5 << 20) - 1, 5 << 20), ((5 << 20) + 70_000, (10 << 20) + 100)] {
                let found = read(&store, bucket, Some(Range::FromTo(first, last)), key).await.expect("get");
                assert!(found == whole[first as usize..=last as usize], "{first} to {last}");
            }
        }
    });
}

#[test]
fn versions_and_changed_metadata_stay_readable() {
    run(async |runtime| {
        let world = World::new(&runtime, 4, 1, 2, 1);
        let (store, _) = start(&world).await;
        store
            .catalog
            .set_versioning("bucket", Versioning::Enabled)
            .await
            .expect("versioning");
        let bucket = store.bucket("bucket").await.expect("bucket");
        let mut versions = Vec::new();
        for (seed, size) in [(1, 100), (2, 3 << 20), (3, 500_000)] {
            let bytes = pattern(seed, size);
            let mut body = body(&store, bucket, AskedEncryption::Cluster, &bytes).await;
            versions.push((store.put(target(bucket), &mut body).await.expect("put").version_id, bytes));
            let tag = |metadata: &mut Metadata| {
                metadata.set_tags([("team", "a")]);
                Ok(())
            };
            store.change_metadata(bucket, &KEY, None, &tag).await.expect("tag");
            runtime.sleep(Duration::from_secs(1)).await;
        }
        for (version, bytes) in versions {
            let (info, _, _, body) = store.get(bucket, &KEY, Some(version), None).await.expect("get");
            assert!(collect(body).await.expect("body") == bytes);
            assert_eq!((info.size, info.metadata.tags().count()), (bytes.len() as u64, 1));
        }
    });
}

#[test]
fn objects_outlive_the_change_of_master_keys_but_not_their_loss() {
    run(async |runtime| {
        let world = World::new(&runtime, 5, 1, 2, 1);
        let (store, bucket) = start(&world).await;
        let bytes = pattern(1, 100_000);
        put(&store, bucket, AskedEncryption::Cluster, &bytes).await;
        set_master_keys(&world, &[2, 1]);
        assert!(read(&store, bucket, None, None).await.expect("get") == bytes);
        set_master_keys(&world, &[2]);
        let Err(StoreError::Unavailable(reason)) = read(&store, bucket, None, None).await else {
            panic!("read without its key");
        };
        assert!(reason.contains("key-1"), "{reason}");
        set_master_keys(&world, &[]);
        let refused = store.encryption_of_new(("bucket", bucket), &KEY, AskedEncryption::Cluster).await;
        assert!(matches!(refused, Err(StoreError::Body(_))));
    });
}

#[test]
fn a_bucket_encrypts_what_does_not_ask() {
    run(async |runtime| {
        let world = World::new(&runtime, 6, 1, 2, 1);
        let (store, bucket) = start(&world).await;
        let asked = async |store: &Store| {
            let bucket = store.bucket("bucket").await.expect("bucket");
            store.encryption_of_new(("bucket", bucket), &KEY, AskedEncryption::ByBucket).await
        };
        assert!(asked(&store).await.expect("none").is_none());
        let text = Some(Bytes::from_static(b"AES256"));
        store
            .catalog
            .write_bucket_settings("bucket", "encryption", text, Condition::None)
            .await
            .expect("setting");
        assert!(asked(&world.store(1)).await.expect("encrypted").is_some());
        let newer = Some(Bytes::from_static(b"something newer"));
        store
            .catalog
            .write_bucket_settings("bucket", "encryption", newer, Condition::None)
            .await
            .expect("setting");
        assert!(
            matches!(asked(&store).await, Err(StoreError::Unavailable(_))),
            "never in clear by mistake"
        );
        assert_eq!(store.bucket("bucket").await.expect("bucket").id, bucket.id);
    });
}

#[test]
fn settings_of_hidden_buckets_are_encrypted() {
    run(async |runtime| {
        let world = World::new(&runtime, 7, 1, 2, 1);
        let (store, _) = start(&world).await;
        let hidden = ".openlake.secrets";
        store.catalog.create_bucket(hidden).await.expect("create");
        let text = "secret of a user";
        for name in [hidden, "bucket"] {
            let written = store
                .catalog
                .write_bucket_settings(name, "key", Some(Bytes::from(text)), Condition::None);
            written.await.expect("written");
            let read = store.catalog.read_bucket_settings(name, "key").await.expect("read").expect("there");
            assert_eq!(read.text, text);
        }
        set_master_keys(&world, &[2, 1]);
        let other = world.store(1);
        assert_eq!(
            other
                .catalog
                .read_bucket_settings(hidden, "key")
                .await
                .expect("read")
                .expect("there")
                .text,
            text
        );
        // Without its key it can't be read, so it is not there in clear.
        set_master_keys(&world, &[2]);
        assert!(matches!(
            other.catalog.read_bucket_settings(hidden, "key").await,
            Err(StoreError::Unavailable(_))
        ));
        assert_eq!(
            other
                .catalog
                .read_bucket_settings("bucket", "key")
                .await
                .expect("read")
                .expect("there")
                .text,
            text
        );
        store
            .catalog
            .write_bucket_settings(hidden, "key", None, Condition::None)
            .await
            .expect("removed");
        assert_eq!(other.catalog.read_bucket_settings(hidden, "key").await, Ok(None));
    });
}

#[test]
fn wrapping_keys_are_derived() {
    run(async move |runtime| {
        let world = World::new(&runtime, 20, 1, 2, 2);
        let (store, bucket) = start(&world).await;
        put(&store, bucket, AskedEncryption::Cluster, b"weights").await;
        let metadata = store.head(bucket, &KEY, None).await.expect("head").metadata;
        assert!(
            metadata.get("openlake-sealed").is_some_and(|text| text.starts_with("2 master ")),
            "{metadata:?}"
        );
        assert_eq!(read(&store, bucket, None, None).await, Ok(b"weights".to_vec()));
    });
}
