//! Two pools of three copies, and one key that a move takes from set 0 to set 1. Nodes 0 to 2 hold set 0, and nodes 4 to 6 set 1.

use bytes::Bytes;
use openlake_drive::{HandoffState, Key, Request, Residence, Space, handoff_key};
use openlake_io::SimOptions;
use openlake_object::{BucketView, CompletePart, Condition, HealOptions, Metadata, PutTarget, RebalanceOptions, Store, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::interceptor::{Action, Call, Interceptor, Rule};
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

/// The node without drives. It learns of a handoff only through its own requests.
pub const CLIENT: usize = 3;
/// Versions are told apart by their sizes.
pub const OLD: u64 = 100;
pub const NEW: u64 = 200;
pub const NAME: Bytes = Bytes::from_static(b"key");
const LIMIT: Duration = Duration::from_secs(120);
/// With this weight, a pool takes practically all keys from one of weight 1.
const ALL: u32 = 100_000;

const fn shape(nodes: usize) -> Shape {
    Shape {
        data: 1,
        parity: 2,
        nodes,
        sets: 1,
        has_minimal_quorum: false,
    }
}

/// The key that a request prepares or proposes.
pub fn written<'call>(call: &Call<'call>) -> Option<&'call Key> {
    match call.request {
        Request::Prepare { key, .. } | Request::Accept { key, .. } => Some(key),
        _ => None,
    }
}

/// Whether a request reads the handoff record of set 0.
pub fn reads_record(call: &Call) -> bool {
    matches!(call.request, Request::Read { key, .. } if *key == handoff_key(0))
}

pub fn writes_record(call: &Call) -> bool {
    written(call) == Some(&handoff_key(0))
}

pub struct Scene {
    pub cluster: Cluster,
    pub interceptor: Rc<Interceptor>,
    pub bucket: BucketView,
    pub key: Key,
    operator: Operator,
}

impl Scene {
    /// The second pool has joined, without weight. With `VERBOSE` in the environment, it prints every event.
    pub fn new(healing: HealOptions) -> Scene {
        let history = History::new(std::env::var_os("VERBOSE").is_some());
        let mut cluster = Cluster::new(7, (shape(4), 1), SimOptions::default(), history);
        let interceptor = cluster.intercept();
        cluster.set_healing(healing);
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(Duration::from_secs(2));
        let serving = cluster.serving(CLIENT).expect("the node serves");
        let bucket = cluster.run_on(
            &serving.runtime,
            LIMIT,
            async move { serving.store.catalog.create_bucket("b").await },
        );
        let bucket = bucket.expect("in time").expect("a bucket");
        let mut scene = Scene {
            cluster,
            interceptor,
            bucket,
            key: Key::new(bucket.id, Space::Object, NAME),
            operator: Operator::new(1, Random::new(7)),
        };
        scene.take(&[Step::Join(shape(3))]);
        assert!(scene.cluster.wait_until_serving(LIMIT), "{:?}", scene.cluster.joining());
        scene.cluster.run_for(Duration::from_secs(1));
        scene
    }

