//! Decrypts a byte range of one payload while it is read.

use crate::body::byte_span::ByteSpan;
use crate::body::encryption::Opening;
use crate::body::memory::Hold;
use crate::error::StoreError;
use crate::read::stripe_reader::StripeReader;
use crate::read::version::{ReadError, Version};
use crate::set::coordinator::Coordinator;
use bytes::Bytes;
use openlake_drive::WriteId;
use openlake_encryption::{CHUNK_BYTES, DataKey, EncryptedSpan, TAG_BYTES};
use openlake_io::AlignedBuffer;
use std::rc::Rc;

const ENCRYPTED_CHUNK_BYTES: usize = CHUNK_BYTES + TAG_BYTES;

/// Reads the plaintext from `position` to `end`.
pub(crate) struct DecryptingReader {
    encrypted: StripeReader,
    opening: Rc<Opening>,
    part: Option<WriteId>,
    key: Option<DataKey>,
    /// Of the entire plaintext.
    size: u64,
    position: u64,
    end: u64,
    /// Number of the chunk that `pending` begins with.
    chunk: u64,
    /// Bytes of an incomplete chunk.
    pending: Vec<u8>,
    failed: bool,
}

impl DecryptingReader {
    /// For plaintext bytes `first..first + length` of a version. `part`: by whose write id the part's key is derived.
    pub async fn open(
        version: Version,
        (opening, part): (Rc<Opening>, Option<WriteId>),
        ByteSpan { first, length }: ByteSpan,
        brought: Option<Hold>,
    ) -> Result<DecryptingReader, ReadError> {
        let size = version.head.size;
        let span = EncryptedSpan::of(first, length, size);
        let encrypted = StripeReader::open(version, span.first, span.length, brought).await?;
        Ok(DecryptingReader {
            encrypted,
            opening,
            part,
            key: None,
            size,
            position: first,
            end: first.saturating_add(length).min(size),
            chunk: span.chunk,
            pending: Vec::new(),
            failed: false,
        })
    }

    /// The next bytes; `None` at the end or after an error.
    pub async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        while self.position < self.end && !self.failed {
            let opened = match self.encrypted.next().await {
                Some(Ok(bytes)) => self.decrypt(&bytes),
                Some(Err(error)) => Err(error),
                None => Err(StoreError::Unavailable("the encrypted payload is truncated".to_owned())),
            };
            match opened {
                Ok(bytes) if bytes.is_empty() => {}
                Ok(bytes) => {
                    self.position += bytes.len() as u64;
                    return Some(Ok(bytes));
                }
                Err(error) => {
                    self.failed = true;
                    return Some(Err(error));
                }
            }
        }
        None
    }

    /// Plaintext from the next chunk on.
    fn left(&self) -> u64 {
        self.size.saturating_sub(self.chunk * CHUNK_BYTES as u64)
    }
    /// Encrypted bytes of the next chunk.
    fn chunk_length(&self) -> usize {
        ENCRYPTED_CHUNK_BYTES.min(usize::try_from(self.left()).unwrap_or(usize::MAX).saturating_add(TAG_BYTES))
    }
    /// The plaintext of all chunks that these bytes complete, clipped to the range.
    fn decrypt(&mut self, bytes: &[u8]) -> Result<Bytes, StoreError> {
        if self.key.is_none() {
            self.key = self.opening.key(self.part);
        }
        let locked = || StoreError::Unavailable("the request has no customer-provided key".to_owned());
        let key = self.key.as_ref().ok_or_else(locked)?;
        if self.pending.len() + bytes.len() < self.chunk_length() {
            self.pending.extend_from_slice(bytes);
            return Ok(Bytes::new());
        }
        let mut whole = AlignedBuffer::with_stale_capacity(self.pending.len() + bytes.len());
        whole.append(&self.pending);
        whole.append(bytes);
        let buffer = whole.as_mut_slice();
        let skip = (self.position - self.chunk * CHUNK_BYTES as u64) as usize;
        // Each plaintext moves up to the one before it.
        let (mut from, mut to) = (0, 0);
        loop {
            let (left, length) = (self.left(), self.chunk_length());
            if left == 0 || buffer.len() - from < length {
                break;
            }
            let chunk = &mut buffer[to..from + length];
            let opened = key.open(self.chunk, left <= CHUNK_BYTES as u64, chunk, from - to);
            let changed = |_| StoreError::Unavailable("the encrypted payload was modified, or belongs to another object".to_owned());
            to += opened.map_err(changed)?;
            from += length;
            self.chunk += 1;
        }
        self.pending.clear();
        self.pending.extend_from_slice(&buffer[from..]);
        let last = to.min(skip + usize::try_from(self.end - self.position).unwrap_or(usize::MAX));
        Ok(whole.freeze().slice(skip.min(last)..last))
    }

    /// As [`StripeReader::rest`].
    pub fn rest(&mut self, unsent: u64) -> bool {
        let position = self.position - unsent;
        let chunk = position / CHUNK_BYTES as u64;
        // What was taken of the encrypted bytes, back to the start of that chunk.
        let back = (self.chunk - chunk) * ENCRYPTED_CHUNK_BYTES as u64 + self.pending.len() as u64;
        if self.failed || self.position >= self.end || !self.encrypted.rest(back) {
            return false;
        }
        self.pending.clear();
        (self.position, self.chunk) = (position, chunk);
        true
    }
    pub fn has_vanished(&self) -> bool {
        self.encrypted.has_vanished
    }
    pub fn coordinator(&self) -> &Coordinator {
        self.encrypted.coordinator()
    }
    /// Whether all bytes were read from the drives.
    pub fn is_at_end(&self) -> bool {
        self.encrypted.is_at_end()
    }
}
