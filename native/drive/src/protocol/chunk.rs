//! Blocks of a shard with their checksums: the unit in which object data is read and staged.

use bytes::Bytes;
use openlake_checksum::crc64;
use std::ops::RangeInclusive;

/// The block sizes that a drive stages, as powers of two: 4 KiB to 1 GiB.
pub(crate) const STAGED_BLOCK_SHIFTS: RangeInclusive<u8> = 12..=30;

/// One block of a shard with its checksum (plain CRC-64/NVME of the bytes).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Block {
    pub bytes: Bytes,
    pub checksum: u64,
    /// This process computed the checksum from these bytes. The flag is never sent over the network.
    pub verified: bool,
}

impl Block {
    /// Computes the checksum.
    pub fn new(bytes: Bytes) -> Block {
        Block {
            checksum: crc64(&bytes),
            bytes,
            verified: true,
        }
    }
    /// Drives of this process have verified the checksum in the same memory.
    pub fn is_intact(&self) -> bool {
        self.verified || crc64(&self.bytes) == self.checksum
    }
}

/// Consecutive blocks of one shard. The drive stores their checksums as they are, so these protect the bytes from the coordinator's memory
/// on, and no node reads a byte twice for them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Chunk {
    pub blocks: Vec<Block>,
}

impl Chunk {
    /// Splits `bytes` into blocks, without a copy.
    pub fn new(bytes: &Bytes, block_shift: u8) -> Chunk {
        // The shift may come from the network. A drive refuses one outside of this range.
        let block = 1 << block_shift.clamp(*STAGED_BLOCK_SHIFTS.start(), *STAGED_BLOCK_SHIFTS.end());
        let blocks = bytes.chunks(block).map(|block| Block::new(bytes.slice_ref(block)));
        Chunk { blocks: blocks.collect() }
    }
    /// Bytes of all blocks.
    pub fn len(&self) -> usize {
        self.blocks.iter().map(|block| block.bytes.len()).sum()
    }
    /// Whether it has no bytes.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
    /// A copy of all bytes.
    pub fn concat(&self) -> Bytes {
        let slices: Vec<&[u8]> = self.blocks.iter().map(|block| &block.bytes[..]).collect();
        slices.concat().into()
    }
    /// Whether every block has `block_bytes`. The last one may be shorter, but not empty.
    pub(crate) fn has_blocks_of(&self, block_bytes: usize) -> bool {
        self.blocks.split_last().is_none_or(|(last, others)| {
            (1..=block_bytes).contains(&last.bytes.len()) && others.iter().all(|block| block.bytes.len() == block_bytes)
        })
    }
}
