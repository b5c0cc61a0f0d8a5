//! The last copy of a guarded object is dropped only with consent that was given for the link's mode.

use super::scene::{BUCKET, Scene, refusal, seconds};
use openlake_object::DifferenceKind::Missing;
use openlake_object::{LinkOperation, LinkSettings, LinkState, Mode};
use openlake_simulation::linked::client::settings;
use std::ops::Range;

fn expiring(mode: Mode) -> LinkSettings {
    LinkSettings {
        remote_expirations: vec![("key-".to_owned(), 5)],
        ..settings(BUCKET, mode)
    }
}

fn guarding_all(settings: LinkSettings) -> LinkSettings {
    LinkSettings {
        guards_fetched: Some(true),
        ..settings
    }
}

fn delete_at_remote(scene: &Scene, values: Range<u64>) {
    values.for_each(|value| scene.remote.delete(&format!("b/key-{value}")));
}

fn has_all(scene: &mut Scene, mut values: Range<u64>) -> bool {
    values.all(|value| scene.has_local(&format!("key-{value}"), value))
}

/// Returns the reason.
fn assert_held(scene: &mut Scene) -> String {
    let (code, reason) = refusal(scene.attempt(LinkOperation::Sync));
    assert!(
        code == "InvalidBucketState" && reason.starts_with("The import is held."),
        "{reason}"
    );
    scene.await_status("the hold", |status| status.state == LinkState::Diverged);
    reason
}

/// The keys `key-0` to `key-29` are old enough to expire, and `other` keeps the remote from being empty.
fn with_old_uploads(settings: LinkSettings) -> Scene {
    let mut scene = Scene::unlinked();
    scene.link(settings);
    scene.put("other", 99, 100);
    scene.fill(0..30, 100);
    scene.cluster.run_for(seconds(6));
    scene
}

/// The same with fetched copies.
fn with_old_copies(settings: LinkSettings) -> Scene {
    let mut scene = Scene::unlinked();
    (0..30).for_each(|value| scene.remote.write(&format!("b/key-{value}"), value, 100));
    scene.remote.write("b/other", 99, 100);
    scene.link(settings);
    scene.operate(LinkOperation::Warm);
    scene.cluster.run_for(seconds(6));
    scene
}

/// Removes the lines with this keyword from the link's setting, as an older release would have stored it.
fn store_without(scene: &mut Scene, keyword: &'static str) {
    let stored = scene.run(async move |client| {
        let name = format!("link-{:016x}", client.bucket().await?.link.expect("a link").id);
        let setting = client.store.catalog.read_bucket_settings(BUCKET, &name).await?;
        let text = setting.expect("the link's setting").text;
        assert!(text.contains(keyword), "{text}");
        let kept = text.split_inclusive('\n').filter(|line| !line.starts_with(keyword));
        client.set(&name, kept.collect()).await
    });
    stored.expect("the setting is stored");
}

fn force_link(scene: &mut Scene, settings: LinkSettings) {
    let linked = scene.run(async |client| client.links.force_link(BUCKET, settings).await);
    linked.expect("a link");
}

#[test]
fn the_expiration_of_a_backup_deletes_nothing_after_a_change_of_mode_until_it_is_confirmed() {
    let mut scene = with_old_uploads(expiring(Mode::Backup));
    delete_at_remote(&scene, 0..12);
    assert_eq!(scene.verify(false, false), []);
    scene.link(expiring(Mode::WriteBack));
    scene.await_status("the hold", |status| status.state == LinkState::Diverged);
    scene.link(expiring(Mode::WriteBack));
    assert_eq!(scene.verify(false, false).len(), 12);
    assert!(assert_held(&mut scene).contains("'openlake remote sync b --force' confirms it"));
    assert!(scene.kept_by_eviction().contains("the remote lacks it") && has_all(&mut scene, 0..12));

    scene.operate(LinkOperation::ForcedSync);
    delete_at_remote(&scene, 12..30);
    scene.operate(LinkOperation::Sync);
    assert_eq!(scene.keys(), ["other"]);
    scene.await_status("the end of the hold", |status| status.state == LinkState::Synced);
}

#[test]
fn a_repair_keeps_what_an_unconfirmed_expiration_has_removed() {
    let mut scene = with_old_uploads(expiring(Mode::Backup));
    delete_at_remote(&scene, 0..1);
    scene.link(expiring(Mode::WriteBack));
    assert_held(&mut scene);
    assert_eq!(scene.verify(true, false), [("key-0".to_owned(), Missing, true)]);
    assert_eq!((scene.remote.value("b/key-0"), scene.status().state), (Some(0), LinkState::Synced));
}

#[test]
fn an_expiration_of_an_older_release_holds_a_single_deletion_and_no_other_command_confirms_it() {
    let mut scene = with_old_uploads(expiring(Mode::WriteBack));
    store_without(&mut scene, "confirmed-expiration");
    scene.link(LinkSettings {
        max_bytes: 1 << 30,
        ..expiring(Mode::WriteBack)
    });
    scene.remote.write("b/other", 98, 100);
    scene.operate(LinkOperation::ForcedSync);
    delete_at_remote(&scene, 0..1);
    assert_held(&mut scene);

    // The prefix is narrower than the expiration's.
    let forced = scene.run(async |client| client.links.step(BUCKET, LinkOperation::ForcedSync, "key-0", None).await);
    assert_eq!(forced.map(|step| step.token), Ok(None));
    scene.await_status("the end of the hold", |status| status.state == LinkState::Synced);
    delete_at_remote(&scene, 1..2);
    assert_held(&mut scene);
    assert!(has_all(&mut scene, 1..2));

    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.link(expiring(Mode::WriteBack));
    scene.operate(LinkOperation::Sync);
    assert_eq!((scene.get("key-1"), scene.status().state), (Ok(None), LinkState::Synced));
}

