//! `Words` for the registers of x86-64.

use super::words::{Blocks, Word, Words};
use std::arch::asm;
use std::arch::x86_64::*;

/// 16 bytes of a block.
#[inline(always)]
fn quarter_of(message: Blocks<'_>, index: usize, quarter: usize) -> __m128i {
    let bytes = &message[index].as_chunks::<16>().0[quarter];
    // SAFETY: the reference makes 16 bytes readable, the load needs no alignment, and sse2 is part of x86-64.
    unsafe { _mm_loadu_si128(bytes.as_ptr().cast()) }
}

/// The order of bytes that reverses those of each word.
#[inline(always)]
fn other_order() -> __m128i {
    // SAFETY: sse2 is part of x86-64.
    unsafe { _mm_set_epi64x(0x0c0d_0e0f_0809_0a0b, 0x0405_0607_0001_0203) }
}

/// Methods with one instruction each.
macro_rules! by_one_instruction {
    ($($method:ident $instruction:ident),*) => {$(
        #[inline(always)]
        fn $method(self, other: Self) -> Self {
            // SAFETY: a value proves the instructions.
            Self(unsafe { $instruction(self.0, other.0) })
        }
    )*};
}

/// `Word::pinned` for a class of registers, which only a function with these features may name.
macro_rules! pinned {
    ($vector:ty, $class:ident, $features:literal) => {
        #[inline(always)]
        fn pinned(self) -> Self {
            #[inline]
            #[target_feature(enable = $features)]
            fn pin(mut value: $vector) -> $vector {
                // SAFETY: there is no instruction.
                unsafe { asm!("/* {0} */", inout($class) value, options(nomem, nostack, preserves_flags)) };
                value
            }
            // SAFETY: a value proves the instructions.
            Self(unsafe { pin(self.0) })
        }
    };
}

/// Four messages, by ssse3.
#[derive(Clone, Copy)]
pub(crate) struct Four(pub(super) __m128i);

impl Word for Four {
    pinned!(__m128i, xmm_reg, "sse2");
    by_one_instruction!(add _mm_add_epi32, xor _mm_xor_si128, and _mm_and_si128, or _mm_or_si128);
    #[inline(always)]
    fn all(self, word: u32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm_set1_epi32(word.cast_signed()) })
    }
    #[inline(always)]
    fn shift_left(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm_sll_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn shift_right(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm_srl_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn swap_bytes(self) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm_shuffle_epi8(self.0, other_order()) })
    }
}

impl Words for Four {
    const LANES: usize = 4;
    by_one_instruction!(
        low_words _mm_unpacklo_epi32, high_words _mm_unpackhi_epi32,
        low_pairs _mm_unpacklo_epi64, high_pairs _mm_unpackhi_epi64
    );
    #[inline(always)]
    unsafe fn load(words: &[u32]) -> Self {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are read; the load needs no alignment; the caller promises the instructions.
        Self(unsafe { _mm_loadu_si128(words.as_ptr().cast()) })
    }
    #[inline(always)]
    fn store(self, words: &mut [u32]) {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are written; the store needs no alignment; a value proves the instructions.
        unsafe { _mm_storeu_si128(words.as_mut_ptr().cast(), self.0) }
    }
    #[inline(always)]
    unsafe fn of_messages(messages: &[Blocks<'_>], index: usize, quarter: usize, row: usize) -> Self {
        Self(quarter_of(messages[row], index, quarter))
    }
}

/// Eight messages, by avx2.
#[derive(Clone, Copy)]
pub(crate) struct Eight(pub(super) __m256i);

impl Word for Eight {
    pinned!(__m256i, ymm_reg, "avx");
    by_one_instruction!(add _mm256_add_epi32, xor _mm256_xor_si256, and _mm256_and_si256, or _mm256_or_si256);
    #[inline(always)]
    fn all(self, word: u32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm256_set1_epi32(word.cast_signed()) })
    }
    #[inline(always)]
    fn shift_left(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm256_sll_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn shift_right(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm256_srl_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn swap_bytes(self) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm256_shuffle_epi8(self.0, _mm256_broadcastsi128_si256(other_order())) })
    }
}

impl Words for Eight {
    const LANES: usize = 8;
    by_one_instruction!(
        low_words _mm256_unpacklo_epi32, high_words _mm256_unpackhi_epi32,
        low_pairs _mm256_unpacklo_epi64, high_pairs _mm256_unpackhi_epi64
    );
    #[inline(always)]
    unsafe fn load(words: &[u32]) -> Self {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are read; the load needs no alignment; the caller promises the instructions.
        Self(unsafe { _mm256_loadu_si256(words.as_ptr().cast()) })
    }
    #[inline(always)]
    fn store(self, words: &mut [u32]) {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are written; the store needs no alignment; a value proves the instructions.
        unsafe { _mm256_storeu_si256(words.as_mut_ptr().cast(), self.0) }
    }
    #[inline(always)]
    unsafe fn of_messages(messages: &[Blocks<'_>], index: usize, quarter: usize, row: usize) -> Self {
        let (low, high) = (
            quarter_of(messages[row], index, quarter),
            quarter_of(messages[4 + row], index, quarter),
        );
        // SAFETY: the caller promises the instructions.
        Self(unsafe { _mm256_set_m128i(high, low) })
    }
}

/// Sixteen messages, by avx512f and avx512bw.
#[derive(Clone, Copy)]
pub(crate) struct Sixteen(__m512i);

impl Word for Sixteen {
    pinned!(__m512i, zmm_reg, "avx512f");
    by_one_instruction!(add _mm512_add_epi32, xor _mm512_xor_si512, and _mm512_and_si512, or _mm512_or_si512);
    #[inline(always)]
    fn all(self, word: u32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm512_set1_epi32(word.cast_signed()) })
    }
    #[inline(always)]
    fn shift_left(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm512_sll_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn shift_right(self, bits: i32) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm512_srl_epi32(self.0, _mm_cvtsi32_si128(bits)) })
    }
    #[inline(always)]
    fn swap_bytes(self) -> Self {
        // SAFETY: a value proves the instructions.
        Self(unsafe { _mm512_shuffle_epi8(self.0, _mm512_broadcast_i32x4(other_order())) })
    }
}

impl Words for Sixteen {
    const LANES: usize = 16;
    by_one_instruction!(
        low_words _mm512_unpacklo_epi32, high_words _mm512_unpackhi_epi32,
        low_pairs _mm512_unpacklo_epi64, high_pairs _mm512_unpackhi_epi64
    );
    #[inline(always)]
    unsafe fn load(words: &[u32]) -> Self {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are read; the load needs no alignment; the caller promises the instructions.
        Self(unsafe { _mm512_loadu_si512(words.as_ptr().cast()) })
    }
    #[inline(always)]
    fn store(self, words: &mut [u32]) {
        assert!(words.len() >= Self::LANES);
        // SAFETY: exactly that many words are written; the store needs no alignment; a value proves the instructions.
        unsafe { _mm512_storeu_si512(words.as_mut_ptr().cast(), self.0) }
    }
    #[inline(always)]
    unsafe fn of_messages(messages: &[Blocks<'_>], index: usize, quarter: usize, row: usize) -> Self {
        // SAFETY: the caller promises the instructions.
        unsafe {
            let [low, high] = [
                Eight::of_messages(messages, index, quarter, row),
                Eight::of_messages(&messages[8..], index, quarter, row),
            ];
            Self(_mm512_inserti64x4::<1>(_mm512_castsi256_si512(low.0), high.0))
        }
    }
}
