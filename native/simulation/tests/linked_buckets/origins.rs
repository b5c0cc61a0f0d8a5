//! What this cluster wrote is guarded, and what it only fetched follows the remote.

use super::scene::{BUCKET, PART_BYTES, Scene, refusal, seconds};
use openlake_object::DifferenceKind::{Different, Missing};
use openlake_object::{LinkOperation, LinkSettings, LinkState, Mode};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::random::Random;
use openlake_simulation::remote::{Fate, Operation, Profile};

const FILES: u64 = 24;

fn file(number: u64) -> String {
    format!("data/{number:02}")
}

/// A warmed dataset with the values from 100 on, and one more object that keeps the remote from being empty.
fn with_dataset(settings: LinkSettings, size: u64) -> Scene {
    let mut scene = Scene::unlinked();
    (0..FILES).for_each(|number| scene.remote.write(&format!("b/{}", file(number)), 100 + number, size));
    scene.remote.write("b/other", 1, 10);
    scene.link(settings);
    scene.await_status("the first import", |status| status.is_imported);
    scene
}

fn warmed(settings: LinkSettings) -> Scene {
    let mut scene = with_dataset(settings, 1000);
    scene.operate(LinkOperation::Warm);
    scene.cluster.run_for(seconds(2));
    scene
}

fn regenerate(scene: &Scene) {
    (0..FILES / 2).for_each(|number| scene.remote.write(&format!("b/{}", file(number)), 200 + number, 1000));
    (FILES / 2..FILES).for_each(|number| scene.remote.delete(&format!("b/{}", file(number))));
}

fn assert_regenerated(scene: &mut Scene) {
    for number in 0..FILES {
        assert_eq!(scene.get(&file(number)), Ok((number < FILES / 2).then_some(200 + number)));
    }
}

#[test]
fn a_regenerated_dataset_follows_the_import_even_while_lost_uploads_are_held() {
    let mut scene = warmed(settings(BUCKET, Mode::ReadOnly));
    regenerate(&scene);
    scene.operate(LinkOperation::Sync);
    assert_regenerated(&mut scene);
    assert_eq!(scene.status().state, LinkState::Synced);

    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.fill(0..12, 100);
    (0..12).for_each(|value| scene.remote.delete(&format!("b/key-{value}")));
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    regenerate(&scene);
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    assert_regenerated(&mut scene);
    assert!(scene.status().difference_count == 12 && scene.has_local("key-0", 0));
}

#[test]
fn fetched_copies_are_guarded_on_request_until_that_is_switched_off() {
    let guarding = |guards_fetched| LinkSettings {
        guards_fetched,
        ..settings(BUCKET, Mode::WriteBack)
    };
    let mut scene = warmed(guarding(Some(true)));
    scene.link(guarding(None));
    regenerate(&scene);
    assert!(scene.attempt(LinkOperation::Sync).is_err() && scene.has_local(&file(0), 100));
    scene.link(guarding(Some(false)));
    scene.operate(LinkOperation::Sync);
    assert_regenerated(&mut scene);
    assert_eq!(scene.status().state, LinkState::Synced);
}

#[test]
fn after_a_change_of_the_endpoint_only_the_copies_from_before_are_guarded() {
    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.remote.set_endpoint("https://moved");
    scene.remote.edit(|objects| objects.clear());
    scene.remote.write("b/later", 2, 10);
    scene
        .run(async |client| client.links.force_link(BUCKET, settings(BUCKET, Mode::WriteBack)).await)
        .expect("a link");
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    assert_eq!(scene.get("later"), Ok(Some(2)));
    scene.remote.delete("b/later");
    // The repair of an empty remote would upload every copy.
    scene.remote.write("b/other", 1, 10);
    let differences = scene.verify(true, false);
    assert!(
        differences.len() == 25 && differences.iter().all(|(key, _, is_repaired)| *is_repaired == (key != "later")),
        "{differences:?}"
    );
    assert_eq!(scene.remote.objects().len(), 25);
}

