//! For each rule of rebalancing.md, the history that needs it. Each runs twice: with the rule, and with the planted bug that removes it.

mod cache;
mod move_scene;

use move_scene::{CLIENT, NAME, NEW, OLD, Scene, reads_record, writes_record, written};
use openlake_drive::mutation::{Mutation, switch_on};
use openlake_drive::{Answer, Request, Residence, Space, Want, is_pinned};
use openlake_object::{BucketView, Condition, HealOptions, Listing, PartRange, Store, StoreError, Versioning};
use openlake_simulation::interceptor::{Action, Rule};
use openlake_simulation::node::usual_healing;
use openlake_simulation::operator::Step;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

const SECOND: Duration = Duration::from_secs(1);
const GRACE: Duration = Duration::from_secs(5);

/// Checks what a history observes without the bug, and with it.
#[track_caller]
fn check<T: Debug + PartialEq>(mutation: Mutation, (right, wrong): (T, T), history: impl Fn() -> T) {
    assert_eq!(history(), right, "without {mutation:?}");
    switch_on(Some(mutation));
    let observed = history();
    switch_on(None);
    assert_eq!(observed, wrong, "with {mutation:?}");
}

fn with_object(healing: HealOptions) -> Scene {
    let mut scene = Scene::new(healing);
    scene.put(CLIENT, OLD);
    scene
}

fn collecting() -> HealOptions {
    HealOptions {
        collect_every: SECOND,
        grace: GRACE,
        ..usual_healing()
    }
}

async fn count_objects(store: Store, bucket: BucketView) -> Result<usize, StoreError> {
    Ok(store.list(bucket, Listing::new(b"", b"", b"", 10)).await?.rows.len())
}

fn count_parts(scene: &mut Scene, upload: [u8; 16]) -> Result<usize, StoreError> {
    let list = async move |store: Store, bucket| store.list_parts(bucket, &NAME, upload, PartRange::ALL).await;
    Ok(scene.at(CLIENT, list)?.parts.len())
}

/// The mover of node 1 takes its set over, while that of node 0 still runs.
fn start_second_mover(scene: &Scene) -> Rc<Rule> {
    scene.interceptor.add(Action::Lose, |call| {
        (call.from, call.to.set, call.to.slot) == (1, 0, 0) && matches!(call.request, Request::Handoff { state: None })
    })
}

#[test]
fn drives_that_miss_the_handoff_serve_no_stale_read() {
    check(Mutation::SealAdmitsReads, (None, Some(OLD)), || {
        let mut scene = with_object(usual_healing());
        let handoff = scene.watch_residence(Residence::Moved);
        let news = scene.interceptor.add(Action::Lose, move |call| {
            handoff.has_matched() && (reads_record(call) || matches!(call.request, Request::Handoff { state: Some(_) }))
        });
        scene.grow();
        scene.await_match(&news);
        scene.put(0, NEW);
        scene.size(CLIENT).ok().flatten()
    });
}

#[test]
fn a_key_that_is_deleted_after_its_copy_stays_deleted() {
    check(Mutation::TombstonesStay, (Ok(None), Ok(Some(OLD))), || {
        let mut scene = with_object(usual_healing());
        let seal = scene.grow_until_copied();
        scene.delete();
        seal.end();
        scene.await_handoff();
        scene.size(CLIENT)
    });
}

#[test]
fn the_tombstone_of_a_leaving_key_is_collected_only_in_its_new_home() {
    check(Mutation::SourceCollects, (Ok(None), Ok(Some(OLD))), || {
        let mut scene = with_object(collecting());
        let seal = scene.grow_until_copied();
        // Otherwise the mover starts over after its deadline, and copies the tombstone in time.
        scene.set_paused(true);
        scene.delete();
        scene.cluster.run_for(GRACE * 2);
        scene.set_paused(false);
        seal.end();
        scene.await_handoff();
        if scene.size(CLIENT) == Ok(None) {
            scene.await_collection();
        }
        scene.size(CLIENT)
    });
}

#[test]
fn a_coordinator_that_missed_a_move_cannot_read_a_key_before_its_return() {
    check(Mutation::AnyEpoch, (None, Some(None)), || {
        let mut scene = with_object(usual_healing());
        let layout = scene.cluster.serving(CLIENT).expect("the node serves").mesh.layout();
        scene.interceptor.keep_layout(CLIENT as u32, layout);
        scene.grow();
        scene.take(&[Step::EndMoves, Step::AwaitPurge]);
        scene.set_paused(true);
        scene.take(&[Step::Decommission { pool: 1 }]);
        let epoch = scene.cluster.layout().placements.epoch;
        scene.run_until("set 0 is a target", |scene| {
            (0..3).all(|node| scene.state(node).is_some_and(|state| state.placements.epoch == epoch))
        });
        scene.cluster.run_for(SECOND);
        scene.size(CLIENT).ok()
    });
}

