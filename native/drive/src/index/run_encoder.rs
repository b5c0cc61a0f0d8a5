//! Encodes sorted keys and values as the blocks of a run, and gathers its fences and filter. Pure: the caller writes the bytes.

use crate::index::block::{BlockBuilder, RunSeed, common_prefix};
use crate::index::fences::Fences;
use crate::index::filter::{Filter, KeyHash};
use crate::index::run_key::is_special;
use crate::index::shape::{RunShape, RunSize};

/// A run under construction.
pub(crate) struct RunEncoder {
    seed: RunSeed,
    block: BlockBuilder,
    block_bytes: usize,
    /// Of the block under construction.
    fence: Vec<u8>,
    fences: Fences,
    filter: Filter,
    /// Of the keys that the filter has not taken in yet. Each of them misses the CPU's cache, and many misses at once cost little more than
    /// one.
    hashes: Vec<KeyHash>,
    entries: u64,
    /// The last key before the special ones, once one of these came.
    last_plain: Option<Vec<u8>>,
    data_bytes: u64,
    /// Finished and not taken yet.
    bytes: Vec<u8>,
}

/// A finished run's metadata.
pub(crate) struct EncodedRun {
    pub seed: RunSeed,
    pub entries: u64,
    pub data_bytes: u64,
    pub fences: Fences,
    pub filter: Filter,
    /// The highest key that is not special; empty: there is none.
    pub last_plain: Vec<u8>,
}

impl RunEncoder {
    /// A run of at most about the `expected` entries (more make its filter weaker). `seed.run` should be random.
    pub fn new(seed: RunSeed, expected: RunSize, shape: RunShape) -> RunEncoder {
        // With a margin, because fences that outgrow their room are held twice while they are copied.
        let RunSize { blocks, fences_bytes, .. } = expected.in_shape(shape);
        let with_margin = |number: u64| (number + number / 16) as usize;
        RunEncoder {
            seed,
            block: BlockBuilder::default(),
            block_bytes: shape.block_bytes,
            fence: Vec::new(),
            fences: Fences::with_capacity(with_margin(blocks), with_margin(fences_bytes)),
            filter: Filter::with_room_for(expected.entries, shape.filter_bits),
            hashes: Vec::new(),
            entries: 0,
            last_plain: None,
            data_bytes: 0,
            bytes: Vec::new(),
        }
    }
    /// Adds an entry; its key is above all before. An empty value means that the key was removed.
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        debug_assert!(self.entries == 0 || self.block.last_key() < key, "keys of a run rise");
        if self.last_plain.is_none() && is_special(key) {
            self.last_plain = Some(self.block.last_key().to_vec());
        }
        if !self.block.fits(key, value, self.block_bytes) {
            self.finish_block();
        }
        if self.block.is_empty() {
            // The shortest prefix that distinguishes the key from the previous one.
            let needed = match self.entries {
                0 => key.len(),
                _ => common_prefix(self.block.last_key(), key) + 1,
            };
            self.fence.clear();
            self.fence.extend_from_slice(key.get(..needed).unwrap_or(key));
        }
        self.block.push(key, value);
        self.hashes.push(KeyHash::of(key));
        self.entries += 1;
    }
    fn finish_block(&mut self) {
        let length = self.block.finish(self.seed, self.data_bytes, &mut self.bytes);
        self.hashes.drain(..).for_each(|hash| self.filter.add(hash));
        self.fences.push(&self.fence, length);
        self.data_bytes += length as u64;
    }
    /// Number of entries so far.
    pub fn entries(&self) -> u64 {
        self.entries
    }
    /// Bytes that wait to be taken.
    pub fn waiting(&self) -> usize {
        self.bytes.len()
    }
    /// Takes finished bytes; they follow those taken before.
    pub fn take(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.bytes)
    }
    /// Ends the run: the bytes of its last blocks, and what it is.
    pub fn finish(mut self) -> (Vec<u8>, EncodedRun) {
        let last_plain = self.last_plain.take().unwrap_or_else(|| self.block.last_key().to_vec());
        if !self.block.is_empty() {
            self.finish_block();
        }
        self.fences.shrink_to_fit();
        let encoded = EncodedRun {
            seed: self.seed,
            entries: self.entries,
            data_bytes: self.data_bytes,
            fences: self.fences,
            filter: self.filter,
            last_plain,
        };
        (self.bytes, encoded)
    }
}
