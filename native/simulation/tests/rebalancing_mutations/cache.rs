//! The rules of cache.md that concern moves. Each history tells whether a replaced value is served.

use super::check;
use super::move_scene::{CLIENT, NAME, NEW, OLD, Scene, reads_record};
use openlake_drive::mutation::Mutation;
use openlake_drive::{Key, Request, Residence, Space};
use openlake_object::{CacheLimits, NEWEST_CLUSTER_VERSION, Store};
use openlake_simulation::interceptor::Action;
use openlake_simulation::node::usual_healing;
use openlake_simulation::operator::Step;

const LIMITS: CacheLimits = CacheLimits {
    max_bytes: 64 << 20,
    max_age_seconds: 0,
};

/// The scene's key is in a cache bucket, and holds `OLD`.
fn with_cached_object() -> Scene {
    let mut scene = Scene::new(usual_healing());
    let store = scene.cluster.serving(CLIENT).expect("the node serves").store;
    scene.run_until("the cluster version rises", |_| store.cluster_version() == NEWEST_CLUSTER_VERSION);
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
