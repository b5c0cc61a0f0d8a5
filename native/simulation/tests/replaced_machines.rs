//! A member is given to another machine while its previous one still runs (protocol.md, "Replaced machines").

use bytes::Bytes;
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_io::SimOptions;
use openlake_object::{BucketView, Condition, PutTarget};
use openlake_peer::SlotId;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::node::Serving;
use openlake_simulation::plan::Plan;
use openlake_simulation::shape::Shape;
use openlake_simulation::simulation::run;
use openlake_simulation::theme::Theme;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

const LIMIT: Duration = Duration::from_secs(60);
/// Longer than reconnecting, the grace period of sessions, and an adoption together.
const SETTLING: Duration = Duration::from_secs(30);
const KEY: &[u8] = b"key";
/// Versions are told apart by their sizes.
const OLD: u64 = 100;
const NEW: u64 = 200;

/// One set of 2 + 2 with one object. Node 4 has no drives, and only coordinates.
struct Scene {
    cluster: Cluster,
    bucket: BucketView,
}

impl Scene {
    fn new(mutation: Option<Mutation>) -> Scene {
        switch_on(mutation);
        let mut cluster = Cluster::new(1, (Shape::new(2, 2, 5, 1), 1), SimOptions::default(), History::default());
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(SETTLING);
        let serving = cluster.serving(0).expect("node 0 serves");
        let store = serving.store.clone();
        let bucket = cluster.run_on(&serving.runtime, LIMIT, async move { store.catalog.create_bucket("b").await });
        let bucket = bucket.expect("in time").expect("a bucket");
        let mut scene = Scene { cluster, bucket };
        assert!(scene.put(scene.node(0), OLD));
        scene.cluster.run_for(SETTLING);
        scene
    }
    fn node(&self, node: usize) -> Serving {
        self.cluster.serving(node).expect("the node serves")
    }
    fn replaced(&self) -> Serving {
        self.cluster.replaced_serving().expect("the previous machine runs")
    }
    fn configure(&mut self, nodes: &[usize]) {
        nodes.iter().for_each(|node| self.cluster.deliver_configuration(*node));
        self.cluster.run_for(SETTLING);
    }
    fn put(&mut self, at: Serving, size: u64) -> bool {
        let target = PutTarget {
            bucket: self.bucket,
            key: Bytes::from_static(KEY),
            condition: Condition::None,
        };
        let store = at.store.clone();
        let put = async move { store.put(target, &mut ValueBody::new(size, size, 1 << 16)).await.is_ok() };
        self.cluster.run_on(&at.runtime, LIMIT, put) == Some(true)
    }
    fn size(&mut self, at: Serving) -> Option<u64> {
        let (store, bucket, key) = (at.store.clone(), self.bucket, Bytes::from_static(KEY));
        let head = async move { store.head(bucket, &key, None).await.ok().map(|info| info.size) };
        self.cluster.run_on(&at.runtime, LIMIT, head).flatten()
    }
    /// Whether the replaced machine of node 3 still uses its own drive.
    fn replaced_uses_its_drive(&self) -> bool {
        self.replaced().mesh.is_reachable(SlotId { set: 0, slot: 3 })
    }
}

/// Node 2 is cut off together with the previous machine of node 3: the two have a read quorum.
fn with_an_island(mutation: Option<Mutation>) -> Scene {
    let mut scene = Scene::new(mutation);
    scene.cluster.replace_machine(3, Some(&[2][..]));
    scene.configure(&[0, 1, 4]);
    scene
}

#[test]
fn a_new_machine_waits_while_its_predecessor_may_have_a_read_quorum() {
    let mut scene = with_an_island(None);
    assert_eq!(scene.size(scene.replaced()), Some(OLD));
    let healing = scene.cluster.healing(3);
    assert!(healing.contains("not fenced in set 0: waiting for node 2"), "{healing}");
    assert!(!scene.put(scene.node(0), NEW));

    scene.cluster.connect_all();
    scene.cluster.run_for(SETTLING);
    assert!(!scene.replaced_uses_its_drive());
    assert!(!scene.cluster.is_filled(3), "node 2 would forget the replacement in a restart");
    scene.configure(&[2]);
    assert!(scene.cluster.is_filled(3), "{}", scene.cluster.healing(3));
    assert!(scene.put(scene.node(0), NEW));
    assert_eq!(scene.size(scene.node(2)), Some(NEW));
    assert_eq!(scene.size(scene.replaced()), None);
}

