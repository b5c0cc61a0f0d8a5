//! The compression function of SHA-256 without SHA instructions, for any number of messages (FIPS 180-4 sections 4.1.2, 4.2.2 and 6.2.2).

use super::words::{BLOCK_WORDS, Word};

/// The first 32 bits of the fractional parts of the cube roots of the first 64 primes.
#[rustfmt::skip]
pub(super) const ROOTS: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// The exclusive or of a word rotated right by three numbers of bits.
#[inline(always)]
fn rotations<W: Word>(word: W, [first, second, third]: [i32; 3]) -> W {
    word.rotate_left(32 - first)
        .parity(word.rotate_left(32 - second), word.rotate_left(32 - third))
}

/// The same, but the last one is shifted.
#[inline(always)]
fn mixed<W: Word>(word: W, [first, second, shift]: [i32; 3]) -> W {
    word.rotate_left(32 - first)
        .parity(word.rotate_left(32 - second), word.shift_right(shift))
}

/// Computes one of the next sixteen words, in place of its predecessor. `word` must be a constant.
#[inline(always)]
pub(super) fn extend<W: Word>(words: &mut [W; BLOCK_WORDS], word: usize) {
    let early = words[word].add(mixed(words[(word + 1) % BLOCK_WORDS], [7, 18, 3]));
    let late = words[(word + 9) % BLOCK_WORDS].add(mixed(words[(word + 14) % BLOCK_WORDS], [17, 19, 10]));
    words[word] = early.add(late);
}

#[inline(always)]
pub(super) fn round<W: Word>(state: &mut [W; 8], word: W, root: u32) {
    let [a, b, c, d, e, f, g, h] = *state;
    let chosen = e.choose(f, g);
    let first = h.add(word.add(h.all(root))).add(chosen).add(rotations(e, [6, 11, 25]));
    let second = a.majority(b, c).add(rotations(a, [2, 13, 22]));
    *state = [first.add(second), a, b, c, d.add(first), e, f, g];
}

/// All rounds of one block. `words` are as in memory, and are changed.
#[inline(always)]
pub(super) fn block<W: Word>(state: &mut [W; 8], words: &mut [W; BLOCK_WORDS]) {
    for word in words.iter_mut() {
        *word = word.swap_bytes();
    }
    macro_rules! rounds {
        ($from:expr, $($word:literal)*) => {$(
            if $from > 0 {
                extend(words, $word);
            }
            round(state, words[$word], ROOTS[$from + $word]);
        )*};
    }
    rounds!(0, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    // One copy of the code fits into the instruction cache.
    for from in [16, 32, 48] {
        rounds!(from, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15);
    }
}
