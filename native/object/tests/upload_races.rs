//! Concurrent Complete, Abort and reads of one upload: one of the first two wins, and all responses agree.

use crate::support::body::collect;
use crate::support::upload::{KEY, metadata, part, start};
use crate::support::world::{Faults, World};
use crate::support::{run, run_seeded};
use bytes::Bytes;
use futures_util::future::join;
use openlake_drive::{Kind, Space};
use openlake_object::{BucketView, CompletePart, Condition, Listing, PartRange, PutTarget, Store, StoreError};
use std::time::Duration;

#[test]
fn abort_removes_parts_and_races_with_complete() {
    run(async move |runtime| {
        for round in 0..20u64 {
            let world = World::new(&runtime, round, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let one = part(&store, bucket, upload, 1, b"part").await.expect("part");
            let other = world.store(2);
            let parts = [one];
            let complete = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None);
            let abort = async {
                runtime.sleep(Duration::from_micros(round * 50)).await;
                other.abort_upload(bucket, &KEY, upload).await
            };
            let (completed, aborted) = join(complete, abort).await;
            assert!(completed.is_ok() != aborted.is_ok(), "round {round}: {completed:?} {aborted:?}");
            let found = store.get(bucket, &KEY, None, None).await;
            assert_eq!(found.is_ok(), completed.is_ok(), "round {round}");
            if aborted.is_ok() {
                assert_eq!(
                    store.list_parts(bucket, &KEY, upload, PartRange::ALL).await,
                    Err(StoreError::NoSuchUpload)
                );
            }
        }
    });
}

#[test]
fn a_complete_whose_parts_an_abort_removed_returns_no_such_upload() {
    run(async move |runtime| {
        let world = World::new(&runtime, 11, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
        // The Abort begins and ends between the Complete's look at the record and its look at the parts.
        world.delay_answers(0, Duration::from_millis(50));
        let abort = async {
            runtime.sleep(Duration::from_millis(1)).await;
            world.store(2).abort_upload(bucket, &KEY, upload).await
        };
        let complete = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None);
        let (completed, aborted) = join(complete, abort).await;
        assert_eq!((completed, aborted), (Err(StoreError::NoSuchUpload), Ok(())));
    });
}

