//! After a restart, a drive's work follows what it missed, even if the hints for that are lost.

use super::*;
use openlake_simulation::interceptor::{Action, Call, Interceptor};
use std::cell::Cell;
use std::ops::Range;
use std::rc::Rc;

const WRITTEN: usize = 20;

/// A cluster in which no hint arrives, and no periodic comparison is due.
struct Scene {
    cluster: Cluster,
    interceptor: Rc<Interceptor>,
    bucket: BucketView,
    keys: usize,
}

impl Scene {
    fn new(shape: Shape) -> Scene {
        let mut cluster = Cluster::new(7, (shape, 1), SimOptions::default(), History::default());
        let interceptor = cluster.intercept();
        interceptor.add(Action::Lose, |call| matches!(call.request, Request::Missed { .. }));
        let (cluster, bucket) = fill(cluster, 0, 100, HealOptions::default());
        let mut scene = Scene {
            cluster,
            interceptor,
            bucket,
            keys: 0,
        };
        scene.cluster.run_for(Duration::from_secs(30));
        scene
    }

    /// Writes new keys through a node, and returns their numbers.
    fn write(&mut self, node: usize, count: usize) -> Range<usize> {
        let (serving, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let numbers = self.keys..self.keys + count;
        self.keys += count;
        let writing = async move {
            for number in numbers {
                put(&serving.store, bucket, number, 100).await;
            }
        };
        self.cluster.run_on(&serving.runtime, LIMIT, writing).expect("in time");
        self.keys - count..self.keys
    }

    /// Node 3 keeps running, and misses writes.
    fn write_past_node_3(&mut self) -> Range<usize> {
        let is_write = |call: &Call| call.to.slot == 3 && matches!(call.request, Request::Accept { .. });
        let rule = self.interceptor.add(Action::Lose, is_write);
        let missed = self.write(0, WRITTEN);
        self.cluster.run_for(Duration::from_secs(30));
        rule.end();
        missed
    }

    /// Returns the number of the node's requests for digests, and of all its requests to other drives until it is fully redundant.
    fn start(&mut self, node: usize) -> (u64, u64) {
        let counts = Rc::new(Cell::new((0, 0)));
        let counting = counts.clone();
        self.interceptor.add(Action::Pass, move |call| {
            let is_digest = matches!(call.request, Request::Digest { .. });
            if call.from as usize == node {
                counting.update(|(digests, all)| (digests + u64::from(is_digest), all + 1));
            }
            false
        });
        let cluster = &mut self.cluster;
        cluster.start(node);
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        let (until, store) = (cluster.now().after(LIMIT), store(cluster, node));
        while !store.drives.heal_status().values().any(|status| status.state() == "whole") {
            assert!(cluster.now() < until, "{}", cluster.healing(node));
            cluster.run_for(Duration::from_millis(10));
        }
        counts.get()
    }

    /// How many of these keys the node's drive lacks.
    fn lacking(&mut self, node: usize, numbers: Range<usize>) -> usize {
        let (serving, bucket) = (self.cluster.serving(node).expect("the node serves"), self.bucket);
        let counting = async move {
            let mut lacking = 0;
            for number in numbers {
                let (key, want) = (Key::new(bucket.id, Space::Object, key(number)), Want::Heads);
                let answer = serving.drives[0].handle(Request::Read { key, want }).await;
                lacking += usize::from(!matches!(answer, Answer::State { state, .. } if state.committed.is_some()));
            }
            lacking
        };
        self.cluster.run_on(&serving.runtime, LIMIT, counting).expect("in time")
    }
}

/// Node 3 restarts, and misses writes. `meanwhile` happens before it starts.
fn requests_after_restart(keys: usize, meanwhile: impl Fn(&mut Cluster)) -> (u64, u64) {
    let mut scene = Scene::new(FOUR);
    // In steps that the small logs of the simulation hold.
    while scene.keys < keys {
        scene.write(0, keys.min(500));
        scene.cluster.run_for(Duration::from_secs(12));
    }
    scene.cluster.cut_power(3);
    let missed = scene.write(0, WRITTEN);
    scene.cluster.run_for(Duration::from_secs(10));
    meanwhile(&mut scene.cluster);
    let requests = scene.start(3);
    assert_eq!(scene.lacking(3, missed), 0);
    requests
}

#[test]
fn a_running_drive_finds_the_writes_whose_hints_were_lost() {
    let mut scene = Scene::new(FOUR);
    let missed = scene.write_past_node_3();
    assert_eq!(scene.lacking(3, missed), 0);
}

fn reads_log(request: &Request) -> bool {
    matches!(request, Request::HealScan { bucket, from, .. } if *bucket == openlake_drive::LOCAL_BUCKET && !from.is_empty())
}

#[test]
fn a_running_drive_that_cannot_follow_the_logs_compares_all_keys() {
    let mut scene = Scene::new(FOUR);
    scene
        .interceptor
        .add(Action::Lose, |call| call.from == 3 && reads_log(call.request));
    let missed = scene.write_past_node_3();
    scene.cluster.run_for(Duration::from_secs(300));
    assert_eq!(scene.lacking(3, missed), 0);
}

#[test]
fn the_sync_point_never_passes_a_missed_write() {
    let reads_key: fn(&Request) -> bool = |request| matches!(request, Request::Read { .. });
    let finds_keys: fn(&Request) -> bool = |request| match request {
        Request::HealScan { bucket, .. } if *bucket != openlake_drive::LOCAL_BUCKET => true,
        _ => reads_log(request) || matches!(request, Request::Digest { .. }),
    };
    // The keys are being healed, are back in the queue, or are in a gap.
    for (action, selects) in [(Action::Hold, reads_key), (Action::Lose, reads_key), (Action::Lose, finds_keys)] {
        let mut scene = Scene::new(FOUR);
        let rule = scene.interceptor.add(action, move |call| call.from == 3 && selects(call.request));
        let missed = scene.write_past_node_3();
        scene.cluster.run_for(LIMIT);
        assert_eq!(scene.lacking(3, missed.clone()), WRITTEN);
        scene.cluster.cut_power(3);
        rule.end();
        scene.start(3);
        assert_eq!(scene.lacking(3, missed), 0, "{action:?}");
    }
}

#[test]
fn no_step_of_a_rolling_restart_compares_all_keys() {
    for shape in [
        FOUR,
        Shape {
            parity: 1,
            nodes: 3,
            ..FOUR
        },
        Shape {
            data: 4,
            parity: 4,
            nodes: 8,
            ..FOUR
        },
    ] {
        let mut scene = Scene::new(shape);
        let nodes = scene.cluster.nodes();
        for node in (0..nodes).chain(0..nodes) {
            scene.cluster.cut_power(node);
            scene.cluster.run_for(Duration::from_secs(5));
            let written = scene.write((node + 1) % nodes, 5).end;
            assert_eq!(scene.start(node).0, 0, "digests of node {node} of {nodes}");
            assert_eq!(scene.lacking(node, 0..written), 0, "node {node} of {nodes}");
            scene.cluster.run_for(Duration::from_secs(1));
        }
    }
}

#[test]
fn a_drive_that_restarts_reads_only_the_changes_of_the_others() {
    let (few, many) = (requests_after_restart(10, |_| ()), requests_after_restart(2_000, |_| ()));
    println!("requests for digests, and all: {few:?} with 10 keys, {many:?} with 2,000");
    assert_eq!((few.0, many.0), (0, 0));
    assert!(many.1 <= few.1 * 5 / 4, "{few:?}, {many:?}");
}

#[test]
fn it_compares_all_keys_once_too_many_others_have_restarted() {
    let restart = |nodes: &'static [usize]| {
        move |cluster: &mut Cluster| {
            for node in nodes {
                cluster.cut_power(*node);
                cluster.start(*node);
                cluster.run_for(Duration::from_secs(10));
            }
        }
    };
    assert_eq!(requests_after_restart(10, restart(&[1, 2])).0, 0);
    assert!(requests_after_restart(10, restart(&[0, 1, 2])).0 > 0);
}
