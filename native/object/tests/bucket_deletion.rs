//! A deletion of a bucket that ends halfway takes nothing from the bucket that lives on.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::upload::{KEY, metadata, part};
use crate::support::world::World;
use futures_util::future::{Either, select};
use openlake_object::{Condition, PutTarget, StoreError};
use std::pin::pin;
use std::time::Duration;

#[test]
fn a_bucket_whose_deletion_was_taken_back_keeps_its_objects() {
    run(async move |runtime| {
        let mut taken_back = 0;
        for cut_ms in 0..60 {
            let world = World::new(&runtime, 1, 1, 2, 1);
            for slot in 0..3 {
                world.slow_down(slot, Duration::from_millis(3));
            }
            let (one, two) = (world.store(0), world.store(1));
            one.catalog.create_bucket("photos").await.expect("create");
            {
                let (delete, crash) = (
                    pin!(one.catalog.delete_bucket("photos")),
                    pin!(runtime.sleep(Duration::from_millis(cut_ms))),
                );
                if let Either::Left((result, _)) = select(delete, crash).await {
                    assert_eq!(result, Ok(true));
                    continue;
                }
            }
            runtime.sleep(world.deadline.get() * 4).await;
            let bucket = loop {
                match two.bucket("photos").await {
                    Ok(bucket) => break Some(bucket),
                    Err(StoreError::NoSuchBucket) => break None,
                    Err(_) => {}
                }
            };
            let Some(bucket) = bucket else { continue };
            taken_back += 1;
            let upload = two.create_upload(bucket, &KEY, metadata()).await.expect("upload");
            let bytes = pattern(1, 200_000);
            let parts = [part(&two, bucket, upload, 1, &bytes).await.expect("part")];
            two.complete_upload(bucket, &KEY, upload, &parts, Condition::None)
                .await
                .expect("complete");
            runtime.sleep(Duration::from_secs(2)).await;
            let removed = two.reconciler.sweep_deleted_buckets(Duration::from_secs(1)).await;
            let (_, _, _, body) = two.get(bucket, &KEY, None, None).await.expect("get");
            let read = collect(body).await;
            assert!(
                read.as_ref().is_ok_and(|read| *read == bytes),
                "cut after {cut_ms} ms: {removed:?} uploads removed, {:?}",
                read.map(|read| read.len())
            );
        }
        assert!(taken_back > 3, "{taken_back}");
    });
}

#[test]
fn a_bucket_with_one_object_behind_many_deleted_keys_is_not_empty() {
    run(async |runtime| {
        let world = World::new(&runtime, 1, 1, 1, 0);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("photos").await.expect("create");
        let target = |key: String| PutTarget {
            bucket,
            key: key.into(),
            condition: Condition::None,
        };
        for number in 0..15_000 {
            store.delete(target(format!("a{number}"))).await.expect("delete");
        }
        store
            .put(target("z".to_owned()), &mut TestBody::new(b"kept", 10, [1; 16]))
            .await
            .expect("put");
        assert_eq!(store.catalog.delete_bucket("photos").await, Ok(false));
    });
}
