//! The chunks of one body as messages of their own. Their SHA-256s are independent, so even a lone body fills the lanes of a kernel.

use crate::lanes::stream::Stream;
use crate::simd::digest_kernels;
use crate::simd::md5::Lane;
use crate::simd::side_by_side::MAX_MESSAGES;
use bytes::Bytes;
use std::array::IntoIter;
use std::collections::VecDeque;
use std::iter::{Take, Zip};

/// The chunks whose digests were not taken yet.
#[derive(Debug)]
pub(crate) struct ChunkQueue {
    /// The first one has pending bytes.
    ended: VecDeque<Stream>,
    current: Stream,
    /// The number of the first chunk of `ended`, or else of `current`.
    first: usize,
    /// The length of `ended` together.
    ended_bytes: u64,
    /// Of the chunks before `first`.
    digests: VecDeque<[u8; 32]>,
}

fn new_chunk() -> Stream {
    let mut chunk = Stream::new(true);
    chunk.skip_md5();
    chunk
}

impl ChunkQueue {
    pub(crate) fn new() -> ChunkQueue {
        ChunkQueue {
            ended: VecDeque::new(),
            current: new_chunk(),
            first: 0,
            ended_bytes: 0,
            digests: VecDeque::new(),
        }
    }
    /// Adds bytes to the current chunk.
    pub(crate) fn push(&mut self, bytes: Bytes) {
        self.current.push(bytes);
    }
    /// Ends the current chunk and begins the next one.
    pub(crate) fn end_chunk(&mut self) {
        self.ended_bytes += self.current.length();
        self.ended.push_back(std::mem::replace(&mut self.current, new_chunk()));
        self.finish_chunks();
    }
    /// The SHA-256 of the next chunk, if it is computed.
    pub(crate) fn take_digest(&mut self) -> Option<[u8; 32]> {
        self.digests.pop_front()
    }
    /// The bytes from the first one that waits to the end of the body. Those that are computed count too, as they share its buffers.
    pub(crate) fn pending_bytes(&self) -> usize {
        let first = self.ended.front().unwrap_or(&self.current);
        (self.ended_bytes + self.current.length() - first.length()) as usize + first.pending_bytes()
    }
    /// The chunks with pending bytes, and their numbers.
    pub(crate) fn waiting(&self) -> impl Iterator<Item = (usize, &Stream)> {
        let chunks = (self.first..).zip(self.ended.iter().chain([&self.current]));
        chunks.filter(|(_, chunk)| chunk.pending_bytes() > 0)
    }
    /// Takes the state of chunk `number` after its next `blocks` blocks.
    pub(crate) fn advance(&mut self, number: usize, blocks: usize, sha256: Option<[u32; 8]>) {
        let chunk = self.ended.get_mut(number - self.first).unwrap_or(&mut self.current);
        chunk.advance(blocks, [0; 4], sha256);
        self.finish_chunks();
    }
    fn finish_chunks(&mut self) {
        while let Some(chunk) = self.ended.pop_front_if(|chunk| chunk.pending_bytes() == 0) {
            self.first += 1;
            self.ended_bytes -= chunk.length();
            self.digests.extend(chunk.finish().sha256);
        }
    }
}

/// Whether there is a chunk for every lane.
pub(crate) fn fill_kernel(mut chunks: impl Iterator) -> bool {
    chunks.next().is_some() && 1 + chunks.take(MAX_MESSAGES).count() >= digest_kernels::most_sha256s()
}

type States<Label> = Take<Zip<IntoIter<Label, MAX_MESSAGES>, IntoIter<Option<[u32; 8]>, MAX_MESSAGES>>>;

/// Computes the same number of blocks, at most `most_blocks`, of as many `chunks` as fit into a kernel. Returns that number, and the label
/// and new state of each of these chunks.
pub(crate) fn compress<'a, Label: Copy + Default>(
    chunks: impl Iterator<Item = (Label, Lane<'a>)>,
    most_blocks: usize,
) -> (usize, States<Label>) {
    let (mut labels, mut all, mut used) = ([Label::default(); MAX_MESSAGES], [Lane::default(); MAX_MESSAGES], 0);
    for chunk in chunks.take(digest_kernels::most_sha256s()) {
        (labels[used], all[used]) = chunk;
        used += 1;
    }
    let lanes = &mut all[..used];
    let count = lanes.iter().map(|lane| lane.blocks.len()).fold(most_blocks, usize::min);
    for lane in &mut *lanes {
        lane.blocks = &lane.blocks[..count];
    }
    digest_kernels::compress_without_md5(lanes);
    (count, labels.into_iter().zip(all.map(|lane| lane.sha256)).take(used))
}
