//! Where the objects of a node are: on drives of the cluster, or in a folder of this machine. The control plane calls both alike.

use bytes::Bytes;
use openlake_folder::Folder;
use openlake_http::Objects;
use openlake_object::{
    AskedEncryption, AskedLock, BodyError, BucketQuery, BucketReport, BucketSettings, BucketView, CacheLimits, CompletePart, Condition,
    ExpectedChecksum, LinkedStore, ListPage, Listing, LockChange, Metadata, MetadataChange, NewEncryption, ObjectInfo, PartInfo, PartList,
    PartRange, PutTarget, RemainsKind, Removed, Store, StoreError, VersionId, VersionMarker, VersionPage, Versioning, cannot_lock,
};

/// One core's access to the objects. [`Store`] documents the guarantees of each operation.
#[derive(Clone)]
pub enum Storage {
    Drives(LinkedStore),
    Folder(Folder),
}

/// Calls the same method of whichever it is. A folder is its own catalog.
macro_rules! either {
    ($storage:expr, catalog.$name:ident($($argument:expr),*)) => {
        match $storage {
            Storage::Drives(store) => store.catalog.$name($($argument),*).await,
            Storage::Folder(folder) => folder.$name($($argument),*).await,
        }
    };
    ($storage:expr, $name:ident($($argument:expr),*)) => {
        match $storage {
            Storage::Drives(store) => store.$name($($argument),*).await,
            Storage::Folder(folder) => folder.$name($($argument),*).await,
        }
    };
}

fn no_caches() -> StoreError {
    StoreError::Body(BodyError::new("NotImplemented", "A served folder cannot be a cache bucket."))
}

