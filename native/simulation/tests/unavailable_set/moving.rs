//! A set fails as a move begins, or is written off during or after a move (rebalancing.md, "A lost set").

use super::{BUCKETS, LIMIT, answered, check_records, fill, name, on, read, separate_sets, write, write_off};
use bytes::Bytes;
use openlake_io::SimOptions;
use openlake_object::{Condition, PutTarget, RebalanceOptions, RebalanceStatus, SignerView, StoreError};
use openlake_simulation::cluster::Cluster;
use openlake_simulation::history::History;
use openlake_simulation::operator::{Operator, PASS, Step};
use openlake_simulation::random::Random;
use openlake_simulation::value::ValueBody;
use std::time::Duration;

/// Each source has more than one range to move.
const OBJECTS: u64 = 1_600;
/// Time for the purge and for the copies of the new placement epoch.
const SETTLING: Duration = Duration::from_secs(60);

struct Scene {
    cluster: Cluster,
    operator: Operator,
    revoked: Vec<SignerView>,
    bucket: u64,
}

fn key(number: u64) -> Bytes {
    Bytes::from(format!("object-{number:04}"))
}

fn pace(paused: bool, rate_bytes_per_second: Option<u64>) -> Step {
    Step::Configure(RebalanceOptions {
        paused,
        rate_bytes_per_second,
    })
}

impl Scene {
    /// Sets 0 and 1 with records and objects, and a slow move to sets 2 and 3.
    fn growing() -> Scene {
        let mut cluster = Cluster::new(11, (separate_sets(2), 1), SimOptions::default(), History::default());
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(Duration::from_secs(10));
        let revoked = on(&mut cluster, 0, fill);
        let bucket = on(&mut cluster, 0, async |store| {
            let bucket = store.bucket(&name(0)).await.expect("the bucket");
            for number in 0..OBJECTS {
                let (key, condition) = (key(number), Condition::None);
                let mut body = ValueBody::new(number + 1, 1_000, 1 << 16);
                store.put(PutTarget { bucket, key, condition }, &mut body).await.expect("an object");
            }
            bucket.id
        });
        let weight = cluster.layout().sets[0].weight;
        let mut scene = Scene {
            cluster,
            operator: Operator::new(200, Random::new(11)),
            revoked,
            bucket,
        };
        let grow = Step::Grow { pool: 1, weight };
        scene.take(&[pace(false, Some(200_000)), Step::Join(separate_sets(2)), grow]);
        scene
    }
    fn run_until(&mut self, holds: impl Fn(&Scene) -> bool) {
        let until = self.cluster.now().after(LIMIT);
        while !holds(self) && self.cluster.now() < until {
            self.operator.pass(&mut self.cluster);
            self.cluster.run_for(PASS);
        }
        assert!(holds(self), "{}", self.cluster.describe_rebalancing());
    }
    fn take(&mut self, steps: &[Step]) {
        self.operator.order(steps);
        self.run_until(|scene| scene.operator.is_done());
    }
    fn status(&self, set: u32) -> RebalanceStatus {
        let statuses = self.cluster.rebalance_statuses().into_iter().map(|(_, status)| status);
        let newest = statuses.filter(|status| status.set == set).max_by_key(|status| status.sequence);
        newest.unwrap_or_default()
    }
    /// Pauses the move once both sources have handed off objects, and waits for what `openlake write-off` demands.
    fn pause_midway(&mut self, sources: [u32; 2]) {
        let epoch = self.cluster.layout().placements.epoch;
        let has_begun = |status: RebalanceStatus| status.placement_epoch == epoch && status.moved_keys > 100;
        self.run_until(|scene| sources.iter().all(|set| has_begun(scene.status(*set))));
        self.take(&[pace(true, None)]);
        self.cluster.run_for(SETTLING);
        assert!(sources.iter().any(|set| !self.status(*set).is_complete));
        self.run_until(|scene| sources.iter().all(|set| !scene.status(*set).needs_purge));
    }
    /// The set that serves an object, by the cursors of the drives.
    fn home(&self, number: u64) -> u32 {
        let (placements, key) = (&self.cluster.layout().placements, key(number));
        let target = placements.last.place(self.bucket, &key).expect("a set");
        let Some(first) = placements.moves.first() else { return target };
        let source = first.from.place(self.bucket, &key).expect("a set");
        let state = self.cluster.open_drives(4 * source as usize)[0].handoff().expect("a state");
        if state.positions[0].is_after(self.bucket, &key) {
            target
        } else {
            source
        }
    }
    /// Writes a set off, and checks records and objects before and after the remaining steps.
    fn lose(mut self, set: u32, then: &[Step]) {
        let kept: Vec<bool> = (0..OBJECTS).map(|number| self.home(number) != set).collect();
        // Its targets may hold copies of the range that it was moving.
        let placements = &self.cluster.layout().placements;
        let is_source = placements.is_source(0, set);
        let node = write_off(&mut self.cluster, set as usize);
        for steps in [&[][..], then] {
            self.take(steps);
            let (kept, revoked) = (kept.clone(), self.revoked.clone());
            on(&mut self.cluster, node, async move |store| {
                check_records(store.clone()).await;
                for signer in revoked {
                    assert_eq!(answered(&store, Some(signer)).await, 0, "{signer:?}");
                }
                let bucket = store.bucket(&name(0)).await.expect("the bucket");
                for (number, is_kept) in (0..OBJECTS).zip(kept) {
                    match store.head(bucket, &key(number), None).await {
                        Ok(_) => assert!(is_kept || is_source, "set {set}: object {number} has reappeared"),
                        Err(error) => assert!(!is_kept && error == StoreError::NoSuchKey, "set {set}, object {number}: {error}"),
                    }
                }
            });
        }
        assert!(self.cluster.history().problems().is_empty());
    }
}

