//! Random numbers by a fixed algorithm: xoshiro256**, seeded by splitmix64, both by Blackman and Vigna. The generator of a library may
//! change with its version, and then old seeds would replay something else.

use std::time::Duration;

pub(crate) struct SimRandom {
    state: [u64; 4],
}

impl SimRandom {
    pub(crate) fn new(mut seed: u64) -> SimRandom {
        let state = std::array::from_fn(|_| {
            seed = seed.wrapping_add(0x9E37_79B9_7F4A_7C15);
            mix(seed)
        });
        SimRandom { state }
    }

    pub(crate) fn next(&mut self) -> u64 {
        let state = &mut self.state;
        let result = state[1].wrapping_mul(5).rotate_left(7).wrapping_mul(9);
        let shifted = state[1] << 17;
        state[2] ^= state[0];
        state[3] ^= state[1];
        state[1] ^= state[2];
        state[0] ^= state[3];
        state[2] ^= shifted;
        state[3] = state[3].rotate_left(45);
        result
    }

    /// A number below `end`, or 0 if that is 0. Its bias is too small for a test to notice.
    pub(crate) fn below(&mut self, end: u64) -> u64 {
        ((u128::from(self.next()) * u128::from(end)) >> 64) as u64
    }

    /// Nanoseconds within an inclusive range.
    pub(crate) fn within(&mut self, (least, most): (Duration, Duration)) -> u64 {
        let (least, most) = (least.as_nanos() as u64, most.as_nanos() as u64);
        least + self.below(most.saturating_sub(least) + 1)
    }

    /// True with the given probability.
    pub(crate) fn with_probability(&mut self, probability: f64) -> bool {
        // An f64 represents 53 bits exactly.
        probability > 0.0 && ((self.next() >> 11) as f64) < probability * (1u64 << 53) as f64
    }

    pub(crate) fn fill(&mut self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            let word = self.next().to_le_bytes();
            chunk.copy_from_slice(&word[..chunk.len()]);
        }
    }
}

/// Scatters all bits of `value` over all bits of the result.
pub(crate) fn mix(value: u64) -> u64 {
    let value = (value ^ (value >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
    let value = (value ^ (value >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
    value ^ (value >> 31)
}
