//! No response ends well with bytes that differ from a known checksum, and damage that lasts is a fault of its key.

use super::scene::{BUCKET, PART_BYTES, Scene, refusal, seconds};
use openlake_object::{LinkOperation, LinkState, Mode, Purpose, Range, StoreError};
use openlake_remote::Fault;
use openlake_simulation::linked::client::settings;
use openlake_simulation::remote::{Fate, Operation};

const SMALL_BYTES: u64 = 600_000;
const LARGE_BYTES: u64 = PART_BYTES + SMALL_BYTES;

/// A stub of `key`: of an evicted upload, or of an object that was uploaded there in parts of 5 MiB.
fn with_stub(size: u64, is_upload: bool, has_room: bool) -> Scene {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    if is_upload {
        scene.put("key", 1, size);
        scene.operate(LinkOperation::Flush);
        assert_eq!(scene.operate(LinkOperation::Evict).objects, 1);
    } else {
        scene.remote.write("b/key", 1, size);
        scene.remote.edit_object("b/key", |object| object.cut(&[5 << 20]));
        scene.operate(LinkOperation::Sync);
    }
    if !has_room {
        let quota = scene.run(async |client| client.set("quota", "bytes 1\n".to_owned()).await);
        quota.expect("a quota");
    }
    scene
}

/// Reads a range that has whole blocks and parts of two more. It panics if it ends well with other bytes than `expected`.
fn read_near_end(scene: &mut Scene, purpose: Purpose, expected: &[u8]) -> Result<(), StoreError> {
    let (first, end) = (
        expected.len().saturating_sub(SMALL_BYTES as usize + 1000).max(7),
        expected.len() - 7,
    );
    let received = scene.run(async move |client| {
        let (bucket, key, range) = (client.bucket().await?, "key".into(), Range::FromTo(first as u64, end as u64 - 1));
        let ((.., mut body), mut received) = (client.store.get_for(purpose, bucket, &key, None, Some(range)).await?, Vec::new());
        while let Some(bytes) = body.next().await.transpose()? {
            received.extend_from_slice(&bytes);
        }
        Ok::<_, StoreError>(received)
    });
    scene.cluster.run_for(seconds(5));
    received.map(|received| assert!(received == expected[first..end], "wrong bytes"))
}

#[test]
fn a_range_is_never_copied_wrong_whichever_download_the_damage_begins_with() {
    for (size, is_upload, has_room) in [
        (SMALL_BYTES, false, false),
        (LARGE_BYTES, false, true),
        (LARGE_BYTES, false, false),
        (LARGE_BYTES, true, false),
    ] {
        for is_after_check in [false, true] {
            let mut scene = with_stub(size, is_upload, false);
            let good = scene.remote.objects()["b/key"].bytes.clone();
            if is_after_check {
                assert_eq!(read_near_end(&mut scene, Purpose::Copy, &good), Ok(()));
            }
            if has_room {
                let quota = scene.run(async |client| client.set("quota", format!("bytes {}\n", 1 << 30)).await);
                quota.expect("a quota");
            }
            scene.remote.edit_object("b/key", |object| object.damage(size as usize - 300_000));
            assert!(read_near_end(&mut scene, Purpose::Copy, &good).is_err());
            let again = read_near_end(&mut scene, Purpose::Copy, &good);
            assert_eq!(
                refusal(again).0,
                "InvalidObjectState",
                "{size} {is_upload} {has_room} {is_after_check}"
            );
            assert_eq!(scene.status().state, LinkState::Degraded);
        }
    }
}

#[test]
fn a_range_of_a_small_object_or_an_upload_is_checked_without_room() {
    for (size, is_upload) in [(SMALL_BYTES, false), (LARGE_BYTES, true)] {
        let mut scene = with_stub(size, is_upload, false);
        let good = scene.remote.objects()["b/key"].bytes.clone();
        assert_eq!(read_near_end(&mut scene, Purpose::Reply, &good), Ok(()));
        scene.remote.set_rule(|request| match request.operation {
            Operation::Get => Fate::Flipped,
            _ => Fate::Answered,
        });
        assert!(read_near_end(&mut scene, Purpose::Reply, &good).is_err());
    }
}

