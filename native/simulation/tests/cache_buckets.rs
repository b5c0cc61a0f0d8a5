//! The rules of cache.md on whole nodes: seeds of the theme `Cache`, and for each rule the history that needs it. The rules about moves
//! are in `rebalancing_mutations/cache.rs`.

use bytes::Bytes;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_drive::{Request, Space, cache_slot};
use openlake_io::SimOptions;
use openlake_object::{BucketView, CacheLimits, CompletePart, Condition, Metadata, PutTarget, Store, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::{Action, Interceptor, Rule};
use openlake_simulation::plan::Plan;
use openlake_simulation::shape::Shape;
use openlake_simulation::simulation::run;
use openlake_simulation::theme::Theme;
use openlake_simulation::value::{ValueBody, etag};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

/// Nodes 0 to 2 hold the slots of these numbers.
const SHAPE: Shape = Shape::new(1, 2, 5, 1);
/// The nodes without drives.
const WRITER: usize = 3;
const READER: usize = 4;
const NAME: Bytes = Bytes::from_static(b"key");
/// Values are told apart by their sizes.
const OLD: u64 = 100;
const NEW: u64 = 200;
const STAGED: u64 = 600_000;
const LIMITS: CacheLimits = CacheLimits {
    max_bytes: 64 << 20,
    max_age_seconds: 0,
};
const SECOND: Duration = Duration::from_secs(1);
const LIMIT: Duration = Duration::from_secs(60);

struct Scene {
    cluster: Cluster,
    interceptor: Rc<Interceptor>,
    bucket: BucketView,
    /// The node of the key's home.
    home: usize,
}

impl Scene {
    /// The key holds `OLD`, and the reader has read it. With `VERBOSE` in the environment, it prints every event.
    fn new() -> Scene {
        let history = History::new(std::env::var_os("VERBOSE").is_some());
        let mut cluster = Cluster::new(7, (SHAPE, 1), SimOptions::default(), history);
        let interceptor = cluster.intercept();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        let serving = cluster.serving(WRITER).expect("the node serves");
        let runtime = serving.runtime.clone();
        let created = cluster.run_on(&runtime, LIMIT, async move {
            loop {
                serving.runtime.sleep(SECOND * 2).await;
                match serving.store.catalog.create_cache_bucket("cache", LIMITS).await {
                    // The cluster may still be starting.
                    Err(StoreError::Unavailable(_)) => {}
                    created => return created,
                }
            }
        });
        let bucket = created.expect("in time").expect("a cache bucket");
        let mut scene = Scene {
            cluster,
            interceptor,
            bucket,
            home: SHAPE.node_of(0, usize::from(cache_slot(bucket.id, &NAME, SHAPE.slots()))),
        };
        scene.put(OLD);
        assert_eq!(scene.size(), Ok(Some(OLD)));
        scene
    }

    fn at<T: 'static>(&mut self, node: usize, request: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> T {
        let (serving, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let (runtime, store) = (serving.runtime, serving.store);
        let ended = self.cluster.run_on(&runtime, LIMIT, async move { request(store, bucket).await });
        ended.expect("the request ends")
    }
    #[track_caller]
    fn put(&mut self, size: u64) {
        let written = self.at(WRITER, async move |store: Store, bucket| {
            put(store, bucket, size, Condition::None).await
        });
        assert_eq!(written, Ok(()));
    }
    /// Starts a request of the writer, and gives it 100 ms. The cell receives its result.
    fn begin<T: 'static>(&mut self, request: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> Rc<RefCell<Option<T>>> {
        let (serving, result) = (self.cluster.serving(WRITER).expect("the node serves"), Rc::new(RefCell::new(None)));
        let (store, bucket, filled) = (serving.store, self.bucket, result.clone());
        serving.runtime.spawn(async move {
            filled.replace(Some(request(store, bucket).await));
        });
        self.cluster.run_for(SECOND / 10);
        result
    }
    /// An upload with one part: its id, and the part's ETag.
    fn upload(&mut self) -> ([u8; 16], [u8; 16]) {
        self.at(WRITER, async |store: Store, bucket| {
            let upload = store.create_upload(bucket, &NAME, Metadata::default()).await.expect("an upload");
            let mut body = ValueBody::new(STAGED, STAGED, 1 << 16);
            let part = store.put_part(bucket, &NAME, upload, 1, &mut body).await;
            (upload, part.expect("a part").etag)
        })
    }
    /// What the reader gets. `None`: a miss.
    fn size(&mut self) -> Result<Option<u64>, StoreError> {
        let get = async |store: Store, bucket| store.get(bucket, &NAME, None, None).await.map(|(info, ..)| info.size);
        match self.at(READER, get) {
            Err(StoreError::NoSuchKey) => Ok(None),
            found => found.map(Some),
        }
    }
    /// The values that the reader gets for long enough that a closed slot is reopened.
    fn sizes(&mut self) -> BTreeSet<u64> {
        let mut sizes = BTreeSet::new();
        for _ in 0..10 {
            sizes.extend(self.size().expect("a hit or a miss"));
            self.cluster.run_for(SECOND);
        }
        sizes
    }
    /// Applies to the writer's requests to the cache.
    fn intercept(&self, action: Action, selects: fn(&Request) -> bool) -> Rc<Rule> {
        self.interceptor.add(action, move |call| {
            call.from as usize == WRITER && call.route.cache.is_some() && selects(call.request)
        })
    }
    fn set_home_connected(&mut self, connected: bool) {
        for other in (0..SHAPE.nodes).filter(|other| *other != self.home) {
            self.cluster.set_connected(self.home, other, connected);
            self.cluster.set_connected(other, self.home, connected);
        }
    }
}

