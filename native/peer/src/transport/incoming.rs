//! The receiving half of a connection: splits the byte stream into frames.
//!
//! Heads are parsed in place from one reused buffer. Bulk gets a separate aligned buffer, so that it can be retained or written to a drive
//! without a copy and without pinning other memory. Bulk that arrives together with its head must be copied there, so while frames with long
//! bulk come, the buffer for heads is short, and each receive of a bulk also takes the next head.

use crate::codec::frame::{BulkPlace, FrameError, HANDSHAKE_VERSION, HEADER_BYTES, Header, MAX_BULK_BYTES, MAX_HEAD_BYTES};
use crate::rdma::exposed_regions::ExposedRegions;
use crate::transport::stream::Stream;
use bytes::Bytes;
use openlake_io::{AlignedBuffer, Runtime};
use openlake_tls::SEAL_BYTES;
use std::cell::Cell;
use std::fmt;
use std::io::ErrorKind;
use std::ops::Range;
use std::rc::Rc;

/// The buffer's usual size: many small frames in one receive.
const BUFFER_BYTES: usize = 64 << 10;
/// Its size after a long bulk, until small frames fill it.
const SHORT_BUFFER_BYTES: usize = 8 << 10;
/// From this length on, copying a bulk costs about as much as a receive of its own.
const LONG_BULK_BYTES: usize = 48 << 10;
/// Space reserved after a head for bytes received past its bulk. A bulk buffer exceeds its bulk by about this at most.
const OVERRUN_BYTES: usize = 4096;

/// Why no frame was received.
#[derive(Debug)]
pub enum ReceiveError {
    Frame(FrameError),
    Broken(std::io::Error),
}

impl fmt::Display for ReceiveError {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReceiveError::Frame(error) => error.fmt(formatter),
            // A TLS error already names the side that failed, and the cause.
            ReceiveError::Broken(error) if error.kind() == ErrorKind::InvalidData => error.fmt(formatter),
            ReceiveError::Broken(error) => write!(formatter, "connection lost: {error}"),
        }
    }
}

impl From<FrameError> for ReceiveError {
    fn from(error: FrameError) -> ReceiveError {
        ReceiveError::Frame(error)
    }
}

impl From<std::io::Error> for ReceiveError {
    fn from(error: std::io::Error) -> ReceiveError {
        ReceiveError::Broken(error)
    }
}

/// A checked frame. Its head stays readable until the next frame is asked for.
pub struct Received {
    pub header: Header,
    pub bulk: Bytes,
    head: Range<usize>,
}

/// Reads frames from a stream.
pub struct Incoming {
    runtime: Runtime,
    stream: Stream,
    buffer: AlignedBuffer,
    /// Bytes of `buffer` that earlier frames used up.
    start: usize,
    /// Bytes of the frames since the last long bulk.
    since_long_bulk_bytes: usize,
    version: u8,
    max_head_bytes: usize,
    max_bulk_bytes: usize,
    /// The time of the last received bytes, in nanoseconds of the runtime's clock.
    heard: Rc<Cell<u64>>,
    /// The regions that receive bulk by RDMA.
    exposed: Rc<ExposedRegions>,
}

impl Incoming {
    /// Reads from `stream` frames of a handshake; those above the limits are refused.
    pub fn new(runtime: &Runtime, stream: &Stream, max_head_bytes: usize, max_bulk_bytes: usize) -> Incoming {
        let buffer = AlignedBuffer::with_capacity(BUFFER_BYTES);
        let heard = Rc::new(Cell::new(runtime.now().0));
        Incoming {
            runtime: runtime.clone(),
            stream: stream.clone(),
            buffer,
            start: 0,
            since_long_bulk_bytes: usize::MAX,
            version: HANDSHAKE_VERSION,
            max_head_bytes,
            max_bulk_bytes,
            heard,
            exposed: Rc::default(),
        }
    }

    /// The peer has proven who it is: from now on frames of `version` come, of any size that a frame may have.
    pub fn trust(&mut self, version: u8) {
        self.version = version;
        self.max_head_bytes = MAX_HEAD_BYTES;
        self.max_bulk_bytes = MAX_BULK_BYTES;
    }

    /// The memory regions that are exposed to the peer.
    pub fn exposed(&self) -> Rc<ExposedRegions> {
        self.exposed.clone()
    }

    /// A shared handle to the time of the last received bytes.
    pub fn heard(&self) -> Rc<Cell<u64>> {
        self.heard.clone()
    }

    /// The next frame; `None` when the peer closed between two frames.
    pub async fn next(&mut self) -> Result<Option<Received>, ReceiveError> {
        if !self.fill(HEADER_BYTES).await? {
            let left = self.unread();
            return if left == 0 { Ok(None) } else { Err(cut_off(left)) };
        }
        let mut bytes = [0; HEADER_BYTES];
        bytes.copy_from_slice(&self.buffer.as_slice()[self.start..self.start + HEADER_BYTES]);
        let header = Header::decode(&bytes, self.version, self.max_head_bytes, self.max_bulk_bytes)?;
        if !self.fill(HEADER_BYTES + header.head_bytes).await? {
            return Err(cut_off(self.unread()));
        }
        let mut head = self.start + HEADER_BYTES..self.start + HEADER_BYTES + header.head_bytes;
        self.start = head.end;
        self.since_long_bulk_bytes = match header.bulk_bytes {
            LONG_BULK_BYTES.. if header.place != BulkPlace::Region => 0,
            bulk_bytes => self
                .since_long_bulk_bytes
                .saturating_add(HEADER_BYTES + header.head_bytes + bulk_bytes),
        };
        let bulk = match header.place {
            BulkPlace::Here => self.bulk(header.bulk_bytes, &mut head).await?,
            BulkPlace::HereAfterAll => {
                self.exposed.lose(header.request);
                self.bulk(header.bulk_bytes, &mut head).await?
            }
            BulkPlace::Region => self.bulk_in_region(&header, &head)?,
        };
        let mut received = Received { header, bulk, head };
        header.check(&bytes, self.head(&received), &received.bulk)?;
        if header.place == BulkPlace::Region && self.stream.cipher().is_some() {
            received.head.end -= SEAL_BYTES;
        }
        Ok(Some(received))
    }

