//! The store as clients use it: each request on a linked bucket passes through its link first.

use crate::body::byte_span::ByteSpan;
use crate::body::stream::Body;
use crate::bucket::quota_ledger::Amount;
use crate::commit::call_mark::CallMark;
use crate::commit::condition::Condition;
use crate::error::{Pending, StoreError};
use crate::link::coordination::context::Context;
use crate::link::coordination::node::Count;
use crate::link::import::importer::await_import;
use crate::link::service::admission::Write;
use crate::list::page::{ListPage, Listing};
use crate::metadata::Metadata;
use crate::metadata::info::ObjectInfo;
use crate::metadata::version_id::VersionId;
use crate::multipart::finished::ExpectedChecksum;
use crate::multipart::part::{CompletePart, PartInfo, PartRange};
use crate::set::bucket_view::BucketView;
use crate::store::change_metadata::MetadataChange;
use crate::store::get::PartQuery;
use crate::store::object_body::ObjectBody;
use crate::store::read_request::{Purpose, Range};
use crate::store::small_objects::SmallObject;
use crate::store::{PutTarget, Store};
use crate::versions::list::{VersionMarker, VersionPage};
use crate::versions::removal::Removed;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use std::ops::Deref;
use std::rc::Rc;

/// Has the operations of [`Store`], which documents them. Those that a link affects are replaced here; for a bucket without one, each is
/// the store's own future. Cheap to clone.
#[derive(Clone)]
pub struct LinkedStore {
    store: Store,
    context: Option<Rc<Context>>,
}

impl Deref for LinkedStore {
    type Target = Store;
    fn deref(&self) -> &Store {
        &self.store
    }
}

impl LinkedStore {
    pub(crate) fn new(context: &Rc<Context>) -> LinkedStore {
        let (store, context) = (context.store.clone(), Some(context.clone()));
        LinkedStore { store, context }
    }
    /// Refuses all requests that a link would affect.
    pub fn without_links(store: Store) -> LinkedStore {
        LinkedStore { store, context: None }
    }
    fn context(&self) -> Result<&Rc<Context>, StoreError> {
        let refusal = || StoreError::Unavailable("this node does not serve linked buckets".to_owned());
        self.context.as_ref().ok_or_else(refusal)
    }

