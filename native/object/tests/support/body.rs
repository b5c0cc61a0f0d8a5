//! Bodies for tests.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_io::Runtime;
use openlake_object::{Body, BodyError, CustomerKey, DataKey, EtagAlgorithm, Finish, Metadata, NewEncryption, ObjectBody, StoreError};
use std::cell::Cell;
use std::collections::VecDeque;
use std::rc::Rc;
use std::time::Duration;

/// Bytes in pieces; may fail at the end.
pub struct TestBody {
    length: u64,
    pieces: VecDeque<Bytes>,
    etag: [u8; 16],
    pub etag_algorithm: EtagAlgorithm,
    pub error: Option<BodyError>,
    pub metadata: Metadata,
    /// How it is encrypted.
    pub encryption: Option<NewEncryption>,
    pub customer: Option<CustomerKey>,
    read: Rc<Cell<usize>>,
}

impl TestBody {
    /// How many of its bytes were read so far.
    pub fn read(&self) -> Rc<Cell<usize>> {
        self.read.clone()
    }
    pub fn new(bytes: &[u8], piece_bytes: usize, etag: [u8; 16]) -> TestBody {
        let pieces = bytes.chunks(piece_bytes.max(1)).map(Bytes::copy_from_slice).collect();
        TestBody {
            length: bytes.len() as u64,
            pieces,
            etag,
            etag_algorithm: EtagAlgorithm::Md5,
            error: None,
            metadata: Metadata::default(),
            encryption: None,
            customer: None,
            read: Rc::default(),
        }
    }
}

impl Body for TestBody {
    fn length(&self) -> u64 {
        self.length
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        let next = self.pieces.pop_front();
        self.read.set(self.read.get() + next.as_ref().map_or(0, Bytes::len));
        let result = match (&next, &self.error) {
            (None, Some(error)) => Err(error.clone()),
            _ => Ok(next),
        };
        async move { result }.boxed_local()
    }
    fn data_key(&self) -> Option<DataKey> {
        self.encryption.as_ref().map(|encryption| encryption.key.clone())
    }
    fn customer_key(&self) -> Option<&CustomerKey> {
        self.customer.as_ref()
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.etag_algorithm
    }
    fn finish(&mut self) -> Finish {
        let encryption = self.encryption.iter().flat_map(|encryption| encryption.pairs.clone());
        let metadata = Metadata {
            pairs: self.metadata.pairs.iter().cloned().chain(encryption).collect(),
        };
        Finish {
            etag: self.etag,
            metadata: metadata.encode(),
        }
    }
}

/// A body whose length is known only at its end, like that of a file in a form.
pub struct OpenBody {
    body: TestBody,
    most: u64,
}

impl OpenBody {
    pub fn new(body: TestBody, most: u64) -> OpenBody {
        OpenBody { body, most }
    }
}

impl Body for OpenBody {
    fn length(&self) -> u64 {
        if self.has_open_end() { self.most } else { self.body.length() }
    }
    fn has_open_end(&self) -> bool {
        !self.body.pieces.is_empty()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        self.body.next()
    }
    fn data_key(&self) -> Option<DataKey> {
        self.body.data_key()
    }
    fn finish(&mut self) -> Finish {
        self.body.finish()
    }
}

/// A body with a pause before each of its pieces.
pub struct SlowBody {
    body: TestBody,
    runtime: Runtime,
    pause: Duration,
}

impl SlowBody {
    pub fn new(body: TestBody, runtime: &Runtime, pause: Duration) -> SlowBody {
        SlowBody {
            body,
            runtime: runtime.clone(),
            pause,
        }
    }
}

impl Body for SlowBody {
    fn length(&self) -> u64 {
        self.body.length()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        async move {
            self.runtime.sleep(self.pause).await;
            self.body.next().await
        }
        .boxed_local()
    }
    fn finish(&mut self) -> Finish {
        self.body.finish()
    }
}

/// Bytes that look random but follow from `seed`.
pub fn pattern(seed: u64, length: usize) -> Vec<u8> {
    let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1;
    let mut bytes = Vec::with_capacity(length + 8);
    while bytes.len() < length {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        bytes.extend_from_slice(&state.to_le_bytes());
    }
    bytes.truncate(length);
    bytes
}

/// All bytes of a body.
pub async fn collect(mut body: ObjectBody) -> Result<Vec<u8>, StoreError> {
    let mut all = Vec::new();
    while let Some(bytes) = body.next().await {
        all.extend_from_slice(&bytes?);
    }
    Ok(all)
}