#[test]
fn a_check_that_cannot_be_made_does_not_count_as_passed() {
    for fault in [Fault::Rejected, Fault::Denied, Fault::NotFound, Fault::Unavailable] {
        let mut scene = with_stub(LARGE_BYTES, false, true);
        let good = scene.remote.objects()["b/key"].bytes.clone();
        scene.run(async |client| client.head("key").await).expect("its headers");
        scene
            .remote
            .edit_object("b/key", |object| object.damage(LARGE_BYTES as usize - 300_000));
        scene.remote.set_rule(move |request| match request.operation {
            Operation::Head => Fate::Refused(fault),
            _ => Fate::Answered,
        });
        assert!(read_near_end(&mut scene, Purpose::Copy, &good).is_err(), "{fault:?}");
        let whole = scene.run(async |client| client.store.get(client.bucket().await?, &"key".into(), None, None).await.map(drop));
        assert!(whole.is_err() && scene.attempt(LinkOperation::Warm).is_err(), "{fault:?}");
        scene.remote.edit_object("b/key", |object| object.bytes = good.clone());
        scene.remote.repair();
        scene.operate(LinkOperation::Warm);
        assert!(scene.has_local("key", 1));
    }
}

#[test]
fn a_comparison_that_has_lost_its_object_begins_the_next_one_at_its_first_byte() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.fill(0..1, 8 * PART_BYTES + 1);
    scene.fill(1..2, 100);
    scene.remote.edit_object("b/key-1", |object| object.damage(0));
    // So that the step ends within the first object.
    scene.once(Operation::Get, Fate::SlowAnswer(seconds(3)));
    let verify = LinkOperation::Verify {
        repairs: false,
        reads_data: true,
    };
    let begun = scene
        .run(async move |client| client.links.step(BUCKET, verify, "", None).await)
        .expect("a step");
    assert_eq!((begun.objects, begun.bytes), (0, 8 * PART_BYTES));
    scene.delete("key-0");
    let next = scene.run(async move |client| client.links.step(BUCKET, verify, "", begun.token.as_deref()).await);
    let differences = next.expect("a step").differences;
    assert!(differences.iter().any(|difference| difference.key == "key-1"), "{differences:?}");
}

#[test]
fn an_object_with_the_etag_of_a_web_server_counts_only_if_it_is_listed() {
    let mut scene = Scene::linked(Mode::ReadOnly, &[]);
    for key in ["b/page", "b/real"] {
        scene.remote.write(key, 1, 100);
        scene.remote.edit_object(key, |object| object.etag = "5f3e-64".to_owned());
    }
    scene.remote.set_order(|key| (key != "b/page").then(|| key.to_owned()));
    assert!(scene.get("page").is_err());
    assert_eq!((scene.get("real"), scene.keys()), (Ok(Some(1)), vec!["real".to_owned()]));
}

#[test]
fn a_part_that_was_fetched_wrong_is_dropped_when_a_copy_finds_that() {
    let mut scene = with_stub(2 * PART_BYTES + 1, false, true);
    let good = scene.remote.objects()["b/key"].bytes.clone();
    scene
        .remote
        .edit_object("b/key", |object| object.damage(2 * PART_BYTES as usize - 300_000));
    let first_of_part = Range::FromTo(PART_BYTES, PART_BYTES + 7);
    assert_eq!(
        scene.run(async move |client| client.get("key", Some(first_of_part)).await),
        Ok(Some(1))
    );
    scene.remote.edit_object("b/key", |object| object.bytes = good.clone());
    assert!(read_near_end(&mut scene, Purpose::Copy, &good).is_err());
    assert_eq!(read_near_end(&mut scene, Purpose::Copy, &good), Ok(()));
}

#[test]
fn a_read_of_a_whole_imported_object_never_ends_well_with_wrong_bytes() {
    let mut scene = Scene::unlinked();
    scene.remote.write("b/key", 1, PART_BYTES + 1000);
    scene.remote.edit_object("b/key", |object| object.cut(&[5 << 20]));
    scene.link(settings(BUCKET, Mode::ReadOnly));
    scene.once(Operation::Get, Fate::Flipped);
    let received = scene.run(async |client| {
        let read = async || {
            let (.., mut body) = client.store.get(client.bucket().await?, &"key".into(), None, None).await?;
            while body.next().await.transpose()?.is_some() {}
            Ok(())
        };
        futures_util::future::join_all([read(), read()]).await
    });
    for read in received {
        assert!(matches!(read, Err(StoreError::Unavailable(text)) if text.contains("damaged")));
    }
    scene.cluster.run_for(seconds(5));
    assert_eq!(scene.get("key"), Ok(Some(1)));
}