#[allow(missing_docs)]
impl Storage {
    /// The store of the cluster; `None` for a folder.
    pub(crate) fn store(&self) -> Option<&Store> {
        match self {
            Storage::Drives(store) => Some(store),
            Storage::Folder(_) => None,
        }
    }
    /// A folder belongs to no cluster.
    pub async fn join(&self, cluster: [u8; 16], bootstrap: bool) -> Result<(), StoreError> {
        match self {
            Storage::Drives(store) => store.join(cluster, bootstrap).await,
            Storage::Folder(_) => Ok(()),
        }
    }
    /// A folder has one node, which runs this release.
    pub fn cluster_version(&self) -> u8 {
        self.store().map_or(openlake_object::NEWEST_CLUSTER_VERSION, Store::cluster_version)
    }
    pub async fn bucket(&self, name: &str) -> Result<BucketView, StoreError> {
        either!(self, bucket(name))
    }
    pub async fn list(&self, bucket: BucketView, listing: Listing) -> Result<ListPage, StoreError> {
        either!(self, list(bucket, listing))
    }
    pub async fn list_remains(
        &self,
        of: (u32, RemainsKind),
        bucket: BucketView,
        after: &[u8],
        limit: u32,
    ) -> Result<VersionPage, StoreError> {
        match self {
            Storage::Drives(store) => store.list_remains(of, bucket, after, limit).await,
            Storage::Folder(_) => Err(StoreError::Invalid("a folder has no erasure sets".to_owned())),
        }
    }
    pub async fn list_versions(
        &self,
        bucket: BucketView,
        of: (&Bytes, &[u8]),
        after: &VersionMarker,
        limit: usize,
    ) -> Result<VersionPage, StoreError> {
        either!(self, list_versions(bucket, of, after, limit))
    }
    pub async fn peek(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> Result<ObjectInfo, StoreError> {
        either!(self, peek(bucket, key, version))
    }
    pub async fn delete(&self, target: PutTarget) -> Result<Option<VersionId>, StoreError> {
        match self {
            Storage::Drives(store) => store.delete(target).await,
            Storage::Folder(folder) => folder.delete(target, None).await,
        }
    }
    pub async fn delete_version(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: VersionId,
        bypasses_governance: bool,
    ) -> Result<Option<Removed>, StoreError> {
        either!(self, delete_version(bucket, key, version, bypasses_governance))
    }
    pub async fn set_versioning(&self, bucket: &str, versioning: Versioning) -> Result<(), StoreError> {
        either!(self, catalog.set_versioning(bucket, versioning))
    }
    pub async fn create_bucket(&self, name: &str) -> Result<BucketView, StoreError> {
        either!(self, catalog.create_bucket(name))
    }
    pub async fn create_cache_bucket(&self, name: &str, limits: CacheLimits) -> Result<BucketView, StoreError> {
        self.store().ok_or_else(no_caches)?.catalog.create_cache_bucket(name, limits).await
    }
    pub async fn resize_cache(&self, name: &str, limits: CacheLimits) -> Result<(), StoreError> {
        self.store().ok_or_else(no_caches)?.catalog.resize_cache(name, limits).await
    }
    pub async fn delete_bucket(&self, name: &str) -> Result<bool, StoreError> {
        either!(self, catalog.delete_bucket(name))
    }
    pub async fn list_buckets(&self, query: &BucketQuery) -> Result<Vec<(String, BucketView, u64)>, StoreError> {
        either!(self, catalog.list_buckets(query))
    }
    /// The usage of one bucket or all, and the number of erasure sets that did not report. A folder has no usage, and counts as such a set.
    pub async fn report(&self, bucket: Option<&str>) -> Result<(Vec<BucketReport>, usize), StoreError> {
        match (self, bucket) {
            (Storage::Drives(store), Some(bucket)) => store.catalog.report_bucket(bucket).await,
            (Storage::Drives(store), None) => store.catalog.report_buckets().await,
            (Storage::Folder(folder), Some(bucket)) => folder.bucket(bucket).await.map(|_| (Vec::new(), 1)),
            (Storage::Folder(_), None) => Ok((Vec::new(), 1)),
        }
    }
    /// `is_applied`: fails while a change of the setting is half done.
    pub async fn read_bucket_settings(&self, bucket: &str, name: &str, is_applied: bool) -> Result<Option<BucketSettings>, StoreError> {
        match self {
            Storage::Drives(store) if is_applied => store.catalog.read_applied_bucket_settings(bucket, name).await,
            _ => either!(self, catalog.read_bucket_settings(bucket, name)),
        }
    }
    pub async fn write_bucket_settings(
        &self,
        bucket: &str,
        name: &str,
        text: Option<Bytes>,
        condition: Condition,
    ) -> Result<(), StoreError> {
        either!(self, catalog.write_bucket_settings(bucket, name, text, condition))
    }
    pub async fn change_metadata(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        change: MetadataChange<'_>,
    ) -> Result<ObjectInfo, StoreError> {
        either!(self, change_metadata(bucket, key, version, change))
    }
    pub async fn object_parts(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        range: PartRange,
    ) -> Result<(ObjectInfo, Vec<PartInfo>, usize), StoreError> {
        either!(self, object_parts(bucket, key, version, range))
    }
    pub async fn create_upload(&self, bucket: BucketView, key: &Bytes, metadata: Metadata) -> Result<[u8; 16], StoreError> {
        either!(self, create_upload(bucket, key, metadata))
    }
    pub async fn list_uploads(&self, bucket: BucketView, listing: Listing) -> Result<ListPage, StoreError> {
        either!(self, list_uploads(bucket, listing))
    }
    pub async fn list_parts(&self, bucket: BucketView, key: &Bytes, upload: [u8; 16], range: PartRange) -> Result<PartList, StoreError> {
        either!(self, list_parts(bucket, key, upload, range))
    }
    pub async fn complete_upload_expecting(
        &self,
        target: PutTarget,
        upload: [u8; 16],
        parts: &[CompletePart],
        expected: Option<ExpectedChecksum<'_>>,
        lock: &[(String, String)],
    ) -> Result<ObjectInfo, StoreError> {
        match self {
            Storage::Drives(store) => store.complete_upload_expecting(target, upload, parts, expected, lock).await,
            Storage::Folder(folder) => folder.complete_upload_expecting(target, upload, parts, expected).await,
        }
    }
    pub async fn lock_of_new(&self, name: &str, bucket: BucketView, asked: AskedLock) -> Result<Vec<(String, String)>, StoreError> {
        either!(self, lock_of_new(name, bucket, asked))
    }
    pub async fn encryption_of_new(
        &self,
        bucket: (&str, BucketView),
        key: &Bytes,
        asked: AskedEncryption,
    ) -> Result<Option<NewEncryption>, StoreError> {
        either!(self, encryption_of_new(bucket, key, asked))
    }
    pub async fn write_object_lock(&self, bucket: &str, text: Bytes) -> Result<(), StoreError> {
        match self {
            Storage::Drives(store) => store.catalog.write_object_lock(bucket, text).await,
            Storage::Folder(_) => Err(cannot_lock()),
        }
    }
    pub async fn change_lock(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        change: LockChange,
    ) -> Result<ObjectInfo, StoreError> {
        match self {
            Storage::Drives(store) => store.change_lock(bucket, key, version, change).await,
            Storage::Folder(_) => Err(cannot_lock()),
        }
    }
    pub async fn abort_upload(&self, bucket: BucketView, key: &Bytes, upload: [u8; 16]) -> Result<(), StoreError> {
        either!(self, abort_upload(bucket, key, upload))
    }
}
