//! Which instruction sets the SIMD kernels of all crates may use. Tests and benchmarks disable some to emulate other CPUs.

use std::sync::atomic::{AtomicU32, Ordering};

/// Instructions that some CPUs lack. There are kernels without them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Instructions {
    /// Instructions for SHA-256.
    Sha,
    /// Registers of 512 bits, and what AVX-512 adds for shorter ones.
    Avx512,
    /// Registers of 256 bits.
    Avx2,
    /// Carry-less multiplication in registers of more than 128 bits.
    Vpclmulqdq,
    /// Multiplication in GF(2^8).
    Gfni,
}

/// The names that [`leave_out`] accepts.
const NAMES: [(&str, Instructions); 5] = [
    ("sha", Instructions::Sha),
    ("avx512", Instructions::Avx512),
    ("avx2", Instructions::Avx2),
    ("vpclmulqdq", Instructions::Vpclmulqdq),
    ("gfni", Instructions::Gfni),
];

/// One bit for each kind that is left out.
static LEFT_OUT: AtomicU32 = AtomicU32::new(0);

/// Disables these instruction sets for all SIMD kernels of this process. Names are separated by commas or spaces. Fails if one is unknown.
/// A CRC in progress keeps its kernel.
pub fn leave_out(names: &str) -> Result<(), String> {
    let mut bits = 0;
    for name in names.split([',', ' ']).filter(|name| !name.is_empty()) {
        let known = NAMES.iter().find(|(known, _)| known.eq_ignore_ascii_case(name));
        let (_, instructions) = known.ok_or_else(|| {
            let all = NAMES.map(|(name, _)| name).join(", ");
            format!("unknown instruction set '{name}': expected any of {all}")
        })?;
        bits |= bit(*instructions);
    }
    LEFT_OUT.store(bits, Ordering::Relaxed);
    Ok(())
}

/// Whether kernels may use these instructions, if the CPU has them.
pub fn allows(instructions: Instructions) -> bool {
    LEFT_OUT.load(Ordering::Relaxed) & bit(instructions) == 0
}

const fn bit(instructions: Instructions) -> u32 {
    1 << instructions as u32
}