    /// If the region was withdrawn, the request has timed out and its bulk is not needed.
    fn bulk_in_region(&self, header: &Header, head: &Range<usize>) -> Result<Bytes, FrameError> {
        let written = self.exposed.finish(header.request, header.bulk_bytes);
        let Some(cipher) = self.stream.cipher() else {
            return Ok(written.unwrap_or_default());
        };
        let seal = self.buffer.as_slice()[head.clone()].last_chunk().ok_or(FrameError::Damaged)?;
        let Some(ciphertext) = written else { return Ok(Bytes::new()) };
        // Anyone who knows the region's key can still read and write it, so only a copy is authenticated and decrypted.
        let mut bulk = AlignedBuffer::with_stale_capacity(ciphertext.len());
        bulk.append(&ciphertext);
        let is_authentic = cipher.open(seal, bulk.as_mut_slice());
        is_authentic.then(|| bulk.freeze()).ok_or(FrameError::Forged)
    }

    /// The head of a frame that `next` just returned.
    pub fn head(&self, received: &Received) -> &[u8] {
        self.buffer.as_slice().get(received.head.clone()).unwrap_or_default()
    }

    fn unread(&self) -> usize {
        self.buffer.len() - self.start
    }

    /// Receives until `needed` bytes are unread; false when the peer closed before.
    async fn fill(&mut self, needed: usize) -> Result<bool, ReceiveError> {
        while self.unread() < needed {
            self.make_room(needed);
            let buffer = std::mem::replace(&mut self.buffer, AlignedBuffer::with_capacity(0));
            let (buffer, count) = self.stream.receive(buffer).await?;
            self.buffer = buffer;
            self.heard.set(self.runtime.now().0);
            if count == 0 {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Moves the unread bytes to the start of a buffer that has room for `needed` bytes.
    fn make_room(&mut self, needed: usize) {
        let (start, end) = (self.start, self.buffer.len());
        let usual = if self.since_long_bulk_bytes < SHORT_BUFFER_BYTES {
            SHORT_BUFFER_BYTES
        } else {
            BUFFER_BYTES
        };
        let capacity = usual.max((needed + OVERRUN_BYTES).next_multiple_of(OVERRUN_BYTES));
        if !(usual.max(needed)..=capacity).contains(&self.buffer.capacity()) {
            let mut resized = AlignedBuffer::with_capacity(capacity);
            resized.append(&self.buffer.as_slice()[start..end]);
            self.buffer = resized;
        } else if start > 0 {
            self.buffer.as_mut_slice().copy_within(start..end, 0);
            self.buffer.set_len(end - start);
        }
        self.start = 0;
    }

    /// Receives `length` bytes of bulk into a separate buffer. The frame's `head` may move.
    async fn bulk(&mut self, length: usize, head: &mut Range<usize>) -> Result<Bytes, ReceiveError> {
        if length == 0 {
            return Ok(Bytes::new());
        }
        let mut bulk = AlignedBuffer::with_stale_capacity(length + if length < LONG_BULK_BYTES { 0 } else { HEADER_BYTES });
        let here = self.unread().min(length);
        bulk.append(&self.buffer.as_slice()[self.start..self.start + here]);
        self.start += here;
        while bulk.len() < length {
            let (buffer, count) = self.stream.receive(bulk).await?;
            bulk = buffer;
            self.heard.set(self.runtime.now().0);
            if count == 0 {
                return Err(cut_off(bulk.len()));
            }
        }
        if bulk.len() > length {
            self.give_back(&bulk.as_slice()[length..], head);
            bulk.set_len(length);
        }
        Ok(bulk.freeze())
    }

    /// Moves bytes received past the end of a bulk back into the consumed buffer, preserving the head that it holds.
    fn give_back(&mut self, bytes: &[u8], head: &mut Range<usize>) {
        let end = head.len();
        self.buffer.as_mut_slice().copy_within(head.clone(), 0);
        self.buffer.set_len(end);
        (*head, self.start) = (0..end, end);
        if self.buffer.capacity() - end < bytes.len() {
            let mut larger = AlignedBuffer::with_capacity(end + bytes.len());
            larger.append(self.buffer.as_slice());
            self.buffer = larger;
        }
        self.buffer.append(bytes);
    }
}

fn cut_off(bytes: usize) -> ReceiveError {
    ReceiveError::Broken(std::io::Error::new(
        ErrorKind::UnexpectedEof,
        format!("connection closed {bytes} bytes into a frame"),
    ))
}

#[cfg(test)]
mod tests;
