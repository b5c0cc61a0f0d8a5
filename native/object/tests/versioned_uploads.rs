//! In a versioned bucket, a Complete results in exactly one version, whatever is written beside it or before its retry.

use crate::support::body::TestBody;
use crate::support::run;
use crate::support::upload::{KEY, part, start};
use crate::support::world::World;
use bytes::Bytes;
use futures_util::future::join;
use openlake_io::Runtime;
use openlake_object::{BucketView, CompletePart, Condition, PutTarget, Store, StoreError, VersionId, VersionMarker, Versioning};
use std::rc::Rc;
use std::time::Duration;

const ROUND_TRIP: Duration = Duration::from_millis(20);
/// More than a Complete takes.
const ROUND_TRIPS: u32 = 14;

/// An upload that the slow node 0 is about to complete.
struct Scene {
    world: Rc<World>,
    slow: Store,
    other: Store,
    upload: [u8; 16],
    parts: [CompletePart; 1],
}

impl Scene {
    async fn new(runtime: &Runtime, versioning: Versioning) -> Scene {
        let world = World::new(runtime, 13, 1, 2, 2);
        let (slow, _, upload) = start(&world).await;
        let bucket = set_versioning(&slow, versioning).await;
        let parts = [part(&slow, bucket, upload, 1, b"part").await.expect("part")];
        world.delay_answers(0, ROUND_TRIP);
        let other = world.store(2);
        Scene {
            world,
            slow,
            other,
            upload,
            parts,
        }
    }
    async fn bucket(&self) -> BucketView {
        self.other.bucket("bucket").await.expect("bucket")
    }
    async fn complete(&self, store: &Store) -> Result<(), StoreError> {
        store
            .complete_upload(self.bucket().await, &KEY, self.upload, &self.parts, Condition::None)
            .await
            .map(drop)
    }
    async fn crash_after(&self, round_trips: u32) {
        let time = ROUND_TRIP * round_trips + ROUND_TRIP / 2;
        let _ = self.world.runtime.timeout(time, Box::pin(self.complete(&self.slow))).await;
    }
    async fn overwrite_twice(&self) {
        for _ in 0..2 {
            let (bucket, key, condition) = (self.bucket().await, KEY.clone(), Condition::None);
            let mut body = TestBody::new(b"other", 100, [1; 16]);
            self.other.put(PutTarget { bucket, key, condition }, &mut body).await.expect("put");
        }
    }
    async fn uploaded_version(&self) -> Option<VersionId> {
        match self.other.peek(self.bucket().await, &KEY, None).await {
            Err(StoreError::NoSuchKey) => None,
            info => Some(VersionId::Named(info.expect("head").version)),
        }
    }
}

async fn set_versioning(store: &Store, versioning: Versioning) -> BucketView {
    store.catalog.set_versioning("bucket", versioning).await.expect("versioning");
    store.bucket("bucket").await.expect("bucket")
}

async fn count_versions(store: &Store) -> usize {
    let bucket = store.bucket("bucket").await.expect("bucket");
    let versions = store
        .list_versions(bucket, (&Bytes::new(), b""), &VersionMarker::default(), 100)
        .await;
    versions.expect("list").rows.len()
}

#[test]
fn a_complete_that_other_writes_overtake_gets_a_version_of_its_own() {
    for round_trips in 0..ROUND_TRIPS {
        run(async move |runtime| {
            let scene = Scene::new(&runtime, Versioning::Enabled).await;
            let overtake = async {
                runtime.sleep(ROUND_TRIP * round_trips + Duration::from_millis(1)).await;
                scene.overwrite_twice().await;
            };
            let (completed, ()) = join(scene.complete(&scene.slow), overtake).await;
            assert_eq!(
                (completed, count_versions(&scene.other).await),
                (Ok(()), 3),
                "after {round_trips} round trips"
            );
        });
    }
}

#[test]
fn the_retry_of_an_interrupted_complete_succeeds_after_other_writes() {
    for round_trips in 0..ROUND_TRIPS {
        run(async move |runtime| {
            let scene = Scene::new(&runtime, Versioning::Enabled).await;
            scene.crash_after(round_trips).await;
            scene.overwrite_twice().await;
            let completed = scene.complete(&scene.other).await;
            assert_eq!(
                (completed, count_versions(&scene.other).await),
                (Ok(()), 3),
                "after {round_trips} round trips"
            );
        });
    }
}

#[test]
fn a_retry_does_not_restore_a_deleted_version() {
    for (round_trips, is_noncurrent) in (0..ROUND_TRIPS).flat_map(|count| [(count, false), (count, true)]) {
        run(async move |runtime| {
            let scene = Scene::new(&runtime, Versioning::Enabled).await;
            scene.crash_after(round_trips).await;
            let Some(version) = scene.uploaded_version().await else {
                return assert!(round_trips + 1 < ROUND_TRIPS);
            };
            if is_noncurrent {
                scene.overwrite_twice().await;
            }
            let removed = scene.other.delete_version(scene.bucket().await, &KEY, version, false).await;
            assert!(removed.expect("delete").is_some());
            let before = count_versions(&scene.other).await;
            let completed = scene.complete(&scene.other).await;
            assert_eq!(
                (completed, count_versions(&scene.other).await),
                (Ok(()), before),
                "after {round_trips} round trips"
            );
        });
    }
}

#[test]
fn a_retry_does_not_restore_what_was_overwritten_before_versioning_was_enabled() {
    for round_trips in 0..ROUND_TRIPS {
        run(async move |runtime| {
            let scene = Scene::new(&runtime, Versioning::Suspended).await;
            scene.crash_after(round_trips).await;
            if scene.uploaded_version().await.is_none() {
                return assert!(round_trips + 1 < ROUND_TRIPS);
            }
            scene.overwrite_twice().await;
            set_versioning(&scene.other, Versioning::Enabled).await;
            for _ in 0..2 {
                let _ = scene.complete(&scene.other).await;
                assert_eq!(count_versions(&scene.other).await, 1, "after {round_trips} round trips");
            }
        });
    }
}