    /// Runs a request that needs the key's complete record.
    fn looked_up<'a, T: 'a>(&'a self, bucket: BucketView, key: &'a Bytes, request: Pending<'a, T>) -> Pending<'a, T> {
        if !bucket.imports() {
            return request;
        }
        Box::pin(async move {
            self.context()?.look_up(bucket, key).await?;
            request.await
        })
    }
    /// Runs a write that the link admits.
    fn admitted<'a, T: 'a>(&'a self, bucket: BucketView, key: &Bytes, write: Write, request: Pending<'a, T>) -> Pending<'a, T> {
        if bucket.link.is_none() {
            return request;
        }
        let key = key.clone();
        Box::pin(async move {
            self.context()?.admit(bucket, &key, write).await?;
            request.await
        })
    }
    fn imported<'a, T: 'a>(&'a self, bucket: BucketView, listing: Listing, request: Pending<'a, T>) -> Pending<'a, T> {
        Box::pin(async move {
            Box::pin(await_import(&*self.context()?.link_of(bucket).await?, &listing)).await?;
            request.await
        })
    }
    /// Asks the remote only if the key has no record, or with `needs_headers` only one from a listing.
    fn found<'a>(
        &'a self,
        (bucket, key): (BucketView, &'a Bytes),
        needs_headers: bool,
        find: impl Fn() -> Pending<'a, ObjectInfo> + 'a,
    ) -> Pending<'a, ObjectInfo> {
        if !bucket.imports() {
            return find();
        }
        Box::pin(async move {
            match find().await {
                Ok(info) if needs_headers && info.lacks_headers() => {}
                Err(StoreError::NoSuchKey | StoreError::NoSuchVersion) => {}
                found => return found,
            }
            self.looked_up(bucket, key, find()).await
        })
    }

    pub fn head<'a>(&'a self, bucket: BucketView, key: &'a Bytes, version: Option<VersionId>) -> Pending<'a, ObjectInfo> {
        self.found((bucket, key), true, move || self.store.head(bucket, key, version))
    }
    pub fn peek<'a>(&'a self, bucket: BucketView, key: &'a Bytes, version: Option<VersionId>) -> Pending<'a, ObjectInfo> {
        self.found((bucket, key), false, move || self.store.peek(bucket, key, version))
    }
    pub fn part_span<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        part: PartQuery,
    ) -> Pending<'a, (ObjectInfo, Option<ByteSpan>)> {
        self.looked_up(bucket, key, self.store.part_span(bucket, key, version, part))
    }
    pub fn object_parts<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: PartRange,
    ) -> Pending<'a, (ObjectInfo, Vec<PartInfo>, usize)> {
        self.looked_up(bucket, key, self.store.object_parts(bucket, key, version, range))
    }
    pub fn get<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        self.get_for(Purpose::Reply, bucket, key, version, range)
    }
    pub fn get_for<'a>(
        &'a self,
        purpose: Purpose,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        self.get_with(purpose, bucket, (key, version), range, false)
    }
    /// `has_if_match`: the client refuses any other version than the one that it names, so cached parts need no revalidation.
    pub fn get_with<'a>(
        &'a self,
        purpose: Purpose,
        bucket: BucketView,
        (key, version): (&'a Bytes, Option<VersionId>),
        range: Option<Range>,
        has_if_match: bool,
    ) -> Pending<'a, (ObjectInfo, u64, u64, ObjectBody)> {
        if bucket.link.is_none() {
            return self.store.get_for(purpose, bucket, key, version, range);
        }
        Box::pin(async move {
            let coordinator = &self.store.coordinator;
            coordinator.note_client();
            let began = coordinator.runtime.now();
            let (head, first, length, body) = self.context()?.get(bucket, (key, version), (range, purpose), has_if_match).await?;
            coordinator.note_served(began);
            Ok((ObjectInfo::of(&head), first, length, body))
        })
    }
    pub fn get_small<'a>(&'a self, bucket: BucketView, keys: &'a [Bytes]) -> LocalBoxFuture<'a, Vec<Option<SmallObject>>> {
        let Some(context) = self.context.as_ref().filter(|_| bucket.imports()) else {
            return self.store.get_small(bucket, keys);
        };
        Box::pin(async move {
            let objects = self.store.get_small(bucket, keys).await;
            for (key, _) in keys.iter().zip(&objects).filter(|(_, object)| object.is_some()) {
                context.note_read(bucket, key, Count::Hits);
            }
            objects
        })
    }
    pub async fn get_ranges(&self, bucket: BucketView, key: &Bytes, ranges: &[Range]) -> Vec<Option<SmallObject>> {
        let objects = self.store.get_ranges(bucket, key, ranges).await;
        if let Some(context) = self.context.as_ref().filter(|_| bucket.imports()) {
            objects.iter().flatten().for_each(|_| context.note_read(bucket, key, Count::Hits));
        }
        objects
    }
    pub fn list(&self, bucket: BucketView, listing: Listing) -> Pending<'_, ListPage> {
        match bucket.imports() {
            true => self.imported(bucket, listing.clone(), self.store.list(bucket, listing)),
            false => self.store.list(bucket, listing),
        }
    }
    pub fn list_versions<'a>(
        &'a self,
        bucket: BucketView,
        (prefix, delimiter): (&'a Bytes, &'a [u8]),
        after: &'a VersionMarker,
        limit: usize,
    ) -> Pending<'a, VersionPage> {
        let request = self.store.list_versions(bucket, (prefix, delimiter), after, limit);
        match bucket.imports() {
            true => self.imported(bucket, Listing::new(prefix, delimiter, &after.key, limit), request),
            false => request,
        }
    }

    pub fn put<'a>(&'a self, target: PutTarget, body: &'a mut dyn Body) -> Pending<'a, ObjectInfo> {
        self.put_in_call(target, None, body)
    }
    pub fn put_in_call<'a>(&'a self, target: PutTarget, call: Option<CallMark>, body: &'a mut dyn Body) -> Pending<'a, ObjectInfo> {
        if target.bucket.link.is_none() {
            return self.store.put_in_call(target, call, body);
        }
        Box::pin(async move {
            let (context, bytes) = (self.context()?, body.length());
            context.admit(target.bucket, &target.key, Write::data(&target.condition)).await?;
            let write = async || self.store.put_in_call(target.clone(), call, body).await;
            context.with_room(target.bucket, Amount::of_object(bytes), write).await
        })
    }
    pub fn put_part<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        upload: [u8; 16],
        number: u16,
        body: &'a mut dyn Body,
    ) -> Pending<'a, ObjectInfo> {
        if bucket.link.is_none() {
            return self.store.put_part(bucket, key, upload, number, body);
        }
        Box::pin(async move {
            let (context, bytes) = (self.context()?, body.length());
            context.admit(bucket, key, Write::data(&Condition::None)).await?;
            let write = async || self.store.put_part(bucket, key, upload, number, body).await;
            context.with_room(bucket, Amount::of_part(bytes), write).await
        })
    }
    pub fn create_upload<'a>(&'a self, bucket: BucketView, key: &'a Bytes, metadata: Metadata) -> Pending<'a, [u8; 16]> {
        if bucket.link.is_none() {
            return self.store.create_upload(bucket, key, metadata);
        }
        Box::pin(async move {
            let context = self.context()?;
            context.admit(bucket, key, Write::data(&Condition::None)).await?;
            let write = async || self.store.create_upload(bucket, key, metadata.clone()).await;
            context.with_room(bucket, Amount::of_object(0), write).await
        })
    }
    pub fn complete_upload<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        upload: [u8; 16],
        parts: &'a [CompletePart],
        condition: Condition,
    ) -> Pending<'a, ObjectInfo> {
        let key = key.clone();
        self.complete_upload_expecting(PutTarget { bucket, key, condition }, upload, parts, None, &[])
    }
    pub fn complete_upload_expecting<'a>(
        &'a self,
        target: PutTarget,
        upload: [u8; 16],
        parts: &'a [CompletePart],
        expected: Option<ExpectedChecksum<'a>>,
        lock: &'a [(String, String)],
    ) -> Pending<'a, ObjectInfo> {
        let (bucket, key, write) = (target.bucket, target.key.clone(), Write::change(&target.condition));
        let request = self.store.complete_upload_expecting(target, upload, parts, expected, lock);
        self.admitted(bucket, &key, write, request)
    }
    pub fn delete(&self, target: PutTarget) -> Pending<'_, Option<VersionId>> {
        self.delete_in_call(target, None)
    }
    pub fn delete_in_call(&self, target: PutTarget, call: Option<CallMark>) -> Pending<'_, Option<VersionId>> {
        if target.bucket.link.is_none() {
            return self.store.delete_in_call(target, call);
        }
        let (bucket, key, write) = (target.bucket, target.key.clone(), Write::change(&target.condition));
        self.admitted(bucket, &key, write, self.store.delete_in_call(target, call))
    }
    pub fn delete_version<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: VersionId,
        bypasses_governance: bool,
    ) -> Pending<'a, Option<Removed>> {
        let request = self.store.delete_version(bucket, key, version, bypasses_governance);
        self.admitted(bucket, key, Write::change(&Condition::None), request)
    }
    pub fn change_metadata<'a>(
        &'a self,
        bucket: BucketView,
        key: &'a Bytes,
        version: Option<VersionId>,
        change: MetadataChange<'a>,
    ) -> Pending<'a, ObjectInfo> {
        let request = self.store.change_metadata(bucket, key, version, change);
        self.admitted(bucket, key, Write::change(&Condition::None), self.looked_up(bucket, key, request))
    }
}
