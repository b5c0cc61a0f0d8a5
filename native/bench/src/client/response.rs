//! Receives and parses a response.

use crate::connection::Connection;
use bytes::Bytes;
use openlake_codec::chunks::{Chunks, Next};
use openlake_codec::{Framing, Head};
use openlake_io::AlignedBuffer;
use std::io;

/// Most bytes received at once.
const RECEIVE_BYTES: usize = 256 * 1024;
/// The same for a short response. A thread recycles only a few dozen large buffers, so with more connections it would allocate and zero
/// one for each request.
const SHORT_RECEIVE_BYTES: usize = 16 * 1024;

/// A reply.
pub struct Reply {
    pub status: u16,
    pub etag: Option<String>,
    /// What the server sent, or wrote into the memory region.
    pub body: Bytes,
    /// The body was transferred by RDMA.
    pub moved: bool,
    /// A cache bucket acknowledged the write without storing it.
    pub declined: bool,
    /// The server closes the connection.
    pub close: bool,
}

pub fn invalid(message: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message)
}

/// Receives the response to a request with `method`. `expected_bytes` of its body only choose the size of the first buffer.
pub async fn receive(connection: &Connection, method: &str, expected_bytes: usize) -> io::Result<Reply> {
    let mut input = Input {
        connection,
        received: Vec::new(),
        expected_bytes,
        buffer: None,
    };
    let head = loop {
        match Head::parse(&input.received, method)? {
            Some(head) if head.is_interim() => drop(input.received.drain(..head.length_bytes)),
            Some(head) => break head,
            None => input.receive().await?,
        }
    };
    let body = match head.framing {
        Framing::Length(bytes) => input.up_to(head.length_bytes + bytes as usize).await?.slice(head.length_bytes..),
        // As Amazon S3 sends XML documents.
        Framing::Chunked => input.chunks_from(head.length_bytes).await?,
        Framing::UntilClose => return Err(invalid(format!("a response with status {} has no content-length", head.status))),
    };
    Ok(Reply {
        status: head.status,
        etag: head.get("etag").map(str::to_owned),
        body,
        moved: head.get("x-amz-rdma-reply").is_some_and(|reply| reply != "501"),
        declined: head.is_write_declined(),
        close: !head.keeps_alive,
    })
}

struct Input<'a> {
    connection: &'a Connection,
    received: Vec<u8>,
    expected_bytes: usize,
    buffer: Option<AlignedBuffer>,
}

impl Input<'_> {
    async fn receive(&mut self) -> io::Result<()> {
        let is_short = self.expected_bytes.max(self.received.len()) < SHORT_RECEIVE_BYTES;
        let capacity = if is_short { SHORT_RECEIVE_BYTES } else { RECEIVE_BYTES };
        let kept = self.buffer.take().filter(|buffer| buffer.capacity() >= capacity);
        let mut buffer = kept.unwrap_or_else(|| AlignedBuffer::with_stale_capacity(capacity));
        buffer.set_len(0);
        let (filled, count) = self.connection.receive(buffer).await?;
        if count == 0 {
            return Err(io::Error::new(
                io::ErrorKind::UnexpectedEof,
                format!("the server closed the connection after {} bytes of a response", self.received.len()),
            ));
        }
        self.received.extend_from_slice(filled.as_slice());
        self.buffer = Some(filled);
        Ok(())
    }

    async fn up_to(mut self, end: usize) -> io::Result<Bytes> {
        self.received.reserve(end.saturating_sub(self.received.len()));
        while self.received.len() < end {
            self.receive().await?;
        }
        Ok(Bytes::from(self.received).slice(..end))
    }

    async fn chunks_from(mut self, mut start: usize) -> io::Result<Bytes> {
        let (mut chunks, mut body) = (Chunks::default(), Vec::new());
        loop {
            let mut unread = Bytes::copy_from_slice(&self.received[start..]);
            start = self.received.len();
            loop {
                match chunks.next(&mut unread)? {
                    Next::Data(data) => body.extend_from_slice(&data),
                    Next::Input => break,
                    Next::End => return Ok(body.into()),
                }
            }
            self.receive().await?;
        }
    }
}
