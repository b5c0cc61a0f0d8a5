//! The message schedules of eight SHA-256 blocks at once. They do not depend on the state, so the blocks can be of one message.

use super::sha256_words::{ROOTS, extend};
use super::words::{BLOCK_BYTES, Words, block_of};

const LANES: usize = 8;

/// Computes what each round adds, a word and a constant, for each block. Not inlined, because it needs all registers.
///
/// # Safety
/// The CPU must have the instructions of `W`, which has eight lanes.
#[inline(never)]
#[target_feature(enable = "avx2")]
pub(super) unsafe fn schedule<W: Words>(blocks: [&[u8; BLOCK_BYTES]; LANES], sums: &mut [[u32; LANES]; 64]) {
    // SAFETY: as the caller promises.
    let mut words = unsafe { block_of::<W>(&blocks.map(std::slice::from_ref), 0) };
    for word in &mut words {
        *word = word.swap_bytes();
    }
    macro_rules! sums {
        ($from:expr, $($word:literal)*) => {$(
            if $from > 0 {
                extend(&mut words, $word);
            }
            words[$word].add(words[$word].all(ROOTS[$from + $word])).store(&mut sums[$from + $word]);
        )*};
    }
    for from in [0, 16, 32, 48] {
        sums!(from, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
}