async fn put(store: Store, bucket: BucketView, size: u64, condition: Condition) -> Result<(), StoreError> {
    let target = PutTarget {
        bucket,
        key: NAME,
        condition,
    };
    store.put(target, &mut ValueBody::new(size, size, 1 << 16)).await.map(drop)
}

async fn complete(store: Store, bucket: BucketView, upload: [u8; 16], etag: [u8; 16]) -> Result<(), StoreError> {
    let (key, parts) = (NAME, [CompletePart { number: 1, etag }]);
    store.complete_upload(bucket, &key, upload, &parts, Condition::None).await.map(drop)
}

fn is_accept(request: &Request) -> bool {
    matches!(request, Request::Accept { .. })
}

/// Checks what a history observes without the bug, and with it.
#[track_caller]
fn check<T: Debug + PartialEq>(mutation: Mutation, (right, wrong): (T, T), history: impl Fn() -> T) {
    assert_eq!(history(), right, "without {mutation:?}");
    switch_on(Some(mutation));
    let observed = history();
    switch_on(None);
    assert_eq!(observed, wrong, "with {mutation:?}");
}

/// Overwrites the key while these requests are lost. Returns whether its previous value is served afterwards.
fn serves_old_after_loss(size: u64, selects: fn(&Request) -> bool) -> bool {
    let mut scene = Scene::new();
    let loss = scene.intercept(Action::Lose, selects);
    scene.put(size);
    assert!(loss.has_matched());
    loss.end();
    scene.sizes().contains(&OLD)
}

#[test]
fn a_lost_write_closes_its_slot() {
    check(Mutation::CacheNotClosed, (false, true), || serves_old_after_loss(NEW, is_accept));
}

#[test]
fn every_read_learns_of_a_close() {
    check(Mutation::CacheRecordKept, (false, true), || serves_old_after_loss(NEW, is_accept));
}

#[test]
fn a_reopened_slot_is_empty() {
    check(Mutation::CacheKeepsGeneration, (false, true), || {
        serves_old_after_loss(NEW, is_accept)
    });
}

#[test]
fn a_write_whose_body_is_lost_evicts_the_key() {
    check(Mutation::CacheDeclineKeeps, (false, true), || {
        serves_old_after_loss(STAGED, |request| matches!(request, Request::Stage(_)))
    });
}

#[test]
fn one_of_two_swaps_succeeds() {
    const IF_OLD: fn() -> Condition = || Condition::Matches { etag: etag(OLD), parts: 0 };
    check(Mutation::CacheIgnoresBase, (Err(StoreError::PreconditionFailed), Ok(())), || {
        let mut scene = Scene::new();
        let accept = scene.intercept(Action::Hold, is_accept);
        let late = scene.begin(async |store: Store, bucket| put(store, bucket, NEW, IF_OLD()).await);
        assert!(accept.has_matched());
        let swap = async |store: Store, bucket| put(store, bucket, NEW + 1, IF_OLD()).await;
        assert_eq!(scene.at(READER, swap), Ok(()));
        accept.end();
        scene.cluster.run_for(SECOND * 5);
        late.take().expect("the request ends")
    });
}

#[test]
fn a_request_that_was_authorized_before_a_change_of_policy_is_refused() {
    check(Mutation::CacheUnfenced, (false, true), || {
        let mut scene = Scene::new();
        let written = scene.at(WRITER, async |store: Store, _| {
            let policy = Some(Bytes::from_static(b"{}"));
            store
                .catalog
                .write_bucket_settings("cache", "policy", policy, Condition::None)
                .await
        });
        assert_eq!(written, Ok(()));
        scene.size().is_ok()
    });
}

#[test]
fn a_repeated_complete_does_not_replace_a_later_write() {
    // If the home is silent, the first Complete takes the upload for evicted, although the home still has it.
    for is_silent in [false, true] {
        let mut scene = Scene::new();
        let (upload, etag) = scene.upload();
        let complete = async move |store: Store, bucket| complete(store, bucket, upload, etag).await;
        let action = if is_silent { Action::Lose } else { Action::Pass };
        let reads = scene.intercept(action, |request| matches!(request, Request::Read { .. }));
        assert_eq!(scene.at(WRITER, complete), Ok(()));
        reads.end();
        assert_eq!(scene.sizes(), BTreeSet::from_iter((!is_silent).then_some(STAGED)));
        scene.put(NEW);
        assert_eq!(scene.size(), Ok(Some(NEW)));
        assert_eq!(scene.at(WRITER, complete), Ok(()));
        assert!(!scene.sizes().contains(&STAGED), "silent: {is_silent}");
    }
}

