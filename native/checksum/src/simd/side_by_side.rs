//! MD5 and SHA-256 of several messages at once, each in one lane of the registers. A single message uses one lane and waits for each step,
//! so several take hardly longer than one.

use super::words::{BLOCK_WORDS, Blocks, Word, Words, block_of};
#[cfg(target_arch = "aarch64")]
use super::words_neon::Four;
#[cfg(target_arch = "x86_64")]
use super::words_x86::{Eight, Four, Sixteen};
#[cfg(target_arch = "x86_64")]
use crate::cpu::{Instructions, allows};

/// Most messages at once.
pub(crate) const MOST_MESSAGES: usize = 16;

/// A digest's compression function.
pub(crate) trait Compression<const STATE: usize> {
    /// Adds one block to each state. `words` are as in memory, and may be changed.
    fn block<W: Word>(state: &mut [W; STATE], words: &mut [W; BLOCK_WORDS]);
}

/// The state of a message, and its next blocks.
pub(crate) type Lane<'a, const STATE: usize> = (&'a mut [u32; STATE], Blocks<'a>);

/// The registers to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(dead_code, reason = "each architecture has its own")]
pub(crate) enum Registers {
    /// 512 bits.
    Avx512,
    /// 256 bits.
    Avx2,
    /// 128 bits.
    Ssse3,
    /// 128 bits on ARM.
    Neon,
    /// None: one message after the other.
    Plain,
}

impl Registers {
    /// The widest registers that don't slow down other programs.
    pub(crate) fn detect() -> Registers {
        #[cfg(target_arch = "x86_64")]
        {
            let avx512 =
                || is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512bw") && is_x86_feature_detected!("avx512vl");
            // Skylake, Cascade Lake and Cooper Lake lower their clock as soon as registers of 512 bits are used, which also slows down
            // other programs. They lack GFNI, which all later CPUs with AVX-512 have. AVX-512 with shorter registers is no solution,
            // since the compiler then copies memory with the long ones.
            let keeps_clock = allows(Instructions::Gfni) && is_x86_feature_detected!("gfni");
            if allows(Instructions::Avx512) && keeps_clock && avx512() {
                return Registers::Avx512;
            }
            if allows(Instructions::Avx2) && is_x86_feature_detected!("avx2") {
                return Registers::Avx2;
            }
            if is_x86_feature_detected!("ssse3") {
                return Registers::Ssse3;
            }
        }
        if cfg!(target_arch = "aarch64") {
            Registers::Neon
        } else {
            Registers::Plain
        }
    }

    /// How many messages have one lane each.
    pub(crate) fn messages(self) -> usize {
        match self {
            Registers::Avx512 => 16,
            Registers::Avx2 => 8,
            Registers::Ssse3 | Registers::Neon => 4,
            Registers::Plain => 1,
        }
    }
}

