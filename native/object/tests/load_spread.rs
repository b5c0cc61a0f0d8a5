//! No node serves much more than its share of reads and listings, and their rounds of calls do not multiply with sets or parts.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use bytes::Bytes;
use openlake_object::{BucketView, Condition, Listing, PutTarget, Store};
use std::collections::BTreeMap;
use std::time::Duration;

async fn put(store: &Store, bucket: BucketView, key: String, bytes: &[u8]) {
    let target = PutTarget {
        bucket,
        key: key.into(),
        condition: Condition::None,
    };
    store.put(target, &mut TestBody::new(bytes, 256 << 10, [1; 16])).await.expect("put");
}

/// Groups of 16 nodes have one set of 12 + 4 each, with one object that all coordinators request. No node gets more than 1.25 times the
/// mean number of calls.
fn assert_even_load(groups: u32, coordinators: u32) {
    const REQUESTS_PER_SET: u32 = 3072;
    run(async move |runtime| {
        let (world, bytes) = (World::in_groups(&runtime, 1, groups, 12, 4, groups), pattern(3, 4096));
        let stores: Vec<Store> = (0..coordinators).map(|node| world.store(node)).collect();
        let bucket = stores[0].catalog.create_bucket("bucket").await.expect("create");
        for number in 0..10 * groups {
            put(&stores[0], bucket, number.to_string(), &bytes).await;
        }
        runtime.sleep(Duration::from_secs(1)).await;
        let mut key_by_set = BTreeMap::new();
        for key in (0..10 * groups).map(|number| Bytes::from(number.to_string())) {
            world.calls_by_slot.take();
            stores[0].head(bucket, &key, None).await.expect("head");
            key_by_set.insert(world.calls_by_slot.take().into_keys().next().expect("a call").set, key);
        }
        assert_eq!(key_by_set.len(), groups as usize);
        for method in ["HEAD", "LIST", "GET"] {
            for store in stores.iter().cycle().take(REQUESTS_PER_SET as usize) {
                // A listing asks all sets.
                for key in key_by_set.values().take(if method == "LIST" { 1 } else { usize::MAX }) {
                    match method {
                        "HEAD" => drop(store.head(bucket, key, None).await.expect("head")),
                        "LIST" => drop(store.list(bucket, Listing::new(b"0", b"", b"", 1000)).await.expect("list")),
                        _ => {
                            let (_, _, _, body) = store.get(bucket, key, None, None).await.expect("get");
                            assert!(collect(body).await.expect("body") == bytes);
                        }
                    }
                }
            }
            let calls = world.calls_by_slot.take();
            let peak = *calls.values().max().expect("calls") as f64 * f64::from(16 * groups) / calls.values().sum::<u64>() as f64;
            println!("{method} on {} nodes: {peak:.3}", 16 * groups);
            assert!(peak <= 1.25, "{method}: {peak}");
        }
    });
}

#[test]
fn sixteen_nodes_share_the_requests_for_one_object_through_one_coordinator() {
    assert_even_load(1, 1);
}

#[test]
fn the_largest_cluster_shares_the_requests_of_ranks_that_read_in_the_same_order() {
    assert_even_load(16, 256);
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
