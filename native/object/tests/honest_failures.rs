//! A write that fails as "unavailable" had no effect: its client repeats it without a look. A read never has one.
//!
//! Each operation that writes meets an outage that begins at each of its calls in turn. What clients see afterwards is what they saw
//! before, unless the operation reported that its outcome is unknown.

use crate::support::body::{TestBody, collect};
use crate::support::run;
use crate::support::upload::{KEY, metadata, part, start};
use crate::support::world::World;
use bytes::Bytes;
use openlake_io::Runtime;
use openlake_object::{BucketQuery, BucketView, CompletePart, Condition, Listing, PartRange, PutTarget, Store, StoreError};
use std::rc::Rc;
use std::time::Duration;

/// What the operations are tried on: a bucket with an upload of one part and, unless it is to be deleted, an object.
struct Scene {
    world: Rc<World>,
    store: Store,
    bucket: BucketView,
    upload: [u8; 16],
    parts: [CompletePart; 1],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Write {
    Put,
    PutIfAbsent,
    PutLarge,
    Delete,
    CreateBucket,
    DeleteBucket,
    CreateUpload,
    PutPart,
    Complete,
    CompleteIfAbsent,
    Abort,
    /// Of an upload that an interrupted Complete left behind.
    AbortCompleting,
    CompleteAgain,
    PutSetting,
    PutSettingIfAbsent,
    RemoveSetting,
}

const WRITES: [Write; 16] = [
    Write::Put,
    Write::PutIfAbsent,
    Write::PutLarge,
    Write::Delete,
    Write::CreateBucket,
    Write::DeleteBucket,
    Write::CreateUpload,
    Write::PutPart,
    Write::Complete,
    Write::CompleteIfAbsent,
    Write::Abort,
    Write::AbortCompleting,
    Write::CompleteAgain,
    Write::PutSetting,
    Write::PutSettingIfAbsent,
    Write::RemoveSetting,
];

#[derive(Clone, Copy, Debug)]
enum Read {
    Get,
    List,
    Setting,
    Buckets,
    Uploads,
    Parts,
}

const READS: [Read; 6] = [Read::Get, Read::List, Read::Setting, Read::Buckets, Read::Uploads, Read::Parts];

impl Scene {
    async fn new(runtime: &Runtime, write: Write) -> Scene {
        let world = World::new(runtime, 1, 1, 2, 2);
        world.links_report_down.set(true);
        let (store, bucket, upload) = start(&world).await;
        let parts = [part(&store, bucket, upload, 1, b"part").await.expect("part")];
        let scene = Scene {
            world,
            store,
            bucket,
            upload,
            parts,
        };
        if !matches!(write, Write::DeleteBucket | Write::PutIfAbsent | Write::CompleteIfAbsent) {
            scene.put(b"first", Condition::None).await.expect("put");
        }
        if write != Write::PutSettingIfAbsent {
            scene.put_setting(Some("first"), Condition::None).await.expect("setting");
        }
        if matches!(write, Write::AbortCompleting | Write::CompleteAgain) {
            scene.world.refuse_objects(&[0, 1, 2, 3]);
            scene.complete(Condition::None).await.expect_err("no drive takes the object");
            scene.world.refuse_objects(&[]);
        }
        scene
    }
    async fn put(&self, bytes: &[u8], condition: Condition) -> Result<(), StoreError> {
        let target = self.target(condition);
        let etag = openlake_checksum::md5::digest(bytes);
        self.store.put(target, &mut TestBody::new(bytes, 70_000, etag)).await.map(drop)
    }
    async fn put_setting(&self, text: Option<&'static str>, condition: Condition) -> Result<(), StoreError> {
        let text = text.map(|text| Bytes::from_static(text.as_bytes()));
        self.store.catalog.write_bucket_settings("bucket", "tagging", text, condition).await
    }
    async fn complete(&self, condition: Condition) -> Result<(), StoreError> {
        self.store
            .complete_upload(self.bucket, &KEY, self.upload, &self.parts, condition)
            .await
            .map(drop)
    }
    fn target(&self, condition: Condition) -> PutTarget {
        PutTarget {
            bucket: self.bucket,
            key: KEY.clone(),
            condition,
        }
    }
    async fn run(&self, write: Write) -> Result<(), StoreError> {
        let (store, bucket) = (&self.store, self.bucket);
        match write {
            Write::Put => self.put(b"next", Condition::None).await,
            Write::PutIfAbsent => self.put(b"next", Condition::Absent).await,
            Write::PutLarge => self.put(&[7; 500_000], Condition::None).await,
            Write::Delete => store.delete(self.target(Condition::None)).await.map(drop),
            Write::CreateBucket => store.catalog.create_bucket("other").await.map(drop),
            Write::DeleteBucket => store.catalog.delete_bucket("bucket").await.map(drop),
            Write::CreateUpload => store.create_upload(bucket, &KEY, metadata()).await.map(drop),
            Write::PutPart => part(store, bucket, self.upload, 2, b"more").await.map(drop),
            Write::Complete | Write::CompleteAgain => self.complete(Condition::None).await,
            Write::CompleteIfAbsent => self.complete(Condition::Absent).await,
            Write::PutSetting => self.put_setting(Some("next"), Condition::None).await,
            Write::PutSettingIfAbsent => self.put_setting(Some("next"), Condition::Absent).await,
            Write::RemoveSetting => self.put_setting(None, Condition::None).await,
            Write::Abort | Write::AbortCompleting => store.abort_upload(bucket, &KEY, self.upload).await,
        }
    }
    /// Runs an operation while slots are down, from this many calls on; also whether it got that far.
    async fn meets_outage<T>(&self, calls: u64, slots: &[u8], operation: impl Future<Output = T>) -> (T, bool) {
        let began = self.world.calls.get();
        self.world.set_down_after(calls, slots);
        let result = operation.await;
        let met_outage = self.world.calls.get() > began + calls;
        self.world.end_outage();
        (result, met_outage)
    }
    /// Reads something through another node.
    async fn read(&self, read: Read) -> Result<(), StoreError> {
        let store = self.world.store(2);
        let bucket = store.bucket("bucket").await?;
        match read {
            Read::Get => store.get(bucket, &KEY, None, None).await.map(drop),
            Read::List => store.list(bucket, Listing::new(b"", b"", b"", 9)).await.map(drop),
            Read::Setting => store.catalog.read_bucket_settings("bucket", "tagging").await.map(drop),
            Read::Buckets => store.catalog.list_buckets(&BucketQuery::ALL).await.map(drop),
            Read::Uploads => store.list_uploads(bucket, Listing::new(b"", b"", b"", 9)).await.map(drop),
            Read::Parts => store.list_parts(bucket, &KEY, self.upload, PartRange::ALL).await.map(drop),
        }
    }
    /// All that a client of another node can see.
    async fn look(&self) -> String {
        let store = self.world.store(2);
        let found = store.bucket("bucket").await;
        let bucket = *found.as_ref().unwrap_or(&self.bucket);
        let object = match store.get(bucket, &KEY, None, None).await {
            Ok((_, _, _, body)) => collect(body).await.map(|bytes| openlake_checksum::md5::digest(&bytes)),
            Err(error) => Err(error),
        };
        let buckets = store
            .catalog
            .list_buckets(&BucketQuery::ALL)
            .await
            .map(|buckets| buckets.into_iter().map(|row| row.0).collect::<Vec<_>>());
        let uploads = store
            .list_uploads(bucket, Listing::new(b"", b"", b"", 9))
            .await
            .map(|page| page.rows);
        let parts = store.list_parts(bucket, &KEY, self.upload, PartRange::ALL).await;
        let setting = store.catalog.read_bucket_settings("bucket", "tagging").await;
        format!(
            "{object:?}\n{buckets:?}\n{uploads:?}\n{parts:?}\n{setting:?}\n{:?}",
            found.map(|bucket| bucket.id)
        )
    }
}

#[test]
fn definite_failures_have_no_effect() {
    run(async move |runtime| {
        let mut had_none = 0;
        for write in WRITES {
            for slots in [&[0u8, 1, 2, 3][..], &[2, 3], &[1, 2]] {
                for calls in 0.. {
                    let scene = Scene::new(&runtime, write).await;
                    let before = scene.look().await;
                    let (result, met_outage) = scene.meets_outage(calls, slots, scene.run(write)).await;
                    if !met_outage {
                        assert_eq!(result, Ok(()), "{write:?}");
                        break;
                    }
                    if matches!(result, Err(StoreError::Unavailable(_) | StoreError::Busy)) {
                        had_none += 1;
                        let after = scene.look().await;
                        assert_eq!(after, before, "{write:?}, {slots:?} down after {calls} calls: {result:?}");
                        if matches!(write, Write::Abort | Write::AbortCompleting) {
                            assert_eq!(scene.complete(Condition::None).await, Ok(()), "{slots:?} down after {calls} calls");
                        }
                    }
                }
            }
        }
        assert!(had_none > WRITES.len(), "outages that no operation noticed show nothing");
    });
}

#[test]
fn a_read_that_meets_a_write_left_halfway_never_has_an_unknown_outcome() {
    for write in WRITES {
        let mut failed = 0;
        'outages: for written in (0..).step_by(3) {
            for read in READS {
                match run(async move |runtime| read_after(&runtime, (write, written), read).await) {
                    Some(more) => failed += more,
                    None => break 'outages,
                }
            }
        }
        assert!(failed > 0, "outages that no read noticed show nothing");
    }
}

/// Reads after an outage that began at call `written` of a write, in another one that begins at each second call of the read. Returns how
/// many reads failed; `None`: the write has fewer calls.
async fn read_after(runtime: &Runtime, (write, written): (Write, u64), read: Read) -> Option<usize> {
    let mut failed = 0;
    for asked in (0..).step_by(2) {
        let scene = Scene::new(runtime, write).await;
        let (_, is_halfway) = scene.meets_outage(written, &[1, 2, 3], scene.run(write)).await;
        if !is_halfway {
            return None;
        }
        // The next request takes back a deletion that nobody has gone on with for so long.
        if write == Write::DeleteBucket && written % 2 == 1 {
            runtime.sleep(Duration::from_secs(7)).await;
        }
        let (result, met_outage) = scene.meets_outage(asked, &[0, 1, 3], scene.read(read)).await;
        let is_unknown = matches!(result, Err(StoreError::Unknown(_)));
        assert!(!is_unknown, "{read:?} after {write:?}, {written} and {asked} calls: {result:?}");
        failed += usize::from(result.is_err());
        if !met_outage {
            break;
        }
    }
    Some(failed)
}
