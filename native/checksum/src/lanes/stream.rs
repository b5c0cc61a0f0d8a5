//! One message whose digests are computed together with those of others: a body, or one of its chunks.

use crate::block_buffer::BlockBuffer;
use crate::simd::digest_kernels;
use crate::simd::md5::Lane;
use crate::simd::words::BLOCK_BYTES;
use crate::{md5, sha256};
use bytes::{Buf, Bytes};
use std::collections::VecDeque;

/// The digests of a body.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LaneDigests {
    /// The MD5, unless it was skipped.
    pub md5: Option<[u8; 16]>,
    /// The SHA-256, if it was asked for.
    pub sha256: Option<[u8; 32]>,
}

/// The chunks of a body, if the SHA-256 of each is computed in the same pass as the body's MD5.
#[derive(Debug, Default)]
struct Chunks {
    /// Where the chunk that is being computed begins in the body.
    start: u64,
    /// Where the chunks end that are not computed yet.
    ends: VecDeque<u64>,
    digests: VecDeque<[u8; 32]>,
}

/// A message that is being read.
#[derive(Debug)]
pub(crate) struct Stream {
    md5: [u32; 4],
    has_md5: bool,
    /// Of the body, or of the current one of `chunks`. `None` if it is not wanted.
    sha256: Option<[u32; 8]>,
    chunks: Option<Chunks>,
    /// The bytes before `pending`.
    buffer: BlockBuffer,
    /// The first piece begins at a block and has at least one.
    pending: VecDeque<Bytes>,
    pending_bytes: usize,
}

/// What [`Stream::lane`] refers to, for a computation without access to the stream.
#[derive(Debug)]
pub(crate) struct Snapshot {
    md5: [u32; 4],
    sha256: Option<[u32; 8]>,
    piece: Bytes,
}

impl Snapshot {
    pub(crate) fn lane(&self) -> Lane<'_> {
        Lane {
            md5: self.md5,
            sha256: self.sha256,
            blocks: self.piece.as_chunks().0,
        }
    }
}

