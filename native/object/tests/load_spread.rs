//! No node serves much more than its share of reads and listings, and their rounds of calls do not multiply with sets or parts.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{BucketView, Condition, Listing, PutTarget, Store};
use std::time::Duration;

async fn put(store: &Store, bucket: BucketView, key: String, bytes: &[u8]) {
    let target = PutTarget {
        bucket,
        key: key.into(),
        condition: Condition::None,
    };
    store.put(target, &mut TestBody::new(bytes, 256 << 10, [1; 16])).await.expect("put");
}

/// The calls of the busiest node for many requests, as a multiple of the mean.
async fn peak_of(world: &World, request: impl AsyncFn()) -> f64 {
    world.calls_by_slot.take();
    for _ in 0..3200 {
        request().await;
    }
    let calls = world.calls_by_slot.take();
    (calls.values().max().expect("calls") * 16) as f64 / calls.values().sum::<u64>() as f64
}

#[test]
fn sixteen_nodes_share_the_requests_for_one_object_through_one_coordinator() {
    run(async move |runtime| {
        let (world, bytes) = (World::new(&runtime, 1, 1, 12, 4), pattern(3, 4096));
        let (store, key) = (world.store(0), Bytes::from_static(b"hot"));
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        put(&store, bucket, "hot".to_owned(), &bytes).await;
        runtime.sleep(Duration::from_secs(1)).await;
        let head = async || drop(store.head(bucket, &key, None).await.expect("head"));
        let list = async || drop(store.list(bucket, Listing::new(b"", b"", b"", 1000)).await.expect("list"));
        let get = async || {
            let (_, _, _, body) = store.get(bucket, &key, None, None).await.expect("get");
            assert!(collect(body).await.expect("body") == bytes);
        };
        let peaks = [peak_of(&world, head).await, peak_of(&world, list).await, peak_of(&world, get).await];
        println!("HEAD, LIST, GET: {peaks:?}");
        assert!(peaks.iter().all(|peak| *peak <= 1.25), "{peaks:?}");
    });
}

#[test]
fn a_page_of_folders_takes_two_rounds_of_calls() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 8, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        for number in 0..12 * 330 {
            put(&store, bucket, format!("{:04}/{}", number / 12, number % 12), b"").await;
        }
        runtime.sleep(Duration::from_secs(1)).await;
        let before = world.calls.get();
        let page = store.list(bucket, Listing::new(b"", b"/", b"", 300)).await.expect("list");
        let expected: Vec<String> = (0..300).map(|folder| format!("{folder:04}/")).collect();
        assert_eq!(
            (page.prefixes, page.next.is_some()),
            (expected.into_iter().map(Bytes::from).collect(), true)
        );
        // A round asks two drives of each set, one of them on another node.
        let calls = world.calls.get() - before;
        assert!(calls <= 2 * 2 * 8, "{calls} calls");
    });
}

#[test]
fn the_next_part_is_looked_up_while_the_client_takes_the_current_one() {
    const PART_BYTES: usize = 5 << 20;
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let mut parts = Vec::new();
        for (number, length) in [(1, PART_BYTES), (2, 1000)] {
            parts.push(part(&store, bucket, upload, number, &pattern(1, length)).await.expect("part"));
        }
        let completed = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        completed.expect("complete");
        runtime.sleep(Duration::from_secs(1)).await;
        (0..4).for_each(|slot| world.slow_down(slot, Duration::from_millis(5)));
        let (_, _, _, mut body) = store.get(bucket, &KEY, None, None).await.expect("get");
        let mut taken = 0;
        while taken < PART_BYTES {
            taken += body.next().await.expect("more").expect("bytes").len();
            runtime.sleep(Duration::from_millis(2)).await;
        }
        let began = runtime.now();
        assert_eq!(body.next().await.expect("more").expect("bytes"), pattern(1, 1000)[..500]);
        assert_eq!(runtime.now(), began);
    });
}
