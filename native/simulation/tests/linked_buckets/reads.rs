//! Imports, misses and evictions give readers the right bytes, and ask the remote for no more than they need.

use super::scene::{BUCKET, BULK_BYTES, NODES, PART_BYTES, Scene, seconds};
use futures_util::future::join_all;
use openlake_drive::{Request, Space};
use openlake_object::{LinkOperation, Listing, Mode, Range, StoreError};
use openlake_remote::Fault;
use openlake_simulation::interceptor::Action;
use openlake_simulation::linked::client::{read_rest, settings};
use openlake_simulation::random::Random;
use openlake_simulation::remote::{Fate, Operation};
use std::cell::Cell;
use std::rc::Rc;

fn go_down(scene: &Scene) {
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
}

#[test]
fn a_delete_during_an_import_is_not_undone() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("imported", 100), ("kept", 100)]);
    scene.remote.write("b/not-imported", 3, 100);
    let listings = scene.remote.count(Operation::List);
    scene.once(Operation::List, Fate::SlowAnswer(seconds(3)));
    scene.spawn(1, async |client| {
        drop(client.operate(LinkOperation::Sync).await.expect("an import"))
    });
    scene.await_that("the listing", |scene| scene.remote.count(Operation::List) > listings);
    scene.delete("imported");
    scene.delete("not-imported");
    // The tombstones are clean by the time that the listing arrives.
    scene.flush_and_compare();
    scene.cluster.run_for(seconds(4));
    assert_eq!(scene.keys(), ["kept"]);
    scene.flush_and_compare();
}

#[test]
fn a_404_of_the_remote_hides_no_newer_object() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("raced", 100)]);
    assert_eq!(
        [scene.get("written"), scene.get("written"), scene.get("outside")],
        [Ok(None), Ok(None), Ok(None)]
    );
    assert_eq!(scene.remote.count(Operation::Head), 2, "a 404 is cached");
    scene.put("written", 2, 100);
    scene.remote.write("b/outside", 3, 100);
    scene.operate(LinkOperation::Flush);
    scene.operate(LinkOperation::Sync);
    scene.operate(LinkOperation::Evict);
    assert_eq!([scene.get("written"), scene.get("outside")], [Ok(Some(2)), Ok(Some(3))]);

    // The proof that a key is gone arrives after it was written again and uploaded.
    scene.remote.delete("b/raced");
    scene.remote.set_rule(|request| match request.is(Operation::List, "b/raced") {
        true => Fate::SlowAnswer(seconds(3)),
        false => Fate::Answered,
    });
    scene.spawn(1, async |client| {
        drop(client.operate(LinkOperation::Sync).await.expect("an import"))
    });
    scene.await_that("the proof", |scene| {
        !scene.remote.requests(|request| request.is(Operation::List, "b/raced")).is_empty()
    });
    scene.put("raced", 4, 100);
    scene.flush_and_compare();
    scene.cluster.run_for(seconds(4));
    assert!(scene.keys().contains(&"raced".to_owned()));
    assert_eq!(scene.get("raced"), Ok(Some(4)));
}

#[test]
fn a_reader_outlasts_the_eviction_of_its_object() {
    const SIZE: u64 = 8 << 20;
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.put("key", 1, SIZE);
    scene.flush_and_compare();
    let read = scene.run(async |client| {
        let target = client.target("key").await?;
        let (.., mut body) = client.store.get(target.bucket, &target.key, None, None).await?;
        let first = body.next().await.expect("a piece")?.len() as u64;
        assert_eq!(client.operate(LinkOperation::Evict).await?.objects, 1);
        // Drives keep a replaced version for a minute.
        client.sleep(seconds(150)).await;
        read_rest(&mut body, 1, (first, SIZE)).await
    });
    assert_eq!(read, Ok(()));
    assert!(scene.remote.count(Operation::Get) > 0, "the drives still had the object");
}

#[test]
fn a_range_fetches_only_its_part_and_a_whole_read_the_others_at_once() {
    const SIZE: u64 = 3 * PART_BYTES + 1000;
    let mut scene = Scene::linked(Mode::ReadOnly, &[("large", SIZE)]);
    let tail = scene.run(async |client| client.get("large", Some(Range::Last(10))).await);
    assert_eq!((tail, scene.remote.downloaded_bytes()), (Ok(Some(1)), 1000));
    assert_eq!(scene.get("large"), Ok(Some(1)));
    assert_eq!((scene.remote.downloaded_bytes(), scene.remote.most_downloads()), (SIZE, 3));
}

