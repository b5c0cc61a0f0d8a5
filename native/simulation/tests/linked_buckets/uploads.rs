//! Writes and deletes reach the remote, in order, whatever fails.

use super::scene::{BUCKET, BULK_BYTES, NODES, PART_BYTES, Scene, rare_healing, seconds};
use openlake_object::{ENCRYPTION, HealOptions, LinkOperation, LinkSettings, LinkState, Mode, StoreError, VersionId, Versioning};
use openlake_peer::SlotId;
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation, TIMEOUT};
use openlake_simulation::shape::Shape;
use openlake_simulation::value::content;
use std::time::Duration;

/// The latest that a request can land.
const LATE: Duration = TIMEOUT.saturating_sub(Duration::from_millis(100));

#[test]
fn pending_data_is_never_evicted() {
    let mut scene = Scene::unlinked();
    scene.link(LinkSettings {
        max_bytes: 1000,
        ..settings(BUCKET, Mode::WriteBack)
    });
    scene.put("clean", 1, BULK_BYTES);
    scene.put("overwritten", 2, BULK_BYTES);
    scene.flush_and_compare();
    scene.remote.set_rule(|request| match request.operation {
        Operation::Put => Fate::Refused(Fault::Unavailable),
        _ => Fate::Answered,
    });
    scene.put("overwritten", 3, BULK_BYTES);
    scene.put("new", 4, BULK_BYTES);
    scene.cluster.run_for(seconds(10));
    assert_eq!(scene.operate(LinkOperation::Evict).objects, 0);
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    assert!(matches!(scene.get("clean"), Err(StoreError::Unavailable(_))), "it was not evicted");
    assert_eq!((scene.get("overwritten"), scene.get("new")), (Ok(Some(3)), Ok(Some(4))));
    scene.remote.repair();
    scene.flush_and_compare();
}

#[test]
fn an_object_that_is_overwritten_during_its_eviction_stays() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.put("key", 1, BULK_BYTES);
    scene.flush_and_compare();
    scene.remote.set_rule(|request| match request.operation {
        Operation::Get => Fate::SlowAnswer(seconds(1)),
        Operation::Head | Operation::List => Fate::Answered,
        _ => Fate::Refused(Fault::Unavailable),
    });
    scene.spawn(1, async |client| {
        assert_eq!(client.operate(LinkOperation::Evict).await.map(|step| step.objects), Ok(0))
    });
    scene.await_request(Operation::Get);
    scene.put("key", 2, BULK_BYTES);
    scene.cluster.run_for(seconds(3));
    assert_eq!(scene.get("key"), Ok(Some(2)));
}

#[test]
fn a_late_upload_does_not_overtake_a_delete() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.once(Operation::Put, Fate::LandsLate(LATE));
    scene.put("key", 1, 100);
    scene.await_request(Operation::Put);
    // The second attempt succeeds, which does not end the doubt about the first.
    scene.flush_and_compare();
    scene.delete("key");
    scene.flush_and_compare();
    scene.cluster.run_for(TIMEOUT);
    assert_eq!(scene.remote.value("b/key"), None);
}

#[test]
fn a_late_delete_does_not_remove_a_newer_upload() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("key", 100)]);
    scene.once(Operation::Delete, Fate::LandsLate(LATE));
    scene.delete("key");
    scene.await_request(Operation::Delete);
    scene.put("key", 2, 100);
    scene.flush_and_compare();
    scene.cluster.run_for(TIMEOUT);
    assert_eq!(scene.remote.value("b/key"), Some(2));
}

#[test]
fn a_node_that_was_paused_in_an_upload_does_not_finish_it() {
    let mut paused_leaders = 0;
    for seed in 1..=6 {
        let mut scene = Scene::of(seed, Shape::one_set(2, 2), |_| ());
        scene.link(settings(BUCKET, Mode::Backup));
        let leader = scene.leader();
        scene.once(Operation::Put, Fate::SlowBody(seconds(1)));
        scene.put("key", 1, 100);
        scene.await_request(Operation::Put);
        let sender = scene.remote.requests(|request| request.operation == Operation::Put)[0].node as usize;
        paused_leaders += usize::from(sender == leader);
        scene.cluster.pause(sender);
        let written = scene.on((sender + 1) % NODES, async |client| {
            client.put("key", 2, 100).await?;
            client.operate(LinkOperation::Flush).await
        });
        written.expect("the others go on");
        scene.cluster.resume(sender);
        scene.cluster.run_for(seconds(5));
        assert_eq!(scene.remote.value("b/key"), Some(2), "seed {seed}");
    }
    assert!((1..6).contains(&paused_leaders), "{paused_leaders} of the paused nodes led");
}

#[test]
fn an_outage_and_a_power_cut_lose_no_pending_write_or_delete() {
    let mut scene = Scene::equipped(|cluster| {
        cluster.set_healing(HealOptions {
            grace: seconds(20),
            collect_every: seconds(5),
            compare_every: seconds(5),
            ..rare_healing()
        });
    });
    scene.link(settings(BUCKET, Mode::Backup));
    (0..10).for_each(|number| scene.put(&format!("old-{number}"), number, 100));
    scene.flush_and_compare();
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    (0..10).for_each(|number| scene.delete(&format!("old-{number}")));
    scene.put("new", 10, BULK_BYTES);
    scene.cluster.run_for(seconds(60));
    (0..NODES).for_each(|node| scene.cluster.cut_power(node));
    scene.start_all();
    scene.cluster.run_for(seconds(60));
    let status = scene.status();
    assert_eq!(
        (status.state, status.pending_objects, status.pending_deletes),
        (LinkState::Unavailable, 1, 10)
    );
    assert!(status.lag_ms >= 120_000, "{status:?}");

    let keys = |scene: &mut Scene| scene.cluster.open_drives(0)[0].status().keys;
    let with_tombstones = keys(&mut scene);
    scene.remote.repair();
    scene.await_that("uploads without a flush", |scene| scene.remote.objects().keys().eq(["b/new"]));
    scene.await_that("the collection of clean tombstones", |scene| keys(scene) + 10 <= with_tombstones);
}

