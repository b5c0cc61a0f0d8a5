//! A stored version as the body of a copy.

use crate::body::stored::StoredBytes;
use crate::body::stream::{Body, Finish};
use crate::error::{BodyError, StoreError};
use crate::metadata::etag::EtagAlgorithm;
use crate::read::stripe_reader::StripeReader;
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use std::rc::Rc;
use std::time::Duration;

/// A paced copy waits after this many bytes.
const SLICE_BYTES: u64 = 4 << 20;
/// A copy that waits for longer gives back the memory of what it has read ahead.
const KEEP_READ_AHEAD: Duration = Duration::from_secs(2);

/// All bytes of a single-part version. Drives copy them locally if they can.
pub(crate) struct CopiedBody {
    pub reader: StripeReader,
    pub length: u64,
    /// The object's size.
    pub size: u64,
    pub finish: Finish,
    pub etag_algorithm: EtagAlgorithm,
    /// Why they cannot be read to their end.
    pub failure: Option<StoreError>,
}

impl CopiedBody {
    /// Reads the first bytes at once. The copy has the version's metadata.
    pub async fn open(source: &Rc<Operation>, located: Located) -> Result<CopiedBody, ReadError> {
        let head = located.head.clone();
        Ok(CopiedBody {
            reader: StripeReader::open(Version::for_copy(source, located), 0, head.payload_size, None).await?,
            length: head.payload_size,
            size: head.size,
            finish: Finish {
                etag: head.etag,
                metadata: head.metadata,
            },
            etag_algorithm: EtagAlgorithm::of_parts(head.etag_parts),
            failure: None,
        })
    }
}

impl Body for CopiedBody {
    fn length(&self) -> u64 {
        self.length
    }
    fn plain_length(&self) -> Option<u64> {
        Some(self.size)
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        async move {
            self.reader.next().await.transpose().map_err(|error| {
                let message = format!("the object cannot be read: {error}");
                self.failure = Some(error);
                BodyError::new("ServiceUnavailable", message)
            })
        }
        .boxed_local()
    }
    fn finish(&mut self) -> Finish {
        self.finish.clone()
    }
    fn etag_algorithm(&self) -> EtagAlgorithm {
        self.etag_algorithm
    }
    fn brings_memory(&self) -> bool {
        true
    }
    fn stored(&self) -> Option<StoredBytes> {
        self.reader.stored()
    }
}

/// Slows a copy down.
pub(crate) trait Pacer {
    /// Waits until the next slice may begin. False: the copy must end.
    fn after_slice(&self, bytes: u64) -> LocalBoxFuture<'_, bool>;
}

/// A copied body that waits between its slices.
pub(crate) struct PacedBody<'copy> {
    body: &'copy mut CopiedBody,
    pacer: &'copy dyn Pacer,
    slice_bytes: u64,
    left_bytes: u64,
}

impl<'copy> PacedBody<'copy> {
    pub fn new(body: &'copy mut CopiedBody, pacer: &'copy dyn Pacer) -> PacedBody<'copy> {
        PacedBody {
            left_bytes: body.length,
            slice_bytes: 0,
            body,
            pacer,
        }
    }
    async fn end_slice(&mut self) -> bool {
        let (pacer, runtime) = (self.pacer, self.body.reader.coordinator().runtime.clone());
        let mut waiting = pacer.after_slice(std::mem::take(&mut self.slice_bytes));
        if let Ok(continues) = runtime.timeout(KEEP_READ_AHEAD, &mut waiting).await {
            return continues;
        }
        if !self.body.reader.is_at_end() {
            self.body.reader.rest(0);
        }
        waiting.await
    }
}

impl Body for PacedBody<'_> {
    fn length(&self) -> u64 {
        self.body.length
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        async move {
            if self.slice_bytes >= SLICE_BYTES && self.left_bytes > 0 && !self.end_slice().await {
                return Err(BodyError::new("ServiceUnavailable", "the copy was interrupted".to_owned()));
            }
            let next = self.body.next().await?;
            let bytes = next.as_ref().map_or(0, Bytes::len) as u64;
            (self.slice_bytes, self.left_bytes) = (self.slice_bytes + bytes, self.left_bytes.saturating_sub(bytes));
            Ok(next)
        }
        .boxed_local()
    }
    fn finish(&mut self) -> Finish {
        self.body.finish()
    }
}