#[test]
fn adopting_before_the_previous_machine_is_fenced_is_found() {
    let mut scene = with_an_island(Some(Mutation::AdoptUnfenced));
    let is_written = scene.put(scene.node(0), NEW);
    let read = scene.size(scene.replaced());
    switch_on(None);
    assert_eq!((is_written, read), (true, Some(OLD)), "a stale read");
}

#[test]
fn a_coordinator_with_a_stale_configuration_learns_from_its_peers() {
    let mut scene = Scene::new(None);
    scene.cluster.replace_machine(3, Some(&[4][..]));
    scene.configure(&[0, 1, 2]);
    assert!(scene.cluster.is_filled(3), "{}", scene.cluster.healing(3));
    // Node 4 still counts the previous machine's drive when it reaches nodes 0 and 1 again.
    assert!(scene.node(4).mesh.is_reachable(SlotId { set: 0, slot: 3 }));
    scene.cluster.cut_power(2);
    scene.cluster.connect_all();
    scene.cluster.run_for(SETTLING);
    assert!(!scene.put(scene.node(4), NEW), "it reaches only two current drives");
    assert!(!scene.replaced_uses_its_drive());
    scene.configure(&[4]);
    assert!(scene.put(scene.node(4), NEW));
}

#[test]
fn the_previous_machine_stays_fenced_after_all_nodes_restart() {
    let mut scene = Scene::new(None);
    scene.cluster.replace_machine(3, Some(&[][..]));
    scene.configure(&[0, 1, 2]);
    (0..5).for_each(|node| scene.cluster.cut_power(node));
    assert!(scene.replaced_uses_its_drive());
    // Without its successor, which would make it a duplicate.
    [0, 1, 2, 4].into_iter().for_each(|node| scene.cluster.start(node));
    scene.cluster.connect_all();
    scene.cluster.run_for(SETTLING);
    assert!(!scene.replaced_uses_its_drive());
    assert_eq!(scene.size(scene.replaced()), None);
    assert_eq!(scene.size(scene.node(4)), Some(OLD));
}

#[test]
fn a_later_blank_drive_of_the_new_machine_waits_for_no_confirmation() {
    let mut scene = Scene::new(None);
    scene.cluster.replace_machine(3, None);
    scene.configure(&[0, 1, 2, 4]);
    assert!(scene.cluster.is_filled(3), "{}", scene.cluster.healing(3));
    scene.cluster.cut_power(2);
    scene.cluster.wipe(3);
    scene.cluster.start(3);
    scene.cluster.run_for(SETTLING);
    assert!(scene.put(scene.node(0), NEW), "{}", scene.cluster.healing(3));
}

#[test]
fn two_lost_machines_heal_once_both_are_replaced() {
    let mut scene = Scene::new(None);
    scene.cluster.cut_power(2);
    scene.cluster.cut_power(3);
    scene.cluster.replace_machine(3, None);
    scene.cluster.remove_replaced_machine();
    scene.configure(&[0, 1, 4]);
    let healing = scene.cluster.healing(3);
    assert!(healing.contains("not fenced in set 0: waiting for node 2"), "{healing}");

    scene.cluster.replace_machine(2, None);
    scene.cluster.remove_replaced_machine();
    scene.configure(&[0, 1, 3, 4]);
    // The drives are adopted one after the other.
    scene.cluster.run_for(SETTLING);
    for node in [2, 3] {
        assert!(scene.cluster.is_filled(node), "{}", scene.cluster.healing(node));
    }
    assert_eq!(scene.size(scene.node(2)), Some(OLD));
    assert!(scene.put(scene.node(3), NEW));
}

#[test]
fn machines_replaced_all_the_time() {
    for (seed, shape) in (601..).zip([
        Shape::new(2, 2, 4, 1),
        Shape::new(1, 2, 3, 1),
        Shape::new(2, 2, 6, 3),
        Shape::new(4, 2, 6, 1),
    ]) {
        let report = run(&Plan::of_theme(Theme::Machines, seed, Some(shape)), false);
        let Shape {
            data, parity, nodes, sets, ..
        } = shape;
        assert!(
            report.problems.is_empty(),
            "{}\nreplay: npm run simulate -- --theme Machines --seed {seed} --seeds 1 --shape {data}+{parity}@{nodes}x{sets} --verbose",
            report.problems.join("\n")
        );
        assert!(report.counts.contains_key("machines replaced"), "seed {seed}");
    }
}
