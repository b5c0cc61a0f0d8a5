//! An object store in memory. Conditions and ranges work as `openlake_object` promises.

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;
use openlake_checksum::Algorithm;
use openlake_drive::Ballot;
use openlake_http::{ObjectReader, Objects};
use openlake_io::Runtime;
use openlake_object::{
    Access, Body, BucketView, ByteSpan, CacheLimits, CallMark, EtagAlgorithm, Metadata, ObjectInfo, PartQuery, Presence, Purpose,
    PutTarget, Range, Removed, StoreError, VersionId, Versioning,
};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::pending;
use std::rc::Rc;
use std::time::Duration;

/// When all objects here were written: in 2023, half a second after a full one.
pub const MODIFIED_MS: u64 = 1_700_000_000_500;

#[derive(Default)]
pub struct State {
    pub buckets: BTreeMap<String, u64>,
    /// Rules for pages of other sites, of all buckets.
    pub cross_origin_rules: Option<Rc<str>>,
    /// What all buckets allow, by the setting's name, and the mark that changes with it.
    pub access: (u64, BTreeMap<&'static str, &'static str>),
    /// Of all buckets.
    pub etag_algorithm: EtagAlgorithm,
    pub cache: Option<CacheLimits>,
    /// The number of keys in each call of `exists_cached`.
    pub cache_lookups: Vec<usize>,
    pub objects: BTreeMap<(u64, Bytes), (ObjectInfo, Bytes)>,
    /// Reads of the setting with this name hang.
    pub unreadable: Option<&'static str>,
    /// Returned instead of the next result.
    pub failure: Option<StoreError>,
    /// The same of the next write.
    pub write_failure: Option<StoreError>,
    /// Bodies fail after this many bytes.
    pub break_after: Option<u64>,
    /// The first read of a body is abandoned if it has to wait.
    pub gives_up: bool,
    /// Bodies that the store has started to read.
    pub started_bodies: u64,
    /// How long a write takes.
    pub pause: Option<(Runtime, Duration)>,
    /// Bodies are returned in pieces of this size; 0: in one piece.
    pub piece_bytes: usize,
    /// Bodies wait after their first piece while the flag is set.
    pub stall: Option<(Runtime, Rc<Cell<bool>>)>,
    /// Bytes that were taken back from bodies whose clients paused.
    pub taken_back: Rc<Cell<u64>>,
}

#[derive(Clone, Default)]
pub struct Memory(pub Rc<RefCell<State>>);

pub struct Reader {
    bytes: Bytes,
    piece_bytes: usize,
    break_after: Option<u64>,
    stall: Option<(Runtime, Rc<Cell<bool>>)>,
    sent: u64,
    taken_back: Rc<Cell<u64>>,
}

impl ObjectReader for Reader {
    async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        if self.break_after.is_some_and(|limit| self.sent >= limit) {
            return Some(Err(StoreError::Unavailable("a drive broke".to_owned())));
        }
        while let Some((runtime, _)) = self.stall.as_ref().filter(|(_, is_stalled)| self.sent > 0 && is_stalled.get()) {
            runtime.sleep(Duration::from_millis(1)).await;
        }
        let rest = self.bytes.slice(self.sent as usize..);
        let length = if self.piece_bytes == 0 { usize::MAX } else { self.piece_bytes };
        let piece = rest.slice(..rest.len().min(length));
        self.sent += piece.len() as u64;
        (!piece.is_empty()).then_some(Ok(piece))
    }
    fn rest(&mut self, unsent: u64) -> bool {
        self.sent -= unsent;
        self.taken_back.update(|bytes| bytes + unsent);
        true
    }
}

impl Memory {
    fn check(&self) -> Result<(), StoreError> {
        self.0.borrow_mut().failure.take().map_or(Ok(()), Err)
    }
    fn check_write(&self) -> Result<(), StoreError> {
        self.check()?;
        self.0.borrow_mut().write_failure.take().map_or(Ok(()), Err)
    }
    fn find(&self, bucket: BucketView, key: &Bytes) -> Result<(ObjectInfo, Bytes), StoreError> {
        self.check()?;
        self.0
            .borrow()
            .objects
            .get(&(bucket.id, key.clone()))
            .cloned()
            .ok_or(StoreError::NoSuchKey)
    }
    fn evaluate(&self, target: &PutTarget) -> Result<(), StoreError> {
        let found = self.find(target.bucket, &target.key).ok();
        // Like the real store, it does not report what it found.
        match target.condition.holds(found.map(|(info, _)| (info.etag, info.etag_parts))) {
            true => Ok(()),
            false => Err(StoreError::PreconditionFailed),
        }
    }
    async fn take(&self, body: &mut dyn Body) -> Result<(ObjectInfo, Bytes), StoreError> {
        let mut bytes = BytesMut::new();
        self.0.borrow_mut().started_bodies += 1;
        if self.0.borrow().gives_up {
            assert!(body.next().now_or_never().is_none(), "the body is not there yet");
        }
        while let Some(piece) = body.next().await.map_err(StoreError::Body)? {
            bytes.extend_from_slice(&piece);
        }
        assert_eq!(bytes.len() as u64, body.length(), "a body ends only at its length");
        let finish = body.finish();
        let metadata = Metadata::decode(&finish.metadata);
        let info = ObjectInfo {
            size: bytes.len() as u64,
            etag: finish.etag,
            etag_parts: body.etag_algorithm().parts(),
            last_modified_ms: MODIFIED_MS,
            metadata,
            version: Ballot::ZERO,
            version_id: VersionId::Null,
            cache_write: None,
        };
        Ok((info, bytes.freeze()))
    }
}