#[test]
fn an_expiration_does_not_excuse_what_a_new_endpoint_never_had() {
    let mut scene = with_old_uploads(expiring(Mode::WriteBack));
    scene.remote.set_endpoint("https://moved");
    delete_at_remote(&scene, 0..30);
    force_link(&mut scene, expiring(Mode::WriteBack));
    assert_held(&mut scene);
    scene.verify(true, false);
    assert_eq!(scene.remote.objects().len(), 31);
}

#[test]
fn a_new_endpoint_that_lacks_only_old_objects_deletes_none() {
    let mut scene = with_old_uploads(expiring(Mode::WriteBack));
    scene.remote.set_endpoint("https://moved");
    delete_at_remote(&scene, 0..30);
    scene.await_status("the new endpoint", |status| status.state == LinkState::Synced);
    assert_held(&mut scene);
    assert!(has_all(&mut scene, 0..30));
}

#[test]
fn a_restore_with_the_guard_all_follows_no_expiration() {
    let mut scene = with_old_copies(guarding_all(expiring(Mode::ReadOnly)));
    delete_at_remote(&scene, 0..15);
    assert_held(&mut scene);
    assert!(scene.kept_by_eviction().contains("the remote lacks it") && has_all(&mut scene, 0..15));
    scene.operate(LinkOperation::ForcedSync);
    scene.operate(LinkOperation::Warm);
    delete_at_remote(&scene, 15..16);
    assert_held(&mut scene);
}

#[test]
fn the_guard_all_follows_no_single_loss() {
    for is_replaced in [false, true] {
        let mut scene = with_old_copies(LinkSettings {
            sync_interval_seconds: 10,
            ..guarding_all(settings(BUCKET, Mode::WriteBack))
        });
        match is_replaced {
            true => scene.remote.write("b/key-0", 50, 100),
            false => delete_at_remote(&scene, 0..1),
        }
        scene.await_status("the hold", |status| status.state == LinkState::Diverged);
        assert_held(&mut scene);
        assert!(has_all(&mut scene, 0..1));
        scene.operate(LinkOperation::ForcedSync);
        assert_eq!(scene.get("key-0"), Ok(is_replaced.then_some(50)));
    }
}

#[test]
fn an_inherited_guard_follows_expirations_until_it_is_asked_for() {
    let mut scene = with_old_copies(expiring(Mode::WriteBack));
    store_without(&mut scene, "guards-fetched");
    scene.link(LinkSettings {
        max_bytes: 1 << 30,
        ..expiring(Mode::WriteBack)
    });
    delete_at_remote(&scene, 0..1);
    scene.operate(LinkOperation::Sync);
    scene.remote.write("b/other", 98, 100);
    assert_held(&mut scene);
    scene.operate(LinkOperation::ForcedSync);

    scene.link(LinkSettings {
        max_bytes: 1 << 30,
        ..guarding_all(expiring(Mode::WriteBack))
    });
    delete_at_remote(&scene, 11..12);
    assert_held(&mut scene);
}

#[test]
fn a_cache_follows_the_remote_after_its_new_endpoint_was_verified() {
    let mut scene = with_old_copies(expiring(Mode::ReadOnly));
    store_without(&mut scene, "confirmed-expiration");
    scene.remote.set_endpoint("https://moved");
    assert_eq!(scene.status().state, LinkState::Suspended);
    scene.await_status("the new endpoint", |status| status.state == LinkState::Synced);
    (0..30).for_each(|value| scene.remote.write(&format!("b/key-{value}"), 100 + value, 100));
    scene.operate(LinkOperation::Sync);
    assert_eq!(scene.get("key-7"), Ok(Some(107)));
}

#[test]
fn after_a_forced_change_of_the_endpoint_only_the_unverified_copies_stay_guarded() {
    let verify = LinkOperation::Verify {
        repairs: false,
        reads_data: true,
    };
    for comparison in [LinkOperation::Sync, verify] {
        let mut scene = with_old_copies(settings(BUCKET, Mode::ReadOnly));
        scene.remote.set_endpoint("https://moved");
        delete_at_remote(&scene, 0..2);
        scene.remote.edit_object("b/key-2", |object| object.is_archived = true);
        // A mirror has stored these again.
        (3..15).for_each(|value| scene.remote.write(&format!("b/key-{value}"), value, 100));
        force_link(&mut scene, settings(BUCKET, Mode::ReadOnly));
        let _ = scene.attempt(comparison);
        delete_at_remote(&scene, 2..30);
        assert_held(&mut scene);
        assert_eq!(scene.keys(), ["key-0", "key-1", "key-2", "other"], "{comparison:?}");
    }
}

#[test]
fn one_repair_fills_an_emptied_remote() {
    let mut scene = with_old_copies(settings(BUCKET, Mode::WriteBack));
    scene.fill(30..31, 100);
    scene.remote.edit(|objects| objects.clear());
    assert!(scene.verify(true, false).iter().all(|(.., is_repaired)| *is_repaired));
    assert_eq!((scene.remote.objects().len(), scene.verify(true, false)), (32, vec![]));
}
