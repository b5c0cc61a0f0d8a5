//! A write that lacks room gets it by eviction, and is refused only if eviction cannot help.

use super::scene::{BUCKET, Scene, refusal, seconds};
use openlake_object::{LinkOperation, LinkSettings, Mode, StoreError};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation};

const UNIT_BYTES: u64 = 100_000;

/// Eight of ten units are used by clean objects.
fn with_quota() -> Scene {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    let quota = scene.run(async |client| client.set("quota", format!("bytes {}\n", 10 * UNIT_BYTES)).await);
    quota.expect("a quota");
    (0..8).for_each(|value| scene.fill(value..value + 1, UNIT_BYTES));
    scene
}

fn put(scene: &mut Scene, units: u64) -> Result<(), StoreError> {
    scene.run(async move |client| client.put("new", 100, units * UNIT_BYTES).await.map(drop))
}

#[test]
fn a_quota_makes_room_past_objects_that_must_stay() {
    let mut scene = with_quota();
    scene.remote.edit_object("b/key-0", |object| object.is_archived = true);
    assert!(matches!(put(&mut scene, 11), Err(StoreError::QuotaExceeded(_))));
    assert!(scene.has_local("key-1", 1), "it was evicted in vain");
    assert_eq!(put(&mut scene, 3), Ok(()));
    assert!(scene.has_local("key-0", 0) && scene.has_local("key-7", 7));
    let in_parts = scene.run(async |client| client.put_in_parts("parts", 101, 5 * UNIT_BYTES).await);
    in_parts.expect("a write");
    scene.flush_and_compare();
}

#[test]
fn the_parts_of_evicted_objects_do_not_count_against_the_room_that_is_needed() {
    let mut scene = with_quota();
    for value in 0..8 {
        let key = format!("parts-{value}");
        let written = scene.run(async move |client| client.put_in_parts(&key, value, 4 * UNIT_BYTES).await);
        written.expect("a write");
        scene.operate(LinkOperation::Flush);
    }
}

#[test]
fn a_quota_of_objects_makes_room_too() {
    let mut scene = with_quota();
    let set = |scene: &mut Scene, objects: u64| {
        let quota = scene.run(async move |client| client.set("quota", format!("objects {objects}\n")).await);
        quota.expect("a quota");
    };
    set(&mut scene, 8);
    assert_eq!(put(&mut scene, 1), Ok(()));
    assert!(scene.has_local("key-1", 1) && scene.has_local("key-7", 7));
    let in_parts = scene.run(async |client| client.put_in_parts("parts", 101, UNIT_BYTES).await);
    in_parts.expect("a write");
    scene.operate(LinkOperation::Flush);
    assert!(refusal(scene.attempt(LinkOperation::Warm)).1.contains("10 objects to warm"));
    set(&mut scene, 0);
    assert!(matches!(put(&mut scene, 1), Err(StoreError::QuotaExceeded(_))));
}

#[test]
fn a_stuck_key_does_not_use_up_the_limit_of_pending_bytes() {
    let mut scene = Scene::unlinked();
    scene.link(LinkSettings {
        max_pending_bytes: UNIT_BYTES,
        ..settings(BUCKET, Mode::Backup)
    });
    scene.remote.set_rule(|request| match request.key == "b/refused" {
        true => Fate::Refused(Fault::Rejected),
        false => Fate::Answered,
    });
    scene.put("refused", 1, 2 * UNIT_BYTES);
    scene.await_status("the fault", |status| !status.stuck_keys.is_empty());
    scene.cluster.run_for(seconds(2));
    assert_eq!(put(&mut scene, 1), Ok(()));
}

#[test]
fn a_stuck_key_does_not_make_a_write_give_up_on_the_uploads_of_others() {
    let mut scene = with_quota();
    scene.operate(LinkOperation::Evict);
    scene.remote.set_rule(|request| match request.key == "b/refused" {
        true => Fate::Refused(Fault::Rejected),
        false => Fate::Answered,
    });
    scene.put("refused", 1, 3 * UNIT_BYTES);
    scene.await_status("the fault", |status| !status.stuck_keys.is_empty());
    assert!(matches!(put(&mut scene, 8), Err(StoreError::QuotaExceeded(_))));
    scene.put("pending", 2, 6 * UNIT_BYTES);
    assert_eq!(put(&mut scene, 6), Ok(()));
}

#[test]
fn a_write_waits_for_the_uploads_that_make_its_room() {
    let mut scene = with_quota();
    scene.operate(LinkOperation::Evict);
    scene.once(Operation::Put, Fate::SlowAnswer(seconds(3)));
    scene.put("pending", 2, 6 * UNIT_BYTES);
    assert_eq!(put(&mut scene, 6), Ok(()));
}

#[test]
fn empty_objects_give_way_in_a_quota_of_objects() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    let quota = scene.run(async |client| client.set("quota", "objects 3\n".to_owned()).await);
    quota.expect("a quota");
    (0..8).for_each(|value| scene.fill(value..value + 1, 0));
    assert_eq!((scene.keys().len(), scene.get("key-0")), (8, Ok(Some(0))));
}

#[test]
fn a_write_slows_down_while_the_remote_cannot_confirm_an_eviction() {
    let mut scene = with_quota();
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    assert_eq!(refusal(put(&mut scene, 3)).0, "SlowDown");
    scene.remote.repair();
    assert_eq!(put(&mut scene, 3), Ok(()));
}

#[test]
fn a_warm_up_to_the_size_limit_evicts_only_other_objects() {
    let mut scene = Scene::unlinked();
    (0..20).for_each(|value| scene.remote.write(&format!("b/set/{value}"), value, UNIT_BYTES));
    scene.link(LinkSettings {
        max_bytes: 20 * UNIT_BYTES,
        ..settings(BUCKET, Mode::WriteBack)
    });
    assert_eq!(scene.get("set/0"), Ok(Some(0)));
    scene.fill(20..23, UNIT_BYTES);
    let warmed = scene.run(async |client| client.links.step(BUCKET, LinkOperation::Warm, "set/", None).await);
    assert_eq!(warmed.map(|step| (step.token, step.objects)), Ok((None, 20)));
    scene.cluster.run_for(seconds(20));
    assert!((0..20).all(|value| scene.has_local(&format!("set/{value}"), value)));
    assert!(!scene.has_local("key-20", 20));
}

#[test]
fn a_write_that_is_larger_than_the_free_space_gets_room() {
    let mut scene = Scene::equipped(|cluster| {
        cluster.set_capacity_bytes(32 << 20);
        cluster.set_segment_bytes(1 << 20);
    });
    scene.link(settings(BUCKET, Mode::WriteBack));
    (0..12).for_each(|value| scene.fill(value..value + 1, 3 << 20));
    let write = |scene: &mut Scene| scene.run(async |client| client.put("new", 100, 30 << 20).await);
    assert_eq!(refusal(write(&mut scene)).0, "SlowDown");
    scene.await_that("room", |scene| {
        scene.cluster.run_for(seconds(30));
        write(scene).is_ok()
    });
}
