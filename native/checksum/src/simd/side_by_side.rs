//! SHA-256 of several messages at once without SHA instructions, each in one lane of the registers, and which registers the CPU has.

use super::md5::Lane;
use super::sha256_words;
use super::words::{Blocks, Words, block_of};
#[cfg(target_arch = "aarch64")]
use super::words_neon::Four;
#[cfg(target_arch = "x86_64")]
use super::words_ternary::Ternary;
#[cfg(target_arch = "x86_64")]
use super::words_x86::{Eight, Four, Sixteen};
#[cfg(target_arch = "x86_64")]
use crate::cpu::{Instructions, allows};

/// Most messages at once.
pub(crate) const MAX_MESSAGES: usize = 16;

/// Words of the state.
const STATE: usize = 8;

/// The registers to use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(dead_code, reason = "each architecture has its own")]
pub(crate) enum Registers {
    /// 512 bits.
    Avx512,
    /// The instructions of AVX-512 on at most 256 bits.
    Avx512Vl,
    /// 256 bits, and BMI1 for scalar code.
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
            // other programs. They lack GFNI, which all later CPUs with AVX-512 have.
            let keeps_clock = allows(Instructions::Gfni) && is_x86_feature_detected!("gfni");
            if allows(Instructions::Avx512) && keeps_clock && avx512() {
                return Registers::Avx512;
            }
            if allows(Instructions::Avx2) && is_x86_feature_detected!("avx2") && is_x86_feature_detected!("bmi1") {
                return if allows(Instructions::Avx512) && avx512() {
                    Registers::Avx512Vl
                } else {
                    Registers::Avx2
                };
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

    /// Up to this many SHA-256s are faster one after the other than side by side.
    pub(crate) fn few_sha256s(self) -> usize {
        match self {
            Registers::Avx512 | Registers::Avx512Vl => 1,
            _ => 2,
        }
    }

    /// How many messages have one lane each.
    pub(crate) fn messages(self) -> usize {
        match self {
            Registers::Avx512 => 16,
            Registers::Avx512Vl | Registers::Avx2 => 8,
            Registers::Ssse3 | Registers::Neon => 4,
            Registers::Plain => 1,
        }
    }
}

/// Adds the blocks of several messages to their SHA-256 states. All have the same number of blocks. False, without any change, if they
/// don't fit into the registers.
pub(super) fn compress(lanes: &mut [Lane<'_>]) -> bool {
    let registers = Registers::detect();
    if registers == Registers::Plain || lanes.is_empty() || lanes.len() > registers.messages() {
        return false;
    }
    let count = lanes[0].blocks.len();
    let mut states = [[0; MAX_MESSAGES]; STATE];
    // Unused lanes compute the first message again.
    let mut messages: [Blocks<'_>; MAX_MESSAGES] = [lanes[0].blocks; MAX_MESSAGES];
    for (lane, Lane { sha256, blocks, .. }) in lanes.iter().enumerate() {
        for (words, word) in states.iter_mut().zip(sha256.unwrap_or_default()) {
            words[lane] = word;
        }
        messages[lane] = &blocks[..count];
    }
    #[cfg(target_arch = "x86_64")]
    // SAFETY: `detect` saw the instructions.
    unsafe {
        match (registers, lanes.len()) {
            (Registers::Avx512, 1..=4) => avx512::<Four>(&mut states, &messages, count),
            (Registers::Avx512, 5..=8) => avx512::<Eight>(&mut states, &messages, count),
            (Registers::Avx512, _) => avx512::<Sixteen>(&mut states, &messages, count),
            (Registers::Avx512Vl, 1..=4) => avx2::<Ternary<Four>>(&mut states, &messages, count),
            (Registers::Avx512Vl, _) => avx2::<Ternary<Eight>>(&mut states, &messages, count),
            (Registers::Avx2, 1..=4) => avx2::<Four>(&mut states, &messages, count),
            (Registers::Avx2, _) => avx2::<Eight>(&mut states, &messages, count),
            _ => ssse3::<Four>(&mut states, &messages, count),
        }
    }
    #[cfg(target_arch = "aarch64")]
    // SAFETY: neon is part of 64-bit ARM.
    unsafe {
        compress_with::<Four>(&mut states, &messages, count);
    }
    for (lane, Lane { sha256, .. }) in lanes.iter_mut().enumerate() {
        for (word, words) in sha256.iter_mut().flatten().zip(states) {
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
        fn $name<W: Words>(
            states: &mut [[u32; MAX_MESSAGES]; STATE],
            messages: &[Blocks<'_>; MAX_MESSAGES],
            count: usize,
        ) {
            // SAFETY: `compress` calls it only for registers whose instructions `detect` saw.
            unsafe { compress_with::<W>(states, messages, count) };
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
unsafe fn compress_with<W: Words>(states: &mut [[u32; MAX_MESSAGES]; STATE], messages: &[Blocks<'_>; MAX_MESSAGES], count: usize) {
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
        sha256_words::block(&mut state, &mut words);
        for (word, before) in state.iter_mut().zip(before) {
            *word = word.add(before);
        }
    }
    for (word, words) in state.into_iter().zip(states) {
        word.store(words);
    }
}
