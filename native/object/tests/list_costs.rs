//! A page of buckets, parts or versions costs what it shows, however many there are.

use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{BucketQuery, Condition, PartRange, PutTarget, VersionMarker, Versioning};
use std::time::Duration;

#[test]
fn a_page_of_buckets_reads_neither_hidden_buckets_nor_other_pages() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 1);
        let store = world.store(0);
        for number in 0..1500 {
            for name in [format!(".openlake.key.{number:04}"), format!("b{number:04}")] {
                store.catalog.create_bucket(&name).await.expect("create");
            }
        }
        let page = async |prefix: &str, after: &str, is_hidden| {
            let query = BucketQuery {
                prefix: prefix.to_owned(),
                after: after.to_owned(),
                limit: 2,
                is_hidden,
            };
            let before = world.calls.get();
            let rows = store.catalog.list_buckets(&query).await.expect("list");
            assert!(world.calls.get() - before <= 3, "{query:?} took more than one round");
            rows.into_iter().map(|(name, ..)| name).collect::<Vec<_>>()
        };
        assert_eq!(page("", "", false).await, ["b0000", "b0001"]);
        assert_eq!(page("b12", "", false).await, ["b1200", "b1201"]);
        assert_eq!(page("b12", "b1298", false).await, ["b1299"]);
        assert_eq!(page("", ".openlake.key.1498", true).await, [".openlake.key.1499"]);
        assert_eq!(
            page(".openlake.key.07", "", true).await,
            [".openlake.key.0700", ".openlake.key.0701"]
        );
        for prefix in [".", ".openlake.key.", &"b".repeat(5000)] {
            assert_eq!(page(prefix, ".", false).await, [""; 0]);
        }
        assert_eq!(store.catalog.list_buckets(&BucketQuery::ALL).await.map(|rows| rows.len()), Ok(1500));
    });
}

#[test]
fn a_page_of_parts_reads_no_other_pages() {
    run(async move |runtime| {
        let world = World::new(&runtime, 2, 1, 2, 1);
        let (store, bucket, upload) = start(&world).await;
        for number in 1..=2100 {
            part(&store, bucket, upload, 2 * number, b"first").await.expect("part");
        }
        part(&store, bucket, upload, 4, b"the second").await.expect("part");
        // The first copy is removed in the background.
        runtime.sleep(std::time::Duration::from_secs(1)).await;
        for (after, expected) in [(0, vec![(2, 5), (4, 10)]), (4197, vec![(4198, 5), (4200, 5)]), (4200, vec![])] {
            let before = world.calls.get();
            let page = store.list_parts(bucket, &KEY, upload, PartRange { after, limit: 2 }).await;
            let parts = page.expect("list").parts.into_iter();
            assert_eq!(parts.map(|part| (part.number, part.size)).collect::<Vec<_>>(), expected);
            // Two drives show the upload's record before the scan, and again after it.
            let scan_calls = world.calls.get() - before - 4;
            assert!(scan_calls <= 4, "{scan_calls} calls");
        }
    });
}

#[test]
fn a_page_of_versions_receives_no_deleted_keys() {
    run(async move |runtime| {
        let world = World::new(&runtime, 3, 1, 2, 1);
        let store = world.store(0);
        store.catalog.create_bucket("bucket").await.expect("create");
        let delete = async |key: String| {
            let (bucket, key, condition) = (store.bucket("bucket").await.expect("bucket"), key.into(), Condition::None);
            store.delete(PutTarget { bucket, key, condition }).await.expect("delete");
        };
        for number in 0..400 {
            delete(format!("gone/{number}")).await;
        }
        store
            .catalog
            .set_versioning("bucket", Versioning::Enabled)
            .await
            .expect("versioning");
        delete("marker".to_owned()).await;
        runtime.sleep(Duration::from_secs(1)).await;
        let (bucket, key) = (store.bucket("bucket").await.expect("bucket"), Bytes::new());
        let (start, before) = (VersionMarker { key, version: None }, world.calls.get());
        let page = store.list_versions(bucket, (&start.key, b""), &start, 1).await.expect("list");
        assert!(
            matches!(&page.rows[..], [only] if only.is_marker && only.row.key == "marker"),
            "{page:?}"
        );
        assert_eq!(
            world.calls.get() - before,
            4,
            "two drives are asked for current and for noncurrent versions"
        );
    });
}