#[test]
fn a_repair_restores_lost_and_rolled_back_uploads_and_replaces_a_newer_object_only_with_force() {
    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.fill(0..3, 100);
    let earlier = scene.remote.objects().remove("b/key-1").expect("an upload");
    scene.cluster.run_for(seconds(2));
    scene.put("key-1", 11, 100);
    scene.operate(LinkOperation::Flush);
    scene.remote.delete("b/key-0");
    scene.remote.edit(|objects| objects.insert("b/key-1".to_owned(), earlier));
    scene.remote.rewrite("b/key-2", 12, 100);
    scene.remote.write("b/data/00", 13, 100);
    let expected = [
        ("data/00", Different, false),
        ("key-0", Missing, true),
        ("key-1", Different, true),
        ("key-2", Different, false),
    ];
    assert_eq!(
        scene.verify(true, false),
        expected.map(|(key, kind, is_repaired)| (key.to_owned(), kind, is_repaired))
    );
    let values = |scene: &Scene| ["b/data/00", "b/key-0", "b/key-1", "b/key-2"].map(|key| scene.remote.value(key));
    assert_eq!(values(&scene), [13, 0, 11, 12].map(Some));
    scene.operate(LinkOperation::ForcedRepair { reads_data: false });
    assert_eq!(values(&scene), [13, 0, 11, 2].map(Some));
}

#[test]
fn fetched_copies_are_evicted_without_a_download_unless_the_remote_is_empty() {
    let mut scene = warmed(settings(BUCKET, Mode::ReadOnly));
    let objects = scene.remote.edit(std::mem::take);
    assert!(scene.kept_by_eviction().contains("the remote lacks it") && scene.has_local(&file(0), 100));
    scene.remote.edit(|all| all.extend(objects.into_iter().skip(3)));
    let before = scene.remote.count(Operation::Get) + scene.remote.count(Operation::Head);
    assert_eq!(scene.operate(LinkOperation::Evict).objects, FILES + 1);
    assert_eq!(scene.remote.count(Operation::Get) + scene.remote.count(Operation::Head), before);
}

#[test]
fn a_checksum_and_one_byte_prove_an_upload() {
    for (proves_by_download, expected_bytes) in [(false, 2), (true, PART_BYTES + 1001)] {
        let mut scene = Scene::unlinked();
        scene.remote.set_profile(Profile {
            states_checksums: true,
            ..Profile::default()
        });
        scene.link(LinkSettings {
            proves_by_download,
            ..settings(BUCKET, Mode::WriteBack)
        });
        scene.put("large", 9, PART_BYTES + 1);
        scene.fill(0..1, 1000);
        assert_eq!(scene.operate(LinkOperation::Evict).objects, 2);
        assert_eq!(scene.remote.downloaded_bytes(), expected_bytes);
        scene.fill(1..3, 1000);
        scene.remote.edit_object("b/key-1", |object| object.damage(500));
        scene.remote.edit_object("b/key-2", |object| object.is_archived = true);
        assert_eq!(scene.operate(LinkOperation::Evict).objects, 0);
    }
}

#[test]
fn a_full_bucket_that_keeps_its_objects_serves_shuffled_epochs_from_them() {
    const SIZE: u64 = 110_000;
    let ratio = |keeps_cached| {
        let max_bytes = FILES * SIZE / 2;
        let mut scene = with_dataset(
            LinkSettings {
                max_bytes,
                keeps_cached,
                ..settings(BUCKET, Mode::ReadOnly)
            },
            SIZE,
        );
        let (mut random, mut first_epoch_bytes) = (Random::new(1), 0);
        for epoch in 0..4 {
            let mut order: Vec<u64> = (0..FILES).collect();
            order.sort_by_cached_key(|_| random.below(1 << 30));
            for number in order {
                assert_eq!(scene.get(&file(number)), Ok(Some(100 + number)));
                scene.cluster.run_for(seconds(1) / 2);
            }
            first_epoch_bytes = if epoch == 0 {
                scene.remote.downloaded_bytes()
            } else {
                first_epoch_bytes
            };
        }
        (scene.remote.downloaded_bytes() - first_epoch_bytes) as f64 / (3 * FILES * SIZE) as f64
    };
    let (keeping, by_age) = (ratio(true), ratio(false));
    assert!(keeping <= 0.6 && keeping < by_age && by_age <= 1.0, "{keeping} and {by_age}");
}

