//! Loads and stores one step of a shard in AVX2 registers. If the shard ends inside of the step, a copy with zeros at its end is used, as
//! AVX2 can't load single bytes.

use std::arch::x86_64::{__m256i, _mm256_loadu_si256, _mm256_storeu_si256};

/// Two registers, which are independent of each other.
pub(super) const STEP_BYTES: usize = 64;

/// The bytes of one step of one shard.
pub(super) type Step = [__m256i; 2];

/// Loads the step of `shard` at `start`, with zeros after the shard's end.
#[inline]
#[target_feature(enable = "avx2")]
pub(super) fn load(shard: &[u8], start: usize) -> Step {
    let rest = shard.get(start..).unwrap_or_default();
    match rest.first_chunk::<STEP_BYTES>() {
        Some(whole) => load_whole(whole),
        None => {
            let mut extended = [0; STEP_BYTES];
            for (target, byte) in extended.iter_mut().zip(rest) {
                *target = *byte;
            }
            load_whole(&extended)
        }
    }
}

/// Stores the step to `shard` at `start`, up to the shard's end.
#[inline]
#[target_feature(enable = "avx2")]
pub(super) fn store(shard: &mut [u8], start: usize, step: Step) {
    let rest = shard.get_mut(start..).unwrap_or_default();
    match rest.first_chunk_mut::<STEP_BYTES>() {
        Some(whole) => store_whole(whole, step),
        None => {
            let mut extended = [0; STEP_BYTES];
            store_whole(&mut extended, step);
            for (target, byte) in rest.iter_mut().zip(extended) {
                *target = byte;
            }
        }
    }
}

#[inline]
#[target_feature(enable = "avx2")]
fn load_whole(bytes: &[u8; STEP_BYTES]) -> Step {
    let place: *const __m256i = bytes.as_ptr().cast();
    // SAFETY: the reference makes 64 bytes, two registers, readable; the loads need no alignment.
    unsafe { [_mm256_loadu_si256(place), _mm256_loadu_si256(place.add(1))] }
}

#[inline]
#[target_feature(enable = "avx2")]
fn store_whole(bytes: &mut [u8; STEP_BYTES], step: Step) {
    let place: *mut __m256i = bytes.as_mut_ptr().cast();
    // SAFETY: the reference covers 64 writable bytes, two registers; the stores need no alignment.
    unsafe {
        _mm256_storeu_si256(place, step[0]);
        _mm256_storeu_si256(place.add(1), step[1]);
    }
}
