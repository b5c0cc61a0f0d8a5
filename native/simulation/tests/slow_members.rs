//! A slow member costs no more than a dead one, is named, and never costs durability silently.

use crate::read_costs::scene::{BUCKET, KIB, LIMIT, MIB, Object, PRODUCTION, Scene, read, target};
use futures_util::future::join_all;
use openlake_object::{Bearer, HealStatus, Purpose, Range, SlowCause, Versioning};
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::shape::Shape;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

/// Its first drive has a data slot.
const SLOW: usize = 2;
const SOUND: [usize; 3] = [0, 4, 7];
const LARGE_BYTES: u64 = 3 * MIB;
const KNOWN_AFTER: Duration = Duration::from_secs(10);

struct Workload {
    scene: Scene,
    small: Object,
    large: Object,
}

impl Workload {
    fn on(shape: Shape) -> Workload {
        let mut scene = Scene::of(shape, |cluster| cluster.allow_replacements());
        let (small, large) = (scene.put_plain("small", 4 * KIB), scene.put_plain("large", LARGE_BYTES));
        Workload { scene, small, large }
    }

    fn put(&mut self, node: usize, key: &'static str, size: u64) {
        let stored = self.scene.on(node, async move |store, bucket| {
            store.put(target(bucket, key), &mut ValueBody::new(1, size, MIB)).await
        });
        stored.expect("an object");
    }

    fn get(&mut self, node: usize, object: Object, range: Option<Range>) {
        let value = self
            .scene
            .on(node, async move |store, bucket| read(&store, bucket, object, range).await);
        assert_eq!(value, Ok(1));
    }

    /// The time of a small and a large GET, a range on the slow drive, and a small and a large PUT.
    fn round(&mut self, node: usize) -> [Duration; 5] {
        let first = SLOW as u64 * 128 * KIB;
        std::array::from_fn(|kind| {
            let began = self.scene.cluster.now();
            match kind {
                0 => self.get(node, self.small, None),
                1 => self.get(node, self.large, None),
                2 => self.get(node, self.large, Some(Range::FromTo(first, first + 4095))),
                3 => self.put(node, "new small", 4 * KIB),
                _ => self.put(node, "new large", LARGE_BYTES),
            }
            self.scene.cluster.now().since(began)
        })
    }

    /// Through one node only.
    fn work_for(&mut self, duration: Duration) {
        let until = self.scene.cluster.now().after(duration);
        while self.scene.cluster.now() < until {
            self.round(SOUND[0]);
            self.scene.cluster.run_for(Duration::from_millis(500));
        }
    }

    fn medians(&mut self) -> [Duration; 5] {
        let rounds: Vec<[Duration; 5]> = SOUND.repeat(3).into_iter().map(|node| self.round(node)).collect();
        std::array::from_fn(|kind| {
            let mut times: Vec<Duration> = rounds.iter().map(|round| round[kind]).collect();
            times.sort();
            times[times.len() / 2]
        })
    }

    fn make_slow(&mut self, cause: SlowCause) {
        self.scene.cluster.set_slow(SLOW, Some(cause));
        self.work_for(KNOWN_AFTER);
        self.assert_named(&[(SLOW, cause)]);
    }

    /// Every node lists just these.
    fn assert_named(&self, expected: &[(usize, SlowCause)]) {
        for listed in self.scene.cluster.slow_members() {
            let named = listed.iter().map(|member| (member.place.node as usize, member.evidence.cause));
            assert_eq!(Vec::from_iter(named), expected, "{listed:?}");
        }
    }

