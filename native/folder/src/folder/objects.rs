//! What the S3 port calls.

use crate::attributes::Label;
use crate::fault::fault;
use crate::folder::Folder;
use crate::name::Place;
use crate::read::{FileReader, PIECE_BYTES};
use crate::shared::{Found, Shared, VIEW, must_be_null};
use crate::uploads::part::store_part;
use crate::write::commit::commit;
use crate::write::delete::delete;
use crate::write::staged::receive;
use bytes::Bytes;
use openlake_http::Objects;
use openlake_object::{
    Body, BucketView, ByteSpan, CallMark, Condition, ObjectInfo, PartQuery, Purpose, PutTarget, Range, Removed, StoreError, VersionId, clip,
};
use std::rc::Rc;

/// How often a small file is read again because of concurrent writes.
const TRIES: u32 = 8;

type Opened = (Found, u64, u64, Option<Bytes>);

/// Finds an object and reads its first bytes: all that a small one has, in one state.
fn open(shared: &Shared, key: &[u8], range: Option<Range>) -> Result<Opened, StoreError> {
    for _ in 0..TRIES {
        let found = shared.find(key)?;
        let (first, length) = clip(range, found.info.size)?;
        if length == 0 {
            return Ok((found, first, length, None));
        }
        let bytes = found.entry.read(first, PIECE_BYTES.min(length) as usize).map_err(fault)?;
        let now = found.entry.status().map_err(fault)?;
        if (now.size_bytes, now.modified_ns) == (found.status.size_bytes, found.status.modified_ns) {
            return Ok((found, first, length, Some(bytes)));
        }
    }
    // The file is being written continuously.
    let found = shared.find(key)?;
    let (first, length) = clip(range, found.info.size)?;
    Ok((found, first, length, None))
}

impl Objects for Folder {
    type Reader = FileReader;
    async fn bucket(&self, name: &str) -> Result<BucketView, StoreError> {
        if name != self.shared.options.bucket {
            return Err(StoreError::NoSuchBucket);
        }
        Ok(VIEW)
    }
    async fn bucket_setting(&self, _bucket: &str, _name: &'static str, _current: bool) -> Result<Option<Rc<str>>, StoreError> {
        Ok(None)
    }
    async fn get(
        &self,
        _purpose: Purpose,
        _bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
        _has_if_match: bool,
    ) -> Result<(ObjectInfo, u64, u64, FileReader), StoreError> {
        must_be_null(version)?;
        let key = key.clone();
        let (found, at, length, first) = self.shared.run(move |shared| open(shared, &key, range)).await?;
        let reader = FileReader::new(
            self.shared.clone(),
            found.entry,
            found.status,
            ByteSpan { first: at, length },
            first,
        );
        Ok((found.info, at, length, reader))
    }
    async fn head(&self, _bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> Result<ObjectInfo, StoreError> {
        must_be_null(version)?;
        let key = key.clone();
        self.shared.run(move |shared| Ok(shared.find(&key)?.info)).await
    }
    async fn part_span(
        &self,
        _bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        PartQuery { number, .. }: PartQuery,
    ) -> Result<(ObjectInfo, Option<ByteSpan>), StoreError> {
        must_be_null(version)?;
        let key = key.clone();
        self.shared
            .run(move |shared| {
                let Found { label, info, .. } = shared.find(&key)?;
                let spans = label.unwrap_or_default().spans(info.size);
                let span = usize::from(number).checked_sub(1).and_then(|index| spans.get(index).copied());
                Ok((info, span))
            })
            .await
    }
    async fn put(&self, target: PutTarget, _call: Option<CallMark>, body: &mut dyn Body) -> Result<ObjectInfo, StoreError> {
        self.shared.must_be_writable()?;
        Place::of_new(&target.key)?;
        body.want_checksum(None).map_err(StoreError::Body)?;
        let received = receive(&self.shared, body).await?;
        let finish = body.finish();
        let label = Label {
            etag: finish.etag,
            metadata: finish.metadata,
            ..Label::default()
        };
        self.shared
            .run_write(move |shared| commit(shared, received.complete(shared)?, &target.key, &target.condition, &label))
            .await
    }
    async fn delete(&self, target: PutTarget, _call: Option<CallMark>) -> Result<Option<VersionId>, StoreError> {
        self.shared
            .run_write(move |shared| delete(shared, &target.key, &target.condition))
            .await?;
        Ok(None)
    }
    async fn delete_version(
        &self,
        _bucket: BucketView,
        key: &Bytes,
        version: VersionId,
        _bypasses_governance: bool,
    ) -> Result<Option<Removed>, StoreError> {
        if must_be_null(Some(version)).is_err() {
            return Ok(None);
        }
        let key = key.clone();
        let deleted = self.shared.run_write(move |shared| delete(shared, &key, &Condition::Exists)).await;
        match deleted {
            Ok(()) => Ok(Some(Removed { was_marker: false })),
            Err(StoreError::PreconditionFailed) => Ok(None),
            Err(error) => Err(error),
        }
    }
    async fn put_part(
        &self,
        _bucket: BucketView,
        key: &Bytes,
        upload: [u8; 16],
        number: u16,
        body: &mut dyn Body,
    ) -> Result<ObjectInfo, StoreError> {
        store_part(&self.shared, key.clone(), upload, number, body).await
    }
}
