//! The position in the body of a response, with any framing.

use crate::connection::{Connection, Wait};
use crate::error::{Error, Result};
use openlake_codec::chunks::{ChunkLines, Next};
use openlake_codec::{Framing, Head};

/// Reading more than this of an unwanted body costs more than a new connection.
const MAX_DRAINED_BYTES: u64 = 16 << 10;

pub(crate) struct Body {
    /// Unread bytes of the body, or of its current chunk.
    left_bytes: u64,
    has_more_chunks: bool,
    chunks: ChunkLines,
    ends_with_connection: bool,
    keeps_alive: bool,
}

impl Body {
    pub(crate) fn new(head: &Head) -> Body {
        Body {
            left_bytes: match head.framing {
                Framing::Length(bytes) => bytes,
                Framing::Chunked => 0,
                Framing::UntilClose => u64::MAX,
            },
            has_more_chunks: head.framing == Framing::Chunked,
            chunks: ChunkLines::default(),
            ends_with_connection: head.framing == Framing::UntilClose,
            keeps_alive: head.keeps_alive,
        }
    }

    /// Reads up to the next data, if the current chunk has ended.
    fn next_chunk(&mut self, connection: &mut Connection, wait: Wait<'_>) -> Result<()> {
        while self.left_bytes == 0 && self.has_more_chunks {
            let mut line = Vec::new();
            connection.read_line(wait, &mut line)?;
            match self.chunks.next(line)? {
                Next::Data(size) => self.left_bytes = size,
                Next::End => self.has_more_chunks = false,
                Next::Input => {}
            }
        }
        Ok(())
    }

    /// Reads at least one byte into a non-empty `target`, or 0 at the end of the body.
    pub(crate) fn read(&mut self, connection: &mut Connection, wait: Wait<'_>, target: &mut [u8]) -> Result<usize> {
        self.next_chunk(connection, wait)?;
        let wanted = self.left_bytes.min(target.len() as u64) as usize;
        if wanted == 0 {
            return Ok(0);
        }
        let count = connection.read(wait, &mut target[..wanted])?;
        if count == 0 && !self.ends_with_connection {
            return Err(Error::closed());
        }
        self.left_bytes -= count as u64;
        Ok(count)
    }

    pub(crate) fn is_read(&self) -> bool {
        self.left_bytes == 0 && !self.has_more_chunks
    }

    /// The error for a body that has ended before the bytes that it must have.
    pub(crate) fn too_short(&self) -> Error {
        if self.ends_with_connection {
            Error::closed()
        } else {
            Error::malformed("the response body is shorter than announced")
        }
    }

    /// Discards a short rest, and returns whether the connection can carry another request.
    pub(crate) fn finish(mut self, connection: &mut Connection, wait: Wait<'_>) -> bool {
        let mut drained_bytes = 0;
        while self.keeps_alive
            && self.next_chunk(connection, wait).is_ok()
            && self.left_bytes.saturating_add(drained_bytes) <= MAX_DRAINED_BYTES
        {
            if self.left_bytes == 0 {
                return true;
            }
            match self.read(connection, wait, &mut [0; 4096]) {
                Ok(count) => drained_bytes += count as u64,
                Err(_) => break,
            }
        }
        false
    }
}
