//! Large objects, large families, copies under a seal, and copies that too few drives hold.

use super::{ALL, FIRST, LIMIT, PAUSED, Scene};
use bytes::Bytes;
use openlake_drive::{Answer, Key, Request, Residence, Space, Want};
use openlake_object::{BucketView, Condition, HealOptions, Metadata, PutTarget, RebalanceOptions, Versioning};
use openlake_peer::SlotId;
use openlake_simulation::operator::Step;
use openlake_simulation::value::ValueBody;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const MIB: u64 = 1 << 20;
const NAME: Bytes = Bytes::from_static(b"object");

fn limited(bytes_per_second: u64) -> RebalanceOptions {
    RebalanceOptions {
        paused: false,
        rate_bytes_per_second: Some(bytes_per_second),
    }
}

fn target(bucket: BucketView, key: Bytes) -> PutTarget {
    let condition = Condition::None;
    PutTarget { bucket, key, condition }
}

impl Scene {
    fn create_bucket(&mut self, versioning: Versioning) -> BucketView {
        let serving = self.cluster.serving(0).expect("node 0 serves");
        let store = serving.store;
        let created = self.cluster.run_on(&serving.runtime, LIMIT, async move {
            store.catalog.create_bucket("plain").await.expect("a bucket");
            if versioning != Versioning::Off {
                store.catalog.set_versioning("plain", versioning).await.expect("versioning");
            }
            store.bucket("plain").await.expect("the bucket")
        });
        created.expect("created in time")
    }
    /// Node 1 writes, so that node 0 keeps its memory for the mover.
    fn put(&mut self, bucket: BucketView, key: Bytes, size: u64) {
        let serving = self.cluster.serving(1).expect("node 1 serves");
        let store = serving.store;
        let put = async move { store.put(target(bucket, key), &mut ValueBody::new(1, size, 1 << 16)).await };
        let written = self.cluster.run_on(&serving.runtime, LIMIT, put);
        written.expect("written in time").expect("an object");
    }
    fn grow(&mut self, options: RebalanceOptions) {
        self.take(&[Step::Configure(options), Step::Join(FIRST), Step::Grow { pool: 1, weight: ALL }]);
    }
    /// Of the target's first drive, which has half of each payload.
    fn target_written_bytes(&self) -> u64 {
        self.cluster.open_drives(4)[0].status().written_bytes
    }
    fn target_used_bytes(&self) -> u64 {
        self.cluster.open_drives(4)[0].status().used_bytes
    }
    /// The number of the target's drives that hold a version of the key.
    fn holders(&mut self, key: &Key) -> usize {
        let serving = self.cluster.serving(0).expect("node 0 serves");
        let (mesh, key) = (serving.mesh, key.clone());
        let counted = self.cluster.run_on(&serving.runtime, LIMIT, async move {
            let mut holders = 0;
            for slot in 0..4 {
                let (key, want) = (key.clone(), Want::Heads);
                let answer = mesh.call(SlotId { set: 1, slot }, None, Request::Read { key, want }, LIMIT).await;
                holders += usize::from(matches!(answer, Ok(Answer::State { state, .. }) if !state.records.is_empty()));
            }
            holders
        });
        counted.expect("counted in time")
    }
    fn residence(&self, key: &Key) -> Option<Residence> {
        self.cluster.open_drives(1)[0].handoff().map(|state| state.residence(0, key))
    }
    /// Stops within the millisecond.
    #[track_caller]
    fn await_residence(&mut self, key: &Key, residence: Residence) {
        let (until, expected) = (self.cluster.now().after(LIMIT), Some(residence));
        while self.residence(key) != expected && self.cluster.now() < until {
            self.cluster.run_for(Duration::from_micros(200));
        }
        self.check(self.residence(key) == expected, &format!("the key is {expected:?}"));
    }
    /// Begins a move that copies `NAME`, and then waits a minute for the rate before it copies the next key.
    fn grow_until_copied(&mut self, bucket: BucketView) {
        self.put(bucket, NAME, MIB);
        self.grow(limited(MIB / 60));
        self.run_until("the object is copied", |scene| scene.status(0).copied_bytes >= MIB);
    }
}

#[test]
fn the_rate_and_a_pause_act_within_one_large_object() {
    let mut scene = Scene::new(None, 4, |_| 0);
    let bucket = scene.create_bucket(Versioning::Off);
    scene.put(bucket, NAME, 32 * MIB);
    scene.grow(PAUSED);
    scene.wait_for_reason("Paused");
    let before = scene.target_written_bytes();
    let staged = move |scene: &Scene| (scene.target_written_bytes() - before) * 2;
    scene.cluster.set_rebalance(limited(MIB));
    scene.run_until("the copy begins", |scene| staged(scene) >= 3 * MIB);
    scene.cluster.run_for(Duration::from_secs(10));
    let bytes = staged(&scene);
    scene.check((10 * MIB..20 * MIB).contains(&bytes), &format!("three slices, not {bytes} bytes"));
    scene.cluster.set_rebalance(PAUSED);
    scene.wait_for_reason("Paused");
    scene.cluster.run_for(Duration::from_secs(30));
    scene.check(staged(&scene) < 24 * MIB, "the copy has ended");
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.finish(&[]);
}

