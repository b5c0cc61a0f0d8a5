//! The CRC kernel for 128-bit carry-less multiplication. It folds eight blocks of 16 bytes at a time, which hides the latency of a
//! multiplication; see `polynomial` for the arithmetic.

use std::arch::x86_64::{
    __m128i, _MM_HINT_T0, _mm_clmulepi64_si128, _mm_cvtsi64_si128, _mm_loadu_si128, _mm_prefetch, _mm_set_epi64x, _mm_setzero_si128,
    _mm_storeu_si128, _mm_xor_si128,
};

use super::scalar;
use crate::polynomial::{FoldPair, Polynomial};

/// A cache line. Shorter input is computed by tables.
const LINE_BYTES: usize = 64;
/// Bytes from a drive are in no cache, and the CPU's own prefetcher stops at the end of each page. So lines are prefetched this far ahead.
const PREFETCH_LINES: usize = 96;
/// Up to this many lines are faster one after the other than in pairs.
const FEW_LINES: usize = 8;

type Line = [u8; LINE_BYTES];
/// The blocks of one line.
type Lanes = [__m128i; 4];

/// Compiles the same kernel for each set of instructions.
macro_rules! compiled_for {
    ($($name:ident $features:literal),*) => {$(
        /// The remainder after `bytes`, if it was `state` before.
        #[target_feature(enable = $features)]
        pub(super) fn $name(polynomial: &Polynomial, state: u64, bytes: &[u8]) -> u64 {
            let (lines, tail) = bytes.as_chunks::<LINE_BYTES>();
            let Some((first, mut lines)) = lines.split_first() else {
                return scalar::update(polynomial, state, bytes);
            };
            let mut lanes = load_lanes(first);
            lanes[0] = _mm_xor_si128(lanes[0], _mm_cvtsi64_si128(state.cast_signed()));
            let by_line = multipliers(&polynomial.fold_64);
            if lines.len() >= FEW_LINES {
                let (by_pair, mut odd) = (multipliers(&polynomial.fold_128), load_lanes(&lines[0]));
                let (pairs, rest) = lines[1..].as_chunks::<2>();
                prefetch(&lines[..lines.len().min(PREFETCH_LINES)]);
                for (index, [first, second]) in pairs.iter().enumerate() {
                    if let Some(later) = pairs.get(index + PREFETCH_LINES / 2) {
                        prefetch(later);
                    }
                    lanes = fold_lanes(lanes, by_pair, load_lanes(first));
                    odd = fold_lanes(odd, by_pair, load_lanes(second));
                }
                (lanes, lines) = (fold_lanes(lanes, by_line, odd), rest);
            }
            for line in lines {
                lanes = fold_lanes(lanes, by_line, load_lanes(line));
            }
            finish(polynomial, lanes, tail)
        }
    )*};
}
// AVX needs no moves and no separate loads, which shows when two threads share a core.
compiled_for!(update "sse2,pclmulqdq", update_with_avx "avx,pclmulqdq");

#[inline]
#[target_feature(enable = "sse2")]
fn prefetch(lines: &[Line]) {
    for line in lines {
        _mm_prefetch::<_MM_HINT_T0>(line.as_ptr().cast());
    }
}

/// Joins four neighbouring blocks, folds the rest of the message into them, and reduces the result to a remainder.
#[target_feature(enable = "sse2,pclmulqdq")]
pub(super) fn finish(polynomial: &Polynomial, lanes: Lanes, rest: &[u8]) -> u64 {
    let multipliers = multipliers(&polynomial.fold_16);
    let [first, others @ ..] = lanes;
    let mut block = first;
    for next in others {
        block = fold(block, multipliers, next);
    }
    let (blocks, tail) = rest.as_chunks::<16>();
    for next in blocks {
        block = fold(block, multipliers, load(next));
    }
    // These 16 bytes have the same remainder as the message up to here.
    let remainder = scalar::update(polynomial, 0, &store(block));
    scalar::update(polynomial, remainder, tail)
}

#[inline]
#[target_feature(enable = "sse2,pclmulqdq")]
fn fold_lanes(mut lanes: Lanes, multipliers: __m128i, next: Lanes) -> Lanes {
    for (lane, block) in lanes.iter_mut().zip(next) {
        *lane = fold(*lane, multipliers, block);
    }
    lanes
}

#[target_feature(enable = "sse2,pclmulqdq")]
fn fold(block: __m128i, multipliers: __m128i, next: __m128i) -> __m128i {
    let low = _mm_clmulepi64_si128::<0x00>(block, multipliers);
    let high = _mm_clmulepi64_si128::<0x11>(block, multipliers);
    _mm_xor_si128(_mm_xor_si128(low, high), next)
}

#[target_feature(enable = "sse2")]
fn multipliers(pair: &FoldPair) -> __m128i {
    _mm_set_epi64x(pair[1].cast_signed(), pair[0].cast_signed())
}

#[inline]
#[target_feature(enable = "sse2")]
fn load_lanes(line: &Line) -> Lanes {
    let mut lanes = [_mm_setzero_si128(); 4];
    for (lane, block) in lanes.iter_mut().zip(line.as_chunks::<16>().0) {
        *lane = load(block);
    }
    lanes
}

#[target_feature(enable = "sse2")]
fn load(block: &[u8; 16]) -> __m128i {
    // SAFETY: the reference makes 16 bytes readable, and the load needs no alignment.
    unsafe { _mm_loadu_si128(block.as_ptr().cast()) }
}

#[target_feature(enable = "sse2")]
fn store(block: __m128i) -> [u8; 16] {
    let mut bytes = [0; 16];
    // SAFETY: `bytes` is a local of exactly 16 bytes, and the store needs no alignment.
    unsafe { _mm_storeu_si128(bytes.as_mut_ptr().cast(), block) };
    bytes
}
