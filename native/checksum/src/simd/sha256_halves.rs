//! SHA-256 of one or two messages with AVX-512VL, for CPUs without SHA instructions, optionally stitched with a scalar MD5 as in `fused`.
//!
//! A round computes a new `e` and a new `a` in the same way: three rotations, a function of three words, and sums. So both share a
//! register, which takes half the instructions of scalar code. The new `a` needs the new `e`, so it runs two rounds behind. With
//! `x[t] = (e[t], a[t - 2])`, FIPS 180-4 section 6.2.2 becomes:
//!
//! ```text
//! x[t + 1] = (Σ1, Σ0)(x[t]) + (Ch, Maj)(x[t], x[t - 1], x[t - 2]) + swap(x[t - 1]) + (1, -1) x[t - 3] + (K[t] + W[t], 0)
//! ```
//!
//! Lanes 0 and 1 have the `e` of the messages, and lanes 2 and 3 their `a`.

use super::md5::{Chains, Lane};
use super::sha256_schedule::schedule;
use super::side_by_side::Registers;
use super::words::{Word, Words};
use super::words_ternary::{A, B, C, Ternary};
use super::words_x86::{Eight, Four};
use std::arch::x86_64::{_mm_blend_epi32, _mm_loadl_epi64, _mm_shuffle_epi32, _mm_sign_epi32};
use std::array::from_fn;

type Halves = Ternary<Four>;

/// The rounds by which `a` is behind `e`.
const LAG: usize = 2;
/// `x[-3]` to `x[2]`. The first four have `h` to `e`, and the last four `d` to `a`.
type State = [Halves; 4 + LAG];

pub(super) fn is_supported() -> bool {
    matches!(Registers::detect(), Registers::Avx512 | Registers::Avx512Vl)
}

#[inline(always)]
fn halves(e: i32, a: i32, proof: Halves) -> Halves {
    with_a_of(proof.all(e.cast_unsigned()), proof.all(a.cast_unsigned()))
}

#[inline(always)]
fn with_a_of(Ternary(Four(e)): Halves, Ternary(Four(a)): Halves) -> Halves {
    // SAFETY: a value proves the instructions.
    Ternary(Four(unsafe { _mm_blend_epi32::<0b1100>(e, a) }))
}

/// Appends `x[t + 1]` to the latest values. `sums`: `K[t] + W[t]` of both messages.
#[inline(always)]
fn round(state: &mut State, sums: &[u32; 2]) {
    let [_, oldest, w, z, y, x] = *state;
    // SAFETY: a value proves the instructions, and the reference makes the 8 bytes readable that are loaded.
    let next = unsafe {
        let signed = Four(_mm_sign_epi32(w.0.0, halves(1, -1, x).0.0));
        let swapped = Four(_mm_shuffle_epi32::<0b01_00_11_10>(y.0.0));
        let early = Ternary(
            signed
                .add(Four(_mm_loadl_epi64(sums.as_ptr().cast())))
                .pinned()
                .add(swapped)
                .pinned(),
        );
        // Maj(x, y, z) is Ch(x ^ z, y, z).
        let selector = halves(0, -1, x).logic::<{ A & B ^ C }>(z, x);
        let chosen = selector.logic::<{ A & B | !A & C }>(y, z);
        let rotated = |e, a| x.rotate_lanes_right(halves(e, a, x));
        let sigma = rotated(6, 2).parity(rotated(11, 13), rotated(25, 22));
        early.add(chosen).pinned().add(sigma)
    };
    *state = [oldest, w, z, y, x, next];
}

/// Adds the blocks of 1 to `MESSAGES` messages to their SHA-256 states, and with `MD5` to their MD5 states. All have the same number of
/// blocks. The SHA-256 of a message without such a state is discarded.
///
/// # Safety
/// [`is_supported`] must be true.
#[target_feature(enable = "avx2,bmi1")]
pub(super) unsafe fn compress<const MESSAGES: usize, const MD5: bool>(lanes: &mut [Lane<'_>]) {
    let (count, pair) = (lanes[0].blocks.len(), [lanes[0], lanes[lanes.len() - 1]]);
    let words = pair.map(|lane| lane.sha256.unwrap_or_default());
    // SAFETY: as the caller promises.
    let mut state: State = from_fn(|at| unsafe { Halves::load(&[words[0][7 - at], words[1][7 - at], words[0][5 - at], words[1][5 - at]]) });
    // SAFETY: as the caller promises.
    let mut md5 = unsafe { Chains::<u32, 1, MESSAGES, false>::new(lanes, count) };
    // The last row is padding for a single message, whose idle lane loads the word after its own.
    let mut schedules = [[0; Eight::LANES]; 65];
    let batch = Eight::LANES / MESSAGES;
    for index in 0..count {
        if index % batch == 0 {
            let blocks = from_fn(|lane| &pair[lane % MESSAGES].blocks[(index + lane / MESSAGES).min(count - 1)]);
            // SAFETY: as the caller promises.
            unsafe { schedule::<Ternary<Eight>>(blocks, &mut schedules.as_chunks_mut().0[0]) };
        }
        let sums = &schedules.as_flattened()[index % batch * MESSAGES..];
        let mut latest = [state[0], state[0], state[0], state[1], state[2], state[3]];
        macro_rules! rounds {
            ($($pair:literal)*) => {$(
                for number in [2 * $pair, 2 * $pair + 1] {
                    round(&mut latest, &sums[number * Eight::LANES..].as_chunks().0[0]);
                    if number < LAG {
                        latest[5] = with_a_of(latest[5], state[4 + number]);
                    }
                }
                if MD5 {
                    md5.two_steps($pair);
                }
            )*};
        }
        if MD5 {
            md5.begin_block(index);
        }
        rounds!(0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31);
        for _ in 0..LAG {
            round(&mut latest, &[0; 2]);
        }
        if MD5 {
            md5.end_block();
        }
        for (word, latest) in state.iter_mut().zip(latest) {
            *word = word.add(latest);
        }
    }
    md5.store(lanes);
    let mut rows = [[0; 4]; 4 + LAG];
    state.iter().zip(&mut rows).for_each(|(word, row)| word.store(row));
    for (message, lane) in lanes.iter_mut().enumerate() {
        let word = |at: usize| if at < 4 { rows[5 - at][2 + message] } else { rows[7 - at][message] };
        lane.sha256 = lane.sha256.map(|_| from_fn(word));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn check<const MESSAGES: usize, const MD5: bool>(mut lanes: [Lane<'_>; MESSAGES]) {
        let mut expected = lanes;
        for Lane { md5, sha256, blocks } in &mut expected {
            ::md5::block_api::compress(md5, if MD5 { blocks } else { &[] });
            sha2::block_api::compress256(sha256.as_mut().unwrap(), blocks);
        }
        // SAFETY: the caller saw the instructions.
        unsafe { compress::<MESSAGES, MD5>(&mut lanes) };
        assert_eq!(lanes, expected);
    }

    proptest! {
        #[test]
        fn kernels_agree_with_rust_crypto(starts: [([u32; 4], [u32; 8]); 2], bytes in proptest::collection::vec(any::<u8>(), 0..3000)) {
            let [first, second] = from_fn(|lane| Lane {
                md5: starts[lane].0,
                sha256: Some(starts[lane].1),
                blocks: bytes[lane * bytes.len() / 2..][..bytes.len() / 2].as_chunks().0,
            });
            if is_supported() {
                check::<1, false>([first]);
                check::<1, true>([first]);
                check::<2, false>([first, second]);
            }
        }
    }
}