#[test]
fn concurrent_readers_on_all_nodes_cause_one_fetch() {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("small", BULK_BYTES), ("large", PART_BYTES + 1000)]);
    scene.remote.write("b/not-imported", 3, 100);
    let done = Rc::new(Cell::new(0));
    for node in 0..NODES {
        for (value, key) in (1..).zip(["small", "large", "not-imported"]) {
            let done = done.clone();
            scene.spawn(node, async move |client| {
                let reads = join_all((0..16).map(|_| client.get(key, Some(Range::Last(50))))).await;
                assert!(reads.iter().all(|read| *read == Ok(Some(value))), "{key}: {reads:?}");
                done.set(done.get() + 1);
            });
        }
    }
    scene.await_that("all readers", |_| done.get() == 3 * NODES);
    assert_eq!(
        [Operation::Get, Operation::Head].map(|operation| scene.remote.count(operation)),
        [3, 2]
    );
}

#[test]
fn a_cut_body_is_not_stored() {
    let mut scene = Scene::linked(
        Mode::ReadOnly,
        &[("inline", 100), ("bulk", BULK_BYTES), ("large", PART_BYTES + BULK_BYTES)],
    );
    let read = |scene: &mut Scene, key| scene.run(async move |client| client.get(key, Some(Range::Last(10))).await);
    for (value, key) in (1..).zip(["inline", "bulk", "large"]) {
        scene.remote.set_rule(|_| Fate::Cut);
        let cut = read(&mut scene, key);
        assert!(matches!(cut, Err(StoreError::Unavailable(_))), "{key}: {cut:?}");
        scene.once(Operation::Get, Fate::Cut);
        assert_eq!(read(&mut scene, key), Ok(Some(value)));
    }
}

#[test]
fn a_warm_up_is_complete_despite_an_unreliable_remote_and_a_crash() {
    let names: Vec<String> = (0..150).map(|number| format!("key-{number}")).collect();
    let small = names.iter().map(|name| (name.as_str(), 2_000));
    let objects: Vec<(&str, u64)> = small.chain([("key-1-large", PART_BYTES + 1000), ("key-2-empty", 0)]).collect();
    let mut scene = Scene::linked(Mode::ReadOnly, &objects);
    scene.remote.make_unreliable(20, Random::new(1));
    let warmed = Rc::new(Cell::new(None));
    let result = warmed.clone();
    scene.spawn(0, async move |client| {
        result.set(Some(client.operate(LinkOperation::Warm).await.expect("a warm-up").objects))
    });
    scene.await_that("some fetches", |scene| scene.remote.count(Operation::Get) > 30);
    scene.cluster.cut_power(2);
    scene.await_that("the warm-up", |_| warmed.get().is_some());
    assert_eq!(warmed.get(), Some(objects.len() as u64));
    go_down(&scene);
    for (value, (key, _)) in (1..).zip(objects) {
        assert_eq!(scene.get(key), Ok(Some(value)), "{key}");
    }
}

#[test]
fn a_warm_up_reports_why_it_cannot_store_a_large_object() {
    let mut scene = Scene::equipped(|cluster| drop(cluster.intercept()));
    scene.remote.write("b/large", 1, PART_BYTES + 1000);
    scene.link(settings(BUCKET, Mode::ReadOnly));
    scene.await_status("the first import", |status| status.is_imported);
    let completion = scene.cluster.intercept().add(
        Action::Lose,
        |call| matches!(call.request, Request::Accept { key, record } if key.space == Space::Object && record.coding.manifest),
    );
    let warmed = scene.run(async |client| client.operate(LinkOperation::Warm).await);
    assert!(
        completion.has_matched() && matches!(warmed, Err(StoreError::Unavailable(_))),
        "{warmed:?}"
    );
    completion.end();
    assert_eq!(scene.operate(LinkOperation::Warm).objects, 1);
}

