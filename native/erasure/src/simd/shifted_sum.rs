//! Adds chunks to sums at any byte offset: the kernel of `fingerprint`. The compiler vectorizes it.
//!
//! Unaligned stores cost twice as much as unaligned loads, so the sums are aligned, and the chunk is read at an offset.

#[cfg(target_arch = "x86_64")]
use openlake_checksum::{Instructions, allows};

/// All sums and one chunk fit into the L1 cache.
pub(crate) const CHUNK_BYTES: usize = 4096;
/// The number of offsets.
pub(crate) const SHIFTS: usize = 2048;
const LANE_BYTES: usize = 32;
/// Eight lanes are loaded before any is stored.
const STEP_BYTES: usize = 8 * LANE_BYTES;
/// A load waits for a recent store whose address differs by a multiple of this (4K aliasing).
const ALIAS_BYTES: usize = 4096;
/// While a chunk is added, the bytes this far ahead are prefetched: a part with each step, so that memory and arithmetic overlap.
const PREFETCH_DISTANCE_BYTES: usize = 2 * CHUNK_BYTES;
/// Two prefetches for each step of three sums cover a chunk.
const PREFETCH_STRIDE_BYTES: usize = 46;
const CHUNK_LANES: usize = CHUNK_BYTES / LANE_BYTES;

pub(crate) type Chunk = [u8; CHUNK_BYTES];
type Lane = [u8; LANE_BYTES];

#[derive(Clone, Copy)]
#[repr(align(64))]
pub(crate) struct ShiftedSum([Lane; (CHUNK_BYTES + SHIFTS) / LANE_BYTES]);

impl ShiftedSum {
    pub(crate) const ZERO: ShiftedSum = ShiftedSum([[0; LANE_BYTES]; _]);

    pub(crate) fn add(&mut self, other: &ShiftedSum) {
        let pairs = self.0.as_flattened_mut().iter_mut().zip(other.0.as_flattened());
        pairs.for_each(|(byte, other)| *byte ^= other);
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.0.as_flattened()
    }
}

/// Adds `chunk` to each sum, at its offset below [`SHIFTS`].
pub(crate) fn add_to_all<const SUMS: usize>(sums: &mut [ShiftedSum; SUMS], chunk: &Chunk, shifts: [usize; SUMS]) {
    #[cfg(target_arch = "x86_64")]
    if allows(Instructions::Avx2) && is_x86_feature_detected!("avx2") {
        // SAFETY: this CPU has AVX2.
        return unsafe { add_with_avx2(sums, chunk, shifts) };
    }
    add(sums, chunk, shifts);
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
fn add_with_avx2<const SUMS: usize>(sums: &mut [ShiftedSum; SUMS], chunk: &Chunk, shifts: [usize; SUMS]) {
    add(sums, chunk, shifts);
}

#[inline(always)]
fn add<const SUMS: usize>(sums: &mut [ShiftedSum; SUMS], chunk: &Chunk, shifts: [usize; SUMS]) {
    // The chunk's last lane, a lane of zeros, and its first lane: the two lanes that it fills in part are slices of this.
    let mut edges = [0; 3 * LANE_BYTES];
    edges[..LANE_BYTES].copy_from_slice(&chunk[CHUNK_BYTES - LANE_BYTES..]);
    edges[2 * LANE_BYTES..].copy_from_slice(&chunk[..LANE_BYTES]);
    let mut ahead = chunk.as_ptr().wrapping_add(PREFETCH_DISTANCE_BYTES);
    for (sum, shift) in sums.iter_mut().zip(shifts) {
        let lanes = sum.0[shift / LANE_BYTES..][..=CHUNK_LANES].as_flattened_mut();
        let in_first = LANE_BYTES - shift % LANE_BYTES;
        let (first, rest) = lanes.split_at_mut(LANE_BYTES);
        let (middle, last) = rest.split_at_mut(CHUNK_BYTES - LANE_BYTES);
        add_steps(middle, &chunk[in_first..][..CHUNK_BYTES - LANE_BYTES], &mut ahead);
        add_lanes(first, &edges[LANE_BYTES + in_first..]);
        add_lanes(last, &edges[in_first..]);
    }
}

/// Goes in the direction in which loads do not follow the stores that they alias.
#[inline(always)]
fn add_steps(sum: &mut [u8], bytes: &[u8], ahead: &mut *const u8) {
    let is_sum_ahead = sum.as_ptr().addr().wrapping_sub(bytes.as_ptr().addr()) % ALIAS_BYTES < ALIAS_BYTES / 2;
    let ((steps, rest), (others, other_rest)) = (sum.as_chunks_mut::<STEP_BYTES>(), bytes.as_chunks());
    let pairs = steps.iter_mut().zip(others);
    if is_sum_ahead {
        for (step, other) in pairs.rev() {
            prefetch(ahead);
            add_array(step, *other);
        }
    } else {
        for (step, other) in pairs {
            prefetch(ahead);
            add_array(step, *other);
        }
    }
    add_lanes(rest, other_rest);
}

#[inline(always)]
fn prefetch(ahead: &mut *const u8) {
    for _ in 0..2 {
        #[cfg(target_arch = "x86_64")]
        // SAFETY: every x86-64 CPU has the instruction, which accepts any address.
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T1 }>(ahead.cast());
        }
        *ahead = ahead.wrapping_add(PREFETCH_STRIDE_BYTES);
    }
}

#[inline(always)]
fn add_lanes(sum: &mut [u8], bytes: &[u8]) {
    for (lane, other) in sum.as_chunks_mut::<LANE_BYTES>().0.iter_mut().zip(bytes.as_chunks().0) {
        add_array(lane, *other);
    }
}

#[inline(always)]
fn add_array<const BYTES: usize>(sum: &mut [u8; BYTES], mut other: [u8; BYTES]) {
    for (other, byte) in other.iter_mut().zip(&*sum) {
        *other ^= byte;
    }
    *sum = other;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_lands_at_every_offset() {
        let chunk: Chunk = std::array::from_fn(|at| (at % 251) as u8 + 1);
        for shift in 0..SHIFTS {
            let mut sums = [ShiftedSum::ZERO];
            add_to_all(&mut sums, &chunk, [shift]);
            let expected = [&vec![0; shift], &chunk[..], &vec![0; SHIFTS - shift]].concat();
            assert!(sums[0].bytes() == expected, "{shift}");
        }
    }
}
