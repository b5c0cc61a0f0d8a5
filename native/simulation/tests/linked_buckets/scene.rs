//! A cluster with one linked bucket. The remote has its keys below `b/`.

use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_drive::{Answer, Head, Key, Request, Space, Want};
use openlake_io::SimOptions;
use openlake_object::{DifferenceKind, HealOptions, LinkOperation, LinkSettings, LinkStatus, Mode, Step, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::linked::client::{LinkClient, settings};
use openlake_simulation::node::usual_healing;
use openlake_simulation::remote::{Fate, Operation, Remote};
use openlake_simulation::shape::Shape;
use std::ops::Range;
use std::time::Duration;

pub const BUCKET: &str = "b";
pub const NODES: usize = 4;
pub const PART_BYTES: u64 = 16 << 20;
/// Its shards are not inline.
pub const BULK_BYTES: u64 = 300_000;
const LIMIT: Duration = Duration::from_secs(600);

pub const fn seconds(count: u64) -> Duration {
    Duration::from_secs(count)
}

/// The S3 code and the message of a refusal.
pub fn refusal<T: std::fmt::Debug>(result: Result<T, StoreError>) -> (&'static str, String) {
    match result {
        Err(StoreError::Body(error)) => (error.code, error.message),
        other => panic!("{other:?}"),
    }
}

/// Scrubs and comparisons would take most of the time.
pub fn rare_healing() -> HealOptions {
    HealOptions {
        compare_every: seconds(600),
        scrub_every: seconds(3600),
        ..usual_healing()
    }
}

pub struct Scene {
    pub cluster: Cluster,
    pub remote: Remote,
}

impl Drop for Scene {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            self.remote.objects();
            assert_eq!(self.cluster.history().problems(), Vec::<String>::new());
        }
    }
}

impl Scene {
    /// The bucket is not linked yet. `equip` runs before the nodes start.
    pub fn of(seed: u64, shape: Shape, equip: impl FnOnce(&mut Cluster)) -> Scene {
        let mut cluster = Cluster::new(seed, (shape, 2), SimOptions::default(), History::default());
        cluster.declare_remote();
        cluster.set_healing(rare_healing());
        equip(&mut cluster);
        let remote = cluster.remote.clone();
        let mut scene = Scene { cluster, remote };
        scene.start_all();
        scene.cluster.end_bootstrap();
        scene
            .on(0, async |client| client.store.catalog.create_bucket(BUCKET).await)
            .expect("a bucket");
        scene
    }
    pub fn equipped(equip: impl FnOnce(&mut Cluster)) -> Scene {
        Scene::of(1, Shape::one_set(2, 2), equip)
    }
    pub fn unlinked() -> Scene {
        Scene::equipped(|_| ())
    }
    /// Linked and imported. The remote had these keys and sizes, with the values 1, 2 and so on.
    pub fn linked(mode: Mode, objects: &[(&str, u64)]) -> Scene {
        let mut scene = Scene::unlinked();
        for (value, (key, size)) in (1..).zip(objects) {
            scene.remote.write(&format!("{BUCKET}/{key}"), value, *size);
        }
        scene.link(settings(BUCKET, mode));
        scene.await_status("the first import", |status| status.is_imported);
        scene
    }

