//! SHA-256 of two messages at once, by the SHA instructions of x86-64. Each instruction waits for the one before it, which leaves time for
//! a second message.
//!
//! For rounds and constants, see FIPS 180-4 section 6.2. The instructions decide the order of the state's words in registers.

use super::words::BLOCK_BYTES;
#[cfg(target_arch = "x86_64")]
use crate::cpu::{Instructions, allows};

/// Whether this CPU has the kernel.
pub(crate) fn is_supported() -> bool {
    #[cfg(target_arch = "x86_64")]
    return allows(Instructions::Sha) && is_x86_feature_detected!("sha") && is_x86_feature_detected!("sse4.1");
    #[cfg(not(target_arch = "x86_64"))]
    return false;
}

/// Adds the next blocks of two messages to their states, as many as the shorter one has. False, without any change, if the CPU lacks
/// the instructions.
pub(crate) fn compress_pair(states: [&mut [u32; 8]; 2], messages: [&[[u8; BLOCK_BYTES]]; 2]) -> bool {
    if !is_supported() {
        return false;
    }
    #[cfg(target_arch = "x86_64")]
    // SAFETY: the instructions were seen above.
    unsafe {
        sha::compress(states, messages);
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = (states, messages);
    true
}

#[cfg(target_arch = "x86_64")]
pub(super) mod sha {
    use super::BLOCK_BYTES;
    use crate::simd::sha256_words::ROOTS;
    use std::arch::x86_64::{
        __m128i, _mm_add_epi32, _mm_alignr_epi8, _mm_blend_epi16, _mm_loadu_si128, _mm_set_epi64x, _mm_sha256msg1_epu32,
        _mm_sha256msg2_epu32, _mm_sha256rnds2_epu32, _mm_shuffle_epi8, _mm_shuffle_epi32, _mm_storeu_si128,
    };

    /// One message: words a, b, e, f and c, d, g, h of its state, highest lane first, and the next sixteen words.
    #[derive(Clone, Copy)]
    pub(in crate::simd) struct Lane {
        pub(in crate::simd) abef: __m128i,
        cdgh: __m128i,
        words: [__m128i; 4],
    }

    impl Lane {
        #[target_feature(enable = "sha,sse4.1")]
        pub(in crate::simd) fn new(state: &[u32; 8]) -> Lane {
            let [abcd, efgh] = [load(&state[..4]), load(&state[4..])];
            let cdab = _mm_shuffle_epi32::<0xb1>(abcd);
            let efgh = _mm_shuffle_epi32::<0x1b>(efgh);
            Lane {
                abef: _mm_alignr_epi8::<8>(cdab, efgh),
                cdgh: _mm_blend_epi16::<0xf0>(efgh, cdab),
                words: [abcd; 4],
            }
        }

        #[target_feature(enable = "sha,sse4.1")]
        pub(in crate::simd) fn store(&self, state: &mut [u32; 8]) {
            let feba = _mm_shuffle_epi32::<0x1b>(self.abef);
            let dchg = _mm_shuffle_epi32::<0xb1>(self.cdgh);
            let (abcd, efgh) = state.split_at_mut(4);
            store(abcd, _mm_blend_epi16::<0xf0>(feba, dchg));
            store(efgh, _mm_alignr_epi8::<8>(dchg, feba));
        }

        /// The words of a block, with their highest byte first.
        #[target_feature(enable = "sha,sse4.1")]
        pub(in crate::simd) fn take_block(&mut self, block: &[u8; BLOCK_BYTES]) {
            let order = _mm_set_epi64x(0x0c0d_0e0f_0809_0a0b, 0x0405_0607_0001_0203);
            for (word, bytes) in self.words.iter_mut().zip(block.as_chunks::<16>().0) {
                // SAFETY: the reference makes 16 bytes readable, and the load needs no alignment.
                *word = _mm_shuffle_epi8(unsafe { _mm_loadu_si128(bytes.as_ptr().cast()) }, order);
            }
        }

        /// Computes the words of the next four rounds, in place of those of sixteen rounds earlier.
        #[target_feature(enable = "sha,sse4.1")]
        pub(in crate::simd) fn extend<const QUAD: usize>(&mut self) {
            let word = |ahead: usize| self.words[(QUAD + ahead) % 4];
            let (first, second, third, last) = (word(0), word(1), word(2), word(3));
            let sum = _mm_add_epi32(_mm_sha256msg1_epu32(first, second), _mm_alignr_epi8::<4>(last, third));
            self.words[QUAD % 4] = _mm_sha256msg2_epu32(sum, last);
        }

        #[target_feature(enable = "sha,sse4.1")]
        pub(in crate::simd) fn four_rounds<const QUAD: usize>(&mut self) {
            let sums = _mm_add_epi32(self.words[QUAD % 4], load(&ROOTS[4 * QUAD..4 * QUAD + 4]));
            self.cdgh = _mm_sha256rnds2_epu32(self.cdgh, self.abef, sums);
            self.abef = _mm_sha256rnds2_epu32(self.abef, self.cdgh, _mm_shuffle_epi32::<0x0e>(sums));
        }

        /// Ends a block: adds the state before it.
        #[target_feature(enable = "sse4.1")]
        pub(in crate::simd) fn add(&mut self, before: &Lane) {
            self.abef = _mm_add_epi32(self.abef, before.abef);
            self.cdgh = _mm_add_epi32(self.cdgh, before.cdgh);
        }
    }

    /// All rounds of a block, four at a time.
    macro_rules! rounds {
        ($lanes:ident, $($quad:literal)*) => {$(
            for lane in &mut $lanes {
                if $quad >= 4 {
                    lane.extend::<$quad>();
                }
                lane.four_rounds::<$quad>();
            }
        )*};
    }

    /// Adds the blocks that both messages have.
    #[target_feature(enable = "sha,sse4.1")]
    pub(super) fn compress(states: [&mut [u32; 8]; 2], messages: [&[[u8; BLOCK_BYTES]]; 2]) {
        let [first, second] = states;
        let mut lanes = [Lane::new(first), Lane::new(second)];
        for (one, other) in messages[0].iter().zip(messages[1]) {
            let before = lanes;
            lanes[0].take_block(one);
            lanes[1].take_block(other);
            rounds!(lanes, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
            lanes[0].add(&before[0]);
            lanes[1].add(&before[1]);
        }
        lanes[0].store(first);
        lanes[1].store(second);
    }

    #[target_feature(enable = "sse4.1")]
    fn load(words: &[u32]) -> __m128i {
        assert!(words.len() >= 4);
        // SAFETY: four words are the 16 bytes that are read; the load needs no alignment.
        unsafe { _mm_loadu_si128(words.as_ptr().cast()) }
    }

    #[target_feature(enable = "sse4.1")]
    fn store(words: &mut [u32], value: __m128i) {
        assert!(words.len() >= 4);
        // SAFETY: four words are the 16 bytes that are written; the store needs no alignment.
        unsafe { _mm_storeu_si128(words.as_mut_ptr().cast(), value) };
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use sha2::block_api::compress256;

    proptest! {
        #[test]
        fn a_pair_ends_as_each_alone(
            starts: [[u32; 8]; 2],
            bytes in proptest::collection::vec(any::<u8>(), 0..3000),
            shift in 0..20usize,
        ) {
            if !is_supported() {
                return Ok(());
            }
            let one = bytes.as_chunks::<BLOCK_BYTES>().0;
            let other = bytes.get(shift..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0;
            let [mut first, mut second] = starts;
            prop_assert!(compress_pair([&mut first, &mut second], [one, other]));
            let [mut expected_first, mut expected_second] = starts;
            let count = one.len().min(other.len());
            compress256(&mut expected_first, &one[..count]);
            compress256(&mut expected_second, &other[..count]);
            prop_assert_eq!((first, second), (expected_first, expected_second));
        }
    }
}