#[test]
fn an_object_with_unequal_parts_is_readable() {
    let mut scene = Scene::unlinked();
    for (key, unit) in [("b/small", 1), ("b/large", 17_000)] {
        scene.remote.write(key, 1, 1000 * unit as u64);
        scene.remote.edit_object(key, |object| object.cut(&[400 * unit, 300 * unit]));
    }
    // Its first and last part are those of equal ones.
    scene.remote.write("b/middle", 1, 1400);
    scene.remote.edit_object("b/middle", |object| object.cut(&[400, 300, 500]));
    scene.link(settings(BUCKET, Mode::ReadOnly));
    for key in ["small", "large", "middle"] {
        assert_eq!(scene.get(key), Ok(Some(1)), "{key}");
    }
}

#[test]
fn an_upload_that_the_remote_alters_stays_pending_and_its_bytes_stay_here() {
    for (size, mut altered) in [(SMALL_BYTES, 1..), (LARGE_BYTES, 1..), (LARGE_BYTES, 0..)] {
        let (mut scene, is_every_part) = (Scene::linked(Mode::WriteBack, &[]), altered.start == 1);
        scene.remote.set_rule(move |request| match request.operation {
            Operation::Put | Operation::PutPart if is_every_part || altered.next().is_some_and(|count| count % 2 == 1) => Fate::Flipped,
            _ => Fate::Answered,
        });
        scene.put("key", 1, size);
        scene.await_status("a stuck key", |status| status.state == LinkState::Stuck);
        assert!(scene.status().stuck_keys[0].1.contains("other bytes"));
        assert_eq!(scene.remote.objects().contains_key("b/key"), is_every_part);
        scene.operate(LinkOperation::Sync);
        assert!(scene.has_local("key", 1));
        scene.remote.repair();
        scene.flush_and_compare();
    }
}

#[test]
fn a_remote_whose_etags_are_no_md5s_takes_uploads_unless_it_cuts_them() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.remote.set_rule(|_| Fate::Encrypted);
    scene.put("large", 1, LARGE_BYTES);
    scene.put("small", 2, 100);
    scene.flush_and_compare();
    scene.remote.set_rule(|request| match request.operation {
        Operation::Put => Fate::Cut,
        _ => Fate::Answered,
    });
    scene.put("small", 3, 100);
    scene.await_status("a stuck key", |status| status.state == LinkState::Stuck);
}

#[test]
fn an_import_keeps_an_upload_that_has_another_size_under_the_same_etag() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..4, 100);
    scene.flush_and_compare();
    scene.remote.edit_object("b/key-2", |object| object.bytes.truncate(50));
    scene.operate(LinkOperation::Sync);
    assert!(scene.has_local("key-2", 2));
    scene.cluster.run_for(seconds(400));
    assert_eq!(scene.status().state, LinkState::Diverged);
    assert_eq!(scene.verify(true, false).len(), 1);
    scene.flush_and_compare();
}

#[test]
fn a_verification_with_downloads_finds_headers_that_an_upload_has_lost() {
    let mut scene = Scene::linked(Mode::Backup, &[]);
    scene.put("key", 1, 100);
    scene.flush_and_compare();
    scene.remote.edit_object("b/key", |object| object.headers.clear());
    assert_eq!(scene.verify(false, true).len(), 1);
    assert_eq!(scene.verify(true, false).len(), 1);
    scene.flush_and_compare();
}

#[test]
fn an_import_does_not_hide_a_damaged_copy() {
    let mut scene = Scene::linked(Mode::WriteBack, &[]);
    scene.fill(0..4, 100);
    scene.flush_and_compare();
    scene.remote.edit_object("b/key-2", |object| object.damage(50));
    assert_eq!(scene.verify(false, true).len(), 1);
    scene.operate(LinkOperation::Sync);
    for _ in 0..2 {
        let status = scene.status();
        assert_eq!((status.state, status.difference_count), (LinkState::Diverged, 1));
        scene.cluster.run_for(seconds(400));
    }
}
