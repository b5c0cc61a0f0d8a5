//! A remote that loses or changes objects costs the bucket no upload, and a repair brings them back.

use super::scene::{BUCKET, PART_BYTES, Scene, refusal, seconds};
use openlake_object::DifferenceKind::{Different, Missing, RemoteOnly, Unlisted};
use openlake_object::{LinkOperation, LinkSettings, LinkState, Mode, StoreError};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation};

fn is_held(error: &StoreError) -> bool {
    error.to_string().starts_with("The import is held.")
}

fn importing_every(sync_interval_seconds: u64) -> LinkSettings {
    LinkSettings {
        sync_interval_seconds,
        ..settings(BUCKET, Mode::WriteBack)
    }
}

#[test]
fn an_emptied_remote_holds_imports_until_it_is_repaired() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.link(importing_every(2));
    scene.fill(0..30, 100);
    scene.put("a/.metadata", 30, 100);
    scene.put("a/shard", 31, 100);
    scene.flush_and_compare();
    scene.remote.edit(|objects| objects.clear());
    scene.remote.write("b/new", 32, 100);
    scene.await_status("the hold", |status| status.state == LinkState::Diverged);
    assert_eq!((scene.status().difference_count, scene.keys().len()), (32, 33));
    assert!(
        refusal(scene.attempt(LinkOperation::Sync))
            .1
            .contains("openlake remote verify b --repair")
    );
    assert!(scene.kept_by_eviction().contains("the remote lacks it"));

    scene
        .remote
        .on_change(|key, objects| match key == "b/a/.metadata" && !objects.contains_key("b/a/shard") {
            true => Err("the checkpoint looks complete".to_owned()),
            false => Ok(()),
        });
    let repaired = scene.verify(true, false);
    assert!(repaired.len() == 32 && repaired.iter().all(|(_, kind, is_repaired)| *kind == Missing && *is_repaired));
    assert_eq!(scene.remote.objects().len(), 33);
    scene.await_status("the end of the hold", |status| status.state == LinkState::Synced);
    scene.flush_and_compare();
}

#[test]
fn losses_on_any_page_are_followed_only_with_force() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    (0..1000).for_each(|number| scene.remote.write(&format!("b/key-2/{number}"), 0, 0));
    scene.fill(10..40, 10);
    ["b/key-14", "b/key-35"].into_iter().for_each(|key| scene.remote.delete(key));
    assert!(scene.attempt(LinkOperation::Sync).is_err_and(|error| is_held(&error)));
    let narrow = scene.run(async |client| client.links.step(BUCKET, LinkOperation::Sync, "key-14", None).await);
    assert!(narrow.is_err_and(|error| is_held(&error)));
    assert_eq!((scene.keys().len(), scene.status().difference_count), (1030, 2));
    let unlinked = scene.attempt(LinkOperation::Unlink { is_forced: false });
    assert!(refusal(unlinked).1.contains("held"));
    assert_eq!(scene.operate(LinkOperation::ForcedSync).objects, 1028);
    assert_eq!((scene.keys().len(), scene.status().state), (1028, LinkState::Synced));
}

#[test]
fn a_single_upload_outlasts_its_loss_or_replacement_while_other_keys_follow() {
    for (is_replaced, is_evicted) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut scene = Scene::linked(Mode::WriteBack, &[("theirs", 100)]);
        scene.fill(0..24, 100);
        assert_eq!(scene.get("theirs"), Ok(Some(1)));
        if is_evicted {
            scene.operate(LinkOperation::Evict);
        }
        let uploaded = scene.remote.objects();
        scene.cluster.run_for(seconds(2));
        match is_replaced {
            true => scene.remote.write("b/key-0", 50, 100),
            false => scene.remote.delete("b/key-0"),
        }
        scene.remote.write("b/theirs", 51, 100);
        if is_evicted {
            assert_eq!(refusal(scene.get("key-0")).0, "InvalidObjectState");
        }
        scene.link(importing_every(1));
        scene.await_status("the hold", |status| status.state == LinkState::Diverged);
        assert_eq!((scene.keys().len(), scene.get("theirs")), (25, Ok(Some(51))));
        assert!(is_evicted || scene.has_local("key-0", 0));

        scene.remote.edit(|objects| objects.extend(uploaded.into_iter().take(1)));
        scene.await_status("the end of the hold", |status| status.difference_count == 0);
        assert_eq!(scene.get("key-0"), Ok(Some(0)));
    }
}

