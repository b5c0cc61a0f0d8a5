//! Writes that cannot succeed and are known to leave nothing behind: their clients hear that nothing was changed.

use crate::support::body::{TestBody, collect};
use crate::support::world::World;
use crate::support::{run, upload};
use bytes::Bytes;
use openlake_drive::{Ballot, Key, Space};
use openlake_object::{BucketView, Condition, PutTarget, Store, StoreError};
use std::rc::Rc;
use std::time::Duration;

const KEY: Bytes = Bytes::from_static(b"key");
const NOTHING: [Option<(Ballot, bool)>; 4] = [None; 4];

fn target(bucket: BucketView) -> PutTarget {
    PutTarget {
        bucket,
        key: KEY,
        condition: Condition::None,
    }
}

async fn put(store: &Store, bucket: BucketView, bytes: &[u8]) -> Result<(), StoreError> {
    let etag = openlake_checksum::md5::digest(bytes);
    store.put(target(bucket), &mut TestBody::new(bytes, 70_000, etag)).await.map(drop)
}

async fn get(store: &Store, bucket: BucketView) -> Result<Vec<u8>, StoreError> {
    let (_, _, _, body) = store.get(bucket, &KEY, None, None).await?;
    collect(body).await
}

/// A cluster of 2+2 with a bucket that another node made, and the key as drives know it.
async fn cluster(runtime: &openlake_io::Runtime) -> (Rc<World>, BucketView, Key) {
    let world = World::new(runtime, 1, 1, 2, 2);
    let bucket = world.store(3).catalog.create_bucket("photos").await.expect("create");
    let key = Key {
        bucket: bucket.id,
        space: Space::Object,
        name: KEY,
    };
    (world, bucket, key)
}

#[test]
fn a_write_that_the_links_know_to_be_hopeless_leaves_nothing_behind() {
    for size in [0usize, 5, 500_000] {
        run(async move |runtime| {
            let (world, bucket, key) = cluster(&runtime).await;
            world.links_report_down.set(true);
            let store = world.store(0);
            world.set_down(1, true);
            world.set_down(2, true);
            // The very first requests of a coordinator that never asked the slots before.
            let refused = put(&store, bucket, &vec![7; size]).await;
            assert!(matches!(refused, Err(StoreError::Unavailable(_))), "{size}: {refused:?}");
            let refused = store.delete(target(bucket)).await;
            assert!(matches!(refused, Err(StoreError::Unavailable(_))), "{size}: {refused:?}");
            assert_eq!(world.newest(&key), NOTHING, "{size}");
            world.set_down(1, false);
            world.set_down(2, false);
            put(&store, bucket, b"x").await.expect("all back");
        });
    }
}

#[test]
fn full_drives_refuse_without_effect_and_still_serve_reads_and_deletes() {
    run(async move |runtime| {
        let (world, bucket, key) = cluster(&runtime).await;
        let store = world.store(0);
        (0..4).for_each(|slot| world.drive(slot, |drive| drive.full = true));
        let refused = put(&store, bucket, b"more").await;
        assert!(matches!(refused, Err(StoreError::Full)), "{refused:?}");
        assert_eq!(world.newest(&key), NOTHING);
        (0..4).for_each(|slot| world.drive(slot, |drive| drive.full = false));
        runtime.sleep(Duration::from_secs(2)).await;
        put(&store, bucket, b"held").await.expect("room again");
        (0..4).for_each(|slot| world.drive(slot, |drive| drive.full = true));
        assert!(matches!(put(&store, bucket, b"more").await, Err(StoreError::Full)));
        assert_eq!(get(&store, bucket).await.expect("read"), b"held");
        store.delete(target(bucket)).await.expect("delete");
        assert!(matches!(get(&store, bucket).await, Err(StoreError::NoSuchKey)));
    });
}

#[test]
fn an_upload_that_just_fits_can_be_completed_and_aborted_on_full_drives() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, bucket, upload) = upload::start(&world).await;
        let one = upload::part(&store, bucket, upload, 1, b"part").await.expect("part");
        let other = store.create_upload(bucket, &upload::KEY, upload::metadata()).await.expect("upload");
        upload::part(&store, bucket, other, 1, b"other").await.expect("part");
        (0..4).for_each(|slot| world.drive(slot, |drive| drive.full = true));
        // The coordinator remembers for a while that drives are full.
        let refused = upload::part(&store, bucket, upload, 2, b"more").await;
        assert_eq!(refused, Err(StoreError::Full));
        let completed = store.complete_upload(bucket, &upload::KEY, upload, &[one], Condition::None).await;
        assert!(completed.is_ok(), "{completed:?}");
        assert_eq!(store.abort_upload(bucket, &upload::KEY, other).await, Ok(()));
        let (_, _, _, body) = store.get(bucket, &upload::KEY, None, None).await.expect("get");
        assert_eq!(collect(body).await.as_deref(), Ok(&b"part"[..]));
    });
}

