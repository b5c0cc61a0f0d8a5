//! Writes the entries of a batch as HTTP chunks (docs/reference/batch.md, "Response").
//!
//! Small entries share a chunk and a send. A large entry is a chunk of its own, and is streamed like the body of a GET.

use crate::objects::ObjectReader;
use crate::operations::batch::entry::Opened;
use crate::request::conditions::quoted_etag;
use crate::transport::output::{Output, SEND_BYTES, SendError};
use bytes::{Bytes, BytesMut};
use openlake_checksum::Crc64;
use openlake_object::{MemoryLease, StoreError};
use std::cell::Cell;
use std::fmt::{self, Write};
use std::rc::Weak;

/// Entries of one send. Each keeps its reader's memory until then, which for a short range is a whole stripe.
const SEND_ENTRIES: usize = 32;
const TEXT_BYTES: usize = 4096;

/// What happens when the client stops reading.
pub(super) struct Pause<'b> {
    pub is_paused: &'b Cell<bool>,
    /// The lease on the list of keys, which applies if no reader has one.
    pub list_lease: Weak<MemoryLease>,
}

impl Pause<'_> {
    fn lease(&self, readers: &mut [impl ObjectReader]) -> Weak<MemoryLease> {
        let mut leases = readers.iter_mut().map(ObjectReader::lease);
        leases
            .find(|lease| lease.strong_count() > 0)
            .unwrap_or_else(|| self.list_lease.clone())
    }
}

pub(super) struct Response<'b, R> {
    output: &'b Output,
    pause: Pause<'b>,
    /// False for HTTP/1.0, which gets the content of the chunks without their framing.
    is_chunked: bool,
    /// What precedes the next chunk: the response head, or the end of a streamed chunk.
    prefix: Bytes,
    /// The next chunk is `parts`, then `text`.
    parts: Vec<Bytes>,
    parts_bytes: usize,
    text: BytesMut,
    entries: usize,
    /// They hold the memory of `parts`.
    readers: Vec<R>,
    /// The length of the chunks so far.
    pub body_bytes: u64,
    /// The bytes of objects in them, and those that their shard maps stand for.
    pub relayed_bytes: u64,
    pub mapped_bytes: u64,
}

impl<'b, R: ObjectReader> Response<'b, R> {
    pub(super) fn new(output: &'b Output, head: Bytes, pause: Pause<'b>, is_chunked: bool) -> Self {
        Response {
            output,
            pause,
            is_chunked,
            prefix: head,
            parts: Vec::new(),
            parts_bytes: 0,
            text: BytesMut::with_capacity(TEXT_BYTES),
            entries: 0,
            readers: Vec::new(),
            body_bytes: 0,
            relayed_bytes: 0,
            mapped_bytes: 0,
        }
    }
    pub(super) fn is_full(&self) -> bool {
        self.entries >= SEND_ENTRIES || self.parts_bytes >= SEND_BYTES
    }
    pub(super) fn holds_memory(&self) -> bool {
        !self.readers.is_empty()
    }

    pub(super) fn add_failure(&mut self, status: u16, code: &str) {
        self.add_text(format_args!("{status} 0 0 {code}\n"));
        self.entries += 1;
    }

    /// Adds an entry whose bytes are `pieces`.
    pub(super) fn add_buffered(&mut self, opened: Opened<R>, pieces: Vec<Bytes>) {
        let length: usize = pieces.iter().map(Bytes::len).sum();
        self.add_status_line(&opened, opened.is_mapped.then_some(length));
        // Logs and metrics count the bytes that shard maps stand for.
        self.body_bytes += opened.length.saturating_sub(length as u64);
        let mut crc = Crc64::new();
        let line = self.text.split().freeze();
        self.parts_bytes += line.len() + length;
        self.parts.push(line);
        for piece in pieces {
            crc.update(&piece);
            self.parts.push(piece);
        }
        self.add_text(format_args!("{:016x}\n", crc.finish()));
        self.readers.push(opened.reader);
        self.entries += 1;
    }