    #[track_caller]
    pub fn run_until(&mut self, what: &str, holds: impl Fn(&Scene) -> bool) {
        let until = self.cluster.now().after(LIMIT);
        while !holds(self) {
            assert!(self.cluster.now() < until, "{what}: {}", self.cluster.describe_rebalancing());
            self.operator.pass(&mut self.cluster);
            self.cluster.run_for(PASS);
        }
    }
    #[track_caller]
    pub fn await_match(&mut self, rule: &Rule) {
        self.run_until("a request matches", |_| rule.has_matched());
    }
    #[track_caller]
    pub fn take(&mut self, steps: &[Step]) {
        self.operator.order(steps);
        self.run_until("the operator takes all steps", |scene| scene.operator.is_done());
    }
    pub fn grow(&mut self) {
        self.take(&[Step::Grow { pool: 1, weight: ALL }]);
    }
    pub fn set_paused(&mut self, paused: bool) {
        self.cluster.set_rebalance(RebalanceOptions {
            paused,
            rate_bytes_per_second: None,
        });
    }
    /// The handoff state of a node's drive.
    pub fn state(&self, node: usize) -> Option<Rc<HandoffState>> {
        self.cluster.open_drives(node).first()?.handoff()
    }
    #[track_caller]
    pub fn await_handoff(&mut self) {
        let has_moved = |scene: &Scene, node| {
            scene
                .state(node)
                .is_some_and(|state| state.residence(0, &scene.key) == Residence::Moved)
        };
        self.run_until("the key moves", |scene| (0..3).all(|node| has_moved(scene, node)));
    }
    /// Matches once a mover sends a state to the drives of set 0 in which the key has this residence.
    pub fn watch_residence(&self, residence: Residence) -> Rc<Rule> {
        let key = self.key.clone();
        self.interceptor.add(Action::Pass, move |call| {
            call.to.set == 0 && matches!(call.request, Request::Handoff { state: Some(state) } if state.residence(0, &key) == residence)
        })
    }
    /// Begins the move, and holds the mover between the copy of the key and its seal.
    pub fn grow_until_copied(&mut self) -> Rc<Rule> {
        let key = self.key.clone();
        let copy = self
            .interceptor
            .add(Action::Pass, move |call| call.to.set == 1 && written(call) == Some(&key));
        let seal = self
            .interceptor
            .add(Action::Hold, move |call| copy.has_matched() && writes_record(call));
        self.grow();
        self.await_match(&seal);
        seal
    }

    /// Starts a request. The cell receives its result.
    pub fn spawn<T: 'static>(&self, node: usize, request: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> Rc<RefCell<Option<T>>> {
        let (serving, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let result = Rc::new(RefCell::new(None));
        let filled = result.clone();
        serving.runtime.spawn(async move {
            filled.replace(Some(request(serving.store, bucket).await));
        });
        result
    }
    #[track_caller]
    pub fn join<T>(&mut self, result: &RefCell<Option<T>>) -> T {
        self.run_until("the request ends", |_| result.borrow().is_some());
        result.take().expect("a result")
    }
    #[track_caller]
    pub fn at<T: 'static>(&mut self, node: usize, request: impl AsyncFnOnce(Store, BucketView) -> T + 'static) -> T {
        let result = self.spawn(node, request);
        self.join(&result)
    }
    #[track_caller]
    pub fn put(&mut self, node: usize, size: u64) {
        let put = async move |store: Store, bucket| store.put(target(bucket), &mut ValueBody::new(size, size, 1 << 16)).await;
        self.at(node, put).expect("the key is written");
    }
    #[track_caller]
    pub fn delete(&mut self) {
        let delete = async |store: Store, bucket| store.delete(target(bucket)).await;
        self.at(CLIENT, delete).expect("the key is deleted");
    }
    /// `None`: the key does not exist.
    pub fn size(&mut self, node: usize) -> Result<Option<u64>, StoreError> {
        match self.at(node, async |store: Store, bucket| store.head(bucket, &NAME, None).await) {
            Err(StoreError::NoSuchKey) => Ok(None),
            found => found.map(|info| Some(info.size)),
        }
    }
    /// Opens an upload of the key with one part of size `OLD`.
    pub fn upload(&mut self) -> ([u8; 16], CompletePart) {
        self.at(CLIENT, async |store: Store, bucket| {
            let upload = store.create_upload(bucket, &NAME, Metadata::default()).await.expect("an upload");
            let part = store
                .put_part(bucket, &NAME, upload, 1, &mut ValueBody::new(OLD, OLD, 1 << 16))
                .await;
            let etag = part.expect("a part").etag;
            (upload, CompletePart { number: 1, etag })
        })
    }
    /// Waits until set 1 has collected the key's tombstone.
    #[track_caller]
    pub fn await_collection(&mut self) {
        let store = self.cluster.serving(4).expect("node 4 serves").store;
        self.run_until("a collection", |_| {
            store.drives.heal_status().values().any(|status| status.collected > 0)
        });
    }
}

fn target(bucket: BucketView) -> PutTarget {
    PutTarget {
        bucket,
        key: NAME,
        condition: Condition::None,
    }
}
