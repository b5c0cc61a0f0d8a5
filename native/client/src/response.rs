//! A response whose body is read from the connection as the caller asks for it.

use crate::connection::{Connection, Wait};
use crate::error::{Error, Result};
use crate::xml;
use openlake_codec::chunks::{ChunkLines, Next};
use openlake_codec::{Framing, Head};

/// Received bytes are checksummed in slices that are still in the CPU's cache.
const SLICE_BYTES: usize = 256 << 10;
const MAX_DOCUMENT_BYTES: usize = 16 << 20;
/// Reading more than this of an unwanted body costs more than a new connection.
const MAX_DRAINED_BYTES: u64 = 16 << 10;

pub(crate) struct Response<'a> {
    pub(crate) head: Head,
    connection: &'a mut Connection,
    wait: Wait<'a>,
    /// Unread bytes of the body, or of its current chunk.
    left_bytes: u64,
    has_more_chunks: bool,
    chunks: ChunkLines,
}

impl<'a> Response<'a> {
    pub(crate) fn read_head(connection: &mut Connection, wait: Wait<'_>, method: &str) -> Result<Head> {
        let mut text = Vec::with_capacity(1024);
        while !connection.read_line(wait, &mut text)? {}
        Head::parse(&text, method)?.ok_or_else(|| Error::malformed("the response has no status line"))
    }

    pub(crate) fn new(head: Head, connection: &'a mut Connection, wait: Wait<'a>) -> Response<'a> {
        let left_bytes = match head.framing {
            Framing::Length(bytes) => bytes,
            Framing::Chunked => 0,
            Framing::UntilClose => u64::MAX,
        };
        Response {
            has_more_chunks: head.framing == Framing::Chunked,
            chunks: ChunkLines::default(),
            head,
            connection,
            wait,
            left_bytes,
        }
    }

    /// Reads up to the next data, if the current chunk has ended.
    fn next_chunk(&mut self) -> Result<()> {
        while self.left_bytes == 0 && self.has_more_chunks {
            let mut line = Vec::new();
            self.connection.read_line(self.wait, &mut line)?;
            match self.chunks.next(line)? {
                Next::Data(size) => self.left_bytes = size,
                Next::End => self.has_more_chunks = false,
                Next::Input => {}
            }
        }
        Ok(())
    }

    /// Reads at least one byte into a non-empty `target`, or 0 at the end of the body.
    fn read(&mut self, target: &mut [u8]) -> Result<usize> {
        self.next_chunk()?;
        let wanted = self.left_bytes.min(target.len() as u64) as usize;
        if wanted == 0 {
            return Ok(0);
        }
        let count = self.connection.read(self.wait, &mut target[..wanted])?;
        if count == 0 && self.head.framing != Framing::UntilClose {
            return Err(Error::closed());
        }
        self.left_bytes -= count as u64;
        Ok(count)
    }

    /// Fills `target`, and passes the same bytes to `digest`.
    pub(crate) fn fill(&mut self, target: &mut [u8], digest: &mut dyn FnMut(&[u8])) -> Result<()> {
        let mut filled = 0;
        while filled < target.len() {
            let end = target.len().min(filled + SLICE_BYTES);
            let count = self.read(&mut target[filled..end])?;
            if count == 0 {
                return Err(Error::malformed("the response body is shorter than announced"));
            }
            digest(&target[filled..filled + count]);
            filled += count;
        }
        Ok(())
    }

    /// A short line of the body, without its LF.
    pub(crate) fn line(&mut self) -> Result<String> {
        let (mut line, mut byte) = (String::with_capacity(96), [0]);
        while line.len() < 1024 && self.read(&mut byte)? == 1 {
            if byte[0] == b'\n' {
                return Ok(line);
            }
            line.push(char::from(byte[0]));
        }
        Err(Error::malformed("the response body lacks an expected line"))
    }

    /// The whole body, if it is not object data.
    pub(crate) fn document(&mut self) -> Result<Vec<u8>> {
        let (mut document, mut slice) = (Vec::new(), [0; 4096]);
        while document.len() <= MAX_DOCUMENT_BYTES {
            match self.read(&mut slice)? {
                0 => return Ok(document),
                count => document.extend_from_slice(&slice[..count]),
            }
        }
        Err(Error::malformed(format!("the response exceeds {MAX_DOCUMENT_BYTES} bytes")))
    }

    /// The body, if it has shard maps in place of the object's bytes.
    pub(crate) fn shard_maps(&mut self) -> Result<Option<Vec<u8>>> {
        let has_maps = self.head.get(openlake_direct::LENGTH_HEADER).is_some();
        has_maps.then(|| self.document()).transpose()
    }

    /// The error that a response with a status of 300 or more to a request with `method` describes.
    pub(crate) fn error(&mut self, method: &str) -> Error {
        let status = self.head.status;
        let document = self.document();
        let described = xml::read_error(status, document.as_deref().unwrap_or_default());
        // Callers act on a missing key, so the status does not suffice: an ingress without a route sends it too.
        if described.is_none() && status == 404 && method != "HEAD" {
            return document.err().unwrap_or_else(Error::not_from_s3);
        }
        let mut error = described.unwrap_or_else(|| Error::from_status(status, None, None));
        let region = self.head.get("x-amz-bucket-region").map(str::to_owned).or(error.region.take());
        // It becomes part of a host name.
        let is_region = |text: &String| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        error.region = region.filter(is_region).filter(|_| matches!(status, 301 | 307 | 400));
        error
    }

    /// Discards a short rest of the body, and returns whether the connection can carry another request.
    pub(crate) fn finish(mut self) -> bool {
        if !self.head.keeps_alive || self.next_chunk().is_err() {
            return false;
        }
        if self.has_more_chunks || self.left_bytes > MAX_DRAINED_BYTES {
            return false;
        }
        self.left_bytes == 0 || self.document().is_ok()
    }
}
