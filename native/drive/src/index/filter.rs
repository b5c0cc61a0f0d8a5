//! A filter: answers "certainly not in this run" for nearly all keys that are not, without a read.
//!
//! A Bloom filter divided into blocks of one cache line (Putze, Sanders, Singler: "Cache-, Hash- and Space-Efficient Bloom Filters", 2007):
//! a key's seven bits are all in one block of 512, so that a lookup costs one CPU cache miss. 10 bits a key give about 1 % false positives.
//! A run has fewer where memory is short, down to a single block that lets every key through.
//!
//! ```text
//!  bytes field
//!     64 blocks, each 8 words of 8 bytes, little-endian
//! ```

use crate::mutation::{Mutation, is_on};
use openlake_checksum::crc64;
use std::ops::Range;

const WORDS: usize = 8;
/// Bytes of one block.
pub(crate) const FILTER_BLOCK_BYTES: usize = WORDS * 8;
const PROBES: u32 = 7;

/// The size of a filter for `keys` keys.
pub(crate) fn filter_bytes(keys: u64, bits_a_key: u64) -> u64 {
    let block_bytes = FILTER_BLOCK_BYTES as u64;
    keys.saturating_mul(bits_a_key).div_ceil(block_bytes * 8).max(1) * block_bytes
}

/// The filter of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Filter {
    blocks: Vec<[u64; WORDS]>,
}

/// What filters ask of a key; computed once for all runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyHash(u64);

impl KeyHash {
    /// The hash of a run key: its CRC, mixed (the finaliser of MurmurHash3) so that all bits depend on all.
    pub fn of(key: &[u8]) -> KeyHash {
        let mut hash = crc64(key);
        hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
        hash = (hash ^ (hash >> 33)).wrapping_mul(0xc4ce_b9fe_1a85_ec53);
        KeyHash(hash ^ (hash >> 33))
    }
}

impl Filter {
    /// An empty filter with room for `keys` keys.
    pub fn with_room_for(keys: u64, bits_a_key: u64) -> Filter {
        Filter {
            blocks: vec![[0; WORDS]; filter_bytes(keys, bits_a_key) as usize / FILTER_BLOCK_BYTES],
        }
    }
    /// A filter that lets every key through.
    pub fn passing_all() -> Filter {
        Filter {
            blocks: vec![[u64::MAX; WORDS]],
        }
    }
    /// No filter yet: one of `bytes` is to be put together by [`Filter::append`].
    pub fn with_capacity(bytes: usize) -> Filter {
        Filter {
            blocks: Vec::with_capacity(bytes / FILTER_BLOCK_BYTES),
        }
    }
    /// Adds the blocks of the next piece.
    pub fn append(&mut self, mut piece: Filter) {
        self.blocks.append(&mut piece.blocks);
    }
    /// Takes a key in.
    pub fn add(&mut self, hash: KeyHash) {
        let at = self.block_of(hash);
        if let Some(block) = self.blocks.get_mut(at) {
            for bit in bits_of(hash) {
                block[bit / 64] |= 1 << (bit % 64);
            }
        }
    }
    /// False: the key was never added.
    pub fn may_hold(&self, hash: KeyHash) -> bool {
        if is_on(Mutation::BlindFilter) && hash.0.is_multiple_of(8) {
            return false;
        }
        let block = self.blocks.get(self.block_of(hash));
        block.is_some_and(|block| bits_of(hash).all(|bit| block[bit / 64] & (1 << (bit % 64)) != 0))
    }
    /// Bytes in memory and on the drive.
    pub fn bytes(&self) -> usize {
        self.blocks.len() * FILTER_BLOCK_BYTES
    }
    /// Number of blocks.
    pub fn blocks(&self) -> usize {
        self.blocks.len()
    }
    /// Appends the stored form of these blocks, as far as it has them.
    pub fn encode(&self, blocks: Range<usize>, bytes: &mut Vec<u8>) {
        for word in self.blocks.iter().take(blocks.end).skip(blocks.start).flatten() {
            bytes.extend_from_slice(&word.to_le_bytes());
        }
    }
    /// The inverse of [`Filter::encode`]; `None` when the bytes are not a whole number of blocks, or none.
    pub fn decode(bytes: &[u8]) -> Option<Filter> {
        let (blocks, rest) = bytes.as_chunks::<FILTER_BLOCK_BYTES>();
        let words = |block: &[u8; FILTER_BLOCK_BYTES]| {
            let mut words = [0; WORDS];
            let (chunks, _) = block.as_chunks::<8>();
            words
                .iter_mut()
                .zip(chunks)
                .for_each(|(word, chunk)| *word = u64::from_le_bytes(*chunk));
            words
        };
        (rest.is_empty() && !blocks.is_empty()).then(|| Filter {
            blocks: blocks.iter().map(words).collect(),
        })
    }
    fn block_of(&self, hash: KeyHash) -> usize {
        // The upper half, scaled to the number of blocks: no division.
        (((hash.0 >> 32) * self.blocks.len() as u64) >> 32) as usize
    }
}

/// Bits of a key in its block: double hashing over the lower half.
fn bits_of(hash: KeyHash) -> impl Iterator<Item = usize> {
    let (start, step) = (hash.0 as u32, (hash.0 as u32).rotate_left(15) | 1);
    (0..PROBES).map(move |probe| (start.wrapping_add(probe.wrapping_mul(step)) >> 23) as usize)
}
