//! SDKs retry a request automatically if its outcome is unknown. A conditional write must not lose against its own first attempt.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::upload::{KEY, part, start};
use crate::support::world::{Faults, World};
use crate::support::{run, run_seeded};
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_object::{BucketView, CallMark, Condition, PutTarget, Store, StoreError};
use std::rc::Rc;
use std::time::Duration;

const LOCK: Bytes = Bytes::from_static(b"lock");

fn target(bucket: BucketView, condition: Condition) -> PutTarget {
    PutTarget {
        bucket,
        key: LOCK,
        condition,
    }
}

fn etag_of(bytes: &[u8]) -> [u8; 16] {
    openlake_checksum::md5::digest(bytes)
}

/// One try of a call.
async fn put(store: &Store, bucket: BucketView, condition: &Condition, call: CallMark, bytes: &[u8]) -> Result<(), StoreError> {
    let mut body = TestBody::new(bytes, 100_000, etag_of(bytes));
    let written = store.put_in_call(target(bucket, condition.clone()), Some(call), &mut body).await;
    written.map(|info| assert_eq!(info.etag, etag_of(bytes)))
}

#[test]
fn a_repeated_conditional_put_recognises_its_first_try() {
    run(async move |runtime| {
        let world = World::new(&runtime, 1, 1, 2, 2);
        let bucket = world.store(0).catalog.create_bucket("bucket").await.expect("create");
        let (one, other) = (CallMark::new("alice", "1"), CallMark::new("alice", "2"));
        // Inline and staged.
        for (bytes, newer) in [(pattern(1, 10), pattern(2, 10)), (pattern(3, 400_000), pattern(4, 400_000))] {
            let absent = Condition::Absent;
            put(&world.store(1), bucket, &absent, one, &bytes).await.expect("first try");
            assert_eq!(
                put(&world.store(2), bucket, &absent, one, &bytes).await,
                Ok(()),
                "repeated elsewhere"
            );
            assert_eq!(
                put(&world.store(2), bucket, &absent, other, &bytes).await,
                Err(StoreError::PreconditionFailed)
            );
            // The same id for something else is no repetition.
            assert_eq!(
                put(&world.store(2), bucket, &absent, one, &newer).await,
                Err(StoreError::PreconditionFailed)
            );
            let matches = Condition::Matches {
                etag: etag_of(&bytes),
                parts: 0,
            };
            for node in 0..2 {
                assert_eq!(put(&world.store(node), bucket, &matches, other, &newer).await, Ok(()));
            }
            assert_eq!(
                put(&world.store(0), bucket, &matches, one, &newer).await,
                Err(StoreError::PreconditionFailed)
            );
            let (_, _, _, body) = world.store(3).get(bucket, &LOCK, None, None).await.expect("get");
            assert!(collect(body).await.expect("body") == newer);
            let newest = Condition::Matches {
                etag: etag_of(&newer),
                parts: 0,
            };
            for node in 0..2 {
                let deleted = world.store(node).delete_in_call(target(bucket, newest.clone()), Some(one)).await;
                assert_eq!(deleted, Ok(None), "delete, try {node}");
            }
            let deleted = world.store(2).delete_in_call(target(bucket, newest), Some(other)).await;
            assert_eq!(deleted, Err(StoreError::PreconditionFailed));
        }
        runtime.sleep(Duration::from_secs(10)).await;
        let staged: usize = (0..4).map(|slot| world.drive(slot, |drive| drive.staged_uploads())).sum();
        assert_eq!(staged, 0, "the repetition's bytes are not kept");
    });
}

#[test]
fn a_first_try_that_reached_two_drives_is_finished_by_its_repetition() {
    run(async move |runtime| {
        let world = World::new(&runtime, 2, 1, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let call = CallMark::new("alice", "1");
        world.refuse_objects(&[2, 3]);
        let first = put(&store, bucket, &Condition::Absent, call, b"mine").await;
        assert!(matches!(first, Err(StoreError::Unknown(_))), "{first:?}");
        world.refuse_objects(&[]);
        assert_eq!(put(&world.store(1), bucket, &Condition::Absent, call, b"mine").await, Ok(()));
        world.set_down(3, true);
        let (_, _, _, body) = world.store(2).get(bucket, &LOCK, None, None).await.expect("get");
        assert_eq!(collect(body).await.as_deref(), Ok(&b"mine"[..]));
    });
}

/// Of many who take a lock over bad links, and repeat as SDKs do, one has it and knows so.
#[test]
fn exactly_one_of_many_retrying_clients_acquires_a_lock() {
    for seed in 0..60 {
        run_seeded(seed, async move |runtime| {
            let world = World::new(&runtime, seed, 1, 2, 2);
            let bucket = world.store(0).catalog.create_bucket("bucket").await.expect("create");
            world.deadline.set(Duration::from_millis(200));
            world.faults.set(Faults {
                lose_request: 100,
                lose_answer: 200,
                lose_mark: 300,
                delay_us: 3_000,
                very_late: 5,
            });
            let take = async |client: u64| {
                let call = CallMark::new("team", &client.to_string());
                loop {
                    let node = world.random(4) as u32;
                    match put(&world.store(node), bucket, &Condition::Absent, call, &[client as u8; 5]).await {
                        Ok(()) => return true,
                        Err(StoreError::PreconditionFailed) => return false,
                        Err(StoreError::Unknown(_) | StoreError::Unavailable(_) | StoreError::ConditionalConflict) => {}
                        Err(error) => panic!("seed {seed}: {error:?}"),
                    }
                }
            };
            let reported = join_all((0..5).map(take)).await;
            world.faults.set(Faults::default());
            let (_, _, _, body) = world.store(0).get(bucket, &LOCK, None, None).await.expect("get");
            let holder = collect(body).await.expect("body")[0];
            let expected: Vec<bool> = (0..5).map(|client| client == holder).collect();
            assert_eq!(reported, expected, "seed {seed}");
        });
    }
}

#[test]
fn a_repeated_conditional_complete_finds_its_first_try() {
    for refusing in [&[2u8, 3][..], &[3]] {
        run(async move |runtime| {
            let world = World::new(&runtime, 3, 1, 2, 2);
            let (store, bucket, upload) = start(&world).await;
            let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
            world.refuse_objects(refusing);
            let complete = async |node: u32| {
                let store: Rc<Store> = world.store(node).into();
                store.complete_upload(bucket, &KEY, upload, &parts, Condition::Absent).await
            };
            let first = complete(0).await;
            assert_eq!(first.is_ok(), refusing.len() == 1, "{first:?}");
            world.refuse_objects(&[]);
            let again = complete(1).await.expect("the repetition");
            assert_eq!(complete(2).await, Ok(again.clone()));
            assert_eq!(store.head(bucket, &KEY, None).await, Ok(again));
        });
    }
}