#[test]
fn an_abort_leaves_the_object_of_a_concurrent_complete_whole() {
    let mut scene = Scene::new();
    let (upload, etag) = scene.upload();
    let is_manifest = |request: &Request| matches!(request, Request::Accept { key, .. } if key.space == Space::Object);
    let manifest = scene.intercept(Action::Hold, is_manifest);
    let completed = scene.begin(async move |store: Store, bucket| complete(store, bucket, upload, etag).await);
    assert!(manifest.has_matched());
    let abort = async move |store: Store, bucket| store.abort_upload(bucket, &NAME, upload).await;
    assert_eq!(scene.at(READER, abort), Ok(()));
    manifest.end();
    scene.cluster.run_for(SECOND);
    assert_eq!((completed.take(), scene.size()), (Some(Ok(())), Ok(Some(STAGED))));
}

#[test]
fn an_upload_that_its_authorization_missed_is_not_found_afterwards() {
    let mut scene = Scene::new();
    let (upload, etag) = scene.upload();
    let reads = scene.intercept(Action::Lose, |request| matches!(request, Request::Read { .. }));
    let head = async move |store: Store, bucket| store.head_upload(bucket, &NAME, upload).await;
    assert_eq!(scene.at(WRITER, head), Ok(Default::default()));
    reads.end();
    let completed = scene.at(WRITER, async move |store: Store, bucket| {
        complete(store, bucket, upload, etag).await
    });
    assert_eq!((completed, scene.size()), (Ok(()), Ok(None)));
}

#[test]
fn a_write_waits_for_a_link_instead_of_closing_its_slot() {
    let mut scene = Scene::new();
    scene.cluster.set_connected(WRITER, scene.home, false);
    // The writer notices the silence meanwhile.
    scene.cluster.run_for(SECOND * 3);
    let written = scene.begin(async |store: Store, bucket| put(store, bucket, NEW, Condition::None).await);
    scene.cluster.set_connected(WRITER, scene.home, true);
    scene.cluster.run_for(SECOND * 3);
    assert_eq!((written.take(), scene.size()), (Some(Ok(())), Ok(Some(NEW))));
}

#[test]
fn only_the_first_write_waits_for_a_dead_home() {
    let mut scene = Scene::new();
    scene.cluster.kill(scene.home);
    scene.cluster.run_for(SECOND * 3);
    for limit_ms in [2_500, 100] {
        let began_ms = scene.cluster.now_ms();
        scene.put(NEW);
        let waited_ms = scene.cluster.now_ms() - began_ms;
        assert!(waited_ms < limit_ms, "a write took {waited_ms} ms");
    }
}

/// While the home is away a read is a prompt miss and a write succeeds. Afterwards the home serves nothing old, and stores again.
fn survive(leave: fn(&mut Scene), come_back: fn(&mut Scene)) {
    let mut scene = Scene::new();
    leave(&mut scene);
    let began_ms = scene.cluster.now_ms();
    assert_eq!(scene.size(), Ok(None));
    let waited_ms = scene.cluster.now_ms() - began_ms;
    assert!(waited_ms <= 2_000, "a miss took {waited_ms} ms");
    scene.put(NEW);
    assert_eq!(scene.size(), Ok(None));
    come_back(&mut scene);
    assert!(!scene.sizes().contains(&OLD));
    scene.put(STAGED);
    assert_eq!(scene.size(), Ok(Some(STAGED)));
}

#[test]
fn a_frozen_home_costs_only_misses() {
    survive(|scene| scene.cluster.pause(scene.home), |scene| scene.cluster.resume(scene.home));
}

#[test]
fn a_home_that_is_cut_off_costs_only_misses() {
    survive(|scene| scene.set_home_connected(false), |scene| scene.set_home_connected(true));
}

#[test]
fn a_restarted_home_costs_only_misses() {
    survive(|scene| scene.cluster.kill(scene.home), |scene| scene.cluster.start(scene.home));
}

#[test]
fn seeds_keep_the_promise_and_have_hits() {
    let mut counts = BTreeMap::<&str, u64>::new();
    for seed in 1..=12 {
        let report = run(&Plan::of_theme(Theme::Cache, seed, Some(Shape::one_set(2, 2))), false);
        assert!(
            report.problems.is_empty(),
            "{}\nreplay: npm run simulate -- --theme Cache --seed {seed} --seeds 1 --shape 2+2@4 --verbose",
            report.problems.join("\n")
        );
        for (name, count) in report.counts {
            *counts.entry(name).or_default() += count;
        }
    }
    // Misses keep the promise too, so a cache that stored next to nothing would pass.
    assert!(counts["cache hits"] * 4 > counts["cache misses"], "{counts:?}");
}

#[test]
fn a_seed_replays_to_the_same_events() {
    let plan = Plan::of_theme(Theme::Cache, 1, Some(Shape::one_set(2, 2)));
    assert_eq!(run(&plan, false).hash, run(&plan, false).hash);
}
