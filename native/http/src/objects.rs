//! The interface to the object layer. It is a trait so that tests can run the server without drives.

use bytes::Bytes;
use openlake_direct::ShardMap;
use openlake_object::{
    AskedEncryption, AskedLock, Bearer, Body, BucketView, ByteSpan, CallMark, ClientRegion, CustomerKey, EtagAlgorithm, HeldMemory,
    LinkedStore, MemoryLease, NewEncryption, ObjectBody, ObjectInfo, PartQuery, Piece, Presence, Purpose, PutTarget, Range, Removed,
    SmallObject, Store, StoreError, StoredBytes, UploadInfo, VersionId,
};
use std::future::Future;
use std::rc::{Rc, Weak};

const SIGNER_SETTING: &str = "signer";
/// Clients cannot use buckets whose names begin with this.
pub(crate) const RESERVED_PREFIX: &str = ".openlake";

/// The body of an object that is being read.
pub trait ObjectReader {
    /// The next bytes; `None` at the end. After an error nothing more comes.
    fn next(&mut self) -> impl Future<Output = Option<Result<Bytes, StoreError>>>;
    /// The next bytes, delivered directly to offset `at` of the client's region if possible.
    fn next_into(&mut self, _region: &Rc<ClientRegion>, _at: u64) -> impl Future<Output = Option<Result<Piece, StoreError>>> {
        async { self.next().await.map(|next| next.map(Piece::Bytes)) }
    }
    /// The next bytes if they are there already, without waiting.
    fn next_ready(&mut self) -> Option<Bytes> {
        None
    }
    /// The client takes nothing at present: until the next read, the memory is given back. The last `unsent` bytes did not reach the client and
    /// are read again. False: they cannot be, so the caller has to keep them.
    fn rest(&mut self, _unsent: u64) -> bool {
        false
    }
    /// Whether it failed because the version is no longer stored.
    fn has_vanished(&self) -> bool {
        false
    }
    /// Supplies the customer-provided key for decryption. Returns false if it is the wrong key.
    fn unlock(&mut self, _key: &CustomerKey) -> bool {
        true
    }
    /// The location of the stored bytes, if the reader covers all of an unencrypted object.
    fn stored(&self) -> Option<StoredBytes> {
        None
    }
    /// If it was opened for a direct read and has no bytes of its own: where they are, with grants for `bearer`.
    fn shard_maps(&self, _bearer: Bearer) -> Option<Vec<ShardMap>> {
        None
    }
    /// On which terms it has its memory.
    fn lease(&mut self) -> Weak<MemoryLease> {
        Weak::new()
    }
}