impl Stream {
    /// No bytes yet.
    pub(crate) fn new(with_sha256: bool) -> Stream {
        Stream {
            md5: md5::START,
            has_md5: true,
            sha256: with_sha256.then_some(sha256::START),
            chunks: None,
            buffer: BlockBuffer::new(),
            pending: VecDeque::new(),
            pending_bytes: 0,
        }
    }
    /// Bytes that wait to be computed.
    pub(crate) fn pending_bytes(&self) -> usize {
        self.pending_bytes
    }
    /// The pieces that wait.
    pub(crate) fn pending(&self) -> &VecDeque<Bytes> {
        &self.pending
    }
    /// A copy of the states and of the next piece, if any bytes wait.
    pub(crate) fn snapshot(&self) -> Option<Snapshot> {
        Some(Snapshot {
            md5: self.md5,
            sha256: self.sha256,
            piece: self.pending.front()?.clone(),
        })
    }
    pub(crate) fn has_md5(&self) -> bool {
        self.has_md5
    }
    /// Stops computing the MD5.
    pub(crate) fn skip_md5(&mut self) {
        self.has_md5 = false;
    }
    /// Whether the next blocks need a SHA-256.
    pub(crate) fn has_sha256(&self) -> bool {
        self.sha256.is_some()
    }
    /// How many bytes were added.
    pub(crate) fn length(&self) -> u64 {
        self.buffer.length() + self.pending_bytes as u64
    }
    /// Adds bytes.
    pub(crate) fn push(&mut self, bytes: Bytes) {
        self.pending_bytes += bytes.len();
        self.pending.push_back(bytes);
        self.align();
    }
    /// The states, and the next contiguous blocks: at least one if any bytes wait.
    pub(crate) fn lane(&self) -> Lane<'_> {
        Lane {
            md5: self.md5,
            sha256: self.sha256,
            blocks: self.pending.front().map_or(&[], |piece| piece.as_chunks().0),
        }
    }
    /// The states after the blocks of a single lane.
    pub(crate) fn compress(lane: Lane<'_>, has_md5: bool) -> ([u32; 4], Option<[u32; 8]>) {
        let mut lanes = [lane];
        match has_md5 {
            true => digest_kernels::compress(&mut lanes),
            false => digest_kernels::compress_without_md5(&mut lanes),
        }
        (lanes[0].md5, lanes[0].sha256)
    }
    /// Takes the states after the first `blocks` blocks of [`Stream::lane`].
    pub(crate) fn advance(&mut self, blocks: usize, md5: [u32; 4], sha256: Option<[u32; 8]>) {
        (self.md5, self.sha256) = (md5, sha256);
        self.buffer.skip(blocks);
        if let Some(piece) = self.pending.front_mut() {
            piece.advance(blocks * BLOCK_BYTES);
            self.pending_bytes -= blocks * BLOCK_BYTES;
        }
        self.align();
    }
    /// Computes blocks that span pieces, and ends chunks, until whole blocks or no bytes wait.
    fn align(&mut self) {
        loop {
            self.finish_chunks();
            let Some(piece) = self.pending.front_mut() else { return };
            let missing = BLOCK_BYTES - self.buffer.partial().len();
            if missing == BLOCK_BYTES && piece.len() >= BLOCK_BYTES {
                return;
            }
            let taken = missing.min(piece.len());
            self.buffer.update(&piece[..taken], |blocks| {
                let (md5, sha256) = (self.md5, self.sha256);
                (self.md5, self.sha256) = Stream::compress(Lane { md5, sha256, blocks }, self.has_md5);
            });
            piece.advance(taken);
            self.pending_bytes -= taken;
            if piece.is_empty() {
                self.pending.pop_front();
            }
        }
    }

    /// Computes a SHA-256 for each chunk from now on. False, without any change, if the stream already has a SHA-256 or bytes.
    pub(crate) fn begin_chunks(&mut self) -> bool {
        let is_possible = self.sha256.is_none() && self.length() == 0;
        if is_possible {
            (self.sha256, self.chunks) = (Some(sha256::START), Some(Chunks::default()));
        }
        is_possible
    }
    /// Ends a chunk after the bytes added so far. Returns whether the next chunk gets a SHA-256 too: it must begin at a block of the MD5.
    pub(crate) fn end_chunk(&mut self) -> bool {
        let length = self.length();
        if let Some(chunks) = &mut self.chunks {
            chunks.ends.push_back(length);
        }
        self.finish_chunks();
        length.is_multiple_of(BLOCK_BYTES as u64)
    }
    /// The SHA-256 of the next chunk, if it is computed.
    pub(crate) fn take_chunk_digest(&mut self) -> Option<[u8; 32]> {
        self.chunks.as_mut()?.digests.pop_front()
    }
    /// Finishes the chunks that end at the current position. No piece spans the end of a chunk, so none is passed.
    fn finish_chunks(&mut self) {
        let Some(chunks) = &mut self.chunks else { return };
        while let Some(end) = chunks.ends.pop_front_if(|end| *end == self.buffer.length())
            && let Some(state) = self.sha256
        {
            let partial = self.buffer.partial();
            chunks.digests.push_back(sha256::finish(state, partial, end - chunks.start));
            chunks.start = end;
            self.sha256 = partial.is_empty().then_some(sha256::START);
        }
    }

    /// The digests, when no bytes wait.
    pub(crate) fn finish(self) -> LaneDigests {
        let (partial, length) = (self.buffer.partial(), self.buffer.length());
        let of_body = self.sha256.filter(|_| self.chunks.is_none());
        LaneDigests {
            md5: self.has_md5.then(|| md5::finish(self.md5, partial, length)),
            sha256: of_body.map(|state| sha256::finish(state, partial, length)),
        }
    }
}
