//! A new link or a new endpoint overwrites and deletes nothing newer, unless it is forced.

use super::scene::{BUCKET, Scene, refusal, seconds};
use openlake_object::{LinkOperation, LinkSettings, LinkState, Mode, StoreError, Versioning};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation};

const UNLINK: LinkOperation = LinkOperation::Unlink { is_forced: false };

/// The bucket has fetched copies of `same` and `corrected`, and a later write of `written`.
fn relinked_after_a_correction() -> Scene {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("same", 100), ("corrected", 100), ("written", 100)]);
    scene.operate(LinkOperation::Warm);
    scene.operate(UNLINK);
    scene.cluster.run_for(seconds(2));
    scene.remote.write("b/corrected", 4, 100);
    scene.put("written", 5, 100);
    scene.cluster.run_for(seconds(1));
    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.await_status("the conflict", |status| {
        status.state == LinkState::Stuck && status.pending_objects == 1
    });
    assert!(
        scene
            .status()
            .stuck_keys
            .iter()
            .all(|(key, why)| key == "corrected" && why.contains("--force"))
    );
    let values = ["b/corrected", "b/written"].map(|key| scene.remote.value(key));
    assert_eq!((values, scene.remote.count(Operation::Put)), ([Some(4), Some(5)], 1));
    scene
}

fn force_link(scene: &mut Scene) {
    let linked = scene.run(async |client| client.links.force_link(BUCKET, settings(BUCKET, Mode::WriteBack)).await);
    linked.expect("a link");
}

#[test]
fn a_forced_import_takes_the_newer_object() {
    let mut scene = relinked_after_a_correction();
    scene.operate(LinkOperation::ForcedSync);
    scene.flush_and_compare();
    assert_eq!(scene.get("corrected"), Ok(Some(4)));
}

#[test]
fn a_forced_link_overwrites_the_newer_object() {
    let mut scene = relinked_after_a_correction();
    force_link(&mut scene);
    scene.flush_and_compare();
    assert_eq!(scene.remote.value("b/corrected"), Some(2));
}

#[test]
fn a_version_that_was_restored_while_unlinked_stays() {
    for is_fetched in [false, true] {
        let mut scene = Scene::linked(Mode::WriteBack, &[("key", 100)]);
        let good = scene.remote.objects();
        scene.cluster.run_for(seconds(2));
        match is_fetched {
            true => scene.remote.write("b/key", 2, 100),
            false => scene.put("key", 2, 100),
        }
        scene.operate(LinkOperation::Warm);
        scene.operate(UNLINK);
        scene.remote.edit(|objects| *objects = good);
        scene.link(settings(BUCKET, Mode::WriteBack));
        scene.await_status("the conflict", |status| status.state == LinkState::Stuck);
        assert_eq!(scene.remote.value("b/key"), Some(1));
    }
}

#[test]
fn removing_an_earlier_delete_marker_sends_no_delete() {
    for is_linked_again in [false, true] {
        let mut scene = Scene::unlinked();
        let enable = scene.run(async |client| client.store.catalog.set_versioning(BUCKET, Versioning::Enabled).await);
        enable.expect("versioning");
        let backup = |mirrors_deletes| LinkSettings {
            mirrors_deletes,
            ..settings(BUCKET, Mode::Backup)
        };
        scene.link(backup(false));
        let written = scene.run(async |client| client.put("key", 1, 100).await).expect("a version");
        scene.operate(LinkOperation::Flush);
        let mut versions = vec![written.version_id];
        if is_linked_again {
            scene.operate(UNLINK);
        }
        for _ in 0..2 {
            let marker = scene.run(async |client| client.store.delete(client.target("key").await?).await);
            versions.insert(1, marker.expect("a delete").expect("a marker"));
        }
        if !is_linked_again {
            scene.operate(LinkOperation::Flush);
        }
        scene.link(backup(true));
        for version in versions {
            let removed = scene.run(async move |client| {
                let target = client.target("key").await?;
                client.store.delete_version(target.bucket, &target.key, version, false).await
            });
            removed.expect("a removal");
            scene.operate(LinkOperation::Flush);
            assert_eq!(scene.remote.value("b/key"), Some(1));
        }
    }
}

#[test]
fn an_earlier_lifecycle_rule_expires_the_objects_of_a_remote_only_with_force() {
    let mut scene = Scene::linked(Mode::Backup, &[("kept", 100)]);
    let rule = scene.run(async |client| client.set("lifecycle", "rule\nid old\nstatus Enabled\ndays 1\n".to_owned()).await);
    rule.expect("a rule");
    let linked = scene.run(async |client| client.links.link(BUCKET, settings(BUCKET, Mode::WriteBack)).await);
    assert!(refusal(linked).1.contains("lifecycle rule"));
    force_link(&mut scene);
    scene.link(settings(BUCKET, Mode::WriteBack));
}

