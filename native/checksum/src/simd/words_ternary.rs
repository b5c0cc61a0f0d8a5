//! `Words` with the rotation and the ternary logic of AVX-512, for CPUs that lower their clock for registers of 512 bits.
//!
//! The compiler would also copy memory with those registers in a function that may use AVX-512. So kernels are compiled for AVX2, and
//! these instructions are assembly statements.

use super::words::{Blocks, Word, Words};
use super::words_x86::{Eight, Four};
use std::arch::asm;

/// The messages of `W`, by avx2, avx512f and avx512vl.
#[derive(Clone, Copy)]
pub(crate) struct Ternary<W>(pub(super) W);

/// The truth tables of the three operands of `vpternlogd`. A function of them is that function's table.
pub(super) const A: u8 = 0xf0;
pub(super) const B: u8 = 0xcc;
pub(super) const C: u8 = 0xaa;

macro_rules! delegate {
    ($($method:ident)*) => {$(
        #[inline(always)]
        fn $method(self, other: Self) -> Self {
            Self(self.0.$method(other.0))
        }
    )*};
    ($($method:ident($($name:ident: $type:ty)?)),*) => {$(
        #[inline(always)]
        fn $method(self $(, $name: $type)?) -> Self {
            Self(self.0.$method($($name)?))
        }
    )*};
}

/// The instruction overwrites its first operand. That is the last argument, whose copy is not on the critical path.
macro_rules! by_table {
    ($($method:ident $table:expr),*) => {$(
        #[inline(always)]
        fn $method(self, second: Self, third: Self) -> Self {
            // SAFETY: a value proves the instructions.
            unsafe { third.logic::<{ $table }>(second, self) }
        }
    )*};
}

macro_rules! rotation {
    ($($bits:literal)*) => {
        #[inline(always)]
        fn rotate_left(self, bits: i32) -> Self {
            match bits {
                // SAFETY: a value proves the instructions.
                $($bits => unsafe { self.rotate::<$bits>() },)*
                _ => self.shift_left(bits).or(self.shift_right(32 - bits)),
            }
        }
    };
}

macro_rules! ternary {
    ($words:ident, $class:ident) => {
        impl Ternary<$words> {
            #[inline]
            #[target_feature(enable = "avx2")]
            pub(super) fn logic<const TABLE: u8>(self, Self($words(b)): Self, Self($words(c)): Self) -> Self {
                let Self($words(mut a)) = self;
                // SAFETY: a value proves the instruction, which uses only these registers.
                unsafe {
                    asm!("vpternlogd {}, {}, {}, {}", inout($class) a, in($class) b, in($class) c, const TABLE,
                        options(pure, nomem, nostack, preserves_flags));
                }
                Self($words(a))
            }
            #[inline]
            #[target_feature(enable = "avx2")]
            fn rotate<const BITS: u8>(self) -> Self {
                let Self($words(words)) = self;
                let rotated;
                // SAFETY: a value proves the instruction, which uses only these registers.
                unsafe {
                    asm!("vprold {}, {}, {}", lateout($class) rotated, in($class) words, const BITS,
                        options(pure, nomem, nostack, preserves_flags));
                }
                Self($words(rotated))
            }
        }

        impl Word for Ternary<$words> {
            delegate!(add xor and or);
            delegate!(pinned(), swap_bytes(), all(word: u32), shift_left(bits: i32), shift_right(bits: i32));
            by_table!(parity A ^ B ^ C, choose C & B | !C & A, majority A & B | B & C | A & C, or_not_xor (C | !A) ^ B);
            // Those of MD5 and SHA-256.
            rotation!(4 5 6 7 9 10 11 12 13 14 15 16 17 19 20 21 22 23 25 26 30);
        }

        impl Words for Ternary<$words> {
            const LANES: usize = $words::LANES;
            delegate!(low_words high_words low_pairs high_pairs);
            #[inline(always)]
            unsafe fn load(words: &[u32]) -> Self {
                // SAFETY: as the caller promises.
                Self(unsafe { $words::load(words) })
            }
            #[inline(always)]
            fn store(self, words: &mut [u32]) {
                self.0.store(words);
            }
            #[inline(always)]
            unsafe fn of_messages(messages: &[Blocks<'_>], index: usize, quarter: usize, row: usize) -> Self {
                // SAFETY: as the caller promises.
                Self(unsafe { $words::of_messages(messages, index, quarter, row) })
            }
        }
    };
}

ternary!(Four, xmm_reg);
ternary!(Eight, ymm_reg);

impl Ternary<Four> {
    /// Rotates each lane by its own number of bits.
    #[inline]
    #[target_feature(enable = "avx2")]
    pub(super) fn rotate_lanes_right(self, Self(Four(bits)): Self) -> Self {
        let rotated;
        // SAFETY: a value proves the instruction, which uses only these registers.
        unsafe {
            asm!("vprorvd {}, {}, {}", lateout(xmm_reg) rotated, in(xmm_reg) self.0.0, in(xmm_reg) bits,
                options(pure, nomem, nostack, preserves_flags));
        }
        Self(Four(rotated))
    }
}