#[test]
fn the_hold_of_a_prefix_lasts_until_that_prefix_is_forced() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(20..40, 100);
    scene.fill(100..103, 100);
    (100..103).for_each(|value| scene.remote.delete(&format!("b/key-{value}")));
    let import = |scene: &mut Scene, operation| scene.run(async move |client| client.links.step(BUCKET, operation, "key-1", None).await);
    assert!(import(&mut scene, LinkOperation::Warm).is_err_and(|error| is_held(&error)));
    scene.link(importing_every(1));
    scene.cluster.run_for(seconds(5));
    assert!(scene.has_local("key-100", 100) && scene.status().state == LinkState::Diverged);
    scene.link(importing_every(0));
    import(&mut scene, LinkOperation::ForcedSync).expect("an import");
    scene.await_status("the end of the hold", |status| status.state == LinkState::Synced);
}

#[test]
fn a_backup_that_begins_to_import_loses_nothing() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..5, 100);
    scene.remote.delete("b/key-0");
    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.await_status("the hold", |status| status.state == LinkState::Diverged);
    assert!(scene.has_local("key-0", 0));
}

#[test]
fn reads_do_not_hide_the_loss_of_evicted_objects() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..2, 100);
    scene.operate(LinkOperation::Evict);
    scene.remote.edit(|objects| objects.clear());
    assert_eq!(refusal(scene.get("key-0")).0, "InvalidObjectState");
    assert_eq!(
        scene.verify(true, false),
        ["key-0", "key-1"].map(|key| (key.to_owned(), Missing, false))
    );
}

#[test]
fn the_only_object_outlasts_an_empty_remote() {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("model", 100)]);
    scene.operate(LinkOperation::Warm);
    scene.remote.delete("b/model");
    assert!(scene.attempt(LinkOperation::Sync).is_err_and(|error| is_held(&error)));
    assert!(scene.has_local("model", 1));
}

#[test]
fn an_idle_backup_notices_that_its_bucket_is_gone_and_a_repair_fills_the_new_one() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..4, 100);
    scene.flush_and_compare();
    scene.remote.edit(|objects| objects.clear());
    scene.remote.set_rule(|_| Fate::Refused(Fault::Denied));
    scene.cluster.run_for(seconds(340));
    assert_eq!(scene.status().state, LinkState::Degraded);
    scene.remote.repair();
    assert_eq!(scene.verify(true, false).len(), 4);
    scene.flush_and_compare();
}

#[test]
fn a_backup_notices_a_loss_by_itself_and_a_forced_repair_ignores_the_stamp() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..4, 100);
    scene.put("large", 4, PART_BYTES + 1);
    scene.flush_and_compare();
    scene.remote.delete("b/key-0");
    scene.remote.rewrite("b/large", 5, PART_BYTES + 1);
    scene.remote.edit_object("b/key-2", |object| object.damage(50));
    scene.remote.write("b/theirs", 6, 100);
    scene.remote.set_order(|key| (key != "b/key-3").then(|| key.to_owned()));
    scene.cluster.run_for(seconds(340));
    let status = scene.status();
    assert_eq!((status.state, status.difference_count), (LinkState::Diverged, 3));
    assert!(status.verified_ms > status.linked_ms);

    let expected = [
        ("key-0", Missing, true),
        ("key-2", Different, true),
        ("key-3", Unlisted, false),
        ("large", Different, false),
        ("theirs", RemoteOnly, false),
    ];
    assert_eq!(
        scene.verify(true, true),
        expected.map(|(key, kind, is_repaired)| (key.to_owned(), kind, is_repaired))
    );
    scene.operate(LinkOperation::ForcedRepair { reads_data: false });
    scene.remote.delete("b/theirs");
    scene.flush_and_compare();
    assert_eq!(scene.status().difference_count, 1);
}

#[test]
fn a_rewrite_with_our_stamp_is_a_change_and_a_restored_version_stays() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..8, 100);
    let good = scene.remote.objects();
    scene.put("key-0", 10, 100);
    scene.put("key-1", 11, 100);
    scene.operate(LinkOperation::Flush);
    scene
        .run(async |client| client.links.step(BUCKET, LinkOperation::Evict, "key-3", None).await)
        .expect("an eviction");
    scene.cluster.run_for(seconds(2));
    // By deleting the newer version, and by a copy.
    scene.remote.edit(|objects| objects.extend(good.into_iter().take(2)));
    let now_ms = scene.remote.now_ms();
    scene.remote.edit_object("b/key-1", |object| object.modified_ms = now_ms);
    scene.remote.rewrite("b/key-2", 12, 100);
    scene.remote.rewrite("b/key-3", 13, 100);
    scene.remote.edit_object("b/key-4", |object| {
        object.modified_ms = now_ms;
        object.headers.push(("cache-control".to_owned(), "no-store".to_owned()));
    });
    let uploads = scene.remote.count(Operation::Put);
    assert!(scene.attempt(LinkOperation::Sync).is_err_and(|error| is_held(&error)));
    assert_eq!(scene.status().difference_count, 4);
    scene.operate(LinkOperation::ForcedSync);
    let values = ["key-0", "key-1", "key-2", "key-3"].map(|key| scene.get(key));
    assert_eq!(values, [0, 1, 12, 13].map(|value| Ok(Some(value))));
    let described = scene.run(async |client| client.head("key-4").await).expect("the object");
    assert_eq!(described.metadata.get("cache-control"), Some("no-store"));
    assert!(scene.has_local("key-4", 4));
    scene.flush_and_compare();
    assert_eq!(scene.remote.count(Operation::Put), uploads);
}

