//! A node that has not joined or does not know the time, or that its leader has lost, loses no write and reorders no request.

use super::scene::{BUCKET, NODES, Scene, rare_healing, seconds};
use openlake_drive::Request;
use openlake_object::{HealOptions, LinkState, LinkStatus, Mode};
use openlake_remote::Fault;
use openlake_simulation::interceptor::Action;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation, TIMEOUT};
use openlake_simulation::shape::Shape;
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

const DOUBT: Duration = TIMEOUT.saturating_mul(2);
const HOUR_MS: i64 = 3_600_000;

#[test]
fn a_node_that_has_not_joined_keeps_pending_tombstones() {
    // Node 0 collects the tombstones. Node 4 is outside their set.
    let mut scene = Scene::of(1, Shape::new(2, 2, 5, 1), |cluster| {
        cluster.intercept();
        cluster.set_healing(HealOptions {
            grace: seconds(20),
            collect_every: seconds(5),
            ..rare_healing()
        });
    });
    scene.link(settings(BUCKET, Mode::Backup));
    scene.put("clean", 1, 100);
    scene.put("pending", 2, 100);
    scene.delete("clean");
    scene.flush_and_compare();
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    scene.delete("pending");
    scene.cluster.run_for(seconds(2));
    let have_records = |scene: &mut Scene| ["clean", "pending"].map(|key| !scene.records(1, key).is_empty());
    assert_eq!(have_records(&mut scene), [true, true]);

    scene.cluster.kill(4);
    let unreadable = scene.cluster.intercept().add(Action::Lose, |call| {
        call.from == 0 && matches!(call.request, Request::Read { key, .. } if key.name == "cluster")
    });
    scene.cluster.restart(0);
    scene.cluster.run_for(seconds(60));
    assert!(scene.cluster.serving(0).is_none(), "node 0 has joined");
    assert_eq!(have_records(&mut scene), [false, true], "it collects only the clean tombstone");

    unreadable.end();
    scene.start_all();
    scene.remote.repair();
    scene.flush_and_compare();
    assert_eq!(scene.remote.value("b/pending"), None);
}

/// Loses an upload, deletes its key, and calls `jump` with the leader. The delete must wait for as long as the upload is in doubt.
fn assert_doubt_outlasts(shape: Shape, jump: impl FnOnce(&mut Scene, usize)) {
    let mut scene = Scene::of(1, shape, |cluster| drop(cluster.intercept()));
    scene.link(settings(BUCKET, Mode::Backup));
    let leader = scene.leader();
    scene.once(Operation::Put, Fate::Lost);
    scene.put("key", 1, 100);
    scene.await_request(Operation::Put);
    let lost_at = scene.cluster.now();
    scene.flush_and_compare();
    scene.delete("key");
    scene.await_that("a round with the delete", |scene| status_at(scene, leader).pending_deletes == 1);
    jump(&mut scene, leader);
    let left = DOUBT.checked_sub(scene.cluster.now().since(lost_at));
    scene
        .cluster
        .run_for(left.expect("the jump ends before the doubt") - Duration::from_millis(100));
    assert_eq!(scene.remote.count(Operation::Delete), 0, "the delete may be overtaken");
    scene.flush_and_compare();
}

/// By the leader's own clock.
fn status_at(scene: &Scene, leader: usize) -> LinkStatus {
    let link = scene.client(leader).serving.links[0].of_node().pop();
    link.and_then(|link| link.status).expect("the node leads")
}

#[test]
fn a_doubt_outlasts_a_jump_of_the_leaders_clock() {
    assert_doubt_outlasts(Shape::one_set(2, 2), |scene, leader| {
        scene.cluster.set_clock_offset_ms(leader, HOUR_MS);
    });
}

/// A leader distrusts a clock that is far ahead of the majority. Here it is in the majority, and only the drives of its record disagree.
#[test]
fn a_doubt_outlasts_a_jump_that_the_leader_believes() {
    assert_doubt_outlasts(Shape::new(2, 2, 7, 1), |scene, leader| {
        // Nodes 4 to 6 are outside the set.
        let wrong = [if leader < NODES { leader } else { 0 }, 4, 5, 6];
        // After a longer jump, drives would refuse its ballots until another node has taken over.
        let jump_ms = DOUBT.as_millis() as u64;
        wrong
            .iter()
            .for_each(|node| scene.cluster.set_clock_offset_ms(*node, jump_ms as i64));
        let renewal = scene.cluster.intercept().add(Action::Pass, move |call| {
            call.from as usize == leader && matches!(call.request, Request::Prepare { key, .. } if key.name.starts_with(b"link/"))
        });
        scene.await_that("a renewal while the doubt looks expired", |scene| {
            renewal.has_matched() && status_at(scene, leader).lag_ms > jump_ms
        });
        scene.cluster.run_for(Duration::from_millis(500));
        wrong.iter().for_each(|node| scene.cluster.set_clock_offset_ms(*node, 0));
        // Only the doubt holds the delete back now: the same leader sends again.
        scene.on(1, async |client| client.put("other", 2, 100).await).expect("a write");
        scene.await_that("another upload", |scene| scene.remote.value("b/other").is_some());
        assert_eq!(scene.leader(), leader);
    });
}

