//! A folder in a directory of its own, and bodies to put into it.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::Ballot;
use openlake_folder::{Folder, FolderOptions};
use openlake_http::{ObjectReader, Objects};
use openlake_io::{EngineKind, Runtime};
use openlake_object::{
    Access, Body, BodyError, BucketView, Condition, Finish, Listing, Metadata, ObjectInfo, Purpose, PutTarget, StoreError, Versioning,
};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};

/// The only bucket.
pub const BUCKET: BucketView = BucketView {
    id: 1,
    revision: Ballot::ZERO,
    versioning: Versioning::Off,
    access: Access::Marked(0),
    signer: None,
    link: None,
    cache: None,
};

/// A folder of the machine, removed when it is dropped. What is served is `served` in it, so that there is an outside.
pub struct World {
    pub runtime: Runtime,
    pub folder: Folder,
    outside: PathBuf,
}

impl World {
    pub fn new() -> World {
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let name = format!("openlake-folder-{}-{}", std::process::id(), NEXT.fetch_add(1, Ordering::Relaxed));
        let outside = std::env::temp_dir().join(name);
        std::fs::create_dir_all(outside.join("served")).expect("a new folder");
        World {
            runtime: Runtime::new(EngineKind::Poll).expect("poll works everywhere"),
            folder: open(&outside.join("served"), false),
            outside,
        }
    }
    /// The same folder, served by the next process.
    pub fn again(mut world: World) -> World {
        let path = world.path("");
        // The old one ends first.
        world.folder = open(&world.outside, true);
        world.folder = open(&path, false);
        world
    }
    pub fn outside(&self) -> &Path {
        &self.outside
    }
    pub fn path(&self, key: &str) -> PathBuf {
        self.outside.join("served").join(key)
    }
    pub fn put_if(&self, key: &str, bytes: &[u8], condition: Condition) -> Result<ObjectInfo, StoreError> {
        let target = target(key, condition);
        self.runtime.run(self.folder.put(target, None, &mut Held::new(bytes)))
    }
    pub fn put(&self, key: &str, bytes: &[u8]) -> Result<ObjectInfo, StoreError> {
        self.put_if(key, bytes, Condition::None)
    }
    pub fn delete(&self, key: &str) -> Result<(), StoreError> {
        self.runtime.run(self.folder.delete(target(key, Condition::None), None)).map(drop)
    }
    pub fn get(&self, key: &str) -> Result<(ObjectInfo, Vec<u8>), StoreError> {
        let key = Bytes::copy_from_slice(key.as_bytes());
        self.runtime.run(async {
            let (info, _, _, mut reader) = self.folder.get(Purpose::Reply, BUCKET, &key, None, None, false).await?;
            let mut bytes = Vec::new();
            while let Some(piece) = reader.next().await {
                bytes.extend_from_slice(&piece?);
            }
            Ok((info, bytes))
        })
    }
    /// All keys.
    pub fn keys(&self) -> Vec<String> {
        let page = self.runtime.run(self.folder.list(BUCKET, Listing::new(b"", b"", b"", 1000)));
        let rows = page.expect("the folder is there").rows;
        rows.into_iter().map(|row| String::from_utf8_lossy(&row.key).into_owned()).collect()
    }
}

impl Drop for World {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.outside);
    }
}

pub fn open(path: &Path, is_read_only: bool) -> Folder {
    let options = FolderOptions {
        path: path.to_owned(),
        bucket: "bucket".to_owned(),
        is_read_only,
    };
    Folder::open(options).expect("it is a folder")
}

pub fn target(key: &str, condition: Condition) -> PutTarget {
    PutTarget {
        bucket: BUCKET,
        key: Bytes::copy_from_slice(key.as_bytes()),
        condition,
    }
}

/// A body in memory. Its ETag is its length.
pub struct Held {
    bytes: Option<Bytes>,
    length: u64,
    pub metadata: Metadata,
}

impl Held {
    pub fn new(bytes: &[u8]) -> Held {
        Held {
            length: bytes.len() as u64,
            bytes: (!bytes.is_empty()).then(|| Bytes::copy_from_slice(bytes)),
            metadata: Metadata::default(),
        }
    }
}

impl Body for Held {
    fn length(&self) -> u64 {
        self.length
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        let bytes = self.bytes.take();
        async move { Ok(bytes) }.boxed_local()
    }
    fn finish(&mut self) -> Finish {
        Finish {
            etag: u128::from(self.length).to_be_bytes(),
            metadata: self.metadata.encode(),
        }
    }
}