    /// The slots that have a new small object, and a new large one.
    fn holders_of_new(&mut self, keys: [&'static str; 2]) -> [usize; 2] {
        self.put(SOUND[0], keys[0], 4 * KIB);
        self.put(SOUND[0], keys[1], LARGE_BYTES);
        self.scene.cluster.run_for(Duration::from_millis(800));
        keys.map(|key| self.scene.heads(key).len())
    }
}

fn costs_no_more_than_a_dead_one(cause: SlowCause) {
    let mut dead = Workload::on(PRODUCTION);
    dead.scene.cluster.kill(SLOW);
    let limits = dead.medians().map(|median| median * 3 / 2 + Duration::from_millis(5));

    let mut work = Workload::on(PRODUCTION);
    work.make_slow(cause);
    let medians = work.medians();
    assert!(
        medians.iter().zip(limits).all(|(median, limit)| *median <= limit),
        "{medians:?}, {limits:?}"
    );
    let left = if cause == SlowCause::Drive { 15 } else { 14 };
    assert_eq!(work.holders_of_new(["a", "b"]), [left; 2]);
    let map = work.scene.on(SOUND[1], async |store, bucket| {
        let range = Some(Range::FromTo(0, LARGE_BYTES - 1));
        let (.., body) = store.get_for(Purpose::Direct, bucket, &"large".into(), None, range).await.ok()?;
        body.shard_maps(Bearer::default())?.pop()
    });
    assert_eq!(map.expect("a shard map").holders.iter().flatten().count(), left);

    for _ in 0..12 {
        work.scene.cluster.run_for(Duration::from_secs(10));
        work.assert_named(&[(SLOW, cause)]);
    }
    let healing = work.scene.cluster.serving(SLOW).expect("it serves").store.drives.heal_status();
    assert_eq!(healing.values().next().map(HealStatus::state), Some("healing"));
    work.scene.cluster.set_slow(SLOW, None);
    assert!(work.scene.cluster.wait_until_none_is_slow());
    work.work_for(KNOWN_AFTER);
    work.assert_named(&[]);
    assert_eq!(["a", "b"].map(|key| work.scene.heads(key).len()), [16; 2], "healed by hints");
    assert_eq!(work.holders_of_new(["c", "d"]), [16; 2]);
}

#[test]
fn a_starved_node_costs_no_more_than_a_dead_one() {
    costs_no_more_than_a_dead_one(SlowCause::Node);
}

#[test]
fn a_slow_link_costs_no_more_than_a_dead_one() {
    costs_no_more_than_a_dead_one(SlowCause::Link);
}

#[test]
fn a_slow_drive_costs_no_more_than_a_dead_one() {
    costs_no_more_than_a_dead_one(SlowCause::Drive);
}

#[test]
fn a_write_to_a_versioned_bucket_does_not_wait_for_a_slow_member() {
    let mut work = Workload::on(PRODUCTION);
    let enabled = work
        .scene
        .on(0, async |store, _| store.catalog.set_versioning(BUCKET, Versioning::Enabled).await);
    enabled.expect("versioning");
    work.scene.bucket = work.scene.on(0, async |store, _| store.bucket(BUCKET).await).expect("the bucket");
    work.make_slow(SlowCause::Node);
    let [.., small_put, _] = work.medians();
    assert!(small_put < Duration::from_millis(20), "{small_put:?}");
}

#[test]
fn a_starved_node_is_named_in_an_idle_cluster() {
    let mut work = Workload::on(PRODUCTION);
    work.scene.cluster.set_slow(SLOW, Some(SlowCause::Node));
    work.scene.cluster.run_for(Duration::from_secs(40));
    work.assert_named(&[(SLOW, SlowCause::Node)]);
}

#[test]
fn a_slow_node_is_used_at_once_when_another_one_fails_also_under_a_minimal_quorum() {
    for (has_minimal_quorum, is_noticed) in [(false, true), (false, false), (true, false)] {
        let mut work = Workload::on(Shape {
            has_minimal_quorum,
            ..PRODUCTION
        });
        work.make_slow(SlowCause::Node);
        match is_noticed {
            true => work.scene.cluster.kill(5),
            false => work.scene.cluster.set_drive_hangs(5, 0, true),
        }
        work.scene.cluster.run_for(Duration::from_millis(10));
        work.put(SOUND[0], "small one", 4 * KIB);
        work.put(SOUND[1], "large one", LARGE_BYTES);
        work.scene.cluster.run_for(Duration::from_millis(400));
        let drives = work.scene.cluster.open_drives(SLOW);
        let keys = drives.iter().map(|drive| drive.status().keys).min();
        let elsewhere = work.scene.cluster.open_drives(SOUND[0])[0].status().keys;
        assert_eq!(keys, Some(elsewhere), "{has_minimal_quorum} {is_noticed}");
    }
}

#[test]
fn a_slow_node_is_healed_at_once_when_no_spare_shard_is_left() {
    let mut work = Workload::on(PRODUCTION);
    work.make_slow(SlowCause::Link);
    assert_eq!(work.holders_of_new(["a", "b"]), [14; 2]);
    work.scene.cluster.kill(5);
    work.scene.cluster.run_for(Duration::from_secs(30));
    work.assert_named(&[(SLOW, SlowCause::Link)]);
    assert_eq!(["a", "b"].map(|key| work.scene.heads(key).len()), [14; 2]);
}

#[test]
fn two_slow_nodes_are_named_and_reads_avoid_both_but_writes_cannot() {
    let mut work = Workload::on(PRODUCTION);
    work.scene.cluster.set_slow(3, Some(SlowCause::Node));
    work.scene.cluster.set_slow(SLOW, Some(SlowCause::Node));
    work.work_for(2 * KNOWN_AFTER);
    work.assert_named(&[(SLOW, SlowCause::Node), (3, SlowCause::Node)]);
    assert!(work.medians()[..3].iter().all(|median| *median < Duration::from_millis(20)));
    assert_eq!(work.holders_of_new(["a", "b"]), [16; 2]);
}

#[test]
fn nobody_is_named_when_all_are_equally_slow() {
    for cause in [SlowCause::Node, SlowCause::Link] {
        let mut work = Workload::on(PRODUCTION);
        work.work_for(Duration::from_secs(1));
        (0..8).for_each(|node| work.scene.cluster.set_slow(node, Some(cause)));
        for _ in 0..10 {
            work.scene.on(0, async |store, _| (0..8).for_each(|node| store.suspect(node, 0)));
            work.scene.cluster.run_for(Duration::from_secs(5));
            work.assert_named(&[]);
        }
    }
}

#[test]
fn nobody_is_named_during_a_backfill_or_a_move() {
    let mut work = Workload::on(PRODUCTION);
    work.scene.on(0, async |store, bucket| {
        let put = async |number: u64| {
            store
                .put(target(bucket, &number.to_string()), &mut ValueBody::new(1, MIB, MIB))
                .await
        };
        assert!(join_all((0..16).map(put)).await.iter().all(Result::is_ok));
    });
    work.scene.cluster.wipe(SLOW);
    work.scene.cluster.start(SLOW);
    assert!(work.scene.cluster.wait_until_serving(LIMIT));
    let mut operator = Operator::new(0, Random::new(1));
    operator.order(&[Step::Join(Shape::one_set(4, 2)), Step::Grow { pool: 1, weight: 1 }, Step::EndMoves]);
    let until = work.scene.cluster.now().after(Duration::from_secs(120));
    while !work.scene.cluster.is_filled(SLOW) || !operator.is_done() {
        let cluster = &work.scene.cluster;
        assert!(
            cluster.now() < until,
            "{}; {}",
            cluster.healing(SLOW),
            cluster.describe_rebalancing()
        );
        operator.pass(&mut work.scene.cluster);
        work.scene.on(0, async |store, _| (0..14).for_each(|node| store.suspect(node, 0)));
        work.scene.cluster.run_for(PASS);
        work.assert_named(&[]);
    }
}

#[test]
fn a_sound_cluster_neither_probes_nor_hedges() {
    let mut work = Workload::on(PRODUCTION);
    let written = |scene: &Scene| -> u64 {
        let drives = (0..8).flat_map(|node| scene.cluster.open_drives(node));
        drives.map(|drive| drive.status().written_bytes).sum()
    };
    work.scene.cluster.run_for(Duration::from_secs(5));
    let before = written(&work.scene);
    for _ in 0..12 {
        work.scene.cost(work.small, vec![None; 40]);
        work.scene.cost(work.large, [None, Some(Range::FromTo(9, 99))]);
        work.scene.cluster.run_for(Duration::from_secs(1));
    }
    assert!(written(&work.scene) - before < 512 * KIB);
    assert!(
        work.scene
            .servers()
            .iter()
            .all(|(_, serving)| serving.store.degraded_reads().hedged == 0)
    );
}