#[test]
fn a_doubt_outlasts_a_small_step_of_the_leaders_clock() {
    assert_doubt_outlasts(Shape::one_set(2, 2), |scene, leader| {
        scene.cluster.set_clock_offset_ms(leader, 4_000);
    });
}

#[test]
fn a_doubt_outlasts_a_jump_of_all_clocks() {
    assert_doubt_outlasts(Shape::one_set(2, 2), |scene, _| {
        (0..NODES).for_each(|node| scene.cluster.set_clock_offset_ms(node, 60_000));
    });
}

#[test]
fn a_doubt_outlasts_the_correction_of_a_slow_clock() {
    for offset_ms in [-4_500, -HOUR_MS] {
        let mut scene = Scene::linked(Mode::Backup, &[]);
        let leader = scene.leader();
        scene.cluster.set_clock_offset_ms(leader, offset_ms);
        scene.once(Operation::Put, Fate::LandsLate(TIMEOUT - Duration::from_millis(100)));
        scene
            .on((leader + 1) % NODES, async |client| client.put("key", 1, 100).await)
            .expect("a write");
        scene.await_request(Operation::Put);
        scene.cluster.run_for(Duration::from_millis(500));
        scene.cluster.set_clock_offset_ms(leader, 0);
        scene.put("key", 2, 100);
        scene.flush_and_compare();
        scene.cluster.run_for(TIMEOUT);
        assert_eq!(scene.remote.value("b/key"), Some(2), "{offset_ms} ms");
    }
}

#[test]
fn a_doubt_outlasts_a_jump_of_all_clocks_during_a_change_of_leader() {
    assert_doubt_outlasts(Shape::one_set(2, 2), |scene, leader| {
        scene.cluster.kill(leader);
        (0..NODES).for_each(|node| scene.cluster.set_clock_offset_ms(node, 60_000));
        scene.start_all();
    });
}

#[test]
fn changes_of_the_leader_do_not_prolong_a_doubt() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.once(Operation::Put, Fate::Lost);
    scene.put("latest", 1, 100);
    scene.flush_and_compare();
    // Each leader finds a version that must wait, and is lost long before a doubt about that one would end.
    scene.put("latest", 2, 100);
    for value in 3..12 {
        scene.cluster.run_for(seconds(3));
        let leader = scene.leader();
        scene.cluster.kill(leader);
        scene.put("latest", value, 100);
        scene.start_all();
    }
    assert!(scene.remote.value("b/latest") > Some(1), "{:?}", scene.status());
    scene.flush_and_compare();
}

#[test]
fn a_key_that_waits_for_a_doubt_is_not_stuck() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.once(Operation::Put, Fate::Lost);
    scene.put("key", 1, 100);
    scene.flush_and_compare();
    scene.put("key", 2, 100);
    // A new leader waits for long enough that the status names the key.
    let leader = scene.leader();
    scene.cluster.restart(leader);
    scene.start_all();
    scene.await_status("the waiting key", |status| status.stuck_count > 0);
    assert_eq!(scene.status().state, LinkState::Syncing);
    scene.flush_and_compare();
}

#[test]
fn an_upload_is_repeated_if_a_lost_worker_has_replaced_it_with_a_cut_one() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    let (leader, slow_worker) = (scene.leader(), Rc::new(Cell::new(None)));
    let chosen = slow_worker.clone();
    scene.remote.set_rule(move |request| {
        if request.operation != Operation::Put || chosen.get().is_some() {
            return Fate::Answered;
        }
        if request.node as usize == leader {
            return Fate::Refused(Fault::Throttled);
        }
        chosen.set(Some(request.node as usize));
        Fate::SlowCut(3 * TIMEOUT)
    });
    scene.put("key", 1, 100);
    scene.await_that("the slow upload", |_| slow_worker.get().is_some());
    let worker = slow_worker.get().expect("a worker");
    scene.cluster.set_connected(worker, leader, false);
    scene.await_that("another upload", |scene| scene.remote.objects().contains_key("b/key"));
    scene.cluster.set_connected(worker, leader, true);
    scene.await_that("the cut upload", |scene| scene.remote.objects()["b/key"].bytes.len() < 100);
    scene.cluster.run_for(seconds(1));
    scene.flush_and_compare();
}
