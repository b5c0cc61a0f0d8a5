//! MD5 and SHA-256 of up to four messages in one pass. The SHA instructions wait for each other, and meanwhile the CPU computes the
//! MD5 of all four messages on units that are idle. So MD5 costs almost nothing in addition.
//!
//! Registers have only 128 bits, as the SHA instructions know no longer ones, and some CPUs slow down if both are mixed.

use super::side_by_side::Registers;
use super::words::Blocks;

/// Most messages at once.
pub(crate) const LANES: usize = 4;

/// One message: both states, and its blocks.
pub(crate) type Lane<'a> = (&'a mut [u32; 4], &'a mut [u32; 8], Blocks<'a>);

/// Whether this CPU has the kernel.
pub(crate) fn is_supported() -> bool {
    super::sha256::is_supported() && matches!(Registers::detect(), Registers::Avx512 | Registers::Avx2)
}

/// Adds the next blocks of one to [`LANES`] messages to their states, as many as the shortest has. False, without any change, if the
/// CPU lacks the instructions.
pub(crate) fn compress(lanes: &mut [Lane<'_>]) -> bool {
    if !is_supported() || lanes.is_empty() || lanes.len() > LANES {
        return false;
    }
    #[cfg(target_arch = "x86_64")]
    {
        let count = lanes.iter().map(|(_, _, blocks)| blocks.len()).min().unwrap_or(0);
        // Unused lanes compute the first message again.
        let (mut md5, mut sha256) = ([[0; 4]; LANES], [[0; 8]; LANES]);
        let mut messages = [&lanes[0].2[..count]; LANES];
        for (lane, (own_md5, own_sha256, blocks)) in lanes.iter().enumerate() {
            (md5[lane], sha256[lane]) = (**own_md5, **own_sha256);
            messages[lane] = &blocks[..count];
        }
        // SAFETY: the instructions were seen above.
        unsafe {
            match Registers::detect() {
                Registers::Avx512 => x86::with_avx512(&mut md5, &mut sha256, &messages, lanes.len()),
                _ => x86::with_avx2(&mut md5, &mut sha256, &messages, lanes.len()),
            }
        }
        for (lane, (own_md5, own_sha256, _)) in lanes.iter_mut().enumerate() {
            (**own_md5, **own_sha256) = (md5[lane], sha256[lane]);
        }
    }
    true
}

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::{Blocks, LANES};
    use crate::simd::md5::step;
    use crate::simd::sha256::sha::Lane;
    use crate::simd::words::{Word, Words, block_of, transposed};
    use crate::simd::words_x86::Four;
    use std::arch::asm;

    /// All rounds of SHA-256 for a block of two messages. After each four rounds come some steps of MD5.
    macro_rules! rounds {
        ($pair:ident, $state:ident, $words:ident, |$quad:ident| $steps:expr) => {
            rounds!(@each $pair, $state, $words, $quad, $steps, 0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15)
        };
        (@each $pair:ident, $state:ident, $words:ident, $quad:ident, $steps:expr, $($number:literal)*) => {$({
            const $quad: usize = $number;
            for lane in &mut $pair {
                if $quad >= 4 {
                    lane.extend::<$quad>();
                }
                lane.four_rounds::<$quad>();
            }
            for number in $steps {
                step(&mut $state, &$words, number);
            }
            keep_order(&mut $state, &mut $pair);
        })*};
    }

    /// Keeps the compiler from moving code across this line. It would put all of SHA-256 before all of MD5, too far apart for the CPU
    /// to overlap them.
    #[inline(always)]
    fn keep_order(state: &mut [Four; 4], pair: &mut [Lane; 2]) {
        let [one, other] = pair;
        // SAFETY: no instruction at all; the operands stay what they are.
        unsafe {
            asm!(
                "/* {0} {1} {2} */",
                inout(xmm_reg) state[1].0,
                inout(xmm_reg) one.abef,
                inout(xmm_reg) other.abef,
                options(nomem, nostack, preserves_flags)
            );
        }
    }

    /// Compiles the same code for each set of instructions.
    macro_rules! compiled_for {
        ($($name:ident $features:literal),*) => {$(
            #[target_feature(enable = $features)]
            pub(super) fn $name(md5: &mut [[u32; 4]; LANES], sha256: &mut [[u32; 8]; LANES], messages: &[Blocks<'_>; LANES], used: usize) {
                // SAFETY: this function has the instructions.
                unsafe {
                    match used {
                        1 | 2 => compress_two(md5, sha256, messages),
                        _ => compress_four(md5, sha256, messages),
                    }
                }
            }
        )*};
    }
    compiled_for!(with_avx2 "sha,sse4.1,avx2", with_avx512 "sha,sse4.1,avx512f,avx512vl");

    /// Adds the blocks of the first two messages.
    ///
    /// # Safety
    /// The CPU must have the SHA instructions and those of `Four`.
    #[inline(always)]
    unsafe fn compress_two(md5: &mut [[u32; 4]; LANES], sha256: &mut [[u32; 8]; LANES], messages: &[Blocks<'_>; LANES]) {
        // SAFETY: as the caller promises.
        unsafe {
            let mut state = load(md5);
            let mut pair = [Lane::new(&sha256[0]), Lane::new(&sha256[1])];
            for index in 0..messages[0].len() {
                let words = block_of::<Four>(messages, index);
                let (md5_before, before) = (state, pair);
                pair[0].take_block(&messages[0][index]);
                pair[1].take_block(&messages[1][index]);
                rounds!(pair, state, words, |Q| [4 * Q, 4 * Q + 1, 4 * Q + 2, 4 * Q + 3]);
                pair[0].add(&before[0]);
                pair[1].add(&before[1]);
                add(&mut state, md5_before);
            }
            pair[0].store(&mut sha256[0]);
            pair[1].store(&mut sha256[1]);
            store(md5, state);
        }
    }

    /// Adds the blocks of four messages: half of the steps of MD5 run beside each pair's rounds of SHA-256.
    ///
    /// # Safety
    /// The CPU must have the SHA instructions and those of `Four`.
    #[inline(always)]
    unsafe fn compress_four(md5: &mut [[u32; 4]; LANES], sha256: &mut [[u32; 8]; LANES], messages: &[Blocks<'_>; LANES]) {
        // SAFETY: as the caller promises.
        unsafe {
            let mut state = load(md5);
            let mut pair = [Lane::new(&sha256[0]), Lane::new(&sha256[1])];
            let mut other = [Lane::new(&sha256[2]), Lane::new(&sha256[3])];
            for index in 0..messages[0].len() {
                let words = block_of::<Four>(messages, index);
                let (md5_before, before, other_before) = (state, pair, other);
                pair[0].take_block(&messages[0][index]);
                pair[1].take_block(&messages[1][index]);
                rounds!(pair, state, words, |Q| [2 * Q, 2 * Q + 1]);
                pair[0].add(&before[0]);
                pair[1].add(&before[1]);
                other[0].take_block(&messages[2][index]);
                other[1].take_block(&messages[3][index]);
                rounds!(other, state, words, |Q| [32 + 2 * Q, 32 + 2 * Q + 1]);
                other[0].add(&other_before[0]);
                other[1].add(&other_before[1]);
                add(&mut state, md5_before);
            }
            pair[0].store(&mut sha256[0]);
            pair[1].store(&mut sha256[1]);
            other[0].store(&mut sha256[2]);
            other[1].store(&mut sha256[3]);
            store(md5, state);
        }
    }

    #[inline(always)]
    fn add(state: &mut [Four; 4], before: [Four; 4]) {
        for (register, before) in state.iter_mut().zip(before) {
            *register = Word::add(*register, before);
        }
    }

    /// Puts word w of all states into register w.
    ///
    /// # Safety
    /// The CPU must have the instructions of `Four`.
    #[inline(always)]
    unsafe fn load(md5: &[[u32; 4]; LANES]) -> [Four; 4] {
        // SAFETY: as the caller promises.
        unsafe { transposed([Four::load(&md5[0]), Four::load(&md5[1]), Four::load(&md5[2]), Four::load(&md5[3])]) }
    }

    #[inline(always)]
    fn store(md5: &mut [[u32; 4]; LANES], state: [Four; 4]) {
        for (words, row) in md5.iter_mut().zip(transposed(state)) {
            row.store(words);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simd::words::BLOCK_BYTES;
    use md5::block_api::compress as compress_md5;
    use proptest::prelude::*;
    use sha2::block_api::compress256;

    proptest! {
        #[test]
        fn messages_side_by_side_end_as_each_alone(
            starts in proptest::collection::vec(any::<([u32; 4], [u32; 8])>(), 1..=LANES),
            bytes in proptest::collection::vec(any::<u8>(), 0..3000),
            shift in 0..70usize,
        ) {
            if !is_supported() {
                return Ok(());
            }
            let message = |lane: usize| bytes.get(lane * shift..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0;
            let mut states = starts.clone();
            let mut lanes: Vec<Lane<'_>> =
                states.iter_mut().enumerate().map(|(lane, (md5, sha256))| (md5, sha256, message(lane))).collect();
            prop_assert!(compress(&mut lanes));
            let count = message(starts.len() - 1).len();
            for (lane, (mut md5, mut sha256)) in starts.into_iter().enumerate() {
                compress_md5(&mut md5, &message(lane)[..count]);
                compress256(&mut sha256, &message(lane)[..count]);
                prop_assert_eq!(states[lane], (md5, sha256));
            }
        }
    }
}