#[test]
fn a_declared_expiration_is_quiet_and_hides_no_other_loss() {
    let mut scene = Scene::unlinked();
    scene.link(LinkSettings {
        remote_expirations: vec![("key-1".to_owned(), 60)],
        ..settings(BUCKET, Mode::Backup)
    });
    scene.fill(10..22, 100);
    scene.remote.delete("b/key-10");
    assert_eq!(scene.verify(false, false), [("key-10".to_owned(), Missing, false)]);
    (11..20).for_each(|value| scene.remote.delete(&format!("b/key-{value}")));
    scene.cluster.run_for(seconds(60));
    assert_eq!((scene.verify(true, true), scene.status().state), (vec![], LinkState::Synced));
    scene.remote.delete("b/key-20");
    assert_eq!(scene.verify(false, false), [("key-20".to_owned(), Missing, false)]);
    assert!(scene.has_local("key-11", 11));
}

#[test]
fn headers_that_the_remote_adds_are_no_difference() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..1, 100);
    let added = [("cache-control", "no-cache"), ("expires", "0"), ("x-amz-meta-gateway", "1")];
    scene.remote.edit_object("b/key-0", |object| {
        object
            .headers
            .extend(added.map(|(name, value)| (name.to_owned(), value.to_owned())))
    });
    assert_eq!(
        (scene.verify(false, true), scene.operate(LinkOperation::Evict).objects),
        (vec![], 1)
    );
}

#[test]
fn a_limited_link_deletes_only_its_own_uploads_and_keeps_to_the_count_of_parts() {
    let mut scene = Scene::linked(Mode::Backup, &[("foreign", 100)]);
    scene.remote.set_profile(Profile {
        max_parts: Some(2),
        deletes_only_own: true,
        ..Profile::default()
    });
    scene.put("own", 2, 2 * PART_BYTES + 1);
    scene.operate(LinkOperation::Flush);
    let uploaded = scene.remote.objects().remove("b/own").expect("an upload");
    assert!(uploaded.part_bytes.len() == 2 && uploaded.is_intact());
    ["own", "foreign"].into_iter().for_each(|key| scene.delete(key));
    scene.operate(LinkOperation::Flush);
    assert_eq!(Vec::from_iter(scene.remote.objects().into_keys()), ["b/foreign"]);
}

#[test]
fn an_upload_does_not_end_the_hold_of_an_emptied_remote() {
    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.remote.edit(|objects| objects.clear());
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    scene.fill(0..1, 100);
    scene.verify(false, false);
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    assert_eq!(scene.operate(LinkOperation::Evict).objects, 1);
    assert!(scene.has_local(&file(0), 100) && scene.status().state == LinkState::Diverged);
    assert!(scene.verify(true, false).iter().all(|(.., is_repaired)| *is_repaired));
    scene.await_status("the end of the hold", |status| status.state == LinkState::Synced);
}

#[test]
fn an_upload_does_not_hide_that_the_remote_was_empty_and_later_copies_follow() {
    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.remote.edit(|objects| objects.clear());
    scene.fill(0..1, 100);
    assert!(scene.attempt(LinkOperation::Sync).is_err() && scene.has_local(&file(0), 100));
    for value in [5, 6] {
        scene.remote.write("b/latest", value, 10);
        assert!(scene.attempt(LinkOperation::Sync).is_err());
        assert_eq!(scene.get("latest"), Ok(Some(value)));
    }
}