#[test]
fn an_object_that_is_stuck_on_a_newer_one_does_not_expire() {
    let mut scene = relinked_after_a_correction();
    let expired = scene.run(async |client| {
        client.set("lifecycle", "rule\nid all\nstatus Enabled\ndate 0\n".to_owned()).await?;
        client.store.lifecycle.expire(BUCKET).await
    });
    assert_eq!(expired.expect("a pass").objects, 2);
    scene.await_that("the deletes", |scene| scene.remote.objects().keys().eq(["b/corrected"]));
}

#[test]
fn one_false_404_does_not_let_a_new_link_overwrite_a_newer_object() {
    let mut scene = Scene::unlinked();
    scene.put("key", 1, 100);
    scene.cluster.run_for(seconds(2));
    scene.remote.write("b/key", 2, 100);
    scene.once(Operation::Head, Fate::Refused(Fault::NotFound));
    scene.link(settings(BUCKET, Mode::Backup));
    scene.await_status("the conflict", |status| status.state == LinkState::Stuck);
    assert_eq!(scene.remote.value("b/key"), Some(2));
}

#[test]
fn a_new_link_replaces_a_copy_that_is_known_to_be_damaged() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..1, 100);
    scene.remote.edit_object("b/key-0", |object| object.damage(7));
    assert_eq!(scene.verify(false, true).len(), 1);
    scene.operate(UNLINK);
    scene.link(settings(BUCKET, Mode::Backup));
    scene.operate(LinkOperation::Flush);
    assert!(scene.remote.objects()["b/key-0"].is_intact());
}

#[test]
fn an_unlink_is_refused_while_the_remote_has_later_changes() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("changed", 100)]);
    for (value, key) in [(2, "added"), (3, "changed")] {
        scene.operate(LinkOperation::Warm);
        scene.remote.write(&format!("b/{key}"), value, 100);
        assert!(refusal(scene.attempt(UNLINK)).1.contains(&format!("such as {key}. Warm it")));
    }
    scene.operate(LinkOperation::Warm);
    scene.remote.delete("b/added");
    scene.operate(UNLINK);
    assert_eq!([scene.get("added"), scene.get("changed")], [Ok(Some(2)), Ok(Some(3))]);
}

#[test]
fn a_remote_that_was_shut_down_does_not_keep_a_warm_bucket_linked() {
    let mut scene = Scene::linked(Mode::ReadOnly, &[("key", 100)]);
    scene.operate(LinkOperation::Warm);
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    scene.operate(UNLINK);
    assert_eq!(scene.get("key"), Ok(Some(1)));
}

#[test]
fn a_new_endpoint_of_the_same_store_is_adopted() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("stub", 100)]);
    scene.fill(2..4, 100);
    scene.remote.set_endpoint("https://renamed");
    scene.put("later", 4, 100);
    scene.flush_and_compare();
    assert_eq!((scene.get("stub"), scene.status().state), (Ok(Some(1)), LinkState::Synced));
}

#[test]
fn a_store_that_lacks_one_imported_object_or_has_another_version_is_not_adopted() {
    for is_missing in [true, false] {
        let mut scene = Scene::linked(Mode::ReadOnly, &[("a", 100), ("b", 100), ("c", 100)]);
        scene.remote.set_endpoint("https://unfinished-copy");
        match is_missing {
            true => scene.remote.delete("b/c"),
            false => scene.remote.write("b/c", 9, 100),
        }
        scene.await_status("the refusal", |status| {
            status.state == LinkState::Suspended && status.reason.contains("such as c")
        });
        assert!(scene.get("c").is_err() && scene.attempt(LinkOperation::Sync).is_err());
        assert_eq!(scene.keys(), ["a", "b", "c"]);
    }
}

#[test]
fn another_store_is_left_alone_until_it_is_accepted() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..3, 100);
    scene.remote.edit(|objects| objects.clear());
    scene.remote.write("b/key-0", 10, 100);
    let declared = scene.remote.set_endpoint("https://another");
    scene.delete("key-0");
    scene.put("later", 3, 100);
    scene.await_status("the refusal", |status| {
        status.state == LinkState::Suspended && status.reason.contains("--force")
    });
    assert!(scene.attempt(LinkOperation::ForcedSync).is_err());
    // As on a node that has not learned of the change.
    scene.remote.set_endpoint(declared);
    let forced = scene.run(async |client| client.links.force_link(BUCKET, settings(BUCKET, Mode::WriteBack)).await);
    assert!(matches!(forced, Err(StoreError::Unavailable(_))), "{forced:?}");
    scene.remote.set_endpoint("https://another");
    assert!(scene.remote.objects().keys().eq(["b/key-0"]) && scene.has_local("key-1", 1));
    force_link(&mut scene);
    scene.await_status("the losses", |status| status.state == LinkState::Diverged);
    assert_eq!(scene.verify(true, false).len(), 2);
    scene.flush_and_compare();
    // As for a leader that is late, and finds every object at the old endpoint.
    scene.remote.set_endpoint(declared);
    scene.cluster.run_for(seconds(10));
    assert!(scene.status().reason.contains("from https://another"));
    scene.remote.set_endpoint("https://another");
    assert_eq!(scene.keys(), ["key-1", "key-2", "later"]);
}