/// The operations of the data plane; [`Store`] documents their guarantees. Clones are handles to the same store.
pub trait Objects: Clone + 'static {
    /// Reads a body.
    type Reader: ObjectReader;
    /// Finds a bucket by its name. Neither this nor `bucket_setting` finds a reserved one, so no name in a request or a configuration can
    /// reach the cluster's own records.
    fn bucket(&self, name: &str) -> impl Future<Output = Result<BucketView, StoreError>>;
    /// A bucket setting that applies to requests, such as its CORS rules. With `current` the setting in effect is read; otherwise this
    /// node's cached one.
    fn bucket_setting(&self, bucket: &str, name: &'static str, current: bool) -> impl Future<Output = Result<Option<Rc<str>>, StoreError>>;
    /// Finds the reserved bucket that is the record of a user's key or of a role (`state/signers.rs`).
    fn signer_record(&self, name: &str) -> impl Future<Output = Result<BucketView, StoreError>> {
        self.bucket(name)
    }
    /// The text of that record. `current`: as for `bucket_setting`.
    fn signer_text(&self, name: &str, current: bool) -> impl Future<Output = Result<Option<Rc<str>>, StoreError>> {
        self.bucket_setting(name, SIGNER_SETTING, current)
    }
    /// The store that serves shards to the bearers of grants, if there is one.
    fn holder(&self) -> Option<&Store> {
        None
    }
    /// Rises whenever a setting of any bucket may have changed.
    fn bucket_changes(&self) -> u64 {
        0
    }
    /// Opens an object, the newest version or the one named: its metadata, the range that is sent as (first, length), and its body.
    /// `has_if_match`: the request fails unless the object has the ETag that it names.
    fn get(
        &self,
        purpose: Purpose,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
        has_if_match: bool,
    ) -> impl Future<Output = Result<(ObjectInfo, u64, u64, Self::Reader), StoreError>>;
    /// The newest versions of those keys that can be read together. The others need [`Objects::get`].
    fn get_small(&self, _bucket: BucketView, _keys: &[Bytes]) -> impl Future<Output = Vec<Option<SmallObject<Self::Reader>>>> {
        async { Vec::new() }
    }
    /// The same for ranges of one key.
    fn get_ranges(
        &self,
        _bucket: BucketView,
        _key: &Bytes,
        _ranges: &[Range],
    ) -> impl Future<Output = Vec<Option<SmallObject<Self::Reader>>>> {
        async { Vec::new() }
    }
    /// Reserves memory for a body that is buffered completely. `None` if there is no accounting.
    fn hold_memory(&self, _bytes: u64) -> impl Future<Output = Result<Option<HeldMemory>, StoreError>> {
        async { Ok(None) }
    }
    /// Whether `bytes` of the memory for bodies could be used to read ahead. Always true if there is no accounting.
    fn has_spare_memory(&self, _bytes: usize) -> bool {
        true
    }
    /// An object's metadata. In a cache bucket this is a lookup, which is counted and pins the object.
    fn head(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> impl Future<Output = Result<ObjectInfo, StoreError>>;
    /// The same without any effect on a cache. All but HeadObject and HeadObjects use this.
    fn peek(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> impl Future<Output = Result<ObjectInfo, StoreError>> {
        self.head(bucket, key, version)
    }
    /// For each key of a cache bucket, whether it has an object.
    fn exists_cached(&self, bucket: BucketView, keys: &[Bytes]) -> impl Future<Output = Result<Vec<Presence>, StoreError>> {
        async move {
            let mut found = Vec::with_capacity(keys.len());
            for key in keys {
                found.push(match self.head(bucket, key, None).await {
                    Err(StoreError::NoSuchKey) => Presence::Missing,
                    other => other.map(|_| Presence::Found)?,
                });
            }
            Ok(found)
        }
    }
    /// The metadata, and the part's span in the object.
    fn part_span(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        part: PartQuery,
    ) -> impl Future<Output = Result<(ObjectInfo, Option<ByteSpan>), StoreError>>;
    /// The Object Lock settings of a new version, from its request or its bucket's default. A store without Object Lock rejects a requested
    /// lock.
    fn lock_of_new(
        &self,
        _name: &str,
        _bucket: BucketView,
        asked: AskedLock,
    ) -> impl Future<Output = Result<Vec<(String, String)>, StoreError>> {
        async move { asked.where_there_is_none() }
    }
    /// The encryption of a new object, from its request or its bucket's default; `None` for none. A store without encryption rejects a
    /// request for it.
    fn encryption_of_new(
        &self,
        _bucket: (&str, BucketView),
        _key: &Bytes,
        asked: AskedEncryption,
    ) -> impl Future<Output = Result<Option<NewEncryption>, StoreError>> {
        async move { asked.where_there_is_none() }
    }
    /// The ETag algorithm of a new object or part. A store without bucket settings has only MD5.
    fn etag_of_new(&self, _bucket: &str, _wants_crc64: bool) -> impl Future<Output = Result<EtagAlgorithm, StoreError>> {
        async { Ok(EtagAlgorithm::Md5) }
    }
    /// Whether the bucket's owner has chosen MD5, which a client cannot override.
    fn requires_md5(&self, _bucket: &str) -> impl Future<Output = Result<bool, StoreError>> {
        async { Ok(false) }
    }
    /// Stores a body. `call`: the client may retry the request automatically.
    fn put(&self, target: PutTarget, call: Option<CallMark>, body: &mut dyn Body) -> impl Future<Output = Result<ObjectInfo, StoreError>>;
    /// Deletes a key. Where versions are kept, returns the id of the delete marker.
    fn delete(&self, target: PutTarget, call: Option<CallMark>) -> impl Future<Output = Result<Option<VersionId>, StoreError>>;
    /// Removes one version for good; `None`: there is none of this id. `bypasses_governance`: the client asked for that, and may.
    fn delete_version(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: VersionId,
        bypasses_governance: bool,
    ) -> impl Future<Output = Result<Option<Removed>, StoreError>>;
    /// Whether a write of this call wrote what the key holds.
    fn was_written_in(&self, _bucket: BucketView, _key: &Bytes, _call: CallMark) -> impl Future<Output = bool> {
        async { false }
    }
    /// The attributes that an upload was created with. A store without users, encryption and lifecycle rules may return none.
    fn head_upload(&self, _bucket: BucketView, _key: &Bytes, _upload: [u8; 16]) -> impl Future<Output = Result<UploadInfo, StoreError>> {
        async { Ok(UploadInfo::default()) }
    }
    /// The same without any effect on a cache.
    fn peek_upload(&self, bucket: BucketView, key: &Bytes, upload: [u8; 16]) -> impl Future<Output = Result<UploadInfo, StoreError>> {
        self.head_upload(bucket, key, upload)
    }
    /// Stores a part of an upload.
    fn put_part(
        &self,
        bucket: BucketView,
        key: &Bytes,
        upload: [u8; 16],
        number: u16,
        body: &mut dyn Body,
    ) -> impl Future<Output = Result<ObjectInfo, StoreError>>;
}

impl ObjectReader for ObjectBody {
    async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        ObjectBody::next(self).await
    }
    async fn next_into(&mut self, region: &Rc<ClientRegion>, at: u64) -> Option<Result<Piece, StoreError>> {
        ObjectBody::next_into(self, region, at).await
    }
    fn next_ready(&mut self) -> Option<Bytes> {
        ObjectBody::next_ready(self)
    }
    fn rest(&mut self, unsent: u64) -> bool {
        ObjectBody::rest(self, unsent)
    }
    fn has_vanished(&self) -> bool {
        ObjectBody::has_vanished(self)
    }
    fn unlock(&mut self, key: &CustomerKey) -> bool {
        ObjectBody::unlock(self, key)
    }
    fn stored(&self) -> Option<StoredBytes> {
        ObjectBody::stored(self)
    }
    fn shard_maps(&self, bearer: Bearer) -> Option<Vec<ShardMap>> {
        ObjectBody::shard_maps(self, bearer)
    }
    fn lease(&mut self) -> Weak<MemoryLease> {
        ObjectBody::lease(self)
    }
}

fn unreserved(name: &str) -> Result<&str, StoreError> {
    match name.starts_with(RESERVED_PREFIX) {
        true => Err(StoreError::NoSuchBucket),
        false => Ok(name),
    }
}

impl Objects for LinkedStore {
    type Reader = ObjectBody;
    async fn bucket(&self, name: &str) -> Result<BucketView, StoreError> {
        self.signer_record(unreserved(name)?).await
    }
    async fn bucket_setting(&self, bucket: &str, name: &'static str, current: bool) -> Result<Option<Rc<str>>, StoreError> {
        Store::cached_bucket_settings(self, unreserved(bucket)?, name, current).await
    }
    async fn signer_record(&self, name: &str) -> Result<BucketView, StoreError> {
        match self.known_bucket(name) {
            Some(view) => Ok(view),
            None => Store::bucket(self, name).await,
        }
    }
    async fn signer_text(&self, name: &str, current: bool) -> Result<Option<Rc<str>>, StoreError> {
        Store::cached_bucket_settings(self, name, SIGNER_SETTING, current).await
    }
    fn holder(&self) -> Option<&Store> {
        Some(self)
    }
    fn bucket_changes(&self) -> u64 {
        Store::bucket_changes(self)
    }
    async fn get(
        &self,
        purpose: Purpose,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
        has_if_match: bool,
    ) -> Result<(ObjectInfo, u64, u64, ObjectBody), StoreError> {
        LinkedStore::get_with(self, purpose, bucket, (key, version), range, has_if_match).await
    }
    async fn get_ranges(&self, bucket: BucketView, key: &Bytes, ranges: &[Range]) -> Vec<Option<SmallObject>> {
        LinkedStore::get_ranges(self, bucket, key, ranges).await
    }
    async fn encryption_of_new(
        &self,
        bucket: (&str, BucketView),
        key: &Bytes,
        asked: AskedEncryption,
    ) -> Result<Option<NewEncryption>, StoreError> {
        Store::encryption_of_new(self, bucket, key, asked).await
    }
    async fn etag_of_new(&self, bucket: &str, wants_crc64: bool) -> Result<EtagAlgorithm, StoreError> {
        Store::etag_of_new(self, bucket, wants_crc64).await
    }
    async fn requires_md5(&self, bucket: &str) -> Result<bool, StoreError> {
        Store::requires_md5(self, bucket).await
    }
    async fn hold_memory(&self, bytes: u64) -> Result<Option<HeldMemory>, StoreError> {
        Store::hold_memory(self, bytes).await.map(Some)
    }
    fn has_spare_memory(&self, bytes: usize) -> bool {
        Store::has_spare_memory(self, bytes)
    }
    async fn head(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> Result<ObjectInfo, StoreError> {
        LinkedStore::head(self, bucket, key, version).await
    }
    async fn peek(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> Result<ObjectInfo, StoreError> {
        LinkedStore::peek(self, bucket, key, version).await
    }
    async fn get_small(&self, bucket: BucketView, keys: &[Bytes]) -> Vec<Option<SmallObject>> {
        LinkedStore::get_small(self, bucket, keys).await
    }
    async fn exists_cached(&self, bucket: BucketView, keys: &[Bytes]) -> Result<Vec<Presence>, StoreError> {
        Store::exists_cached(self, bucket, keys).await
    }
    async fn part_span(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        part: PartQuery,
    ) -> Result<(ObjectInfo, Option<ByteSpan>), StoreError> {
        LinkedStore::part_span(self, bucket, key, version, part).await
    }
    async fn lock_of_new(&self, name: &str, bucket: BucketView, asked: AskedLock) -> Result<Vec<(String, String)>, StoreError> {
        Store::lock_of_new(self, name, bucket, asked).await
    }
    async fn put(&self, target: PutTarget, call: Option<CallMark>, body: &mut dyn Body) -> Result<ObjectInfo, StoreError> {
        LinkedStore::put_in_call(self, target, call, body).await
    }
    async fn delete(&self, target: PutTarget, call: Option<CallMark>) -> Result<Option<VersionId>, StoreError> {
        LinkedStore::delete_in_call(self, target, call).await
    }
    async fn delete_version(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: VersionId,
        bypasses_governance: bool,
    ) -> Result<Option<Removed>, StoreError> {
        LinkedStore::delete_version(self, bucket, key, version, bypasses_governance).await
    }
    async fn was_written_in(&self, bucket: BucketView, key: &Bytes, call: CallMark) -> bool {
        Store::was_written_in(self, bucket, key, call).await.unwrap_or(false)
    }
    async fn head_upload(&self, bucket: BucketView, key: &Bytes, upload: [u8; 16]) -> Result<UploadInfo, StoreError> {
        Store::head_upload(self, bucket, key, upload).await
    }
    async fn peek_upload(&self, bucket: BucketView, key: &Bytes, upload: [u8; 16]) -> Result<UploadInfo, StoreError> {
        Store::peek_upload(self, bucket, key, upload).await
    }
    async fn put_part(
        &self,
        bucket: BucketView,
        key: &Bytes,
        upload: [u8; 16],
        number: u16,
        body: &mut dyn Body,
    ) -> Result<ObjectInfo, StoreError> {
        LinkedStore::put_part(self, bucket, key, upload, number, body).await
    }
}
