//! Pools are added and decommissioned: keys move once and unchanged, and the mover waits, names its reason and resumes.

mod copies;
mod unrecoverable;

use bytes::Bytes;
use openlake_io::SimOptions;
use openlake_object::{Condition, PutTarget, RebalanceOptions, RebalanceStatus};
use openlake_simulation::archive::Archive;
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::plan::Plan;
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::simulation::run;
use openlake_simulation::theme::Theme;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

const FIRST: Shape = Shape::one_set(2, 2);
const LIMIT: Duration = Duration::from_secs(120);
/// With this weight, a pool takes practically all keys from one of weight 1.
const ALL: u32 = 100_000;
const PAUSED: RebalanceOptions = RebalanceOptions {
    paused: true,
    rate_bytes_per_second: None,
};

/// Empty, replicated, inline, bulk, and several stripes.
fn mixed_size(number: u64) -> u64 {
    [0, 100, 5_000, 60_000, 700, 600_000, 2_000][number as usize % 7]
}

struct Scene {
    cluster: Cluster,
    operator: Operator,
    archive: Archive,
}

impl Scene {
    /// With `VERBOSE` in the environment, it prints every event.
    fn new(second_pool: Option<Shape>, keys: u64, size_of: fn(u64) -> u64) -> Scene {
        let history = History::new(std::env::var_os("VERBOSE").is_some());
        let mut cluster = Cluster::new(7, (FIRST, 1), SimOptions::default(), history);
        if let Some(shape) = second_pool {
            cluster.add_initial_pool(shape, 1);
        }
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        let archive = Archive::write(&mut cluster, keys, size_of).expect("the archive is written");
        let operator = Operator::new(200, Random::new(7));
        Scene {
            cluster,
            operator,
            archive,
        }
    }
    #[track_caller]
    fn check(&self, holds: bool, what: &str) {
        let (problems, next) = (self.cluster.history().problems(), self.operator.next_step());
        assert!(
            holds && problems.is_empty(),
            "expected: {what}\nproblems: {problems:?}\nnext step: {next:?}\n{}",
            self.cluster.describe_rebalancing()
        );
    }
    #[track_caller]
    fn expect<T>(&self, result: Result<T, String>) -> T {
        result.unwrap_or_else(|problem| panic!("{problem}\n{}", self.cluster.describe_rebalancing()))
    }
    #[track_caller]
    fn run_until(&mut self, what: &str, holds: impl Fn(&Scene) -> bool) {
        let until = self.cluster.now().after(LIMIT);
        while !holds(self) && self.cluster.now() < until {
            self.operator.pass(&mut self.cluster);
            self.archive.watch(&self.cluster);
            self.cluster.run_for(PASS);
        }
        self.check(holds(self), what);
    }
    #[track_caller]
    fn take(&mut self, steps: &[Step]) {
        self.operator.order(steps);
        self.run_until("the operator takes all steps", |scene| scene.operator.is_done());
    }
    #[track_caller]
    fn wait_for_reason(&mut self, reason: &'static str) {
        self.run_until(reason, |scene| scene.status(0).waiting == Some(reason));
    }
    #[track_caller]
    fn verify(&mut self) {
        let verified = self.archive.verify(&mut self.cluster);
        self.expect(verified);
    }
    /// Ends the moves, and checks that every key is unchanged and in one set only.
    #[track_caller]
    fn finish(&mut self, then: &[Step]) {
        self.take(&[Step::EndMoves, Step::AwaitPurge]);
        self.take(then);
        self.cluster.run_for(Duration::from_secs(2));
        self.verify();
        let purged = self.archive.check_purged(&mut self.cluster);
        self.expect(purged);
    }
    fn status(&self, set: u32) -> RebalanceStatus {
        let statuses = self.cluster.rebalance_statuses().into_iter().map(|(_, status)| status);
        let newest = statuses.filter(|status| status.set == set).max_by_key(|status| status.sequence);
        newest.unwrap_or_default()
    }
    #[track_caller]
    fn check_least_movement(&self) {
        let copies = self.expect(self.archive.check_movement(true));
        let status = self.status(0);
        self.check(copies > 5 && status.moved_bytes > 0, "keys have moved");
        self.check(status.copied_bytes * 10 <= status.moved_bytes * 11, "each byte is copied once");
    }
}

#[test]
fn an_added_pool_with_another_code_receives_its_share_once() {
    let mut scene = Scene::new(None, 40, mixed_size);
    let pool = Shape {
        sets: 2,
        ..Shape::one_set(3, 1)
    };
    scene.take(&[Step::Join(pool), Step::Grow { pool: 1, weight: 1 }]);
    scene.finish(&[]);
    scene.check_least_movement();
}