fn finishing() -> [Step; 3] {
    [pace(false, None), Step::EndMoves, Step::AwaitPurge]
}

#[test]
fn a_set_is_written_off_after_a_growth() {
    let mut scene = Scene::growing();
    scene.take(&finishing());
    scene.cluster.run_for(SETTLING);
    scene.lose(2, &[Step::AwaitPurge]);
}

#[test]
fn a_growth_ends_after_a_source_or_a_target_was_written_off() {
    for lost in [1, 2] {
        let mut scene = Scene::growing();
        scene.pause_midway([0, 1]);
        scene.lose(lost, &finishing());
    }
}

#[test]
fn a_decommission_ends_after_a_source_or_a_target_was_written_off() {
    for lost in [1, 2] {
        let mut scene = Scene::growing();
        scene.take(&finishing());
        scene.take(&[pace(false, Some(200_000)), Step::Decommission { pool: 0 }]);
        scene.pause_midway([0, 1]);
        scene.lose(lost, &finishing());
    }
}

#[test]
fn a_node_with_the_earlier_layout_misses_no_change_that_was_acknowledged_as_a_move_began() {
    const STALE_NODE: usize = 4;
    for do_sets_enter in [false, true] {
        let mut cluster = Cluster::new(11, (separate_sets(2), 1), SimOptions::default(), History::default());
        let interceptor = cluster.intercept();
        cluster.allow_replacements();
        cluster.start_all();
        assert!(cluster.wait_until_serving(LIMIT), "{:?}", cluster.joining());
        cluster.end_bootstrap();
        cluster.run_for(Duration::from_secs(10));
        let (revoked, operator) = (on(&mut cluster, 0, fill), Operator::new(200, Random::new(11)));
        let mut scene = Scene {
            cluster,
            operator,
            revoked,
            bucket: 0,
        };
        scene.take(&[pace(true, None), Step::Join(separate_sets(1))]);
        let earlier = scene.cluster.serving(STALE_NODE).expect("it serves").mesh.layout();
        // No set enters an epoch that a running node lacks.
        if !do_sets_enter {
            interceptor.keep_layout(STALE_NODE as u32, earlier.clone());
        }
        let weight = scene.cluster.layout().sets[0].weight;
        scene.take(&[Step::Grow { pool: 1, weight }]);
        let cluster = &mut scene.cluster;
        cluster.run_for(Duration::from_secs(5));
        interceptor.keep_layout(STALE_NODE as u32, earlier);

        let change = |number| {
            on(cluster, 0, async move |store| {
                write(&store, &name(number), Some("changed")).await.is_ok()
            })
        };
        let acknowledged: Vec<bool> = (0..BUCKETS).map(change).collect();
        (0..4).for_each(|node| cluster.kill(node));
        for (number, is_acknowledged) in acknowledged.iter().enumerate() {
            let found = on(cluster, STALE_NODE, async move |store| read(&store, &name(number)).await);
            assert!(
                found.is_err() || (found == Ok(Some("changed".to_owned()))) == *is_acknowledged,
                "{number}"
            );
        }
        assert_eq!(acknowledged, [do_sets_enter; BUCKETS]);
    }
}
