//! A new link or a new endpoint overwrites and deletes nothing newer, unless it is forced.

use super::scene::{BUCKET, Scene, seconds};
use openlake_object::{LinkOperation, LinkState, Mode};
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::Operation;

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
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..1, 100);
    let good = scene.remote.objects();
    scene.cluster.run_for(seconds(2));
    scene.put("key-0", 1, 100);
    scene.operate(UNLINK);
    scene.remote.edit(|objects| *objects = good);
    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.await_status("the conflict", |status| status.state == LinkState::Stuck);
    assert_eq!(scene.remote.value("b/key-0"), Some(0));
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
fn another_store_is_left_alone_until_it_is_accepted() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..3, 100);
    scene.remote.edit(|objects| objects.clear());
    scene.remote.write("b/key-0", 10, 100);
    scene.remote.set_endpoint("https://another");
    scene.delete("key-0");
    scene.put("later", 3, 100);
    scene.await_status("the refusal", |status| {
        status.state == LinkState::Suspended && status.reason.contains("--force")
    });
    assert!(scene.attempt(LinkOperation::ForcedSync).is_err());
    assert!(scene.remote.objects().keys().eq(["b/key-0"]) && scene.has_local("key-1", 1));
    force_link(&mut scene);
    assert_eq!(scene.verify(true, false).len(), 2);
    scene.flush_and_compare();
    assert_eq!(scene.keys(), ["key-1", "key-2", "later"]);
}