#[test]
fn half_of_a_set_being_full_is_found_out_once() {
    run(async move |runtime| {
        let (world, bucket, key) = cluster(&runtime).await;
        let store = world.store(0);
        (0..2).for_each(|slot| world.drive(slot, |drive| drive.full = true));
        // The others took it: nobody can say that it will never be complete.
        let first = put(&store, bucket, b"first").await;
        assert!(matches!(first, Err(StoreError::Unknown(_))), "{first:?}");
        let held = world.newest(&key);
        for _ in 0..5 {
            let refused = put(&store, bucket, b"next").await;
            assert!(matches!(refused, Err(StoreError::Full)), "{refused:?}");
        }
        assert_eq!(world.newest(&key), held, "refused writes left records behind");
    });
}

#[test]
fn a_write_that_one_drive_took_and_full_ones_did_not_is_refused_as_they_are_full() {
    run(async move |runtime| {
        let (world, bucket, _) = cluster(&runtime).await;
        let store = world.store(0);
        put(&store, bucket, b"first").await.expect("put");
        (1..4).for_each(|slot| world.drive(slot, |drive| drive.full = true));
        // It takes a version published above it to be sure that nobody ever reads it: there is room for that.
        let refused = put(&store, bucket, b"more").await;
        assert!(matches!(refused, Err(StoreError::Full)), "{refused:?}");
        assert_eq!(get(&store, bucket).await.as_deref(), Ok(&b"first"[..]));
    });
}

#[test]
fn a_write_whose_lease_would_come_too_late_had_no_effect_if_it_cannot_be_adopted() {
    run(async move |runtime| {
        for busy in [&[0u8, 1, 2, 3][..], &[1, 2, 3], &[2, 3]] {
            let (world, bucket, key) = cluster(&runtime).await;
            let store = world.store(0);
            put(&store, bucket, b"first").await.expect("put");
            runtime.sleep(Duration::from_millis(10)).await;
            let before = world.newest(&key);
            busy.iter().for_each(|slot| world.drive(*slot, |drive| drive.is_leased = true));
            // Held by two of four drives it may be completed by a reader. Held by one it never was, but what one drive gives back whole
            // could be later, beside a blank drive: nothing is published above it while the others' turn lasts.
            let is_honest = |result: &Result<(), StoreError>, is_complete: bool| match busy.len() {
                2 => matches!(result, Err(StoreError::Unknown(_))),
                3 if is_complete => matches!(result, Err(StoreError::Unknown(_))),
                _ => matches!(result, Err(StoreError::Unavailable(_))),
            };
            for size in [5usize, 500_000] {
                let refused = put(&store, bucket, &vec![7; size]).await;
                assert!(is_honest(&refused, size == 5), "{busy:?}, {size}: {refused:?}");
            }
            let refused = store.delete(target(bucket)).await.map(drop);
            assert!(is_honest(&refused, true), "{busy:?}: {refused:?}");
            assert!(busy.len() < 4 || world.newest(&key) == before, "refused writes left records behind");
            busy.iter().for_each(|slot| world.drive(*slot, |drive| drive.is_leased = false));
            let found = get(&store, bucket).await;
            assert!(busy.len() == 2 || found.as_deref() == Ok(b"first"), "{busy:?}: {found:?}");
        }
    });
}

#[test]
fn a_definite_failure_stays_one_when_a_drive_that_refused_it_is_blank_and_another_down() {
    run(async move |runtime| {
        for deletes in [true, false] {
            for leases_end in [true, false] {
                let (world, bucket, key) = cluster(&runtime).await;
                let store = world.store(0);
                put(&store, bucket, b"first").await.expect("put");
                runtime.sleep(Duration::from_millis(10)).await;
                (1..4).for_each(|slot| world.drive(slot, |drive| drive.is_leased = true));
                if leases_end {
                    let (world, deadline) = (world.clone(), world.deadline.get());
                    runtime.spawn(async move {
                        world.runtime.sleep(deadline * 9 / 10).await;
                        (1..4).for_each(|slot| world.drive(slot, |drive| drive.is_leased = false));
                    });
                }
                // One drive takes it, the others refuse it.
                let refused = match deletes {
                    true => store.delete(target(bucket)).await.map(drop),
                    false => put(&store, bucket, b"other").await,
                };
                let claims_no_effect = matches!(refused, Err(StoreError::Unavailable(_)));
                assert_eq!(claims_no_effect, leases_end, "{deletes}: {refused:?}");
                assert!(claims_no_effect || matches!(refused, Err(StoreError::Unknown(_))), "{refused:?}");
                (1..4).for_each(|slot| world.drive(slot, |drive| drive.is_leased = false));
                runtime.sleep(Duration::from_secs(1)).await;
                let now = Ballot {
                    clock: (runtime.wall_ms() + 5_000) << 16,
                    node: 1,
                    boot: 1,
                };
                world.drive(1, |drive| drive.replace_by_blank(now));
                world.set_down(2, true);
                let found = get(&store, bucket).await;
                assert!(
                    !claims_no_effect || found.as_deref() == Ok(b"first"),
                    "{deletes}, {leases_end}: {found:?}; {:?}",
                    world.newest(&key)
                );
            }
        }
    });
}