#[test]
fn a_key_is_still_there_after_its_seal_is_lifted() {
    check(Mutation::PurgesSealed, (Ok(Some(OLD)), Ok(None)), || {
        let mut scene = with_object(usual_healing());
        let seal = scene.watch_residence(Residence::Sealed);
        let mover = scene.interceptor.add(Action::Hold, move |call| {
            seal.has_matched() && (call.route.seal != 0 || writes_record(call))
        });
        scene.grow();
        scene.await_match(&mover);
        scene.set_paused(true);
        scene.cluster.run_for(SECOND);
        mover.end();
        scene.size(CLIENT)
    });
}

#[test]
fn a_replacement_drive_serves_no_key_before_it_has_read_the_handoff_record() {
    check(Mutation::BlankServes, (false, true), || {
        let mut scene = with_object(usual_healing());
        scene.grow();
        scene.await_handoff();
        scene.interceptor.add(Action::Lose, |call| {
            call.from == 1 && reads_record(call) || (call.to.set, call.to.slot) == (0, 1) && matches!(call.request, Request::Handoff { .. })
        });
        scene.cluster.wipe(1);
        scene.cluster.start(1);
        scene.run_until("the drive is adopted", |scene| {
            scene.cluster.open_drives(1).iter().any(|drive| !drive.heal_progress().blank)
        });
        scene.cluster.run_for(SECOND * 2);
        let (mesh, key) = (scene.cluster.serving(CLIENT).expect("the node serves").mesh, scene.key.clone());
        let slot = openlake_peer::SlotId { set: 0, slot: 1 };
        let read = Request::Read { key, want: Want::Heads };
        let answer = scene.at(CLIENT, async move |_, _| mesh.call(slot, None, read, SECOND).await);
        matches!(answer, Ok(Answer::State { .. }))
    });
}

#[test]
fn a_listing_shows_a_key_that_moves_between_the_pages_of_its_two_sets() {
    check(Mutation::ListKeepsPage, (Ok(1), Ok(0)), || {
        let mut scene = with_object(usual_healing());
        let seal = scene.grow_until_copied();
        let page = scene.interceptor.add(Action::Hold, |call| {
            (call.from as usize, call.to.set) == (CLIENT, 0) && matches!(call.request, Request::Scan { .. } | Request::List { .. })
        });
        let listing = scene.spawn(CLIENT, count_objects);
        scene.await_match(&page);
        seal.end();
        scene.await_handoff();
        page.end();
        scene.join(&listing)
    });
}

#[test]
fn a_listing_omits_the_copy_of_a_deleted_key() {
    check(Mutation::ListUnfiltered, (Ok(0), Ok(1)), || {
        let mut scene = with_object(usual_healing());
        scene.grow_until_copied();
        scene.delete();
        scene.at(CLIENT, count_objects)
    });
}

#[test]
fn a_sweep_keeps_a_part_that_was_copied_before_its_upload() {
    check(Mutation::SweepUnfiltered, (Ok(1), Ok(0)), || {
        let mut scene = Scene::new(usual_healing());
        let (upload, _) = scene.upload();
        let copying = |space: Space, action: Action, is_due: Box<dyn Fn(u32) -> bool>| {
            scene.interceptor.add(action, move |call| {
                call.to.set == 1 && written(call).is_some_and(|key| key.space == space) && is_due(call.from)
            })
        };
        let part = copying(Space::Part, Action::Pass, Box::new(|_| true));
        let first = part.clone();
        copying(Space::Upload, Action::Lose, Box::new(move |_| !first.has_matched()));
        let record = copying(Space::Upload, Action::Hold, Box::new(move |_| part.has_matched()));
        let removal = copying(Space::Part, Action::Hold, Box::new(|from| from as usize == CLIENT));
        scene.grow();
        scene.await_match(&record);
        let sweep = scene.spawn(CLIENT, async |store: Store, bucket| {
            store.reconciler.sweep_uploads(bucket, Duration::ZERO).await
        });
        scene.cluster.run_for(SECOND / 10);
        record.end();
        scene.await_handoff();
        removal.end();
        scene.join(&sweep).expect("the sweep succeeds");
        count_parts(&mut scene, upload)
    });
}

#[test]
fn an_upload_moves_with_its_parts() {
    check(Mutation::RelativesStay, (Ok(1), Err(StoreError::NoSuchUpload)), || {
        let mut scene = with_object(usual_healing());
        let (upload, _) = scene.upload();
        scene.grow();
        scene.take(&[Step::EndMoves]);
        count_parts(&mut scene, upload)
    });
}