/// Adds the next blocks of several messages to their states, as many as the shortest has. False, without any change, if they don't fit into
/// the registers.
pub(crate) fn compress<C: Compression<STATE>, const STATE: usize>(lanes: &mut [Lane<'_, STATE>]) -> bool {
    let registers = Registers::detect();
    if registers == Registers::Plain || lanes.is_empty() || lanes.len() > registers.messages() {
        return false;
    }
    let count = lanes.iter().map(|(_, blocks)| blocks.len()).min().unwrap_or(0);
    let mut states = [[0; MOST_MESSAGES]; STATE];
    // Unused lanes compute the first message again.
    let mut messages: [Blocks<'_>; MOST_MESSAGES] = [&lanes[0].1[..count]; MOST_MESSAGES];
    for (lane, (state, blocks)) in lanes.iter().enumerate() {
        for (words, word) in states.iter_mut().zip(**state) {
            words[lane] = word;
        }
        messages[lane] = &blocks[..count];
    }
    #[cfg(target_arch = "x86_64")]
    // SAFETY: `detect` saw the instructions.
    unsafe {
        match (registers, lanes.len()) {
            (Registers::Avx512, 1..=4) => avx512::<C, Four, STATE>(&mut states, &messages, count),
            (Registers::Avx512, 5..=8) => avx512::<C, Eight, STATE>(&mut states, &messages, count),
            (Registers::Avx512, _) => avx512::<C, Sixteen, STATE>(&mut states, &messages, count),
            (Registers::Avx2, 1..=4) => avx2::<C, Four, STATE>(&mut states, &messages, count),
            (Registers::Avx2, _) => avx2::<C, Eight, STATE>(&mut states, &messages, count),
            _ => ssse3::<C, Four, STATE>(&mut states, &messages, count),
        }
    }
    #[cfg(target_arch = "aarch64")]
    // SAFETY: neon is part of 64-bit ARM.
    unsafe {
        compress_with::<C, Four, STATE>(&mut states, &messages, count);
    }
    for (lane, (state, _)) in lanes.iter_mut().enumerate() {
        for (word, words) in state.iter_mut().zip(states) {
            *word = words[lane];
        }
    }
    true
}

/// Compiles the same code for each set of instructions.
#[cfg(target_arch = "x86_64")]
macro_rules! compiled_for {
    ($($name:ident $features:literal),*) => {$(
        #[target_feature(enable = $features)]
        fn $name<C: Compression<STATE>, W: Words, const STATE: usize>(
            states: &mut [[u32; MOST_MESSAGES]; STATE],
            messages: &[Blocks<'_>; MOST_MESSAGES],
            count: usize,
        ) {
            // SAFETY: the instructions of this function are those of all widths that it is called for.
            unsafe { compress_with::<C, W, STATE>(states, messages, count) };
        }
    )*};
}
#[cfg(target_arch = "x86_64")]
compiled_for!(ssse3 "ssse3", avx2 "avx2", avx512 "avx512f,avx512bw,avx512vl");

/// Adds `count` blocks of every message. `states`: word by word, for all messages.
///
/// # Safety
/// The CPU must have the instructions of `W`.
#[inline(always)]
unsafe fn compress_with<C: Compression<STATE>, W: Words, const STATE: usize>(
    states: &mut [[u32; MOST_MESSAGES]; STATE],
    messages: &[Blocks<'_>; MOST_MESSAGES],
    count: usize,
) {
    // SAFETY: as the caller promises.
    let mut state = [unsafe { W::load(&states[0]) }; STATE];
    for (word, words) in state.iter_mut().zip(&*states) {
        // SAFETY: as the caller promises.
        *word = unsafe { W::load(words) };
    }
    for index in 0..count {
        let before = state;
        // SAFETY: as the caller promises.
        let mut words = unsafe { block_of(messages, index) };
        C::block(&mut state, &mut words);
        for (word, before) in state.iter_mut().zip(before) {
            *word = word.add(before);
        }
    }
    for (word, words) in state.into_iter().zip(states) {
        word.store(words);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simd::md5::Md5Steps;
    use crate::simd::sha256_words::Sha256Rounds;
    use crate::simd::words::BLOCK_BYTES;
    use proptest::prelude::*;

    /// The states after the blocks that all messages have: from the kernel, and from one message after the other.
    fn compare<C: Compression<STATE>, const STATE: usize>(
        starts: &[[u32; STATE]],
        bytes: &[u8],
        shift: usize,
        alone: fn(&mut [u32; STATE], Blocks<'_>),
    ) -> Result<(), TestCaseError> {
        let message = |lane: usize| bytes.get(lane * shift..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0;
        let mut states = starts.to_vec();
        let mut lanes: Vec<Lane<'_, STATE>> = states.iter_mut().enumerate().map(|(lane, state)| (state, message(lane))).collect();
        let fits = starts.len() <= Registers::detect().messages() && Registers::detect() != Registers::Plain;
        prop_assert_eq!(compress::<C, STATE>(&mut lanes), fits);
        let count = if fits { message(starts.len() - 1).len() } else { 0 };
        for (lane, mut expected) in starts.iter().copied().enumerate() {
            alone(&mut expected, &message(lane)[..count]);
            prop_assert_eq!(states[lane], expected);
        }
        Ok(())
    }

    proptest! {
        #[test]
        fn messages_side_by_side_end_as_each_alone(
            starts in proptest::collection::vec(any::<[u32; 8]>(), 1..=MOST_MESSAGES),
            bytes in proptest::collection::vec(any::<u8>(), 0..5000),
            shift in 0..70usize,
        ) {
            let short: Vec<[u32; 4]> = starts.iter().map(|[a, b, c, d, ..]| [*a, *b, *c, *d]).collect();
            compare::<Md5Steps, 4>(&short, &bytes, shift, md5::block_api::compress)?;
            compare::<Sha256Rounds, 8>(&starts, &bytes, shift, sha2::block_api::compress256)?;
        }
    }
}