#[test]
fn a_failed_listing_does_not_hide_that_the_remote_was_empty() {
    for (fault, failures) in [(Fault::Unavailable, 5), (Fault::Denied, 1)] {
        let mut scene = Scene::linked(Mode::WriteBack, &[]);
        scene.fill(0..1, 100);
        scene.remote.edit(|objects| objects.clear());
        let mut failing_lists = 0..failures;
        scene.remote.set_rule(
            move |request| match request.operation == Operation::List && failing_lists.next().is_some() {
                true => Fate::Refused(fault),
                false => Fate::Answered,
            },
        );
        scene.fill(1..4, 100);
        assert!(
            scene.attempt(LinkOperation::Sync).is_err() && scene.has_local("key-0", 0),
            "{fault:?}"
        );
    }
}

#[test]
fn a_cache_follows_a_remote_that_its_writer_has_filled_again() {
    let mut scene = warmed(settings(BUCKET, Mode::WriteBack));
    scene.remote.edit(|objects| objects.clear());
    assert!(scene.attempt(LinkOperation::Sync).is_err());
    regenerate(&scene);
    scene.operate(LinkOperation::Sync);
    assert_regenerated(&mut scene);
    assert_eq!(scene.status().state, LinkState::Synced);
}

#[test]
fn a_copy_of_an_earlier_upload_to_another_key_is_no_rollback() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..1, 100);
    scene.cluster.run_for(seconds(2));
    scene.fill(1..2, 100);
    scene.cluster.run_for(seconds(2));
    let (mut copy, now_ms) = (scene.remote.objects()["b/key-0"].clone(), scene.remote.now_ms());
    copy.modified_ms = now_ms;
    scene.remote.edit(|objects| objects.insert("b/key-1".to_owned(), copy));
    assert_eq!(scene.verify(true, false), [("key-1".to_owned(), Different, false)]);
}

#[test]
fn an_automatic_import_holds_a_single_rollback() {
    let mut scene = Scene::unlinked();
    scene.link(LinkSettings {
        sync_interval_seconds: 20,
        ..settings(BUCKET, Mode::WriteBack)
    });
    scene.fill(0..8, 100);
    let earlier = scene.remote.objects();
    scene.cluster.run_for(seconds(2));
    scene.put("key-0", 10, 100);
    scene.operate(LinkOperation::Flush);
    scene.remote.edit(|objects| objects.extend(earlier.into_iter().take(1)));
    scene.await_status("the hold", |status| status.state == LinkState::Diverged);
    assert!(scene.has_local("key-0", 10));
    assert_eq!(scene.verify(true, false), [("key-0".to_owned(), Different, true)]);
    scene.flush_and_compare();
}

#[test]
fn a_read_of_an_evicted_upload_returns_no_older_version() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..4, 100);
    let earlier = scene.remote.objects();
    scene.cluster.run_for(seconds(2));
    scene.put("key-0", 10, 100);
    scene.operate(LinkOperation::Flush);
    scene.operate(LinkOperation::Evict);
    scene.remote.edit(|objects| *objects = earlier);
    assert_eq!(refusal(scene.get("key-0")).0, "InvalidObjectState");
}

#[test]
fn a_copy_at_a_new_endpoint_may_have_another_etag() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..2, 100);
    scene.remote.set_endpoint("https://moved");
    scene.remote.write("b/key-0", 0, 100);
    scene.remote.edit_object("b/key-0", |object| object.cut(&[60]));
    scene.remote.write("b/key-1", 11, 100);
    scene.cluster.run_for(seconds(2));
    scene
        .run(async |client| client.links.force_link(BUCKET, settings(BUCKET, Mode::Backup)).await)
        .expect("a link");
    assert_eq!(scene.verify(true, false), [("key-1".to_owned(), Different, false)]);
}