#[test]
fn a_rejected_key_is_named_and_holds_up_only_the_recovery_point() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.remote.set_rule(|request| match request.is(Operation::Put, "b/a-rejected") {
        true => Fate::Refused(Fault::Rejected),
        false => Fate::Answered,
    });
    scene.put("a-rejected", 1, 100);
    scene.await_status("the stuck key", |status| status.state == LinkState::Stuck);
    let before = scene.status();
    assert_eq!(
        Vec::from_iter(before.stuck_keys.iter().map(|(key, _)| key.as_str())),
        ["a-rejected"]
    );
    scene.put("other", 2, 100);
    scene.await_that("the other key", |scene| scene.remote.value("b/other") == Some(2));
    assert_eq!(scene.status().synced_through_ms, before.synced_through_ms);
    scene.remote.repair();
    scene.await_status("the retry", |status| status.synced_through_ms > before.synced_through_ms);
    assert_eq!(scene.remote.value("b/a-rejected"), Some(1));
}

#[test]
fn a_new_leader_finishes_a_large_upload_and_aborts_the_one_that_was_left() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    let leader = scene.leader();
    scene.remote.set_rule(|request| match request.operation {
        Operation::PutPart => Fate::SlowAnswer(seconds(3)),
        _ => Fate::Answered,
    });
    scene.put("large", 1, PART_BYTES + 1000);
    scene.await_request(Operation::PutPart);
    scene.cluster.run_for(seconds(1));
    scene.cluster.cut_power(leader);
    scene.remote.repair();
    scene.put("small", 2, 100);
    scene.flush_and_compare();
    assert_eq!((scene.remote.count(Operation::CreateUpload), scene.remote.open_uploads()), (2, 0));
}

#[test]
fn a_new_leader_waits_for_the_late_requests_of_its_predecessor() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    let leader = scene.leader();
    scene.once(Operation::Put, Fate::LandsLate(LATE));
    scene.put("key", 1, 100);
    scene.await_request(Operation::Put);
    // A restarted leader takes over at once, and remembers only what it has logged.
    scene.cluster.kill(leader);
    scene.put("key", 2, 100);
    scene.start_all();
    scene.flush_and_compare();
    scene.cluster.run_for(TIMEOUT);
    assert_eq!(scene.remote.value("b/key"), Some(2));
}

#[test]
fn the_remote_follows_the_current_version() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    let enable = scene.run(async |client| client.store.catalog.set_versioning(BUCKET, Versioning::Enabled).await);
    enable.expect("versioning");
    let mut versions = Vec::new();
    for value in 1..=3 {
        let written = scene.run(async move |client| client.put("key", value, BULK_BYTES).await);
        versions.push(written.expect("a version").version_id);
        scene.flush_and_compare();
    }
    let remove = |scene: &mut Scene, version: VersionId| {
        let removed = scene.run(async move |client| {
            let target = client.target("key").await?;
            client.store.delete_version(target.bucket, &target.key, version, false).await
        });
        removed.expect("a removal");
        scene.flush_and_compare();
        scene.remote.value("b/key")
    };
    assert_eq!(remove(&mut scene, versions[0]), Some(3));
    assert_eq!(remove(&mut scene, versions[2]), Some(2));
    let marker = scene.run(async |client| client.store.delete(client.target("key").await?).await);
    scene.flush_and_compare();
    assert_eq!(scene.remote.value("b/key"), None);
    assert_eq!(remove(&mut scene, marker.expect("a delete").expect("a marker")), Some(2));
    assert_eq!(remove(&mut scene, versions[1]), None);
}

#[test]
fn the_remote_and_readers_get_plaintext_while_drives_hold_ciphertext() {
    let mut scene = Scene::linked(Mode::WriteBack, &[("fetched", BULK_BYTES), ("fetched-in-parts", PART_BYTES + 1000)]);
    let set = scene.run(async |client| client.set("encryption", "AES256\n".to_owned()).await);
    set.expect("default encryption");
    scene.put("written", 3, BULK_BYTES);
    scene.flush_and_compare();
    assert_eq!(scene.operate(LinkOperation::Evict).objects, 1);
    for (value, key) in (1..).zip(["fetched", "fetched-in-parts", "written"]) {
        assert_eq!(scene.get(key), Ok(Some(value)));
    }
    scene.cluster.run_for(seconds(2));
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    for (value, key) in (1..).zip(["fetched", "fetched-in-parts", "written"]) {
        assert_eq!(scene.get(key), Ok(Some(value)));
        let info = scene.run(async move |client| client.head(key).await).expect("a head");
        assert_eq!(info.metadata.get(ENCRYPTION), Some("AES256"), "{key}");
    }
    for node in 0..NODES {
        let slot = SlotId {
            set: scene.cluster.layout().sets[0].id,
            slot: node as u8,
        };
        assert_eq!(
            scene.cluster.corrupt_occurrences(node, slot, &content(1, 0, 32)),
            0,
            "a drive has plaintext"
        );
    }
}