    pub fn start_all(&mut self) {
        self.cluster.start_all();
        assert!(self.cluster.wait_until_serving(LIMIT), "{:?}", self.cluster.joining());
        // Until all nodes are connected.
        self.cluster.run_for(seconds(1));
    }
    pub fn client(&self, node: usize) -> LinkClient {
        LinkClient::new(self.cluster.serving(node).expect("the node serves"), BUCKET)
    }
    pub fn on<T: 'static>(&mut self, node: usize, task: impl AsyncFnOnce(LinkClient) -> T + 'static) -> T {
        let client = self.client(node);
        let runtime = client.serving.runtime.clone();
        let done = self.cluster.run_on(&runtime, LIMIT, async move { task(client).await });
        done.expect("it ends in time")
    }
    /// On the first node that serves.
    pub fn run<T: 'static>(&mut self, task: impl AsyncFnOnce(LinkClient) -> T + 'static) -> T {
        let node = self.cluster.members().find(|node| self.cluster.serving(*node).is_some());
        self.on(node.expect("a node serves"), task)
    }
    pub fn spawn(&self, node: usize, task: impl AsyncFnOnce(LinkClient) + 'static) {
        let client = self.client(node);
        client.serving.runtime.clone().spawn(async move { task(client).await });
    }
    /// Lets time pass until `holds`.
    pub fn await_that(&mut self, what: &str, mut holds: impl FnMut(&mut Scene) -> bool) {
        let began = self.cluster.now();
        while !holds(self) {
            let waited = self.cluster.now().since(began);
            assert!(waited < seconds(200), "waiting for {what}: {:?}", self.status());
            self.cluster.run_for(Duration::from_millis(2) + waited / 50);
        }
    }
    pub fn await_status(&mut self, what: &str, holds: impl Fn(&LinkStatus) -> bool) {
        self.await_that(what, |scene| holds(&scene.status()));
    }
    /// Gives the next request of this kind a fate, and answers all others.
    pub fn once(&self, operation: Operation, fate: Fate) {
        let mut fate = Some(fate);
        self.remote
            .set_rule(move |request| fate.take_if(|_| request.operation == operation).unwrap_or(Fate::Answered));
    }
    /// Until the remote has had a request of this kind.
    pub fn await_request(&mut self, operation: Operation) {
        self.await_that("a request", |scene| scene.remote.count(operation) > 0);
    }
    pub fn leader(&mut self) -> usize {
        let find = |scene: &Scene| {
            let leads = |node: &usize| {
                let links = scene.cluster.serving(*node).map(|serving| serving.links[0].of_node());
                links.into_iter().flatten().any(|link| link.status.is_some())
            };
            scene.cluster.members().find(leads)
        };
        self.await_that("a leader", |scene| find(scene).is_some());
        find(self).expect("a leader")
    }

    pub fn link(&mut self, settings: LinkSettings) {
        self.run(async |client| client.links.link(BUCKET, settings).await).expect("a link");
    }
    pub fn status(&mut self) -> LinkStatus {
        self.run(async |client| client.status().await).expect("a status")
    }
    pub fn operate(&mut self, operation: LinkOperation) -> Step {
        self.run(async move |client| client.operate(operation).await).expect("it ends")
    }
    pub fn attempt(&mut self, operation: LinkOperation) -> Result<Step, StoreError> {
        self.run(async move |client| client.operate(operation).await)
    }
    /// Evicts, and returns the keys that had to stay with their reasons.
    pub fn kept_by_eviction(&mut self) -> String {
        format!("{:?}", self.operate(LinkOperation::Evict).differences)
    }
    /// Each key that differs, how, and whether it was repaired.
    pub fn verify(&mut self, repairs: bool, reads_data: bool) -> Vec<(String, DifferenceKind, bool)> {
        let differences = self.operate(LinkOperation::Verify { repairs, reads_data }).differences.into_iter();
        differences.map(|found| (found.key, found.kind, found.is_repaired)).collect()
    }
    /// Writes `key-N` with the value N for each N, and flushes.
    pub fn fill(&mut self, values: Range<u64>, size: u64) {
        let put = async move |client: &LinkClient, value| client.put(&format!("key-{value}"), value, size).await.map(drop);
        let written = self.run(async move |client| {
            let writes = stream::iter(values).map(|value| put(&client, value));
            writes.buffer_unordered(16).try_collect::<()>().await
        });
        written.expect("the writes");
        self.operate(LinkOperation::Flush);
    }
    /// Whether a read gets this value without the remote.
    pub fn has_local(&mut self, key: &str, value: u64) -> bool {
        let downloads = self
            .remote
            .requests(|request| request.is(Operation::Get, &format!("{BUCKET}/{key}")))
            .len();
        self.get(key) == Ok(Some(value))
            && self
                .remote
                .requests(|request| request.is(Operation::Get, &format!("{BUCKET}/{key}")))
                .len()
                == downloads
    }
    pub fn put(&mut self, key: &str, value: u64, size: u64) {
        let key = key.to_owned();
        self.run(async move |client| client.put(&key, value, size).await).expect("a write");
    }
    pub fn delete(&mut self, key: &str) {
        let key = key.to_owned();
        self.run(async move |client| client.delete(&key).await).expect("a delete");
    }
    pub fn get(&mut self, key: &str) -> Result<Option<u64>, StoreError> {
        let key = key.to_owned();
        self.run(async move |client| client.get(&key, None).await)
    }
    pub fn keys(&mut self) -> Vec<String> {
        self.run(async |client| client.list().await)
            .expect("a listing")
            .into_keys()
            .collect()
    }
    /// What a node's drive holds of a key.
    pub fn records(&mut self, node: usize, key: &'static str) -> Vec<Head> {
        self.on(node, async move |client| {
            let key = Key::new(client.bucket().await.expect("the bucket").id, Space::Object, key.into());
            match client.serving.drives[0].handle_own(Request::Read { key, want: Want::Heads }).await {
                Answer::State { state, .. } => state.records.to_vec(),
                other => panic!("{other:?}"),
            }
        })
    }
    pub fn flush_and_compare(&mut self) {
        let remote = self.remote.clone();
        assert_eq!(self.run(async move |client| client.flush_and_compare(&remote).await), Ok(()));
    }
}