#[test]
fn hits_listings_and_writes_work_in_an_outage_and_misses_are_no_404() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("hit", BULK_BYTES), ("miss", 100)]);
    assert_eq!(scene.get("hit"), Ok(Some(1)));
    for fault in [Fault::Unavailable, Fault::Denied, Fault::Rejected, Fault::Suspended] {
        scene.remote.set_rule(move |_| Fate::Refused(fault));
        scene.put("written", 3, 100);
        // Neither may drop what it cannot confirm.
        for operation in [LinkOperation::Sync, LinkOperation::Evict] {
            let step = scene.run(async move |client| client.links.step(BUCKET, operation, "", None).await);
            assert!(step.as_ref().ok().is_none_or(|step| step.objects == 0), "{fault:?}: {step:?}");
        }
        assert_eq!([scene.get("hit"), scene.get("written")], [Ok(Some(1)), Ok(Some(3))]);
        assert_eq!(scene.keys(), ["hit", "miss", "written"]);
        for key in ["miss", "unknown"] {
            let read = scene.get(key);
            assert!(matches!(read, Err(StoreError::Unavailable(_))), "{fault:?}, {key}: {read:?}");
        }
    }
}

#[test]
fn a_listing_before_the_first_import_is_never_short() {
    let mut scene = Scene::unlinked();
    scene.remote.write("b/key", 1, 100);
    let mut is_probe = true;
    scene.remote.set_rule(move |_| match std::mem::take(&mut is_probe) {
        true => Fate::Answered,
        false => Fate::Refused(Fault::Unavailable),
    });
    scene.link(settings(BUCKET, Mode::ReadOnly));
    let listed = scene.run(async |client| client.list().await);
    assert!(matches!(listed, Err(StoreError::Unavailable(_))), "{listed:?}");
    scene.remote.repair();
    assert_eq!(scene.keys(), ["key"]);
}

#[test]
fn a_fetch_does_not_land_in_a_recreated_bucket() {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("stub", 100), ("large", PART_BYTES + 1000)]);
    scene.remote.write("b/unknown", 3, 100);
    scene.remote.set_rule(|request| match request.is(Operation::Head, "b/large") {
        true => Fate::Answered,
        false => Fate::SlowAnswer(seconds(3)),
    });
    for key in ["stub", "large", "unknown"] {
        scene.spawn(1, async move |client| drop(client.get(key, Some(Range::Last(10))).await));
    }
    scene.await_that("the fetches", |scene| scene.remote.count(Operation::Get) == 2);
    let began = scene.cluster.now();
    scene.operate(LinkOperation::Unlink { is_forced: true });
    let recreated = scene.run(async |client| {
        assert!(client.store.catalog.delete_bucket(BUCKET).await?);
        client.store.catalog.create_bucket(BUCKET).await
    });
    let bucket = recreated.expect("a new bucket");
    assert!(scene.cluster.now().since(began) < seconds(2), "the answers arrived too early");
    scene.cluster.run_for(seconds(10));
    assert_eq!(scene.keys(), Vec::<String>::new());
    let uploads = scene.run(async move |client| client.store.list_uploads(bucket, Listing::new(b"", b"", b"", 10)).await);
    assert!(uploads.expect("a listing").rows.is_empty());
    assert_eq!(scene.remote.objects().len(), 3);
}

#[test]
fn on_full_drives_misses_stream_and_uploads_and_evictions_go_on() {
    let mut scene = Scene::equipped(|cluster| {
        cluster.set_capacity_bytes(32 << 20);
        cluster.set_segment_bytes(1 << 20);
    });
    scene.remote.write("b/imported", 1000, 4 * BULK_BYTES);
    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.await_status("the first import", |status| status.is_imported);
    scene.remote.set_rule(|request| match request.operation {
        Operation::Put => Fate::Refused(Fault::Denied),
        _ => Fate::Answered,
    });
    scene.run(async |client| {
        for value in 0.. {
            match client.put(&format!("key-{value}"), value, 4 * BULK_BYTES).await {
                Err(StoreError::Full) => return,
                // Until the leader has found that it cannot upload.
                Err(StoreError::Body(error)) if error.code == "SlowDown" => client.sleep(seconds(1)).await,
                written => drop(written.expect("a write")),
            }
        }
    });
    assert_eq!(scene.get("imported"), Ok(Some(1000)));
    scene.remote.repair();
    scene.flush_and_compare();
    let is_full = |scene: &Scene| (0..NODES).any(|node| scene.cluster.open_drives(node)[0].status().full);
    scene.await_that("evictions", |scene| !is_full(scene));
    scene.await_that("room", |scene| {
        scene.run(async |client| client.put("later", 1001, 4 * BULK_BYTES).await).is_ok()
    });
    scene.flush_and_compare();
}