#[test]
fn a_node_of_a_joining_pool_joins_again_after_its_drive_was_wiped() {
    let mut scene = Scene::new(None, 10, mixed_size);
    scene.take(&[Step::Join(FIRST)]);
    scene.run_until("the pool joins", |scene| (4..8).all(|node| scene.cluster.is_filled(node)));
    scene.cluster.wipe(5);
    scene.cluster.start(5);
    scene.run_until("node 5 joins again", |scene| scene.cluster.is_filled(5));
    // The move needs all four drives.
    scene.take(&[Step::Grow { pool: 1, weight: 1 }]);
    scene.finish(&[]);
}

#[test]
fn a_decommissioned_pool_can_be_wiped() {
    let mut scene = Scene::new(Some(Shape::one_set(1, 2)), 40, mixed_size);
    scene.take(&[Step::Decommission { pool: 0 }]);
    scene.run_until("set 0 is drained", |scene| {
        let status = scene.status(0);
        status.sequence > 0 && status.is_complete
    });
    scene.check_least_movement();
    scene.finish(&[Step::Remove { pool: 0 }]);
    // The records of the cluster and its buckets have moved too.
    for node in scene.cluster.pools()[1].nodes.clone() {
        scene.cluster.cut_power(node);
    }
    scene.cluster.start_all();
    let serves = scene.cluster.wait_until_serving(LIMIT);
    scene.check(serves, "the remaining pool starts alone");
    scene.verify();
}

#[test]
fn a_move_stops_before_its_target_is_full_and_ends_once_a_pool_is_added() {
    let mut scene = Scene::new(None, 26, |_| 2 << 20);
    scene.cluster.set_capacity_bytes(64 << 20);
    scene.take(&[Step::Join(Shape::one_set(1, 1)), Step::Grow { pool: 1, weight: 1_000 }]);
    scene.wait_for_reason("TargetFull");
    for node in scene.cluster.pools()[1].nodes.clone() {
        let has_room = scene.cluster.open_drives(node).iter().all(|drive| !drive.status().full);
        scene.check(has_room, "the target keeps room for clients");
    }
    scene.verify();
    scene.cluster.set_capacity_bytes(1 << 30);
    scene.take(&[Step::Join(Shape::one_set(2, 1)), Step::Grow { pool: 2, weight: 10_000 }]);
    scene.finish(&[]);
}

#[test]
fn a_move_to_a_full_target_ends_once_objects_are_deleted() {
    let mut scene = Scene::new(None, 1, |_| 0);
    let bucket = scene.client(async |serving| serving.store.catalog.create_bucket("plain").await.expect("a bucket"));
    let target = move |number: u64| PutTarget {
        bucket,
        key: Bytes::from(format!("object-{number:02}")),
        condition: Condition::None,
    };
    for number in 0..26 {
        let put = scene.client(async move |serving| serving.store.put(target(number), &mut ValueBody::new(1, 2 << 20, 1 << 16)).await);
        put.expect("an object");
    }
    scene.cluster.set_capacity_bytes(64 << 20);
    scene.take(&[Step::Join(Shape::one_set(1, 1)), Step::Grow { pool: 1, weight: 1_000 }]);
    scene.wait_for_reason("TargetFull");
    for number in 0..23 {
        scene.client(async move |serving| serving.store.delete(target(number)).await.expect("deleted"));
    }
    scene.finish(&[]);
}

#[test]
fn a_move_waits_while_its_target_lacks_a_slot() {
    let mut scene = Scene::new(None, 10, mixed_size);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: 1 }]);
    scene.cluster.kill(7);
    scene.take(&[Step::Configure(RebalanceOptions::default())]);
    scene.wait_for_reason("TargetDegraded");
    scene.check(scene.status(0).moved_keys == 0, "nothing moves");
    scene.cluster.start(7);
    scene.finish(&[]);
}

#[test]
fn a_move_waits_while_its_source_has_no_write_quorum() {
    let mut scene = Scene::new(None, 10, mixed_size);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: 1 }]);
    scene.wait_for_reason("Paused");
    (2..4).for_each(|node| scene.cluster.kill(node));
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.wait_for_reason("SourceUnavailable");
    (2..4).for_each(|node| scene.cluster.start(node));
    scene.finish(&[]);
}

