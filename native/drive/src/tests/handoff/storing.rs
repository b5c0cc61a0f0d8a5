//! How a drive stores, keeps and forgets its handoff state.

use super::*;
use crate::device::options::Adoption;
use crate::offline::rebuild_index;
use crate::protocol::handoff::handoff_key;
use crate::tests::capacity::put_bulk;
use futures_util::FutureExt;

#[test]
fn a_seal_is_reported_only_after_the_writes_admitted_before_it() {
    life(&world(), async |runtime, drive| {
        send(&drive, &growing(1, at("b"), None)).await;
        let (name, seal) = (leaving("b"), growing(2, at("b"), Some("c")));
        let record = record(ballot(runtime.wall_ms(), 1), 1, b"bytes");
        let mut accept = drive.handle(Request::Accept { key: key(&name), record });
        assert!((&mut accept).now_or_never().is_none());
        // The accept is not polled, and so stays in flight. The timeout also cancels the request.
        assert!(runtime.timeout(Duration::from_secs(5), drive.handle(handoff(&seal))).await.is_err());
        let mover = Route { seal: 2, ..ROUTE };
        assert_eq!(status(&drive).await.sequence, 1);
        assert_eq!(drive.handle(read(&name)).await, Answer::Sealed);
        assert!(matches!(drive.handle_routed(mover, read(&name)).await, Answer::Redirect(_)));
        assert_eq!(accept.await, Answer::Ack);
        send(&drive, &seal).await;
        assert_eq!(names_in(&drive.handle_routed(mover, scan("", "", 9)).await), [name]);
    });
}

#[test]
fn the_newest_state_survives_a_power_cut_and_an_index_rebuild() {
    let (world, seal) = (world(), || growing(5, at("b"), Some("c")));
    life(&world, async move |_, drive| {
        assert_eq!(status(&drive).await.sequence, 0);
        send(&drive, &seal()).await;
        let late = drive.handle(handoff(&growing(4, at("b"), None))).await;
        assert!(matches!(late, Answer::Handoff(status) if (status.sequence, status.epoch) == (5, 2)));
        let malformed = HandoffState {
            positions: Vec::new(),
            sequence: 6,
            ..seal()
        };
        assert!(matches!(drive.handle(handoff(&malformed)).await, Answer::Failed(_)));
    });
    life(&world, async move |runtime, drive| {
        assert_eq!(drive.handle(read(&leaving("b"))).await, Answer::Sealed);
        drive.close().await;
        drop(drive);
        rebuild_index(&runtime, Path::new(DATA)).await.expect("a rebuild");
        assert_eq!(open(&runtime, Path::new(DATA)).await.handoff().as_deref(), Some(&seal()));
    });
}

#[test]
fn a_replacement_drive_serves_keys_only_after_its_healer_has_read_the_record() {
    let (folder, runtime) = (Folder::new("replacement"), runtime());
    runtime.run(async {
        let mut options = options(folder.path());
        options.adoption = Adoption::Replace;
        let drive = open_with(&runtime, options.clone()).await.expect("a blank drive");
        drive.forget_handoff().await.expect("a record");
        assert_eq!(drive.learn_handoff(None).await, Err(Answer::Blank));
        drive.adopt(ballot(runtime.wall_ms(), 0), 2).await.expect("an adoption");
        drive.close().await;
        drop(drive);
        let drive = open_with(&runtime, options).await.expect("the drive");
        for request in [handoff(&growing(1, at("b"), None)), read(&staying("a")), scan("", "", 9)] {
            assert!(matches!(drive.handle(request).await, Answer::Failed(_)));
        }
        let record = Request::Read {
            key: handoff_key(3),
            want: Want::Heads,
        };
        assert!(matches!(drive.handle(record).await, Answer::State { .. }));
        drive.learn_handoff(Some(growing(2, at("b"), Some("c")))).await.expect("a record");
        assert_eq!(drive.handle(read(&leaving("b"))).await, Answer::Sealed);
        assert!(matches!(drive.handle(read(&staying("a"))).await, Answer::State { .. }));
    });
}

#[test]
fn the_superblock_names_the_feature_from_the_first_state_on() {
    let (folder, runtime) = (Folder::new("handoff-feature"), runtime());
    let required = || ["superblock.0", "superblock.1"].map(|name| std::fs::read(folder.path().join(name)).expect("a superblock")[92]);
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        drive.forget_handoff().await.expect("a record");
        drive.learn_handoff(None).await.expect("a record");
        drive.close().await;
        drop(drive);
        let drive = open(&runtime, folder.path()).await;
        assert_eq!((required(), drive.is_handoff_unknown()), ([0, 0], false));
        let sharing = drive.parts().volume.enable(crate::format::Feature::SharedShards);
        let (shared, ()) = futures_util::future::join(sharing, send(&drive, &grown(1))).await;
        assert_eq!((shared, required()), (Ok(()), [3, 3]));
    });
}

#[test]
fn a_state_that_may_have_been_lost_is_unknown() {
    let (folder, runtime) = (Folder::new("handoff-damage"), runtime());
    runtime.run(async {
        let drive = open(&runtime, folder.path()).await;
        send(&drive, &growing(1, at("b"), None)).await;
        send(&drive, &growing(2, at("b"), Some("end of the seal"))).await;
        for name in names("z", 3).take(10) {
            store(&drive, &name).await;
        }
        drop(drive);
        let at = folder.find("data.0000", b"end of the seal")[0];
        folder.flip("data.0000", at..at + 1);
        assert!(open(&runtime, folder.path()).await.is_handoff_unknown());
    });
    // The power fails between the feature and the first state.
    let world = world();
    life(&world, async |_, drive| {
        drive
            .parts()
            .volume
            .enable(crate::format::Feature::Handoff)
            .await
            .expect("a superblock");
    });
    life(&world, async |_, drive| assert!(drive.is_handoff_unknown()));
}

#[test]
fn a_full_drive_stores_states_and_purges() {
    life(&world(), async |runtime, drive| {
        let (now, shard) = (runtime.wall_ms(), pattern(1, 200_000));
        for (id, name) in (1..).zip(names("a", 4)) {
            let answer = put_bulk(&drive, &name, ballot(now, id), id, &shard).await;
            if answer != Answer::Ack {
                assert_eq!(answer, Answer::Full);
                break;
            }
        }
        let full = status(&drive).await;
        for sequence in 1..200 {
            send(&drive, &growing(sequence, at(&"0".repeat(1000)), None)).await;
        }
        send(&drive, &grown(200)).await;
        purge::purge_when_due(&drive).await;
        wait_until(&drive, "free space", || drive.status().used_bytes < full.used_bytes / 2).await;
    });
}
