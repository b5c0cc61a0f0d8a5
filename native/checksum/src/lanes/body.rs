//! One body: the stream of its own digests, and its chunks if they are computed apart from that.

use crate::lanes::chunk_queue::ChunkQueue;
use crate::lanes::stream::Stream;
use bytes::Bytes;

/// Most pieces of a body's chunks that wait. With HTTP's own chunks, a short piece can hold a whole receive buffer.
pub(crate) const PENDING_PIECES: usize = 64;

/// What one call of a kernel computes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pass {
    Streams,
    Chunks,
}

/// A body that is being read.
#[derive(Debug)]
pub(crate) struct Body {
    pub stream: Stream,
    pub queue: Option<Box<ChunkQueue>>,
}

impl Body {
    /// No bytes yet.
    pub(crate) fn new(with_sha256: bool) -> Body {
        Body {
            stream: Stream::new(with_sha256),
            queue: None,
        }
    }
    /// Stops computing the MD5. Returns whether a SHA-256 remains to be computed.
    pub(crate) fn skip_md5(&mut self) -> bool {
        self.stream.skip_md5();
        self.stream.has_sha256() || self.queue.is_some()
    }
    /// Adds bytes.
    pub(crate) fn push(&mut self, bytes: Bytes) {
        match &mut self.queue {
            None => self.stream.push(bytes),
            Some(queue) if !self.stream.has_md5() && !self.stream.has_sha256() => queue.push(bytes),
            Some(queue) => {
                queue.push(bytes.clone());
                self.stream.push(bytes);
            }
        }
    }
    /// The bytes from the first one that any digest still needs to the end.
    pub(crate) fn pending_bytes(&self) -> usize {
        self.stream
            .pending_bytes()
            .max(self.queue.as_deref().map_or(0, ChunkQueue::pending_bytes))
    }
    /// A reference to each piece that waits.
    pub(crate) fn pending(&self) -> Vec<Bytes> {
        let streams = self.waiting_chunks().map(|(_, chunk)| chunk).chain([&self.stream]);
        streams.flat_map(Stream::pending).cloned().collect()
    }
    /// See [`ChunkQueue::waiting`].
    pub(crate) fn waiting_chunks(&self) -> impl Iterator<Item = (usize, &Stream)> {
        self.queue.iter().flat_map(|queue| queue.waiting())
    }
    /// Whether its chunks must not wait for others any longer.
    pub(crate) fn has_too_many_pieces(&self) -> bool {
        self.waiting_chunks().map(|(_, chunk)| chunk.pending().len()).sum::<usize>() > PENDING_PIECES
    }
    /// The pass that needs the first pending byte.
    pub(crate) fn oldest_pass(&self) -> Pass {
        match self.stream.pending_bytes() == self.pending_bytes() {
            true => Pass::Streams,
            false => Pass::Chunks,
        }
    }

    /// Computes a SHA-256 for each chunk from now on: `side_by_side`, or in the passes of the stream. False, without any change, if that is
    /// impossible.
    pub(crate) fn begin_chunks(&mut self, side_by_side: bool) -> bool {
        if !side_by_side {
            return self.stream.begin_chunks();
        }
        let is_possible = self.queue.is_none() && self.stream.length() == 0;
        if is_possible {
            self.queue = Some(Box::new(ChunkQueue::new()));
        }
        is_possible
    }
    /// Ends a chunk after the bytes added so far. Returns whether the next chunk gets a SHA-256 too.
    pub(crate) fn end_chunk(&mut self) -> bool {
        let Some(queue) = &mut self.queue else {
            return self.stream.end_chunk();
        };
        queue.end_chunk();
        true
    }
    /// The SHA-256 of the next chunk, if it is computed.
    pub(crate) fn take_chunk_digest(&mut self) -> Option<[u8; 32]> {
        match &mut self.queue {
            Some(queue) => queue.take_digest(),
            None => self.stream.take_chunk_digest(),
        }
    }
}