/// It keeps no versions.
fn must_be_null(version: Option<VersionId>) -> Result<(), StoreError> {
    match version {
        None | Some(VersionId::Null) => Ok(()),
        Some(VersionId::Named(_)) => Err(StoreError::NoSuchVersion),
    }
}

impl Objects for Memory {
    type Reader = Reader;
    async fn bucket(&self, name: &str) -> Result<BucketView, StoreError> {
        let id = self.0.borrow().buckets.get(name).copied().ok_or(StoreError::NoSuchBucket)?;
        Ok(BucketView {
            id,
            revision: Ballot::ZERO,
            versioning: Versioning::Off,
            access: Access::Marked(self.0.borrow().access.0),
            signer: None,
            link: None,
            cache: self.0.borrow().cache,
        })
    }
    async fn bucket_setting(&self, bucket: &str, name: &'static str, _current: bool) -> Result<Option<Rc<str>>, StoreError> {
        self.bucket(bucket).await?;
        if self.0.borrow().unreadable == Some(name) {
            return pending().await;
        }
        let state = self.0.borrow();
        Ok(match name {
            "cors" => state.cross_origin_rules.clone(),
            _ => state.access.1.get(name).map(|text| Rc::from(*text)),
        })
    }
    async fn get(
        &self,
        _purpose: Purpose,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        range: Option<Range>,
        _has_if_match: bool,
    ) -> Result<(ObjectInfo, u64, u64, Reader), StoreError> {
        must_be_null(version)?;
        let (info, bytes) = self.find(bucket, key)?;
        let size = info.size;
        let (first, end) = match range {
            None => (0, size),
            Some(Range::FromTo(first, last)) => (first, last.saturating_add(1).min(size)),
            Some(Range::From(first)) => (first, size),
            Some(Range::Last(length)) => (size.saturating_sub(length), size),
        };
        if range.is_some() && first >= end {
            return Err(StoreError::InvalidRange { size });
        }
        let state = self.0.borrow();
        let reader = Reader {
            bytes: bytes.slice(first as usize..end as usize),
            piece_bytes: state.piece_bytes,
            break_after: state.break_after,
            stall: state.stall.clone(),
            sent: 0,
            taken_back: state.taken_back.clone(),
        };
        Ok((info, first, end - first, reader))
    }
    async fn head(&self, bucket: BucketView, key: &Bytes, version: Option<VersionId>) -> Result<ObjectInfo, StoreError> {
        must_be_null(version)?;
        Ok(self.find(bucket, key)?.0)
    }
    async fn exists_cached(&self, bucket: BucketView, keys: &[Bytes]) -> Result<Vec<Presence>, StoreError> {
        self.check()?;
        let mut state = self.0.borrow_mut();
        state.cache_lookups.push(keys.len());
        Ok(keys
            .iter()
            .map(|key| {
                state
                    .objects
                    .get(&(bucket.id, key.clone()))
                    .map_or(Presence::Missing, |_| Presence::Found)
            })
            .collect())
    }
    async fn part_span(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: Option<VersionId>,
        PartQuery { number, .. }: PartQuery,
    ) -> Result<(ObjectInfo, Option<ByteSpan>), StoreError> {
        must_be_null(version)?;
        let (info, _) = self.find(bucket, key)?;
        let size = info.size;
        Ok((info, (number == 1).then_some(ByteSpan::whole(size))))
    }
    async fn etag_of_new(&self, _bucket: &str, _has_customer_key: bool) -> Result<EtagAlgorithm, StoreError> {
        Ok(self.0.borrow().etag_algorithm)
    }
    async fn put(&self, target: PutTarget, _call: Option<CallMark>, body: &mut dyn Body) -> Result<ObjectInfo, StoreError> {
        self.check_write()?;
        body.want_checksum(None).map_err(StoreError::Body)?;
        let (info, bytes) = self.take(body).await?;
        let pause = self.0.borrow().pause.clone();
        if let Some((runtime, time)) = pause {
            runtime.sleep(time).await;
        }
        self.evaluate(&target)?;
        self.0
            .borrow_mut()
            .objects
            .insert((target.bucket.id, target.key), (info.clone(), bytes));
        Ok(info)
    }
    async fn delete(&self, target: PutTarget, _call: Option<CallMark>) -> Result<Option<VersionId>, StoreError> {
        self.check_write()?;
        self.evaluate(&target)?;
        self.0.borrow_mut().objects.remove(&(target.bucket.id, target.key));
        Ok(None)
    }
    async fn delete_version(
        &self,
        bucket: BucketView,
        key: &Bytes,
        version: VersionId,
        _bypasses_governance: bool,
    ) -> Result<Option<Removed>, StoreError> {
        self.check_write()?;
        let removed = match version {
            VersionId::Null => self.0.borrow_mut().objects.remove(&(bucket.id, key.clone())),
            VersionId::Named(_) => None,
        };
        Ok(removed.map(|_| Removed { was_marker: false }))
    }
    async fn put_part(
        &self,
        bucket: BucketView,
        key: &Bytes,
        upload: [u8; 16],
        number: u16,
        body: &mut dyn Body,
    ) -> Result<ObjectInfo, StoreError> {
        self.check_write()?;
        // One upload was begun with an algorithm for checksums, and one without.
        let named = match upload {
            [0xab, ..] => Some(Algorithm::Crc32),
            [0xee, ..] => None,
            _ => return Err(StoreError::NoSuchUpload),
        };
        body.want_checksum(named).map_err(StoreError::Body)?;
        let (info, bytes) = self.take(body).await?;
        let name = Bytes::from([key, format!("#part{number}").as_bytes()].concat());
        self.0.borrow_mut().objects.insert((bucket.id, name), (info.clone(), bytes));
        Ok(info)
    }
}
