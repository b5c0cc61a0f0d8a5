//! Objects of which only some parts are cached: a client never gets them together with the parts of a later version.

use super::scene::{BUCKET, NODES, PART_BYTES, Scene, seconds};
use openlake_object::{LinkOperation, LinkSettings, Mode, Purpose, Range};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::random::Random;
use openlake_simulation::remote::{Fate, Operation};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

const SIZE: u64 = PART_BYTES + 1000;
/// All of it is in the last part.
const TAIL: Option<Range> = Some(Range::Last(100));

fn with_cached_tail() -> Scene {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("large", SIZE)]);
    assert_eq!(read_tail(&mut scene), Some(1));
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
    assert_eq!(read_tail(&mut scene), None);
}

#[test]
fn readers_on_all_nodes_share_heads_and_count_as_hits() {
    let mut scene = with_cached_tail();
    scene.remote.set_rule(|_| Fate::SlowAnswer(seconds(1)));
    let (heads, done) = (scene.remote.count(Operation::Head), Rc::new(Cell::new(0)));
    for node in (0..NODES).cycle().take(16) {
        let done = done.clone();
        scene.spawn(node, async move |client| {
            assert_eq!(client.get("large", TAIL).await, Ok(Some(1)));
            done.set(done.get() + 1);
        });
    }
    scene.await_that("all readers", |_| done.get() == 16);
    assert_eq!(scene.remote.count(Operation::Head), heads + 2);
    assert_eq!((hits_and_misses(&mut scene), scene.remote.downloaded_bytes()), ((16, 1), 1000));
}

#[test]
fn a_reader_does_not_rely_on_a_head_from_before_its_request() {
    let mut scene = with_cached_tail();
    scene.once(Operation::Head, Fate::SlowAnswer(seconds(3)));
    let first = Rc::new(RefCell::new(None));
    let outcome = first.clone();
    scene.spawn(1, async move |client| drop(outcome.replace(Some(client.get("large", TAIL).await))));
    scene.cluster.run_for(Duration::from_millis(500));
    scene.remote.write("b/large", 2, SIZE);
    assert_eq!((read_tail(&mut scene), first.take()), (Some(2), Some(Ok(Some(1)))));
}

#[test]
fn a_complete_object_asks_nothing() {
    let mut scene = with_cached_tail();
    scene.operate(LinkOperation::Warm);
    let requests = scene.remote.requests(|_| true).len();
    assert_eq!((read_tail(&mut scene), scene.remote.requests(|_| true).len()), (Some(1), requests));
}

#[test]
fn in_an_outage_cached_parts_are_served_only_with_if_match() {
    let mut scene = with_cached_tail();
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    let requests = scene.remote.requests(|_| true).len();
    let length = scene.run(async |client| {
        let (bucket, key) = (client.bucket().await?, "large".into());
        let opened = client.store.get_with(Purpose::Reply, bucket, (&key, None), TAIL, true).await;
        opened.map(|(_, _, length, _)| length)
    });
    assert_eq!((length, scene.remote.requests(|_| true).len()), (Ok(100), requests));
    assert!(scene.run(async |client| client.get("large", TAIL).await).is_err());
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
