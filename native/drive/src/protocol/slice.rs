//! A byte range of one block. It travels without the rest of the block, and is still checked against the stored checksum.

use crate::protocol::ballot::WriteId;
use crate::protocol::chunk::Block;
use bytes::Bytes;
use openlake_checksum::{combine, crc64};

/// Objects up to this size are coded so that a read quorum has enough of their shards.
pub const NARROW_OBJECT_BYTES: u64 = 8 << 10;

/// Bytes of a block of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slice {
    pub block: u32,
    pub offset: u32,
    pub length: u32,
}

/// A slice, and what its reader needs to derive the checksum of the whole block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SliceBytes {
    pub write_id: WriteId,
    pub block: u32,
    pub offset: u32,
    pub bytes: Bytes,
    /// As it is stored for the block.
    pub checksum: u64,
    /// Of the block's bytes before the slice, and of those after it.
    pub checksum_before: u64,
    pub checksum_after: u64,
}

impl SliceBytes {
    /// Verifies the block in the same pass. `None`: it is damaged, or shorter than the slice needs.
    pub fn of(write_id: WriteId, block: &Block, slice: Slice) -> Option<SliceBytes> {
        let (before, rest) = block.bytes.split_at_checked(slice.offset as usize)?;
        let (wanted, after) = rest.split_at_checked(slice.length as usize)?;
        // A slow client must not keep the memory of a whole block for a few of its bytes.
        let bytes = match wanted.len() * 2 <= block.bytes.len() {
            true => Bytes::copy_from_slice(wanted),
            false => block.bytes.slice_ref(wanted),
        };
        let cut = SliceBytes {
            write_id,
            block: slice.block,
            offset: slice.offset,
            bytes,
            checksum: block.checksum,
            checksum_before: crc64(before),
            checksum_after: crc64(after),
        };
        cut.is_intact(block.bytes.len() as u64).then_some(cut)
    }

    pub fn slice(&self) -> Slice {
        Slice {
            block: self.block,
            offset: self.offset,
            length: self.bytes.len() as u32,
        }
    }

    /// Whether its bytes are those of a block of this length with the stored checksum.
    pub fn is_intact(&self, block_bytes: u64) -> bool {
        let length = self.bytes.len() as u64;
        let Some(after_bytes) = block_bytes.checked_sub(u64::from(self.offset) + length) else {
            return false;
        };
        let through_slice = combine(self.checksum_before, crc64(&self.bytes), length);
        combine(through_slice, self.checksum_after, after_bytes) == self.checksum
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slice_is_intact_only_with_the_bytes_that_were_stored() {
        let block = Block::new((0..=u8::MAX).collect());
        for (offset, length) in [(0, 256), (0, 1), (255, 1), (17, 100), (17, 200)] {
            let wanted = Slice { block: 3, offset, length };
            let cut = SliceBytes::of(WriteId([1; 16]), &block, wanted).expect("an intact block");
            assert_eq!((cut.slice(), cut.bytes[0], cut.is_intact(256)), (wanted, offset as u8, true));
            let bytes = cut.bytes.iter().map(|byte| byte ^ 1).collect();
            assert!(!SliceBytes { bytes, ..cut.clone() }.is_intact(256) && !cut.is_intact(257));
            let checksum = block.checksum ^ 1;
            assert_eq!(SliceBytes::of(cut.write_id, &Block { checksum, ..block.clone() }, wanted), None);
        }
    }
}
