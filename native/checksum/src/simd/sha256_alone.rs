//! SHA-256 of a single message, as fast as this CPU can.
//!
//! Without SHA instructions, the rounds wait for each other, but the words that they need do not depend on them. So the words of eight
//! blocks are computed at once.

use super::sha256_words;
use super::words::{BLOCK_BYTES, Blocks};
use sha2::block_api::compress256;

/// Adds blocks to the state.
pub(crate) fn compress(state: &mut [u32; 8], blocks: Blocks<'_>) {
    #[cfg(target_arch = "x86_64")]
    if !super::sha256::is_supported() {
        if x86::is_supported() {
            // SAFETY: the instructions were seen.
            return unsafe { x86::compress(state, blocks) };
        }
        return compress_plainly(state, blocks);
    }
    compress256(state, blocks);
}

/// With instructions that every CPU has.
#[cfg_attr(not(target_arch = "x86_64"), allow(dead_code, reason = "another crate has it for those"))]
#[inline(always)]
fn compress_plainly(state: &mut [u32; 8], blocks: Blocks<'_>) {
    for block in blocks {
        let mut words = [0; BLOCK_BYTES / 4];
        for (word, bytes) in words.iter_mut().zip(block.as_chunks().0) {
            *word = u32::from_le_bytes(*bytes);
        }
        let before = *state;
        sha256_words::block(state, &mut words);
        for (word, before) in state.iter_mut().zip(before) {
            *word = word.wrapping_add(before);
        }
    }
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::{Blocks, compress_plainly};
    use crate::cpu::{Instructions, allows};
    use crate::simd::sha256_schedule::schedule;
    use crate::simd::sha256_words::round;
    use crate::simd::words::Words;
    use crate::simd::words_x86::Eight;

    const LANES: usize = Eight::LANES;
    /// The words of up to this many blocks are faster one block after the other.
    const FEW_BLOCKS: usize = 3;

    pub(super) fn is_supported() -> bool {
        let has_avx2 = || is_x86_feature_detected!("avx2") && is_x86_feature_detected!("bmi1") && is_x86_feature_detected!("bmi2");
        allows(Instructions::Avx2) && has_avx2()
    }

    #[target_feature(enable = "avx2,bmi1,bmi2")]
    pub(super) fn compress(state: &mut [u32; 8], blocks: Blocks<'_>) {
        let mut sums = [[0; LANES]; 64];
        for blocks in blocks.chunks(LANES) {
            if blocks.len() <= FEW_BLOCKS {
                return compress_plainly(state, blocks);
            }
            // Unused lanes compute the last block again.
            let batch = std::array::from_fn(|lane| &blocks[lane.min(blocks.len() - 1)]);
            // SAFETY: this function has the instructions.
            unsafe { schedule::<Eight>(batch, &mut sums) };
            for lane in 0..blocks.len() {
                let before = *state;
                // In groups of eight rounds: the code of all rounds would not fit into the instruction cache.
                for eight in sums.as_chunks::<8>().0 {
                    for sum in eight {
                        round(state, sum[lane], 0);
                    }
                }
                for (word, before) in state.iter_mut().zip(before) {
                    *word = word.wrapping_add(before);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn every_way_gives_the_same(start: [u32; 8], bytes in proptest::collection::vec(any::<u8>(), 0..3000), shift in 0..70usize) {
            let blocks = bytes.get(shift..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0;
            let mut expected = start;
            compress256(&mut expected, blocks);
            let mut state = start;
            compress(&mut state, blocks);
            prop_assert_eq!(state, expected);
            state = start;
            compress_plainly(&mut state, blocks);
            prop_assert_eq!(state, expected);
            #[cfg(target_arch = "x86_64")]
            if x86::is_supported() {
                state = start;
                // SAFETY: the instructions were seen.
                unsafe { x86::compress(&mut state, blocks) };
                prop_assert_eq!(state, expected);
            }
        }
    }
}