#[test]
fn a_slow_mover_does_not_put_its_copy_on_top_of_a_later_version() {
    check(Mutation::ReadBeforePrepare, (Ok(Some(NEW)), Ok(Some(OLD))), || {
        let mut scene = with_object(usual_healing());
        let key = scene.key.clone();
        let copy = scene.interceptor.add(Action::Hold, move |call| {
            (call.from, call.to.set) == (0, 1) && written(call) == Some(&key)
        });
        scene.grow();
        scene.await_match(&copy);
        scene.put(CLIENT, NEW);
        start_second_mover(&scene);
        scene.await_handoff();
        copy.end();
        scene.cluster.run_for(SECOND);
        scene.size(CLIENT)
    });
}

#[test]
fn a_mover_whose_seal_was_lifted_hands_nothing_off() {
    check(Mutation::HandoffWithoutCondition, (Ok(Some(NEW)), Ok(Some(OLD))), || {
        let mut scene = with_object(usual_healing());
        let seal = scene.watch_residence(Residence::Sealed);
        let advance = scene.interceptor.add(Action::Hold, move |call| {
            seal.has_matched() && call.from == 0 && (reads_record(call) || writes_record(call))
        });
        scene.grow();
        scene.await_match(&advance);
        scene.set_paused(true);
        let second = start_second_mover(&scene);
        // It waits until the second mover has lifted the seal.
        scene.put(CLIENT, NEW);
        second.end();
        advance.end();
        scene.cluster.run_for(SECOND);
        scene.set_paused(false);
        scene.await_handoff();
        scene.size(CLIENT)
    });
}

#[test]
fn a_drive_that_missed_a_move_does_not_restore_a_key_that_was_deleted_elsewhere() {
    check(Mutation::ReturnBeforePurge, (Ok(None), Ok(Some(OLD))), || {
        let mut scene = with_object(collecting());
        scene.cluster.run_for(SECOND * 2);
        scene.cluster.kill(2);
        scene.grow();
        scene.take(&[Step::EndMoves]);
        scene.delete();
        scene.await_collection();
        scene.take(&[Step::Decommission { pool: 1 }]);
        scene.cluster.run_for(SECOND * 2);
        scene.cluster.start(2);
        scene.take(&[Step::EndMoves]);
        scene.size(2)
    });
}

#[test]
fn a_repeated_completion_does_not_restore_its_object_over_a_moved_later_write() {
    check(Mutation::BaseOfTarget, (Ok(Some(NEW)), Ok(Some(OLD))), || {
        let mut scene = Scene::new(HealOptions {
            parts_grace: HealOptions::default().parts_grace,
            ..usual_healing()
        });
        let ((upload, part), key) = (scene.upload(), scene.key.clone());
        let object = scene.interceptor.add(Action::Pass, move |call| {
            matches!(call.request, Request::Accept { .. }) && written(call) == Some(&key)
        });
        let done = scene.interceptor.add(Action::Lose, move |call| {
            object.has_matched() && written(call).is_some_and(|key| key.space == Space::Upload)
        });
        let complete = |scene: &mut Scene| {
            let parts = [part.clone()];
            scene.at(CLIENT, async move |store: Store, bucket| {
                store.complete_upload(bucket, &NAME, upload, &parts, Condition::None).await
            })
        };
        complete(&mut scene).expect("the object is committed");
        done.end();
        scene.put(CLIENT, NEW);
        scene.grow();
        scene.take(&[Step::EndMoves]);
        // Its outcome may be unknown. It must not take effect twice.
        complete(&mut scene).ok();
        scene.size(CLIENT)
    });
}

#[test]
fn a_new_pool_has_caught_up_with_the_buckets_before_it_receives_a_key() {
    check(Mutation::TargetsNotReloaded, (false, true), || {
        let mut scene = with_object(usual_healing());
        scene.interceptor.set_unreached_nodes(&[4, 5, 6]);
        let changed = scene.at(CLIENT, async |store: Store, _| {
            store.catalog.set_versioning("b", Versioning::Enabled).await
        });
        changed.expect("the change does not need the nodes of a set without weight");
        scene.interceptor.set_unreached_nodes(&[]);
        let copy = scene.interceptor.add(Action::Hold, |call| {
            call.to.set == 1 && written(call).is_some_and(|key| !is_pinned(key))
        });
        scene.grow();
        scene.await_match(&copy);
        let known = (4..7).filter_map(|node| scene.cluster.serving(node)?.store.known_bucket("b"));
        let stale = known.filter(|bucket| bucket.versioning == Versioning::Off);
        // They are a read quorum.
        stale.count() >= 2
    });
}