    /// Sends an entry that begins with `first`. Buffered entries must have been flushed.
    pub(super) async fn stream(&mut self, opened: Opened<R>, first: Bytes) -> Result<(), SendError> {
        debug_assert!(self.parts.is_empty());
        self.add_status_line(&opened, None);
        let text = self.text.split();
        let mut head = self.begin_chunk(text.len() as u64 + opened.length);
        head.extend_from_slice(&text);
        let mut checksum = RunningChecksum {
            crc: Crc64::new(),
            hashed: 0,
            position: 0,
        };
        checksum.add(&first);
        let reader = ChecksummingReader {
            reader: opened.reader,
            checksum: &mut checksum,
            pause: &self.pause,
        };
        self.output.send_stream(head.into(), first, reader, opened.length).await?;
        if self.is_chunked {
            self.prefix = Bytes::from_static(b"\r\n");
        }
        self.add_text(format_args!("{:016x}\n", checksum.crc.finish()));
        self.entries = 0;
        Ok(())
    }

    /// Sends what was added. `is_last`: also ends the response.
    pub(super) async fn flush(&mut self, is_last: bool) -> Result<(), SendError> {
        let length = std::mem::take(&mut self.parts_bytes) + self.text.len();
        let head = self.begin_chunk(length as u64);
        if self.is_chunked && length > 0 {
            self.text.extend_from_slice(b"\r\n");
        }
        if self.is_chunked && is_last {
            self.text.extend_from_slice(b"0\r\n\r\n");
        }
        let mut parts = std::mem::take(&mut self.parts);
        parts.push(self.text.split().freeze());
        self.entries = 0;
        let (mut readers, pause) = (std::mem::take(&mut self.readers), &self.pause);
        let on_pause = || {
            pause.is_paused.set(true);
            pause.lease(readers.as_mut_slice())
        };
        self.output.send_parts(head.into(), parts, on_pause).await
    }

    /// The bytes before the content of a chunk. An empty chunk would end the response, so it is left out.
    fn begin_chunk(&mut self, length: u64) -> Vec<u8> {
        self.body_bytes += length;
        let mut head = std::mem::take(&mut self.prefix).to_vec();
        if self.is_chunked && length > 0 {
            head.extend_from_slice(format!("{length:x}\r\n").as_bytes());
        }
        head
    }
    fn add_status_line(&mut self, opened: &Opened<R>, maps_length: Option<usize>) {
        *if maps_length.is_some() {
            &mut self.mapped_bytes
        } else {
            &mut self.relayed_bytes
        } += opened.length;
        let (status, length, size, etag) = (opened.status, opened.length, opened.info.size, quoted_etag(&opened.info));
        let etag = etag.as_str().trim_matches('"');
        match maps_length {
            None => self.add_text(format_args!("{status} {length} {size} {etag}\n")),
            Some(maps_length) => self.add_text(format_args!("{status} {length} {size} {etag} {maps_length}\n")),
        }
    }
    fn add_text(&mut self, text: fmt::Arguments<'_>) {
        // Writing to memory cannot fail.
        let _ = self.text.write_fmt(text);
    }
}

/// The checksum of a stream that may be rewound: after a pause, the unsent bytes are read again.
struct RunningChecksum {
    crc: Crc64,
    hashed: u64,
    position: u64,
}

impl RunningChecksum {
    fn add(&mut self, piece: &[u8]) {
        let repeated = (self.hashed - self.position).min(piece.len() as u64);
        self.crc.update(&piece[repeated as usize..]);
        self.position += piece.len() as u64;
        self.hashed = self.hashed.max(self.position);
    }
}

struct ChecksummingReader<'s, R> {
    reader: R,
    checksum: &'s mut RunningChecksum,
    pause: &'s Pause<'s>,
}

impl<R: ObjectReader> ObjectReader for ChecksummingReader<'_, R> {
    async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        let next = self.reader.next().await?;
        Some(next.inspect(|piece| self.checksum.add(piece)))
    }
    fn next_ready(&mut self) -> Option<Bytes> {
        self.reader.next_ready().inspect(|piece| self.checksum.add(piece))
    }
    fn rest(&mut self, unsent: u64) -> bool {
        self.pause.is_paused.set(true);
        let is_rewound = self.reader.rest(unsent);
        if is_rewound {
            self.checksum.position -= unsent;
        }
        is_rewound
    }
    fn has_vanished(&self) -> bool {
        self.reader.has_vanished()
    }
    fn lease(&mut self) -> Weak<MemoryLease> {
        self.pause.lease(std::slice::from_mut(&mut self.reader))
    }
}