#[test]
fn a_range_is_not_handed_off_to_a_target_that_lost_a_slot_during_its_copy() {
    const OBJECT_BYTES: u64 = 1 << 20;
    let mut scene = Scene::new(None, 4, |_| 0);
    let serving = scene.cluster.serving(0).expect("node 0 serves");
    let runtime = serving.runtime.clone();
    let written = scene.cluster.run_on(&runtime, LIMIT, async move {
        let bucket = serving.store.catalog.create_bucket("plain").await.expect("a bucket");
        for number in 0..8 {
            let target = PutTarget {
                bucket,
                key: Bytes::from(format!("object-{number}")),
                condition: Condition::None,
            };
            let mut body = ValueBody::new(1, OBJECT_BYTES, 1 << 16);
            serving.store.put(target, &mut body).await.expect("an object");
        }
    });
    written.expect("written in time");
    let limited = Step::Configure(RebalanceOptions {
        paused: false,
        rate_bytes_per_second: Some(OBJECT_BYTES / 5),
    });
    scene.take(&[limited, Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    scene.run_until("an object is copied", |scene| scene.status(0).copied_bytes >= OBJECT_BYTES);
    // The mover has checked the target for the next objects by then, and waits for the rate limit.
    scene.cluster.run_for(Duration::from_secs(1));
    let moved_keys = scene.status(0).moved_keys;
    scene.cluster.kill(7);
    scene.wait_for_reason("TargetDegraded");
    scene.check(scene.status(0).moved_keys == moved_keys, "nothing more is handed off");
    scene.cluster.start(7);
    scene.take(&[Step::Configure(RebalanceOptions::default())]);
    scene.finish(&[]);
}

#[test]
fn a_layout_that_omits_an_unfinished_move_purges_nothing() {
    let mut scene = Scene::new(None, 24, mixed_size);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    scene.wait_for_reason("Paused");
    let drive = scene.cluster.open_drives(1).remove(0);
    let before = drive.status().keys;
    scene.cluster.end_moves();
    (0..8).for_each(|node| scene.cluster.deliver_configuration(node));
    scene.cluster.run_for(Duration::from_secs(10));
    let state = scene.cluster.describe_rebalancing();
    assert!(drive.status().keys * 2 > before, "{before} keys before\n{state}");
    assert_eq!(scene.status(0).waiting, Some("Stuck"), "{state}");
}

#[test]
fn a_paused_move_copies_nothing_and_a_limited_one_keeps_its_rate() {
    const RATE: u64 = 200_000;
    const OBJECT_BYTES: u64 = 100_000;
    let mut scene = Scene::new(None, 24, |_| OBJECT_BYTES);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    scene.wait_for_reason("Paused");
    scene.cluster.run_for(Duration::from_secs(5));
    let status = scene.status(0);
    scene.check(status.copied_bytes == 0 && status.planned_bytes > 0, "the move is planned only");
    let began_ms = scene.cluster.now_ms();
    scene.cluster.set_rebalance(RebalanceOptions {
        paused: false,
        rate_bytes_per_second: Some(RATE),
    });
    scene.run_until("the move ends", |scene| scene.status(0).is_complete);
    let (allowed, copied) = ((scene.cluster.now_ms() - began_ms) * RATE / 1000, scene.status(0).copied_bytes);
    scene.check(copied <= allowed + OBJECT_BYTES, &format!("at most {allowed} bytes and one object"));
    scene.check(copied >= allowed * 2 / 3, &format!("about {allowed} bytes"));
    let planned = status.planned_bytes;
    scene.check(planned.abs_diff(copied) <= copied / 10, &format!("{planned} bytes were planned"));
    scene.finish(&[]);
}

#[test]
fn the_next_drive_lifts_the_seal_of_a_crashed_mover_and_ends_the_move() {
    let mut scene = Scene::new(None, 24, mixed_size);
    scene.take(&[Step::Configure(PAUSED), Step::Join(FIRST), Step::Grow { pool: 1, weight: 3 }]);
    scene.cluster.set_rebalance(RebalanceOptions::default());
    let drive = scene.cluster.open_drives(1).remove(0);
    let is_sealed = || drive.handoff().is_some_and(|state| state.seal.is_some() && state.moved_bytes > 0);
    let until = scene.cluster.now().after(LIMIT);
    while !is_sealed() && scene.cluster.now() < until {
        scene.cluster.run_for(Duration::from_micros(20));
    }
    scene.check(is_sealed(), "a range is sealed");
    scene.cluster.cut_power(0);
    scene.run_until("the move ends without node 0", |scene| scene.status(0).is_complete);
    scene.check(scene.status(0).lifted_seals > 0, "the seal was lifted");
    scene.verify();
    scene.cluster.start(0);
    scene.finish(&[]);
}

#[test]
fn the_first_seeds_of_each_theme_pass_and_can_be_replayed() {
    for theme in Theme::ALL.into_iter().filter(|theme| theme.changes_pools()) {
        for seed in 1..=3 {
            let plan = Plan::of_theme(theme, seed, None);
            let report = run(&plan, false);
            let replay = format!("npm run simulate -- --theme {theme:?} --seed {seed} --seeds 1 --verbose");
            assert!(report.problems.is_empty(), "{replay}\n{}", report.problems.join("\n"));
            assert!(report.counts.get("keys moved").is_some_and(|keys| *keys > 0), "{replay}");
            assert!(seed > 1 || run(&plan, false).hash == report.hash, "{replay}");
        }
    }
}
