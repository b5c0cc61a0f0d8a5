//! A pending object that the drives have lost is reported, and holds up no other upload.

use super::scene::{BUCKET, BULK_BYTES, NODES, PART_BYTES, Scene, seconds};
use openlake_drive::{Answer, Ballot, Key, Request, Space};
use openlake_object::{LinkOperation, LinkState, Mode, StoreError};
use openlake_peer::SlotId;
use openlake_remote::Fault;
use openlake_simulation::interceptor::Action;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::Fate;
use std::cell::RefCell;
use std::rc::Rc;

/// It is listed before the other keys.
const KEY: &str = "a-lost";

/// `lose` makes an object unrecoverable that was written during an outage of the remote, which has its previous version.
/// It gets the key of the record that has the data, in `space`.
fn assert_stuck_alone(size: u64, space: Space, lose: impl FnOnce(&mut Scene, Key)) {
    let mut scene = Scene::equipped(|cluster| drop(cluster.intercept()));
    scene.remote.write(&format!("{BUCKET}/{KEY}"), 1, 100);
    scene.link(settings(BUCKET, Mode::WriteBack));
    scene.await_status("the first import", |status| status.is_imported);
    scene.remote.set_rule(|_| Fate::Refused(Fault::Unavailable));
    let bucket = scene.run(async |client| client.bucket().await).expect("the bucket").id;
    let written = Rc::new(RefCell::new(None));
    let record = written.clone();
    scene.cluster.intercept().add(Action::Pass, move |call| match call.request {
        Request::Accept { key, .. } if (key.bucket, key.space) == (bucket, space) => record.replace(Some(key.clone())).is_some(),
        _ => false,
    });
    match space {
        Space::Part => drop(
            scene
                .run(async move |client| client.put_in_parts(KEY, 2, size).await)
                .expect("a write"),
        ),
        _ => scene.put(KEY, 2, size),
    }
    // Healing leaves a recent version to its writer.
    scene.cluster.run_for(seconds(10));
    lose(&mut scene, written.take().expect("a record"));
    scene.remote.repair();
    scene.await_status("the stuck key", |status| status.state == LinkState::Stuck && status.stuck_count > 0);
    let before = scene.status();
    assert_eq!(Vec::from_iter(before.stuck_keys.iter().map(|(key, _)| key.as_str())), [KEY]);

    for value in 3..6 {
        scene.put("other", value, BULK_BYTES);
        scene.cluster.run_for(seconds(5));
        assert_eq!(scene.remote.value("b/other"), Some(value));
    }
    let flushed = scene.run(async |client| client.operate(LinkOperation::Flush).await);
    assert!(
        matches!(&flushed, Err(StoreError::Invalid(why)) if why.contains("does not end")),
        "{flushed:?}"
    );
    let after = scene.status();
    assert_eq!(
        (after.state, after.pending_objects, after.synced_through_ms),
        (LinkState::Stuck, 1, before.synced_through_ms)
    );
    let read = scene.get(KEY);
    assert!(read.is_err(), "neither the previous version nor a 404: {read:?}");
    assert_eq!(scene.remote.value("b/a-lost"), Some(1));

    scene.delete(KEY);
    scene.flush_and_compare();
    assert_eq!(scene.status().state, LinkState::Synced);
}

/// A write quorum of drives no longer knows the key, so healing marks its record.
fn forget(scene: &mut Scene, key: Key) {
    for node in 1..NODES {
        let key = key.clone();
        let noted = scene.on(node, async |client| {
            let (clock, node, boot) = (client.serving.runtime.wall_ms() << 16, 9, 1);
            let drive = &client.serving.drives[0];
            drive.note_lost();
            drive.note_unrecoverable(vec![(key, Ballot { clock, node, boot })], 1).await
        });
        assert_eq!(noted, Ok(true));
    }
}

#[test]
fn a_pending_object_that_is_marked_as_lost_is_stuck_alone() {
    for size in [BULK_BYTES, PART_BYTES + 1000] {
        assert_stuck_alone(size, Space::Object, forget);
    }
}

#[test]
fn a_pending_object_with_a_lost_part_is_stuck_alone() {
    assert_stuck_alone(BULK_BYTES, Space::Part, forget);
}

/// Corrupts the first block of every shard.
fn corrupt(scene: &mut Scene, key: Key) {
    for node in 0..NODES {
        let request = Request::Blocks {
            key: key.clone(),
            write_id: scene.records(node, KEY).last().expect("a record").write_id,
            first: 0,
            count: 1,
        };
        let Answer::Blocks(shard) = scene.on(node, async |client| client.serving.drives[0].handle_own(request).await) else {
            panic!("no blocks")
        };
        let (slot, block) = (SlotId { set: 0, slot: node as u8 }, shard.blocks[0].as_ref().expect("a block"));
        assert_eq!(scene.cluster.corrupt_occurrences(node, slot, &block.bytes[..32]), 1);
    }
    // Drives may have cached it.
    (0..NODES).for_each(|node| scene.cluster.restart(node));
    scene.start_all();
}

#[test]
fn a_pending_object_with_damaged_blocks_is_stuck_alone() {
    assert_stuck_alone(BULK_BYTES, Space::Object, corrupt);
}

#[test]
fn a_large_pending_object_with_damaged_blocks_is_stuck_alone() {
    assert_stuck_alone(PART_BYTES + 1000, Space::Object, corrupt);
}

#[test]
fn only_a_lasting_read_failure_makes_a_link_stuck_and_its_end_is_noticed() {
    let mut scene = Scene::equipped(|cluster| drop(cluster.intercept()));
    scene.link(settings(BUCKET, Mode::Backup));
    let reads = scene.cluster.intercept().add(
        Action::Lose,
        |call| matches!(call.request, Request::Read { key, .. } | Request::Blocks { key, .. } if key.name == KEY),
    );
    scene.put(KEY, 1, BULK_BYTES);
    scene.cluster.run_for(seconds(45));
    let status = scene.status();
    assert_eq!((status.state, status.pending_objects), (LinkState::Syncing, 1), "{status:?}");
    scene.await_status("the stuck key", |status| status.state == LinkState::Stuck);
    scene.cluster.run_for(seconds(120));
    reads.end();
    scene.cluster.run_for(seconds(15));
    assert_eq!((scene.status().state, scene.remote.value("b/a-lost")), (LinkState::Synced, Some(1)));
}
