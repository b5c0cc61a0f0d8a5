//! Keys that gathered writes of which none was ever complete: as many as drives take. They can be read, written and deleted.

use crate::support::body::{TestBody, collect};
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use openlake_drive::{Answer, Ballot, Coding, Key, Kind, Record, Request, Shard, Space, WriteId};
use openlake_object::{BucketView, Condition, PutTarget, Store, StoreError};
use std::rc::Rc;

const KEY: Bytes = Bytes::from_static(b"key");

fn target(bucket: BucketView, condition: Condition) -> PutTarget {
    PutTarget {
        bucket,
        key: KEY,
        condition,
    }
}

async fn put(store: &Store, bucket: BucketView, condition: Condition, bytes: &[u8]) -> Result<(), StoreError> {
    let etag = openlake_checksum::md5::digest(bytes);
    let target = target(bucket, condition);
    store.put(target, &mut TestBody::new(bytes, 70_000, etag)).await.map(drop)
}

async fn get(store: &Store, bucket: BucketView) -> Result<Vec<u8>, StoreError> {
    let (_, _, _, body) = store.get(bucket, &KEY, None, None).await?;
    collect(body).await
}

/// A write that stood on a prepare, on its way to one drive only.
fn fragment(number: u64, slot: u8, wall_ms: u64) -> Record {
    let bytes = Bytes::from_static(b"never complete");
    let ballot = Ballot {
        clock: (wall_ms << 16) + number,
        node: 9,
        boot: 9,
    };
    Record {
        ballot,
        write_id: WriteId(u128::from(number + 1).to_le_bytes()),
        origin: ballot,
        base: Some(Ballot::ZERO),
        kind: Kind::Data,
        unconditional: false,
        size: bytes.len() as u64,
        etag: openlake_checksum::md5::digest(&bytes),
        etag_parts: 0,
        metadata: Bytes::new(),
        coding: Coding {
            data: 2,
            parity: 2,
            block_shift: 16,
            replicated: true,
            manifest: false,
        },
        slot,
        payload_size: bytes.len() as u64,
        shard: Shard::Inline(bytes),
    }
}

/// Every drive holds as many fragments as it takes, each on no other one.
fn crowd(world: &Rc<World>, key: &Key, wall_ms: u64) {
    for number in 0.. {
        let slot = (number % 4) as u8;
        let publish = Request::Accept {
            key: key.clone(),
            record: fragment(number, slot, wall_ms),
        };
        match world.drive(slot, |drive| drive.handle(publish)) {
            Answer::Ack => {}
            answer => return assert_eq!(answer, Answer::ResolveFirst),
        }
    }
}

#[test]
fn a_key_that_takes_no_more_writes_is_settled_and_takes_them_again() {
    for holds_before in [false, true] {
        for condition in [Condition::None, Condition::Exists, Condition::Absent] {
            run(async move |runtime| {
                let world = World::new(&runtime, 1, 1, 2, 2);
                let store = world.store(0);
                let bucket = store.catalog.create_bucket("photos").await.expect("create");
                if holds_before {
                    put(&store, bucket, Condition::None, b"first").await.expect("put");
                }
                let key = Key {
                    bucket: bucket.id,
                    space: Space::Object,
                    name: KEY,
                };
                crowd(&world, &key, runtime.wall_ms() + 10);
                runtime.sleep(std::time::Duration::from_millis(20)).await;
                let before = if holds_before {
                    Ok(b"first".to_vec())
                } else {
                    Err(StoreError::NoSuchKey)
                };
                assert_eq!(get(&store, bucket).await, before, "{condition:?}");
                let is_allowed = match condition {
                    Condition::Absent => !holds_before,
                    Condition::Exists => holds_before,
                    _ => true,
                };
                let result = put(&store, bucket, condition.clone(), b"second").await;
                if is_allowed {
                    assert_eq!(result, Ok(()), "{condition:?}, {holds_before}");
                    assert_eq!(get(&store, bucket).await.as_deref(), Ok(&b"second"[..]));
                } else {
                    assert_eq!(result, Err(StoreError::PreconditionFailed), "{condition:?}, {holds_before}");
                }
                store.delete(target(bucket, Condition::None)).await.expect("delete");
                assert_eq!(get(&store, bucket).await, Err(StoreError::NoSuchKey));
            });
        }
    }
}