#[test]
fn a_copy_that_too_few_drives_hold_is_repeated_before_its_handoff() {
    let mut scene = Scene::new(None, 4, |_| 0);
    let bucket = scene.create_bucket(Versioning::Off);
    let key = Key::new(bucket.id, Space::Object, Bytes::from_static(b"other"));
    scene.put(bucket, key.name.clone(), 100_000);
    scene.grow_until_copied(bucket);
    // The mover has checked the target for the next key by then.
    scene.cluster.run_for(Duration::from_secs(1));
    scene.cluster.kill(7);
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.wait_for_reason("TargetDegraded");
    scene.cluster.set_rebalance(PAUSED);
    // The drive returns, and does not heal what it has missed.
    scene.cluster.set_healing(HealOptions {
        pause: Duration::from_secs(3600),
        ..HealOptions::default()
    });
    scene.cluster.start(7);
    scene.run_until("node 7 serves", |scene| scene.cluster.serving(7).is_some());
    let holders = scene.holders(&key);
    scene.check(holders == 3, "the copy lacks a shard");
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.await_residence(&key, Residence::Moved);
    let holders = scene.holders(&key);
    scene.check(holders == 4, "all drives hold it");
}

#[test]
fn a_copy_under_a_seal_does_not_wait_for_the_memory_of_the_writes_that_it_blocks() {
    let mut scene = Scene::new(None, 4, |_| 0);
    let bucket = scene.create_bucket(Versioning::Off);
    let key = Key::new(bucket.id, Space::Object, NAME);
    scene.put(bucket, NAME, MIB);
    scene.grow(PAUSED);
    scene.wait_for_reason("Paused");
    // On the mover's core, where one large body takes all memory for large bodies.
    let (serving, is_writing) = (scene.cluster.serving(0).expect("node 0 serves"), Rc::new(Cell::new(true)));
    for _ in 0..3 {
        let (store, is_writing) = (serving.store.clone(), is_writing.clone());
        serving.runtime.spawn(async move {
            while is_writing.get() {
                // A write that meets the handoff fails.
                let _ = store.put(target(bucket, NAME), &mut ValueBody::new(1, MIB, 1 << 16)).await;
            }
        });
    }
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.await_residence(&key, Residence::Moved);
    is_writing.set(false);
    scene.check(scene.status(0).lifted_seals == 0, "no seal has timed out");
    scene.finish(&[]);
}

#[test]
fn bytes_that_a_timed_out_seal_has_staged_are_freed_when_the_object_is_overwritten() {
    let mut scene = Scene::new(None, 4, |_| 0);
    let bucket = scene.create_bucket(Versioning::Off);
    let key = Key::new(bucket.id, Space::Object, NAME);
    // The upload is the next key, and always in the object's range.
    let serving = scene.cluster.serving(0).expect("node 0 serves");
    let store = serving.store;
    let create = async move { store.create_upload(bucket, &NAME, Metadata::default()).await };
    let created = scene.cluster.run_on(&serving.runtime, LIMIT, create);
    created.expect("created in time").expect("an upload");
    scene.grow_until_copied(bucket);
    scene.put(bucket, NAME, 32 * MIB);
    let before = scene.target_used_bytes();
    // The copy under the seal needs many round trips.
    scene.cluster.set_network_delay(Duration::from_millis(3));
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.await_residence(&key, Residence::Sealed);
    scene.cluster.set_rebalance(PAUSED);
    scene.wait_for_reason("Paused");
    let has_staged = scene.status(0).lifted_seals > 0 && scene.target_used_bytes() > before + MIB / 2;
    scene.check(has_staged, "the seal has timed out during the copy");
    scene.put(bucket, NAME, 100);
    scene.cluster.set_rebalance(RebalanceOptions::default());
    scene.await_residence(&key, Residence::Moved);
    scene.run_until("the staged bytes are freed", |scene| scene.target_used_bytes() <= before + MIB / 2);
}

#[test]
fn the_first_seal_of_a_large_family_is_long_enough() {
    const VERSIONS: u64 = 4_000;
    let mut scene = Scene::new(None, 4, |_| 0);
    let bucket = scene.create_bucket(Versioning::Enabled);
    (0..VERSIONS).for_each(|_| scene.put(bucket, NAME, 100));
    scene.grow(limited(VERSIONS * 10));
    scene.run_until("most versions are copied", |scene| scene.status(0).copied_bytes >= VERSIONS * 95);
    // Eight pages of the source and of the target now take longer than the usual limit.
    scene.cluster.set_network_delay(Duration::from_millis(12));
    let lifted = scene.status(0).lifted_seals;
    scene.await_residence(&Key::new(bucket.id, Space::Object, NAME), Residence::Moved);
    scene.check(scene.status(0).lifted_seals == lifted, "no seal has timed out");
}
