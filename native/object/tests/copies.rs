//! Copies: the body of one object is stored as another.

use crate::support::body::{TestBody, collect, pattern};
use crate::support::run;
use crate::support::world::World;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_object::{Body, BodyError, BucketView, Condition, Finish, ObjectBody, Purpose, PutTarget, Store, StoredBytes};

struct CopiedBody {
    length: u64,
    reader: ObjectBody,
    /// Whether drives may copy the bytes, and whether these were read.
    is_known: bool,
    was_read: bool,
}

impl Body for CopiedBody {
    fn length(&self) -> u64 {
        self.length
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.was_read = true;
        async move { Ok(self.reader.next().await.map(|piece| piece.expect("the source can be read"))) }.boxed_local()
    }
    fn brings_memory(&self) -> bool {
        true
    }
    fn stored(&self) -> Option<StoredBytes> {
        self.is_known.then(|| self.reader.stored()).flatten()
    }
    fn finish(&mut self) -> Finish {
        Finish {
            etag: [2; 16],
            metadata: Bytes::new(),
        }
    }
}

fn target(bucket: BucketView, key: String) -> PutTarget {
    PutTarget {
        bucket,
        key: key.into(),
        condition: Condition::None,
    }
}

/// Copies the object `source`; returns whether its bytes were read for that.
async fn copy(store: &Store, bucket: BucketView, to: String, is_known: bool) -> bool {
    let (_, _, length, reader) = store
        .get_for(Purpose::Copy, bucket, &Bytes::from_static(b"source"), None, None)
        .await
        .expect("opened");
    let mut body = CopiedBody {
        length,
        reader,
        is_known,
        was_read: false,
    };
    store.put(target(bucket, to), &mut body).await.expect("copied");
    body.was_read
}

#[test]
fn copies_at_once_do_not_wait_for_each_others_memory() {
    run(async move |runtime| {
        let world = World::new(&runtime, 31, 1, 2, 2);
        // Two copies have room, and each needs it for reading as well as for writing.
        world.body_bytes.set(8 << 20);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let bytes = pattern(5, 3 << 20);
        let mut body = TestBody::new(&bytes, 256 << 10, [1; 16]);
        store.put(target(bucket, "source".to_owned()), &mut body).await.expect("put");
        join_all((0..24).map(|number| copy(&store, bucket, format!("copy {number}"), false))).await;
        for number in [0, 23] {
            let key = Bytes::from(format!("copy {number}"));
            let (info, _, _, body) = store.get(bucket, &key, None, None).await.expect("get");
            assert_eq!(info.etag, [2; 16]);
            assert!(collect(body).await.expect("body") == bytes);
        }
    });
}

#[test]
fn within_an_erasure_set_drives_copy_their_shards_themselves() {
    run(async move |runtime| {
        let world = World::new(&runtime, 32, 1, 2, 2);
        let store = world.store(0);
        let bucket = store.catalog.create_bucket("bucket").await.expect("create");
        let bytes = pattern(6, (9 << 20) + 77);
        let mut body = TestBody::new(&bytes, 256 << 10, [1; 16]);
        store.put(target(bucket, "source".to_owned()), &mut body).await.expect("put");
        let was_read = copy(&store, bucket, "copy".to_owned(), true).await;
        assert!(!was_read, "the bytes came to the coordinator");
        // A drive that cannot do it has the bytes sent, to all of them.
        world.drive(2, |drive| drive.is_release_0_1 = true);
        assert!(copy(&store, bucket, "sent".to_owned(), true).await);
        world.drive(2, |drive| drive.is_release_0_1 = false);
        // An unavailable drive would miss any write.
        world.set_down(1, true);
        assert!(!copy(&store, bucket, "without one".to_owned(), true).await);
        for key in ["copy", "sent", "without one"] {
            let (info, _, _, body) = store.get(bucket, &Bytes::from(key), None, None).await.expect("get");
            assert_eq!((info.size, info.etag), (bytes.len() as u64, [2; 16]));
            assert!(collect(body).await.expect("body") == bytes, "{key}");
        }
        // What was copied stands for itself.
        let source = target(bucket, "source".to_owned());
        store.delete(source).await.expect("delete");
        let (.., body) = store.get(bucket, &Bytes::from("copy"), None, None).await.expect("get");
        assert!(collect(body).await.expect("body") == bytes);
    });
}
