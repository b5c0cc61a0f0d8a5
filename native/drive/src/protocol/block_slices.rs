//! Several byte ranges of one block. They travel without the rest of the block, and are still checked against its stored checksum.

use crate::protocol::ballot::WriteId;
use crate::protocol::chunk::Block;
use crate::protocol::key::Key;
use crate::protocol::slice::Slice;
use bytes::Bytes;
use openlake_checksum::{combine, crc64};

/// What a `Slices` request wants of one version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardSlices {
    pub key: Key,
    pub write_id: WriteId,
    /// In the order of their bytes, and without overlaps.
    pub slices: Vec<Slice>,
}

/// The slices of a block, and what their reader needs to derive the checksum of the whole block.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockSlices {
    /// As it is stored for the block.
    pub checksum: u64,
    /// Of the bytes before each slice that follow the previous one, and then of those after the last.
    pub gap_checksums: Vec<u64>,
    /// Of all slices, one after the other.
    pub bytes: Bytes,
}

impl ShardSlices {
    pub fn by_block(&self) -> impl Iterator<Item = &[Slice]> {
        self.slices.chunk_by(|one, other| one.block == other.block)
    }
}

impl BlockSlices {
    /// Verifies the block in the same pass. `None`: it is damaged, or the slices do not fit it.
    pub fn of(block: &Block, slices: &[Slice]) -> Option<BlockSlices> {
        let (mut gap_checksums, mut pieces, mut at) = (Vec::with_capacity(slices.len() + 1), Vec::with_capacity(slices.len()), 0);
        for slice in slices {
            let (first, length) = (slice.offset as usize, slice.length as usize);
            gap_checksums.push(crc64(block.bytes.get(at..first)?));
            at = first + length;
            pieces.push(block.bytes.get(first..at)?);
        }
        gap_checksums.push(crc64(block.bytes.get(at..)?));
        let cut = BlockSlices {
            checksum: block.checksum,
            gap_checksums,
            bytes: pieces.concat().into(),
        };
        cut.is_intact(slices, block.bytes.len() as u64).then_some(cut)
    }

    /// Whether its bytes are these slices of a block of this length with the stored checksum.
    pub fn is_intact(&self, slices: &[Slice], block_bytes: u64) -> bool {
        self.derived_checksum(slices, block_bytes) == Some(self.checksum)
    }

    fn derived_checksum(&self, slices: &[Slice], block_bytes: u64) -> Option<u64> {
        let (last_gap, gaps) = self.gap_checksums.split_last().filter(|(_, gaps)| gaps.len() == slices.len())?;
        let (mut checksum, mut at, mut rest) = (0, 0, &self.bytes[..]);
        for (slice, gap) in slices.iter().zip(gaps) {
            let (first, length) = (u64::from(slice.offset), u64::from(slice.length));
            checksum = combine(checksum, *gap, first.checked_sub(at)?);
            checksum = combine(checksum, crc64(rest.split_off(..length as usize)?), length);
            at = first + length;
        }
        let after_bytes = block_bytes.checked_sub(at).filter(|_| rest.is_empty())?;
        Some(combine(checksum, *last_gap, after_bytes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn slices_are_intact_only_with_the_bytes_that_were_stored(
            shapes in prop::collection::vec((0..20_u32, 1..20_u32), 1..6),
            flipped: prop::sample::Index,
        ) {
            let (block, mut at) = (Block::new((0..=u8::MAX).collect()), 0);
            let slice = |(gap, length): (u32, u32)| {
                at += gap + length;
                Slice { block: 0, offset: at - length, length }
            };
            let slices: Vec<Slice> = shapes.into_iter().map(slice).collect();
            let cut = BlockSlices::of(&block, &slices).expect("an intact block");
            let offsets = slices.iter().flat_map(|slice| slice.offset..slice.offset + slice.length);
            prop_assert!(cut.bytes.iter().map(|byte| u32::from(*byte)).eq(offsets));
            prop_assert!(cut.is_intact(&slices, 256) && !cut.is_intact(&slices, 257) && !cut.is_intact(&slices[1..], 256));

            let mut bytes = cut.bytes.to_vec();
            *flipped.get_mut(&mut bytes) ^= 1;
            let changed = BlockSlices { bytes: bytes.into(), ..cut };
            prop_assert!(!changed.is_intact(&slices, 256));
            let damaged = Block { checksum: block.checksum ^ 1, ..block };
            prop_assert_eq!(BlockSlices::of(&damaged, &slices), None);
        }
    }
}
