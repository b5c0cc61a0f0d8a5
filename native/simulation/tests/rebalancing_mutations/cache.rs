//! The rules of cache.md that concern moves. Each history tells whether a replaced value is served.

use super::check;
use super::move_scene::{CLIENT, NAME, NEW, OLD, Scene, reads_record};
use bytes::Bytes;
use openlake_drive::mutation::Mutation;
use openlake_drive::{Key, Request, Residence, Space};
use openlake_object::{CacheLimits, Condition, Presence, PutTarget, Store};
use openlake_simulation::interceptor::Action;
use openlake_simulation::node::usual_healing;
use openlake_simulation::operator::Step;
use std::cell::Cell;
use std::rc::Rc;

const LIMITS: CacheLimits = CacheLimits {
    max_bytes: 64 << 20,
    max_age_seconds: 0,
};

/// The scene's key is in a cache bucket, and holds `OLD`.
fn with_cached_object() -> Scene {
    let mut scene = Scene::new(usual_healing());
    let created = scene.at(CLIENT, async |store: Store, _| {
        store.catalog.create_cache_bucket("cache", LIMITS).await
    });
    scene.bucket = created.expect("a cache bucket");
    scene.key = Key::new(scene.bucket.id, Space::Object, NAME);
    scene.put(CLIENT, OLD);
    assert_eq!(scene.size(CLIENT), Ok(Some(OLD)));
    scene
}

fn serves_old(scene: &mut Scene) -> bool {
    scene.size(CLIENT).expect("a hit or a miss") == Some(OLD)
}

#[test]
fn a_home_that_misses_the_handoff_serves_no_stale_read() {
    check(Mutation::CacheHomeUnconfirmed, (false, true), || {
        let mut scene = with_cached_object();
        let handoff = scene.watch_residence(Residence::Moved);
        let news = scene.interceptor.add(Action::Lose, move |call| {
            handoff.has_matched() && (reads_record(call) || matches!(call.request, Request::Handoff { state: Some(_) }))
        });
        scene.grow();
        scene.await_match(&news);
        // Only the mover's node knows the new home.
        scene.put(0, NEW);
        serves_old(&mut scene)
    });
}

/// Looks up the scene's key among 8,191 others, which sort before and after it.
fn exists(scene: &mut Scene) -> bool {
    let others = (1..8192).map(|number| Bytes::from(format!("{}{number}", ["a", "z"][number % 2])));
    let keys: Vec<Bytes> = [NAME].into_iter().chain(others).collect();
    let found = scene.at(CLIENT, async move |store: Store, bucket| store.exists_cached(bucket, &keys).await);
    found.expect("hits and misses")[0] == Presence::Found
}

#[test]
fn a_lookup_during_a_paused_move_confirms_all_homes_at_once() {
    let mut scene = with_cached_object();
    let calls = Rc::new(Cell::new(0));
    let counting = calls.clone();
    scene.interceptor.add(Action::Pass, move |call| {
        counting.update(|calls| calls + u32::from(call.from == CLIENT as u32));
        false
    });
    assert!(exists(&mut scene));
    let usual = calls.take();
    scene.set_paused(true);
    scene.grow();
    scene.take(&[Step::Wait { ms: 2000 }]);
    calls.take();
    assert!(exists(&mut scene));
    println!("{usual} calls, and {} during the move", calls.get());
    assert!(calls.get() <= 2 * usual, "{} calls, usually {usual}", calls.get());
}

#[test]
fn a_home_that_misses_the_handoff_reports_no_deleted_key() {
    let mut scene = with_cached_object();
    let handoff = scene.watch_residence(Residence::Moved);
    let news = scene.interceptor.add(Action::Lose, move |call| {
        handoff.has_matched() && (reads_record(call) || matches!(call.request, Request::Handoff { state: Some(_) }))
    });
    scene.grow();
    scene.await_match(&news);
    let deleted = scene.at(0, async |store: Store, bucket| {
        let (key, condition) = (NAME, Condition::None);
        store.delete(PutTarget { bucket, key, condition }).await
    });
    assert!(deleted.is_ok() && !exists(&mut scene));
}

#[test]
fn a_key_that_returns_does_not_find_its_previous_value() {
    check(Mutation::CacheNotPurged, (false, true), || {
        let mut scene = with_cached_object();
        scene.grow();
        scene.take(&[Step::EndMoves, Step::AwaitPurge]);
        scene.put(CLIENT, NEW);
        assert_eq!(scene.size(CLIENT), Ok(Some(NEW)));
        scene.take(&[Step::Decommission { pool: 1 }, Step::EndMoves, Step::AwaitPurge]);
        serves_old(&mut scene)
    });
}