#[test]
fn a_request_that_lands_after_its_doubt_loses_no_write() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.once(Operation::Put, Fate::LandsLate(seconds(60)));
    scene.put("key", 1, 100);
    scene.await_request(Operation::Put);
    scene.put("key", 2, 100);
    scene.flush_and_compare();
    scene.await_that("the late request", |scene| scene.remote.value("b/key") == Some(1));
    scene.operate(LinkOperation::Sync);
    scene.flush_and_compare();
    assert_eq!(scene.remote.value("b/key"), Some(2));
}

#[test]
fn an_upload_that_lands_twice_with_two_etags_is_no_difference_but_a_rewrite_is() {
    for mode in [Mode::WriteBack, Mode::Backup] {
        let mut scene = Scene::linked(mode, &[]);
        let mut late = Some(Fate::LandsLate(seconds(60)));
        scene.remote.set_rule(move |request| match request.operation {
            Operation::Put => late.take().unwrap_or(Fate::Encrypted),
            _ => Fate::Answered,
        });
        scene.put("key", 1, 100);
        scene.flush_and_compare();
        let etag = |scene: &Scene| scene.remote.objects()["b/key"].etag.clone();
        let first = etag(&scene);
        scene.await_that("the late request", |scene| etag(scene) != first);
        if mode == Mode::WriteBack {
            scene.operate(LinkOperation::Sync);
        }
        assert_eq!(scene.verify(false, false), []);
        assert!(scene.has_local("key", 1));
        scene.remote.rewrite("b/key", 2, 100);
        assert_eq!(scene.verify(false, false), [("key".to_owned(), Different, false)]);
    }
}

#[test]
fn a_verification_skips_no_local_key_where_the_remote_has_another_order() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(1000..2010, 10);
    // The remote's first page is not sorted, and ends beyond the first local one.
    scene.remote.edit(|objects| objects.clear());
    (0..1001).for_each(|value| scene.remote.write(&format!("b/later-{value:04}"), value, 10));
    scene.remote.set_order(|key| Some(key.replace("later-0000", "later-0001-")));
    let differences = scene.verify(false, false);
    assert_eq!(differences.iter().filter(|(_, kind, _)| *kind == Missing).count(), 1010);
}

#[test]
fn a_listing_in_another_order_is_imported_whole_and_drops_nothing() {
    // Pages that are not sorted, and sorted ones that only the last key does not continue.
    for (moved, to) in [("b/a", "b/d"), ("b/a0", "b/d")] {
        let mut scene = Scene::unlinked();
        let names: Vec<_> = (0..1100).map(|number| format!("{}{number}", ["a", "b", "c"][number % 3])).collect();
        (0..)
            .zip(&names)
            .for_each(|(value, name)| scene.remote.write(&format!("b/{name}"), value, 10));
        scene.remote.set_order(move |key| Some(key.replacen(moved, to, 1)));
        scene.link(settings(BUCKET, Mode::ReadOnly));
        scene.await_that("a listing", |scene| {
            let listed = scene.run(async |client| client.list().await);
            listed.inspect(|keys| assert_eq!(keys.len(), 1100)).is_ok()
        });
        scene.await_status("the first import", |status| status.is_imported);
        assert_eq!(scene.get("a0"), Ok(Some(0)));
        assert_eq!(scene.verify(false, false), []);
        scene.remote.write("b/a999", 2000, 10);
        scene.remote.write("b/a00", 2001, 10);
        let mut differences = scene.verify(false, false);
        differences.sort_by_key(|(key, ..)| key.clone());
        let expected = [("a00", RemoteOnly), ("a999", Different)];
        assert_eq!(differences, expected.map(|(key, kind)| (key.to_owned(), kind, false)));
        scene.operate(LinkOperation::Sync);
        assert_eq!((scene.keys().len(), scene.get("a999")), (1101, Ok(Some(2000))));
        assert!(scene.has_local("a0", 0));
    }
}
