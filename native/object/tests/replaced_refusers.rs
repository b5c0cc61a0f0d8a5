//! A drive that refused a write and was then replaced no longer testifies against it: a reader may have committed the write.

use crate::support::body::{TestBody, collect};
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_drive::Ballot;
use openlake_object::{BucketView, Condition, PutTarget, Store, StoreError};
use std::rc::Rc;
use std::time::Duration;

const KEY: Bytes = Bytes::from_static(b"key");

fn target(bucket: BucketView) -> PutTarget {
    PutTarget {
        bucket,
        key: KEY,
        condition: Condition::None,
    }
}

async fn put(store: &Store, bucket: BucketView, bytes: &[u8]) {
    let etag = openlake_checksum::md5::digest(bytes);
    let result = store.put(target(bucket), &mut TestBody::new(bytes, 70_000, etag)).await;
    result.expect("put");
}

async fn get(store: &Store, bucket: BucketView) -> Result<Vec<u8>, StoreError> {
    let (_, _, _, body) = store.get(bucket, &KEY, None, None).await?;
    collect(body).await
}

/// What becomes of the drive in slot 3 and of the writer while others complete its write and overwrite it.
#[derive(Clone, Copy, Debug)]
struct Course {
    /// The drive was blank when it refused; otherwise it is replaced by a blank one right afterwards.
    refuses_blank: bool,
    /// It is filled, and so says nothing any more of what it lacked.
    is_filled: bool,
    /// It says nothing at all when the writer asks again.
    is_unavailable: bool,
    /// No prepare of the writer succeeds in time.
    runs_out_of_time: bool,
}

/// A DELETE is taken by slot 0 and refused by the others. Before its writer hears of that, a reader completes it, and another write
/// follows. What the writer tells its client, and what the key holds then.
async fn delete_and_overwrite(runtime: openlake_io::Runtime, course: Course) -> (Result<(), StoreError>, Result<Vec<u8>, StoreError>) {
    let world = World::new(&runtime, 1, 1, 2, 2);
    let bucket = world.store(3).catalog.create_bucket("photos").await.expect("create");
    let (writer, other) = (Rc::new(world.store(0)), world.store(1));
    put(&other, bucket, b"first").await;
    runtime.sleep(Duration::from_millis(100)).await;

    let min_ballot = Ballot {
        clock: (runtime.wall_ms() + 1_000) << 16,
        node: 9,
        boot: 9,
    };
    // The barrier of the new drive reached all but slot 0.
    (1..3).for_each(|slot| world.drive(slot, |drive| drive.raise_barrier(min_ballot)));
    match course.refuses_blank {
        true => world.drive(3, |drive| drive.replace_by_blank(min_ballot)),
        false => world.drive(3, |drive| drive.raise_barrier(min_ballot)),
    }
    world.delay_answers(0, Duration::from_millis(450));
    let (reported, hears) = futures_channel::oneshot::channel();
    let deleting = writer.clone();
    runtime.spawn(async move {
        let _ = reported.send(deleting.delete(target(bucket)).await.map(drop));
    });
    runtime.sleep(Duration::from_millis(50)).await;
    if !course.refuses_blank {
        world.drive(3, |drive| drive.replace_by_blank(min_ballot));
    }

    world.set_down(2, true);
    assert!(
        matches!(get(&other, bucket).await, Err(StoreError::NoSuchKey)),
        "{course:?}: a reader completes it"
    );
    world.set_down(2, false);
    put(&other, bucket, b"second").await;
    assert_eq!(get(&other, bucket).await.as_deref(), Ok(&b"second"[..]), "{course:?}");
    runtime.sleep(Duration::from_millis(50)).await;
    if course.is_filled {
        world.drive(3, |drive| drive.end_healing());
    }
    world.set_down(3, course.is_unavailable);
    (0..4).for_each(|slot| world.drive(slot, |drive| drive.is_leased = course.runs_out_of_time));

    let result = hears.await.expect("the writer ends");
    world.set_down(3, false);
    (0..4).for_each(|slot| world.drive(slot, |drive| drive.is_leased = false));
    (result, get(&other, bucket).await)
}

#[test]
fn a_delete_that_a_reader_completed_with_a_blank_drive_never_returns_on_top_of_its_successor() {
    for number in 0..16 {
        let is = |bit: u8| number & (1 << bit) != 0;
        let course = Course {
            refuses_blank: is(0),
            is_filled: is(1),
            is_unavailable: is(2),
            runs_out_of_time: is(3),
        };
        run(async move |runtime| {
            let (result, found) = delete_and_overwrite(runtime, course).await;
            // It took effect, and may not do so again; nor may its client hear that nothing was changed.
            assert_eq!(found.as_deref(), Ok(&b"second"[..]), "{course:?}: {result:?}");
            assert!(matches!(result, Ok(()) | Err(StoreError::Unknown(_))), "{course:?}: {result:?}");
        });
    }
}