#[test]
fn a_list_of_parts_is_complete_or_returns_no_such_upload() {
    run(async move |runtime| {
        let world = World::new(&runtime, 12, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        part(&store, bucket, upload, 1, b"part").await.expect("part");
        world.delay_answers(0, Duration::from_millis(50));
        let abort = async {
            runtime.sleep(Duration::from_millis(1)).await;
            world.store(2).abort_upload(bucket, &KEY, upload).await
        };
        let (listed, aborted) = join(store.list_parts(bucket, &KEY, upload, PartRange::ALL), abort).await;
        let listed = listed.map(|list| list.parts.len());
        assert!(matches!(listed, Ok(1) | Err(StoreError::NoSuchUpload)), "{listed:?}");
        assert_eq!(aborted, Ok(()));
    });
}

/// Runs `request` while another node replaces the upload's only part, between two pages of the request's scan.
///
/// The first copy has no commit mark, so the first page leaves it in doubt, and the second page starts at its name. By then it is
/// removed. If the new copy's random name sorts before it, neither page has a copy.
fn beside_a_replacement(request: impl AsyncFn(&Store, BucketView, [u8; 16], CompletePart) + Copy + 'static) {
    let sorts_before = |seed: u64| {
        run_seeded(seed, move |runtime| async move {
            let world = World::new(&runtime, seed, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            runtime.sleep(Duration::from_secs(1)).await;
            world.faults.set(Faults {
                lose_mark: 1000,
                ..Faults::default()
            });
            let first = part(&store, bucket, upload, 1, b"part").await.expect("part");
            runtime.sleep(Duration::from_millis(1)).await;
            world.faults.set(Faults::default());
            let names = || world.drive(0, |drive| drive.live_names(Space::Part));
            let old = names();
            // The request reads the record at 0 ms, its first page at 50 ms, and its second page at 100 ms.
            world.delay_answers(0, Duration::from_millis(50));
            let replace = async {
                runtime.sleep(Duration::from_millis(85)).await;
                part(&world.store(2), bucket, upload, 1, b"part").await.expect("part");
                runtime.sleep(Duration::from_millis(10)).await;
                world.delay_answers(0, Duration::ZERO);
                names()
            };
            let ((), new) = join(request(&store, bucket, upload, first), replace).await;
            assert!(new.len() == 1 && new != old, "seed {seed}: the first copy was not removed in time");
            new < old
        })
    };
    assert!((0..16).filter(|seed| sorts_before(*seed)).count() > 0, "no seed hides the new copy");
}

#[test]
fn a_list_of_parts_shows_a_part_that_is_being_replaced() {
    beside_a_replacement(async |store: &Store, bucket, upload, sent: CompletePart| {
        let listed = store.list_parts(bucket, &KEY, upload, PartRange::ALL).await.expect("list").parts;
        assert_eq!(listed.iter().map(|part| part.etag).collect::<Vec<_>>(), [sent.etag]);
    });
}

#[test]
fn a_complete_finds_a_part_that_is_being_replaced() {
    beside_a_replacement(async |store: &Store, bucket, upload, sent: CompletePart| {
        let parts = [sent];
        let completed = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
        assert_eq!(completed.map(|info| info.size), Ok(4));
    });
}

#[test]
fn a_complete_of_unknown_outcome_is_aborted_unless_it_took_effect() {
    for takes_effect in [false, true] {
        run(async move |runtime| {
            let world = World::new(&runtime, 10, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let one = part(&store, bucket, upload, 1, b"part").await.expect("part");
            // The manifest reaches two drives, or three, which is enough.
            world.refuse_objects(if takes_effect { &[3] } else { &[2, 3] });
            let parts = [one];
            let complete = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
            assert_eq!(complete.is_ok(), takes_effect, "{complete:?}");
            world.refuse_objects(&[]);
            let aborted = store.abort_upload(bucket, &KEY, upload).await;
            let found = match store.get(bucket, &KEY, None, None).await {
                Ok((_, _, _, body)) => collect(body).await.ok(),
                Err(StoreError::NoSuchKey) => None,
                Err(error) => panic!("{error:?}"),
            };
            // Two of four drives may hold a version that is complete, so whoever asks completes it.
            match &found {
                Some(bytes) => {
                    assert_eq!(bytes, b"part");
                    assert_eq!(aborted, Err(StoreError::NoSuchUpload));
                }
                None => assert_eq!(aborted, Ok(())),
            }
            assert!(!takes_effect || found.is_some());
            let again = store.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await;
            assert_eq!(again.is_ok(), found.is_some(), "{again:?}");
            assert_eq!(
                store.list_parts(bucket, &KEY, upload, PartRange::ALL).await,
                Err(StoreError::NoSuchUpload)
            );
            let listed = store.list_uploads(bucket, Listing::new(b"", b"", b"", 9)).await.expect("list");
            assert_eq!(listed.rows, []);
        });
    }
}

#[test]
fn keys_that_cannot_be_resolved_do_not_stop_the_sweep() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let one = part(&store, bucket, upload, 1, b"part").await.expect("part");
        world.leave_in_doubt(|key, record| key.name.starts_with(b"a") || key.space == Space::Part && record.kind == Kind::Data);
        let first = Bytes::from("a");
        store.create_upload(bucket, &first, metadata()).await.expect_err("no quorum");
        store
            .complete_upload(bucket, &KEY, upload, &[one], Condition::None)
            .await
            .expect("complete");
        let (key, condition) = (KEY.clone(), Condition::None);
        store.delete(PutTarget { bucket, key, condition }).await.expect("delete");
        let aborted = store.create_upload(bucket, &KEY, metadata()).await.expect("upload");
        part(&store, bucket, aborted, 1, b"part").await.expect_err("no quorum");
        store.abort_upload(bucket, &KEY, aborted).await.expect("abort");
        runtime.sleep(Duration::from_secs(120)).await;
        let swept = store.reconciler.sweep_uploads(bucket, Duration::from_secs(60)).await;
        assert!(swept.is_err(), "the first key is reported: {swept:?}");
        let left = |space| world.drive(0, |drive| drive.live_names(space).len());
        assert_eq!((left(Space::Upload), left(Space::Part)), (1, 0));
    });
}
