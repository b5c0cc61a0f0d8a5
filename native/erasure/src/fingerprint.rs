//! Homomorphic fingerprints: the fingerprints of data shards encode to those of their parity shards. So a node can verify parity without
//! receiving any shard (Hendricks, Ganger and Reiter, "Verifying Distributed Erasure-Coded Data", 2007).
//!
//! The code treats every byte position alike, so it commutes with moving and adding bytes. A fingerprint has three sums. Each adds every
//! chunk of the shard at a secret offset below 2,048. If a parity shard has a wrong chunk, at most one of that chunk's offsets lets the
//! other errors cancel it. Wrong parity therefore passes with a probability of at most 2^-33, provided that its author does not know the
//! seed. This needs no multiplication, so it is equally fast without GFNI.

use crate::simd::shifted_sum::{CHUNK_BYTES, Chunk, SHIFTS, ShiftedSum, add_to_all};
use openlake_checksum::sha256::short_digests;

const SUMS: usize = 3;
/// One SHA-256 has 16 bits for each offset of this many chunks.
const CHUNKS_PER_DIGEST: u64 = 5;
/// This many are computed side by side.
const DIGESTS: usize = 8;
const CHUNKS_PER_BATCH: u64 = DIGESTS as u64 * CHUNKS_PER_DIGEST;

/// The fingerprint of a shard whose bytes arrive in order.
pub struct Fingerprint {
    seed: [u8; 16],
    chunks: u64,
    offsets: [[u8; 32]; DIGESTS],
    sums: Box<[ShiftedSum; SUMS]>,
}

impl Fingerprint {
    /// The length of [`Fingerprint::finish`].
    pub const BYTES: usize = SUMS * size_of::<ShiftedSum>();

    /// All shards of a payload need the same seed.
    pub fn new(seed: [u8; 16]) -> Fingerprint {
        Fingerprint::at(seed, 0)
    }

    /// For the bytes of a shard from `offset` on, which is a multiple of 4 KiB. [`Fingerprint::merge`] joins such pieces.
    pub fn at(seed: [u8; 16], offset: u64) -> Fingerprint {
        let chunks = offset / CHUNK_BYTES as u64;
        Fingerprint {
            seed,
            chunks,
            offsets: offsets_of(seed, chunks),
            sums: Box::new([ShiftedSum::ZERO; SUMS]),
        }
    }

    /// Adds the fingerprint of other bytes of the same shard.
    pub fn merge(&mut self, piece: &Fingerprint) {
        self.sums.iter_mut().zip(piece.sums.iter()).for_each(|(sum, other)| sum.add(other));
    }

    /// Adds the next bytes. Their length must be a multiple of 4 KiB, unless they are the last.
    pub fn update(&mut self, bytes: &[u8]) {
        let (chunks, rest) = bytes.as_chunks();
        chunks.iter().for_each(|chunk| self.add(chunk));
        if !rest.is_empty() {
            let mut last = [0; CHUNK_BYTES];
            last[..rest.len()].copy_from_slice(rest);
            self.add(&last);
        }
    }

    /// The fingerprint, which [`crate::Code::encode`] takes like a shard.
    pub fn finish(&self) -> Vec<u8> {
        self.sums.each_ref().map(ShiftedSum::bytes).concat()
    }

    fn add(&mut self, chunk: &Chunk) {
        let place = (self.chunks % CHUNKS_PER_DIGEST) as usize;
        let words = self.offsets[(self.chunks / CHUNKS_PER_DIGEST) as usize % DIGESTS].as_chunks().0;
        self.chunks += 1;
        let shifts = std::array::from_fn(|sum| usize::from(u16::from_le_bytes(words[place * SUMS + sum])) % SHIFTS);
        add_to_all(&mut self.sums, chunk, shifts);
        if self.chunks.is_multiple_of(CHUNKS_PER_BATCH) {
            self.offsets = offsets_of(self.seed, self.chunks);
        }
    }
}

/// The batch of digests that has the offsets of a chunk.
fn offsets_of(seed: [u8; 16], chunk: u64) -> [[u8; 32]; DIGESTS] {
    short_digests(std::array::from_fn(|digest| {
        let first_chunk = chunk - chunk % CHUNKS_PER_BATCH + digest as u64 * CHUNKS_PER_DIGEST;
        let mut message = [0; 24];
        message[..16].copy_from_slice(&seed);
        message[16..].copy_from_slice(&first_chunk.to_le_bytes());
        message
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_pieces_give_the_fingerprint_of_the_whole() {
        let bytes: Vec<u8> = (0..42 * CHUNK_BYTES as u32 + 7)
            .map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8)
            .collect();
        let mut whole = Fingerprint::new([7; 16]);
        whole.update(&bytes);
        for cut in (0..=42).map(|chunks| chunks * CHUNK_BYTES) {
            let (mut first, mut rest) = (Fingerprint::new([7; 16]), Fingerprint::at([7; 16], cut as u64));
            first.update(&bytes[..cut]);
            rest.update(&bytes[cut..]);
            first.merge(&rest);
            assert!(first.finish() == whole.finish(), "cut at {cut}");
        }
    }
}
