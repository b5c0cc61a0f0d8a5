//! Chooses the kernel for this CPU. A [`Kernel`] only comes from `detect` or `available`, so the CPU has its instructions.

#[cfg(all(target_arch = "x86_64", feature = "shuffle"))]
use super::avx2_shuffle;
#[cfg(all(target_arch = "aarch64", feature = "shuffle"))]
use super::neon_shuffle;
#[cfg(target_arch = "x86_64")]
use super::{avx2_gfni, avx512_gfni};
use super::{doubling, scalar};
use crate::matrix::Row;
#[cfg(target_arch = "x86_64")]
use openlake_checksum::{Instructions, allows};
use std::fmt;

/// See `simd`. Only for CPUs with the instructions.
type Multiply = unsafe fn(&[Row], &[&[u8]], &mut [&mut [u8]]);

/// A kernel and its condition.
struct Entry {
    name: &'static str,
    /// The standard library caches the result, so this is cheap.
    is_supported: fn() -> bool,
    multiply: Multiply,
}

/// The name of the `doubling` kernel with the instructions that every CPU has.
const DOUBLING_NAME: &str = if cfg!(target_arch = "x86_64") {
    "sse2"
} else if cfg!(target_arch = "aarch64") {
    "neon"
} else {
    "doubling"
};

/// The slowest first.
static KERNELS: &[Entry] = &[
    Entry {
        name: "scalar",
        is_supported: || true,
        multiply: scalar::multiply,
    },
    Entry {
        name: DOUBLING_NAME,
        is_supported: || true,
        multiply: doubling::multiply,
    },
    #[cfg(all(target_arch = "aarch64", feature = "shuffle"))]
    Entry {
        name: "neon shuffle",
        is_supported: || std::arch::is_aarch64_feature_detected!("neon"),
        multiply: neon_shuffle::multiply,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx2",
        is_supported: || allows(Instructions::Avx2) && is_x86_feature_detected!("avx2"),
        multiply: doubling::multiply_avx2,
    },
    #[cfg(all(target_arch = "x86_64", feature = "shuffle"))]
    Entry {
        name: "avx2 shuffle",
        is_supported: || allows(Instructions::Avx2) && is_x86_feature_detected!("avx2"),
        multiply: avx2_shuffle::multiply,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx2+gfni",
        is_supported: || {
            let has_both = is_x86_feature_detected!("avx2") && is_x86_feature_detected!("gfni");
            has_both && allows(Instructions::Avx2) && allows(Instructions::Gfni)
        },
        multiply: avx2_gfni::multiply,
    },
    #[cfg(target_arch = "x86_64")]
    Entry {
        name: "avx512+gfni",
        is_supported: || {
            let has_avx512 = is_x86_feature_detected!("avx512f") && is_x86_feature_detected!("avx512bw");
            has_avx512 && is_x86_feature_detected!("gfni") && allows(Instructions::Avx512) && allows(Instructions::Gfni)
        },
        multiply: avx512_gfni::multiply,
    },
];

/// A way to multiply shards by a matrix that works on this CPU.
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

    /// See `simd`. All outputs must have the same length, and no input may be longer.
    pub(crate) fn multiply(self, rows: &[Row], inputs: &[&[u8]], outputs: &mut [&mut [u8]]) {
        // SAFETY: a kernel is only created from an entry whose instructions this CPU supports.
        unsafe { (self.0.multiply)(rows, inputs, outputs) }
    }
}

impl fmt::Debug for Kernel {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "Kernel({})", self.0.name)
    }
}
