//! The version `null` is distinguished from a later `null`, and has a place among the versions of its key also after it was removed.

use crate::support::body::{TestBody, pattern};
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{BucketView, Condition, Metadata, PutTarget, Store, VersionId, VersionMarker, VersionPage, Versioning};
use std::time::Duration;

const KEY: Bytes = Bytes::from_static(b"k");

async fn put(store: &Store, versioning: Versioning, key: Bytes, bytes: &[u8]) -> BucketView {
    if versioning != Versioning::Off {
        store.catalog.set_versioning("bucket", versioning).await.expect("versioning");
    }
    let (bucket, condition) = (store.bucket("bucket").await.expect("a bucket"), Condition::None);
    let mut body = TestBody::new(bytes, 70_000, [1; 16]);
    store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("put");
    bucket
}

async fn page(store: &Store, after: Option<VersionMarker>, limit: usize) -> VersionPage {
    let (bucket, nothing) = (store.bucket("bucket").await.expect("a bucket"), Bytes::new());
    let after = after.unwrap_or_default();
    store.list_versions(bucket, (&nothing, b""), &after, limit).await.expect("a page")
}

fn names(page: &VersionPage) -> Vec<(Bytes, VersionId)> {
    page.rows.iter().map(|row| (row.row.key.clone(), row.version)).collect()
}

#[test]
fn a_list_continues_behind_a_null_version_that_was_removed_or_replaced() {
    use Versioning::{Enabled, Off, Suspended};
    let histories = [
        [Off, Enabled, Enabled],
        [Enabled, Suspended, Enabled],
        [Enabled, Enabled, Suspended],
    ];
    for (history, is_replaced) in histories.into_iter().flat_map(|history| [(history, false), (history, true)]) {
        run(async move |runtime| {
            let store = World::new(&runtime, 1, 2, 2, 1).store(0);
            store.catalog.create_bucket("bucket").await.expect("create");
            for versioning in history {
                put(&store, versioning, KEY, b"x").await;
            }
            let bucket = put(&store, Enabled, Bytes::from_static(b"z"), b"x").await;
            let all = names(&page(&store, None, 10).await);
            let shown = 1 + all.iter().position(|(_, id)| *id == VersionId::Null).expect("null");
            let first = page(&store, None, shown).await;
            if is_replaced {
                put(&store, Suspended, KEY, b"y").await;
            } else {
                store.delete_version(bucket, &KEY, VersionId::Null, false).await.expect("removed");
                // As a client that takes the marker from the last row.
                let by_id = VersionMarker {
                    key: KEY,
                    version: Some(VersionId::Null),
                };
                let rest = names(&page(&store, Some(by_id), 10).await);
                assert!(all[shown..].ends_with(&rest) && !rest.is_empty(), "{history:?}: {rest:?}");
            }
            assert_eq!(
                names(&page(&store, first.next, 10).await),
                all[shown..],
                "{history:?} {is_replaced}"
            );
        });
    }
}

#[test]
fn a_null_version_is_read_to_its_end_though_it_is_tagged_and_overwritten() {
    run(async move |runtime| {
        let store = World::new(&runtime, 1, 2, 2, 1).store(0);
        store.catalog.create_bucket("bucket").await.expect("create");
        let bytes = pattern(1, 8 << 20);
        let bucket = put(&store, Versioning::Off, KEY, &bytes).await;
        let (.., mut body) = store.get(bucket, &KEY, None, None).await.expect("get");
        let mut read = body.next().await.expect("more").expect("bytes").to_vec();
        let tag = |metadata: &mut Metadata| {
            metadata.set_tags([("a", "b")]);
            Ok(())
        };
        store.change_metadata(bucket, &KEY, None, &tag).await.expect("tags");
        put(&store, Versioning::Enabled, KEY, b"newer").await;
        // Longer than drives keep for readers what was overwritten.
        runtime.sleep(Duration::from_secs(600)).await;
        while let Some(piece) = body.next().await {
            read.extend_from_slice(&piece.expect("the rest"));
        }
        assert!(read == bytes);
    });
}
