//! Parts that are sent again: the last copy counts, and only that takes space.

use crate::support::body::collect;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use crate::support::{run, run_seeded};
use futures_util::future::{join, join_all};
use openlake_drive::Space;
use openlake_object::{Condition, PartRange, StoreError};
use std::rc::Rc;
use std::time::Duration;

/// Parts that the drives hold.
fn parts_held(world: &Rc<World>) -> [usize; 4] {
    [0, 1, 2, 3].map(|slot| world.drive(slot, |drive| drive.live_names(Space::Part).len()))
}

#[test]
fn of_several_copies_of_a_part_the_last_one_stays_and_counts() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        let other = part(&store, bucket, upload, 2, b"other").await.expect("part");
        let mut sent = Vec::new();
        for number in 0..20 {
            sent.push(
                part(&store, bucket, upload, 1, format!("copy {number}").as_bytes())
                    .await
                    .expect("part"),
            );
        }
        runtime.sleep(Duration::from_secs(1)).await;
        assert_eq!(parts_held(&world), [2; 4]);
        let last = sent.pop().expect("a copy");
        for old in sent {
            let complete = store.complete_upload(bucket, &KEY, upload, &[old], Condition::None).await;
            assert!(matches!(complete, Err(StoreError::InvalidPart(_))), "{complete:?}");
        }
        let listed = store.list_parts(bucket, &KEY, upload, PartRange::ALL).await.expect("list").parts;
        assert_eq!(listed.iter().map(|part| part.etag).collect::<Vec<_>>(), [last.etag, other.etag]);
        store
            .complete_upload(bucket, &KEY, upload, &[last], Condition::None)
            .await
            .expect("complete");
        let (_, _, _, body) = store.get(bucket, &KEY, None, None).await.expect("get");
        assert_eq!(collect(body).await.as_deref(), Ok(&b"copy 19"[..]));
        runtime.sleep(Duration::from_secs(1)).await;
        assert_eq!(parts_held(&world), [1; 4]);
    });
}

#[test]
fn the_last_copy_counts_also_if_the_clock_of_its_node_is_slow() {
    run(async move |runtime| {
        let world = World::new(&runtime, 2, 1, 2, 2);
        let (store, bucket, upload) = start(&world).await;
        world.advance_clock(1, 3_000);
        part(&world.store(1), bucket, upload, 1, b"first").await.expect("part");
        let last = part(&store, bucket, upload, 1, b"last").await.expect("part");
        store
            .complete_upload(bucket, &KEY, upload, &[last], Condition::None)
            .await
            .expect("complete");
        let (_, _, _, body) = store.get(bucket, &KEY, None, None).await.expect("get");
        assert_eq!(collect(body).await.as_deref(), Ok(&b"last"[..]));
    });
}

/// A copy comes at any moment of a Complete: whichever of them the manifest names, it stays.
#[test]
fn a_complete_keeps_the_copy_that_it_chose() {
    for seed in 0..200 {
        run_seeded(seed, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
            let (near, far) = (world.store(1), world.store(2));
            (0..4).for_each(|slot| world.slow_down(slot, Duration::from_micros(world.random(900))));
            let again = async {
                runtime.sleep(Duration::from_micros(world.random(12_000))).await;
                part(&near, bucket, upload, 1, b"part").await.map(drop)
            };
            let complete = async {
                runtime.sleep(Duration::from_micros(world.random(12_000))).await;
                far.complete_upload(bucket, &KEY, upload, &parts, Condition::None).await.map(drop)
            };
            let (again, completed) = join(again, complete).await;
            assert!(matches!(again, Ok(()) | Err(StoreError::NoSuchUpload)), "seed {seed}: {again:?}");
            assert_eq!(completed, Ok(()), "seed {seed}");
            runtime.sleep(Duration::from_secs(1)).await;
            let (_, _, _, body) = store
                .get(bucket, &KEY, None, None)
                .await
                .unwrap_or_else(|error| panic!("seed {seed}: {error:?}"));
            assert_eq!(collect(body).await.as_deref(), Ok(&b"part"[..]), "seed {seed}");
        });
    }
}

#[test]
fn the_same_complete_sent_several_times_at_once_is_answered_alike() {
    for seed in 0..50 {
        run_seeded(seed, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
            let (parts, world) = (&parts, &world);
            let completes = (0..4u32).map(|node| {
                let (store, runtime) = (world.store(node), runtime.clone());
                async move {
                    runtime.sleep(Duration::from_micros(world.random(2_000))).await;
                    store.complete_upload(bucket, &KEY, upload, parts, Condition::None).await
                }
            });
            let answers = join_all(completes).await;
            let found = store.head(bucket, &KEY, None).await;
            assert!(
                found.is_ok() && answers.iter().all(|answer| *answer == found),
                "seed {seed}: {answers:?}"
            );
        });
    }
}
