//! A write whose proposal is still queued when its node stalls (protocol.md, "Abandoned writes").

use bytes::Bytes;
use futures_util::FutureExt;
use openlake_drive::{Request, Space};
use openlake_io::SimOptions;
use openlake_object::{BucketView, CacheLimits, Condition, PutTarget, Requester, Stalls, Store, StoreError, on_behalf_of};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::Action;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::cell::Cell;
use std::future::ready;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Nodes without drives.
const STALLED: usize = 3;
const OTHER: usize = 4;
const NAME: Bytes = Bytes::from_static(b"key");
/// Values are told apart by their sizes.
const EARLIER: u64 = 100;
const LATER: u64 = 200;
const SECOND: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(60);

async fn create(store: &Store, is_cache: bool) -> Result<BucketView, StoreError> {
    let limits = CacheLimits {
        max_bytes: 64 << 20,
        max_age_seconds: 0,
    };
    match is_cache {
        true => store.catalog.create_cache_bucket("bucket", limits).await,
        false => store.catalog.create_bucket("bucket").await,
    }
}

async fn put(store: Store, bucket: BucketView, size: u64) -> Result<(), StoreError> {
    let (key, condition) = (NAME, Condition::None);
    let mut body = ValueBody::new(size, size, 1 << 16);
    store.put(PutTarget { bucket, key, condition }, &mut body).await.map(drop)
}

/// What the key holds after the stall, during which another node has acknowledged `LATER`.
fn size_after_stall(is_cache: bool, is_client_waiting: bool) -> Result<u64, StoreError> {
    let mut cluster = Cluster::new(7, (Shape::new(1, 2, 5, 1), 1), SimOptions::default(), History::default());
    let interceptor = cluster.intercept();
    cluster.start_all();
    assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
    cluster.end_bootstrap();
    let [stalled, other] = [STALLED, OTHER].map(|node| cluster.serving(node).expect("the node serves"));
    let (store, runtime) = (other.store.clone(), other.runtime.clone());
    let bucket = cluster.run_on(&other.runtime, LIMIT, async move {
        loop {
            runtime.sleep(SECOND * 2).await;
            // The cluster may still be starting.
            if let Ok(bucket) = create(&store, is_cache).await {
                return bucket;
            }
        }
    });
    let bucket = bucket.expect("a bucket");
    let queued = interceptor.add(Action::Hold, move |call| {
        call.from as usize == STALLED
            && matches!(call.request, Request::Accept { key, .. } if key.bucket == bucket.id && key.space == Space::Object)
    });
    let (stalls, has_ended) = (Arc::new(Stalls::new(1)), Rc::new(Cell::new(false)));
    stalls.note_heartbeat(0, stalled.runtime.now());
    let requester = Requester::new(&stalled.runtime, stalls, move || ready(is_client_waiting).boxed_local());
    let (write, ended) = (put(stalled.store, bucket, EARLIER).boxed_local(), has_ended.clone());
    stalled
        .runtime
        .spawn(on_behalf_of(Some(requester), write).map(move |_| ended.set(true)));
    cluster.run_for(SECOND / 10);
    assert!(queued.has_matched());
    cluster.pause(STALLED);
    cluster.run_for(SECOND);
    assert_eq!(
        cluster.run_on(&other.runtime, LIMIT, put(other.store.clone(), bucket, LATER)),
        Some(Ok(()))
    );
    queued.end();
    cluster.resume(STALLED);
    cluster.run_for(SECOND * 10);
    assert!(has_ended.get());
    let read = async move { other.store.get(bucket, &NAME, None, None).await.map(|(info, ..)| info.size) };
    cluster.run_on(&other.runtime, LIMIT, read).expect("the read ends")
}

#[test]
fn a_queued_proposal_is_not_repeated_on_top_of_a_later_write_unless_its_client_waits() {
    assert_eq!(size_after_stall(false, false), Ok(LATER));
    assert_eq!(size_after_stall(false, true), Ok(EARLIER));
}

#[test]
fn a_queued_write_to_a_cache_is_evicted_unless_its_client_waits() {
    assert_eq!(size_after_stall(true, false), Err(StoreError::NoSuchKey));
    assert_eq!(size_after_stall(true, true), Ok(EARLIER));
}
