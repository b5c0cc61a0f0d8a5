//! Objects of which only some parts are cached: they are served, but not long after the remote has replaced them.

use super::scene::{BUCKET, NODES, PART_BYTES, Scene, seconds};
use openlake_object::{LinkOperation, LinkSettings, Mode, Range};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::random::Random;
use openlake_simulation::remote::{Fate, Operation};
use std::cell::Cell;
use std::rc::Rc;

const SIZE: u64 = PART_BYTES + 1000;
/// All of it is in the last part.
const TAIL: Option<Range> = Some(Range::Last(100));

fn with_cached_tail() -> Scene {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("large", SIZE)]);
    assert_eq!(read_tail(&mut scene), Some(1));
    scene.cluster.run_for(seconds(11));
    scene
}

fn read_tail(scene: &mut Scene) -> Option<u64> {
    scene.run(async |client| client.get("large", TAIL).await).expect("a read")
}

fn hits_and_misses(scene: &mut Scene) -> (u64, u64) {
    let reports = scene.run(async |client| client.links.reports(Some(BUCKET)).await);
    let counters = reports.expect("a report")[0].counters.expect("counters");
    (counters.hits, counters.misses)
}

#[test]
fn a_cached_part_is_not_served_once_the_remote_has_another_version_or_none() {
    let mut scene = with_cached_tail();
    scene.remote.write("b/large", 2, SIZE);
    assert_eq!(read_tail(&mut scene), Some(2));
    scene.remote.delete("b/large");
    scene.cluster.run_for(seconds(11));
    assert_eq!(read_tail(&mut scene), None);
}

#[test]
fn readers_on_all_nodes_share_one_head_and_count_as_hits() {
    let mut scene = with_cached_tail();
    let (heads, done) = (scene.remote.count(Operation::Head), Rc::new(Cell::new(0)));
    for node in (0..NODES).chain(0..NODES) {
        let done = done.clone();
        scene.spawn(node, async move |client| {
            for _ in 0..8 {
                assert_eq!(client.get("large", TAIL).await, Ok(Some(1)));
                client.sleep(seconds(1)).await;
            }
            done.set(done.get() + 1);
        });
    }
    scene.await_that("all readers", |_| done.get() == 2 * NODES);
    assert_eq!(scene.remote.count(Operation::Head), heads + 1);
    assert_eq!((hits_and_misses(&mut scene), scene.remote.downloaded_bytes()), ((64, 1), 1000));
}

#[test]
fn a_complete_object_asks_nothing() {
    let mut scene = with_cached_tail();
    scene.operate(LinkOperation::Warm);
    scene.cluster.run_for(seconds(11));
    let requests = scene.remote.requests(|_| true).len();
    assert_eq!((read_tail(&mut scene), scene.remote.requests(|_| true).len()), (Some(1), requests));
}

#[test]
fn cached_parts_are_served_while_the_remote_is_slow_or_down() {
    for fate in [Fate::SlowAnswer(seconds(8)), Fate::Refused(Fault::Unavailable)] {
        let mut scene = with_cached_tail();
        scene.remote.set_rule(move |_| fate);
        let (began, heads) = (scene.cluster.now(), scene.remote.count(Operation::Head));
        assert_eq!([read_tail(&mut scene), read_tail(&mut scene)], [Some(1); 2]);
        assert!(scene.cluster.now().since(began) < seconds(3) / 2, "{fate:?}");
        assert!(scene.remote.count(Operation::Head) <= heads + 3, "one request with its retries");
        scene.remote.repair();
        scene.remote.write("b/large", 2, SIZE);
        scene.cluster.run_for(seconds(10));
        assert_eq!(read_tail(&mut scene), Some(2));
    }
}

fn keeping_cached(objects: u64, size: u64, max_bytes: u64) -> Scene {
    let mut scene = Scene::unlinked();
    (0..objects).for_each(|value| scene.remote.write(&format!("b/shard-{value}"), value, size));
    scene.link(LinkSettings {
        max_bytes,
        keeps_cached: true,
        ..settings(BUCKET, Mode::ReadOnly)
    });
    scene.await_status("the first import", |status| status.is_imported);
    scene
}

#[test]
fn a_full_bucket_serves_the_parts_that_it_keeps() {
    let mut scene = keeping_cached(2, 3 * PART_BYTES, 3 * PART_BYTES + PART_BYTES / 8);
    let mut random = Random::new(1);
    let mut epoch = |scene: &mut Scene| {
        let mut reads: Vec<(u64, u64)> = (0..24).map(|number| (number % 2, number / 2 * PART_BYTES / 4)).collect();
        reads.sort_by_cached_key(|_| random.below(1 << 30));
        for (number, (value, first)) in reads.into_iter().enumerate() {
            let (key, range) = (format!("shard-{value}"), Some(Range::FromTo(first, first + 999)));
            let read = scene.on(number % NODES, async move |client| client.get(&key, range).await);
            assert_eq!(read, Ok(Some(value)));
        }
        scene.cluster.run_for(seconds(3));
        (hits_and_misses(scene).0, scene.remote.downloaded_bytes())
    };
    let (first, second) = (epoch(&mut scene), epoch(&mut scene));
    assert_eq!((second.0 - first.0, second.1 - first.1), (12, 12 * 1000));
}

#[test]
fn a_response_joins_kept_parts_with_those_that_pass_through() {
    let mut scene = keeping_cached(1, 2 * PART_BYTES + 1000, PART_BYTES + PART_BYTES / 8);
    let in_second_part = Some(Range::FromTo(PART_BYTES, PART_BYTES + 9));
    assert_eq!(
        scene.run(async move |client| client.get("shard-0", in_second_part).await),
        Ok(Some(0))
    );
    assert_eq!(scene.get("shard-0"), Ok(Some(0)));
    assert_eq!(scene.remote.downloaded_bytes(), 2 * PART_BYTES + 1000);
}
