//! Chooses the CRC kernel for this CPU.
//!
//! A [`Kernel`] only comes from `detect` or `available`, so the CPU has its instructions.

#[cfg(target_arch = "aarch64")]
use super::pmull;
use super::scalar;
#[cfg(target_arch = "x86_64")]
use super::{avx2_clmul, avx512, pclmul};
#[cfg(target_arch = "x86_64")]
use crate::cpu::{Instructions, allows};
use crate::polynomial::Polynomial;
use std::fmt;

/// The remainder after some bytes, if it was the given state before. Only for CPUs with the instructions.
type Update = unsafe fn(&Polynomial, u64, &[u8]) -> u64;

/// A kernel and its condition.
struct Entry {
    name: &'static str,
    /// The standard library caches the result, so this is cheap.
    is_supported: fn() -> bool,
    update: Update,
}

/// The slowest first.
static KERNELS: &[Entry] = &[
    Entry {
        name: "scalar",
        is_supported: || true,
        update: scalar::update,
    },
    #[cfg(target_arch = "aarch64")]
    Entry {
        name: "pmull",
        is_supported: || std::arch::is_aarch64_feature_detected!("neon") && std::arch::is_aarch64_feature_detected!("aes"),
        update: pmull::update,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "pclmulqdq",
        // sse2 is part of x86-64.
        is_supported: || is_x86_feature_detected!("pclmulqdq"),
        update: pclmul::update,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx+pclmulqdq",
        is_supported: || is_x86_feature_detected!("pclmulqdq") && is_x86_feature_detected!("avx") && allows(Instructions::Avx2),
        update: pclmul::update_with_avx,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx2+vpclmulqdq",
        is_supported: || {
            let has_avx2 = is_x86_feature_detected!("pclmulqdq") && is_x86_feature_detected!("avx2");
            has_avx2 && is_x86_feature_detected!("vpclmulqdq") && allows(Instructions::Avx2) && allows(Instructions::Vpclmulqdq)
        },
        update: avx2_clmul::update,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx512+vpclmulqdq",
        is_supported: || {
            let has_avx512 = is_x86_feature_detected!("pclmulqdq") && is_x86_feature_detected!("avx512f");
            has_avx512 && is_x86_feature_detected!("vpclmulqdq") && allows(Instructions::Avx512) && allows(Instructions::Vpclmulqdq)
        },
        update: avx512::update,
    },
];

/// A way to compute CRCs that works on this CPU.
#[derive(Clone, Copy)]
pub struct Kernel(&'static Entry);

impl Kernel {
    /// The fastest one.
    pub fn detect() -> Self {
        let fastest = KERNELS.iter().rev().find(|entry| (entry.is_supported)());
        Self(fastest.unwrap_or(&KERNELS[0]))
    }

    /// All that work here, the slowest first. The first one is the scalar one, the reference for the others.
    pub fn available() -> Vec<Self> {
        KERNELS.iter().filter(|entry| (entry.is_supported)()).map(Self).collect()
    }

    /// A short name, for logs and benchmarks.
    pub const fn name(self) -> &'static str {
        self.0.name
    }

    /// The remainder after `bytes`, if it was `state` before.
    pub(crate) fn update(self, polynomial: &Polynomial, state: u64, bytes: &[u8]) -> u64 {
        // SAFETY: a kernel is only created from an entry whose instructions this CPU supports.
        unsafe { (self.0.update)(polynomial, state, bytes) }
    }
}

impl fmt::Debug for Kernel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Kernel({})", self.0.name)
    }
}
