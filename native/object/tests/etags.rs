//! CRC64 ETags: when new objects get them, and that their suffix is stored and kept.

use crate::support::body::{TestBody, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{
    AskedEncryption, BucketView, CompletePart, Condition, CustomerKey, EtagAlgorithm, MasterKey, Metadata, PartRange, PutTarget, Store,
};

const DIGEST: [u8; 16] = [9; 16];

fn crc_body(bytes: &[u8]) -> TestBody {
    let mut body = TestBody::new(bytes, 200_000, DIGEST);
    body.etag_algorithm = EtagAlgorithm::Crc64;
    body
}

fn target(bucket: BucketView) -> PutTarget {
    PutTarget {
        bucket,
        key: KEY.clone(),
        condition: Condition::None,
    }
}

async fn set(store: &Store, text: Option<&'static str>) {
    let written = store
        .catalog
        .write_bucket_settings("bucket", "etag", text.map(Bytes::from), Condition::None);
    written.await.expect("setting");
}

#[test]
fn the_algorithm_follows_the_setting_on_every_node_and_is_cached() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, other) = (world.store(0), world.store(1));
        store.catalog.create_bucket("bucket").await.expect("create");
        for (text, expected) in [
            (Some("CRC64\n"), EtagAlgorithm::Crc64),
            (None, EtagAlgorithm::Md5),
            (Some("OF A LATER RELEASE\n"), EtagAlgorithm::Md5),
            (Some("CRC64\n"), EtagAlgorithm::Crc64),
        ] {
            set(&store, text).await;
            assert_eq!(other.etag_of_new("bucket", false).await, Ok(expected), "{text:?}");
            assert_eq!(other.etag_of_new("bucket", true).await, Ok(EtagAlgorithm::Crc64), "{text:?}");
        }
        (0..4).for_each(|slot| world.set_down(slot, true));
        assert_eq!(other.etag_of_new("bucket", false).await, Ok(EtagAlgorithm::Crc64));
    });
}

#[test]
fn the_suffix_survives_a_change_of_metadata() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let tag = |metadata: &mut Metadata| {
            metadata.set_tags([("a", "b")]);
            Ok(())
        };
        for length in [0, 5, 1 << 20] {
            let stored = store.put(target(bucket), &mut crc_body(&pattern(1, length))).await.expect("put");
            store.change_metadata(bucket, &KEY, None, &tag).await.expect("tag");
            for info in [stored, store.head(bucket, &KEY, None).await.expect("head")] {
                assert_eq!((info.etag, info.etag_parts), (DIGEST, 1), "{length} bytes");
            }
        }
    });
}

#[test]
fn an_upload_completes_with_parts_of_both_algorithms() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let first = part(&store, bucket, upload, 1, &pattern(1, 5 << 20)).await.expect("part");
        let second = store.put_part(bucket, &KEY, upload, 2, &mut crc_body(b"end")).await.expect("part");
        assert_eq!((second.etag, second.etag_parts), (DIGEST, 1));
        let listed = store.list_parts(bucket, &KEY, upload, PartRange::ALL).await.expect("list").parts;
        assert_eq!(listed.iter().map(|part| part.etag_parts).collect::<Vec<_>>(), [0, 1]);
        let parts = [first, CompletePart { number: 2, etag: DIGEST }];
        let info = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        assert_eq!(info.map(|info| (info.size, info.etag_parts)), Ok(((5 << 20) + 3, 2)));
    });
}

#[test]
fn the_etag_of_a_customers_object_never_shows_its_crcs() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        for state in world.states() {
            let (id, secret) = ("key".to_owned(), [1; 32]);
            state.keys().replace(vec![MasterKey { id, secret }]);
        }
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let mut etags = vec![DIGEST];
        for _ in 0..2 {
            let asked = AskedEncryption::Customer(CustomerKey([7; 32]));
            let mut body = crc_body(b"4711");
            body.encryption = store.encryption_of_new(("bucket", bucket), &KEY, asked).await.expect("encryption");
            let info = store.put(target(bucket), &mut body).await.expect("put");
            assert!(info.etag_parts == 1 && !etags.contains(&info.etag));
            etags.push(info.etag);
        }
    });
}
