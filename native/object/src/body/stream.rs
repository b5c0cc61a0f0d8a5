//! A body that a client sends, as a stream of shared bytes.

use crate::body::encryption::CustomerKey;
use crate::body::lease::MemoryLease;
use crate::body::stored::StoredBytes;
use crate::error::{BodyError, StoreError};
use crate::metadata::etag::EtagAlgorithm;
use bytes::{Bytes, BytesMut};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_checksum::Algorithm;
use openlake_direct::ShardMap;
use openlake_encryption::DataKey;
use openlake_peer::Bearer;
use std::any::Any;
use std::rc::{Rc, Weak};

/// What is known of a body after all of it was read and verified.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Finish {
    pub etag: [u8; 16],
    /// Encoded [`crate::Metadata`] of the object, checksums from trailers included.
    pub metadata: Bytes,
}

/// Takes that many bytes from the core's memory budget for bodies, if it can spare them. Dropping the result gives them back.
pub type SpareMemory = Rc<dyn Fn(usize) -> Option<Box<dyn Any>>>;

/// A body whose client can send the shards to their holders itself (direct.md, "Writes").
pub trait DirectBody {
    /// Who may use the grant.
    fn bearer(&self) -> Bearer;
    /// Passes the map to the client, and returns once that has reported that the holders have all shards.
    fn hand_out(&mut self, map: ShardMap) -> LocalBoxFuture<'_, Result<(), BodyError>>;
    /// Compares the CRC-64/NVME and the CRC-32 of all bytes with what the client has declared. [`Body::finish`] follows.
    fn verify(&mut self, crc64: u64, crc32: u32) -> Result<(), BodyError>;
}

/// The body of a request.
pub trait Body {
    /// Decoded length in bytes. With an open end: the most that it can be.
    fn length(&self) -> u64;
    /// The object's size, if these bytes are its encrypted form.
    fn plain_length(&self) -> Option<u64> {
        None
    }
    /// The key that encrypts them when they become an object. `None`: they are stored as they are.
    fn data_key(&self) -> Option<DataKey> {
        None
    }
    /// The key that the client sent, for a part of an upload that was begun with it.
    fn customer_key(&self) -> Option<&CustomerKey> {
        None
    }
    /// Whether its length is not known yet, as that of a file in a form. It is when `next` returns the last bytes, or `None` if there are
    /// none at all.
    fn has_open_end(&self) -> bool {
        false
    }
    /// The next bytes, of any size. `None` at the end, which is reported only after signatures and checksums were verified.
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>>;
    /// What was learned on the way. To be called after `None`, or instead of reading the bytes if they are [`Body::stored`].
    fn finish(&mut self) -> Finish;
    /// The kind of ETag that [`Body::finish`] returns.
    fn etag_algorithm(&self) -> EtagAlgorithm {
        EtagAlgorithm::Md5
    }
    /// Whether the memory that storing it takes was already taken when it was opened, as for a copy.
    fn brings_memory(&self) -> bool {
        false
    }
    /// Called before the first byte with the checksum algorithm to store: the one that the upload named, or any that S3 supports. Fails if
    /// the client sends a different one than its upload named.
    fn want_checksum(&mut self, _named: Option<Algorithm>) -> Result<(), BodyError> {
        Ok(())
    }
    /// Where all its bytes are stored already, if they are and [`Body::finish`] knows its answer without reading them. Drives may copy them
    /// then; otherwise `next` is called as ever.
    fn stored(&self) -> Option<StoredBytes> {
        None
    }
    /// The other way to receive it, if there is one. Unless a map was handed out, `next` may still be called.
    fn direct(&mut self) -> Option<&mut dyn DirectBody> {
        None
    }
    /// Passes the lease on its memory. Bodies that wait for a client must honor it.
    fn use_lease(&mut self, _lease: Weak<MemoryLease>) {}
    /// Lets a large body keep bytes that it has returned, as far as the memory budget has room to spare.
    fn use_spare_memory(&mut self, _memory: SpareMemory) {}
    /// Called before the first byte by a reader that computes the CRC-64/NVME of all bytes anyway. It then calls [`Body::set_crc64`] after
    /// the last byte and before it asks for the end. A body that changes the bytes of another one must not forward either call.
    fn delegate_crc64(&mut self) {}
    /// Passes the CRC-64/NVME of all bytes.
    fn set_crc64(&mut self, _crc: u64) {}
}

/// Bytes in memory, as a body.
pub(crate) struct HeldBody {
    length: u64,
    bytes: Option<Bytes>,
}

impl HeldBody {
    pub fn new(bytes: Bytes) -> HeldBody {
        HeldBody {
            length: bytes.len() as u64,
            bytes: Some(bytes),
        }
    }
}

impl Body for HeldBody {
    fn length(&self) -> u64 {
        self.length
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        let bytes = self.bytes.take().filter(|bytes| !bytes.is_empty());
        async move { Ok(bytes) }.boxed_local()
    }
    fn finish(&mut self) -> Finish {
        Finish {
            etag: [0; 16],
            metadata: Bytes::new(),
        }
    }
}

/// A body of which the beginning was read already.
pub(crate) struct ResumedBody<'body> {
    pub beginning: Option<Bytes>,
    pub rest: &'body mut dyn Body,
}

impl Body for ResumedBody<'_> {
    fn length(&self) -> u64 {
        self.rest.length()
    }
    fn plain_length(&self) -> Option<u64> {
        self.rest.plain_length()
    }
    fn has_open_end(&self) -> bool {
        self.rest.has_open_end()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        match self.beginning.take() {
            Some(bytes) => async move { Ok(Some(bytes)) }.boxed_local(),
            None => self.rest.next(),
        }
    }
    fn finish(&mut self) -> Finish {
        self.rest.finish()
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.rest.etag_algorithm()
    }
    fn use_spare_memory(&mut self, memory: SpareMemory) {
        self.rest.use_spare_memory(memory);
    }
}

/// All bytes of a small body in one piece, without a copy if they came as one.
pub(crate) async fn read_small(body: &mut dyn Body, length: u64) -> Result<Bytes, StoreError> {
    let mut first = Bytes::new();
    let mut all = BytesMut::new();
    while let Some(bytes) = body.next().await.map_err(StoreError::Body)? {
        if first.is_empty() {
            first = bytes;
            continue;
        }
        if all.is_empty() {
            all.reserve(length as usize);
            all.extend_from_slice(&first);
        }
        all.extend_from_slice(&bytes);
        if all.len() as u64 > length {
            break;
        }
    }
    let payload = if all.is_empty() { first } else { all.freeze() };
    check_length(payload.len() as u64, length)?;
    Ok(payload)
}

/// Rejects a body whose length differs from the declared one.
pub(crate) fn check_length(had: u64, promised: u64) -> Result<(), StoreError> {
    if had == promised {
        return Ok(());
    }
    let message = format!("the body has {had} bytes, expected {promised}");
    Err(StoreError::Body(BodyError::new("IncompleteBody", message)))
}
