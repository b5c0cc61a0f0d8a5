//! Chooses the kernel for the MD5 and SHA-256 of some messages, by their number and the CPU. The choices are explained in
//! docs/internals/decisions/0012-large-bodies.md.

use super::md5::{self, Lane};
#[cfg(target_arch = "x86_64")]
use super::sha256_halves;
use super::side_by_side::{self, Registers};
use super::words::Blocks;
use super::{sha256, sha256_alone};

/// Computes up to `messages` messages with the same number of blocks.
#[derive(Clone, Copy, Debug)]
struct Kernel {
    messages: usize,
    /// Only for CPUs with the instructions.
    compress: unsafe fn(&mut [Lane<'_>]),
}

/// The kernels for one class of CPUs, by rising number of messages.
#[derive(Clone, Copy, Debug)]
struct Kernels {
    md5: &'static [Kernel],
    /// MD5 and SHA-256 in one pass. They also need the SHA instructions.
    fused: &'static [Kernel],
    /// With more SHA-256s than this, vector lanes are faster than the SHA instructions.
    most_fused: usize,
}

/// A kernel for MD5: `$chains` interleaved chains with `$lanes` messages in each register, compiled for `$features`.
macro_rules! md5 {
    ($register:ty, $lanes:literal x $chains:literal, ternary: $ternary:literal $(, $features:literal)?) => {{
        $(#[target_feature(enable = $features)])?
        unsafe fn compress_md5(lanes: &mut [Lane<'_>]) {
            // SAFETY: a kernel is chosen only for a CPU with the instructions of its register.
            unsafe { md5::compress::<$register, $lanes, $chains, $ternary>(lanes) }
        }
        Kernel { messages: $lanes * $chains, compress: compress_md5 }
    }};
}

/// The same with the SHA-256 of `$first + $second` messages.
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
macro_rules! fused {
    ($register:ty, $lanes:literal x $chains:literal, ternary: $ternary:literal, $first:literal + $second:literal, $features:literal) => {{
        #[target_feature(enable = $features)]
        unsafe fn compress_fused(lanes: &mut [Lane<'_>]) {
            // SAFETY: this function has the SHA instructions and those of the register.
            unsafe { crate::simd::fused::compress::<$register, $lanes, $chains, $ternary, $first, $second>(lanes) }
        }
        Kernel {
            messages: $first + $second,
            compress: compress_fused,
        }
    }};
}

static SCALAR_1: Kernel = md5!(u32, 1 x 1, ternary: false);
static SCALAR_2: Kernel = md5!(u32, 1 x 2, ternary: false);

static PLAIN: Kernels = Kernels {
    md5: &[SCALAR_1, SCALAR_2],
    fused: &[],
    most_fused: usize::MAX,
};

#[cfg(target_arch = "x86_64")]
mod x86 {
    use super::{Kernel, Kernels, Lane, SCALAR_1, SCALAR_2, md5};
    use crate::simd::words_ternary::Ternary;
    use crate::simd::words_x86::{Eight, Four, Sixteen};

    static FUSED_SCALAR_1: Kernel = fused!(u32, 1 x 1, ternary: false, 1 + 0, "sha,sse4.1");
    static FUSED_SCALAR_2: Kernel = fused!(u32, 1 x 2, ternary: false, 2 + 0, "sha,sse4.1");
    static TERNARY_4: Kernel = md5!(Four, 4 x 1, ternary: true, "avx512f,avx512vl");
    static TERNARY_8: Kernel = md5!(Eight, 8 x 1, ternary: true, "avx512f,avx512vl");
    static TERNARY_16: Kernel = md5!(Sixteen, 16 x 1, ternary: true, "avx512f,avx512bw");
    static FUSED_TERNARY_3: Kernel = fused!(Four, 4 x 1, ternary: true, 2 + 1, "sha,avx512f,avx512vl");
    static FUSED_TERNARY_4: Kernel = fused!(Four, 4 x 1, ternary: true, 2 + 2, "sha,avx512f,avx512vl");

    pub(super) static SSSE3: Kernels = Kernels {
        md5: &[
            SCALAR_1,
            SCALAR_2,
            md5!(Four, 4 x 1, ternary: false, "ssse3"),
            md5!(Four, 4 x 2, ternary: false, "ssse3"),
        ],
        fused: &[FUSED_SCALAR_1, FUSED_SCALAR_2],
        most_fused: usize::MAX,
    };
    pub(super) static AVX2: Kernels = Kernels {
        md5: &[
            SCALAR_1,
            md5!(u32, 1 x 2, ternary: false, "bmi1"),
            md5!(Four, 4 x 1, ternary: false, "avx2"),
            md5!(Eight, 8 x 1, ternary: false, "avx2"),
            md5!(Eight, 8 x 2, ternary: false, "avx2"),
        ],
        fused: &[
            FUSED_SCALAR_1,
            fused!(Four, 2 x 1, ternary: false, 2 + 0, "sha,avx2"),
            fused!(Four, 4 x 1, ternary: false, 2 + 1, "sha,avx2"),
            fused!(Four, 4 x 1, ternary: false, 2 + 2, "sha,avx2"),
        ],
        most_fused: usize::MAX,
    };
    pub(super) static AVX512VL: Kernels = Kernels {
        md5: &[
            md5!(Ternary<Four>, 1 x 1, ternary: true, "avx2"),
            md5!(Ternary<Four>, 2 x 1, ternary: true, "avx2"),
            md5!(Ternary<Four>, 4 x 1, ternary: true, "avx2"),
            md5!(Ternary<Eight>, 8 x 1, ternary: true, "avx2"),
            md5!(Ternary<Eight>, 8 x 2, ternary: true, "avx2"),
        ],
        ..AVX2
    };
    pub(super) static AVX512: Kernels = Kernels {
        md5: &[
            md5!(Four, 1 x 1, ternary: true, "avx512f,avx512vl"),
            md5!(Four, 2 x 1, ternary: true, "avx512f,avx512vl"),
            TERNARY_4,
            TERNARY_8,
            TERNARY_16,
        ],
        fused: &[
            fused!(Four, 1 x 1, ternary: true, 1 + 0, "sha,avx512f,avx512vl"),
            fused!(Four, 2 x 1, ternary: true, 2 + 0, "sha,avx512f,avx512vl"),
            FUSED_TERNARY_3,
            FUSED_TERNARY_4,
        ],
        most_fused: 6,
    };
    /// Vector instructions take two cycles on Zen 5, so a step takes 8 cycles instead of the 4.5 of scalar code.
    pub(super) static ZEN5: Kernels = Kernels {
        md5: &[SCALAR_1, SCALAR_2, TERNARY_4, TERNARY_8, TERNARY_16],
        fused: &[FUSED_SCALAR_1, FUSED_SCALAR_2, FUSED_TERNARY_3, FUSED_TERNARY_4],
        most_fused: usize::MAX,
    };

    /// Whether the CPU is of AMD's family 1Ah. The answer is cached, because CPUID traps to the hypervisor.
    pub(super) fn is_zen5() -> bool {
        static IS_ZEN5: std::sync::LazyLock<bool> = std::sync::LazyLock::new(|| {
            let is_amd = std::arch::x86_64::__cpuid(0).ebx.to_le_bytes() == *b"Auth";
            let signature = std::arch::x86_64::__cpuid(1).eax;
            is_amd && (signature >> 8 & 0xf) + (signature >> 20 & 0xff) == 0x1a
        });
        *IS_ZEN5
    }
}

/// Vector instructions take at least two cycles, and a rotation needs two of them.
#[cfg(target_arch = "aarch64")]
static NEON: Kernels = Kernels {
    md5: &[
        SCALAR_1,
        SCALAR_2,
        md5!(u32, 1 x 3, ternary: false),
        md5!(super::words_neon::Four, 4 x 1, ternary: false),
        md5!(super::words_neon::Four, 4 x 2, ternary: false),
    ],
    fused: &[
        fused!(u32, 1 x 1, ternary: false, 1 + 0, "sha2"),
        fused!(u32, 1 x 2, ternary: false, 2 + 0, "sha2"),
    ],
    most_fused: usize::MAX,
};

impl Kernels {
    /// The fastest kernels that this CPU can run.
    fn detect() -> Kernels {
        let kernels = match Registers::detect() {
            #[cfg(target_arch = "x86_64")]
            Registers::Avx512 if x86::is_zen5() => x86::ZEN5,
            #[cfg(target_arch = "x86_64")]
            Registers::Avx512 => x86::AVX512,
            #[cfg(target_arch = "x86_64")]
            Registers::Avx512Vl => x86::AVX512VL,
            #[cfg(target_arch = "x86_64")]
            Registers::Avx2 => x86::AVX2,
            #[cfg(target_arch = "x86_64")]
            Registers::Ssse3 => x86::SSSE3,
            #[cfg(target_arch = "aarch64")]
            Registers::Neon => NEON,
            _ => PLAIN,
        };
        let fused = if sha256::is_supported() { kernels.fused } else { &[] };
        Kernels { fused, ..kernels }
    }

    /// The kernel for the first of `messages` messages, of which the first `sha256s` need a SHA-256.
    fn choose(self, messages: usize, sha256s: usize) -> Kernel {
        let (kernels, count) = match (sha256s, messages) {
            _ if sha256s == 0 || self.fused.is_empty() => (self.md5, messages),
            // A second SHA-256 that is discarded costs less than a second pass.
            (1, 2) => (self.fused, 2),
            _ => (self.fused, sha256s),
        };
        let fitting = kernels.iter().find(|kernel| kernel.messages >= count);
        *fitting.unwrap_or(&kernels[kernels.len() - 1])
    }
}

/// How many messages one kernel can compute.
pub(crate) fn most_messages() -> usize {
    Kernels::detect().choose(usize::MAX, 0).messages
}

/// How many SHA-256s one kernel computes in vector lanes.
pub(crate) fn most_sha256s() -> usize {
    Registers::detect().messages()
}

/// Whether a SHA-256 is much cheaper beside others than alone. With SHA instructions, it costs little beside its own MD5.
pub(crate) fn sha256_needs_lanes() -> bool {
    !sha256::is_supported() && most_sha256s() > Registers::detect().few_sha256s()
}

/// Adds the blocks of each message to its states. All have the same number of blocks, and those with a SHA-256 come first.
pub(crate) fn compress(lanes: &mut [Lane<'_>]) {
    let mut kernels = Kernels::detect();
    let mut sha256s = lanes.iter().take_while(|lane| lane.sha256.is_some()).count();
    #[cfg(target_arch = "x86_64")]
    if lanes.len() == sha256s && sha256s == 1 && suits_halves(lanes) {
        // SAFETY: the instructions were seen.
        return unsafe { sha256_halves::compress::<1, true>(lanes) };
    }
    if kernels.fused.is_empty() || sha256s > kernels.most_fused {
        kernels.fused = &[];
        compress_sha256s(&mut lanes[..sha256s]);
    }
    let mut rest = lanes;
    while !rest.is_empty() {
        let kernel = kernels.choose(rest.len(), sha256s);
        let (now, later) = rest.split_at_mut(kernel.messages.min(rest.len()));
        // SAFETY: `detect` saw the instructions.
        unsafe { (kernel.compress)(now) };
        sha256s = sha256s.saturating_sub(now.len());
        rest = later;
    }
}

/// The same for messages that need no MD5. Those without a SHA-256 come last, and are skipped.
pub(crate) fn compress_without_md5(lanes: &mut [Lane<'_>]) {
    let kernels = Kernels::detect();
    let sha256s = lanes.iter().take_while(|lane| lane.sha256.is_some()).count();
    let is_one_by_one = !kernels.fused.is_empty() && sha256s <= kernels.most_fused;
    lanes[..sha256s]
        .chunks_mut(if is_one_by_one { 1 } else { usize::MAX })
        .for_each(compress_sha256s);
}

/// Adds blocks to the MD5 state of a single message.
pub(crate) fn compress_md5(state: &mut [u32; 4], blocks: Blocks<'_>) {
    let mut lanes = [Lane {
        md5: *state,
        sha256: None,
        blocks,
    }];
    compress(&mut lanes);
    *state = lanes[0].md5;
}

/// Messages of a block or two would leave most lanes of its schedule idle.
#[cfg(target_arch = "x86_64")]
fn suits_halves(lanes: &[Lane<'_>]) -> bool {
    lanes.len() <= 2 && lanes[0].blocks.len() > 2 && !sha256::is_supported() && sha256_halves::is_supported()
}

/// SHA-256 in vector lanes, unless the messages are few.
fn compress_sha256s(lanes: &mut [Lane<'_>]) {
    let registers = Registers::detect();
    for lanes in lanes.chunks_mut(registers.messages()) {
        #[cfg(target_arch = "x86_64")]
        if suits_halves(lanes) {
            let kernel = [sha256_halves::compress::<1, false>, sha256_halves::compress::<2, false>][lanes.len() - 1];
            // SAFETY: the instructions were seen.
            unsafe { kernel(lanes) };
            continue;
        }
        if lanes.len() <= registers.few_sha256s() || !side_by_side::compress(lanes) {
            for lane in lanes {
                if let Some(state) = &mut lane.sha256 {
                    sha256_alone::compress(state, lane.blocks);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::simd::side_by_side::MAX_MESSAGES;
    use crate::simd::words::BLOCK_BYTES;
    use proptest::prelude::*;

    /// The kernels of every class of CPUs whose instructions this one has.
    fn runnable() -> Vec<Kernels> {
        let classes: &[Kernels] = match Registers::detect() {
            #[cfg(target_arch = "x86_64")]
            Registers::Avx512 | Registers::Avx512Vl => &[x86::ZEN5, x86::AVX512, x86::AVX512VL, x86::AVX2, x86::SSSE3],
            #[cfg(target_arch = "x86_64")]
            Registers::Avx2 => &[x86::AVX2, x86::SSSE3],
            _ => &[Kernels::detect(), PLAIN],
        };
        classes.to_vec()
    }

    /// A message for each pair of states. Each begins `shift` bytes after the previous one.
    fn lanes<'a>(starts: &[([u32; 4], [u32; 8])], sha256s: usize, bytes: &'a [u8], shift: usize) -> Vec<Lane<'a>> {
        let message = |lane: usize| bytes.get(lane * shift..).unwrap_or_default().as_chunks::<BLOCK_BYTES>().0;
        let count = message(starts.len()).len();
        let lane = |(number, (md5, sha256)): (usize, &([u32; 4], [u32; 8]))| Lane {
            md5: *md5,
            sha256: (number < sha256s).then_some(*sha256),
            blocks: &message(number)[..count],
        };
        starts.iter().enumerate().map(lane).collect()
    }

    fn by_rust_crypto<'a>(lanes: &[Lane<'a>]) -> Vec<Lane<'a>> {
        let mut lanes = lanes.to_vec();
        for lane in &mut lanes {
            ::md5::block_api::compress(&mut lane.md5, lane.blocks);
            if let Some(state) = &mut lane.sha256 {
                sha2::block_api::compress256(state, lane.blocks);
            }
        }
        lanes
    }

    #[test]
    fn few_messages_get_one_pass_without_idle_lanes() {
        for kernels in runnable() {
            for (messages, sha256s) in [(1, 0), (1, 1), (2, 0), (2, 1), (2, 2)] {
                let kernel = kernels.choose(messages, sha256s);
                let is_fused = kernels
                    .fused
                    .iter()
                    .any(|fused| std::ptr::fn_addr_eq(fused.compress, kernel.compress));
                assert_eq!((kernel.messages, is_fused), (messages, sha256s > 0 && !kernels.fused.is_empty()));
            }
        }
    }

    proptest! {
        #[test]
        fn every_kernel_agrees_with_rust_crypto(
            starts: [([u32; 4], [u32; 8]); MAX_MESSAGES],
            used in 0..MAX_MESSAGES,
            sha256s in 0..8usize,
            bytes in proptest::collection::vec(any::<u8>(), 0..2000),
            shift in 0..70usize,
        ) {
            for kernels in runnable() {
                let md5 = kernels.md5.iter().map(|kernel| (kernel, 0));
                let fused = kernels.fused.iter().filter(|_| sha256::is_supported()).map(|kernel| (kernel, sha256s));
                for (kernel, sha256s) in md5.chain(fused) {
                    let mut lanes = lanes(&starts[..=used % kernel.messages], sha256s, &bytes, shift);
                    let expected = by_rust_crypto(&lanes);
                    // SAFETY: `runnable` and the filter saw the instructions.
                    unsafe { (kernel.compress)(&mut lanes) };
                    prop_assert_eq!(lanes, expected);
                }
            }
        }

        #[test]
        fn any_mix_of_messages_agrees_with_rust_crypto(
            starts in proptest::collection::vec(any::<([u32; 4], [u32; 8])>(), 0..=MAX_MESSAGES),
            sha256s in 0..=MAX_MESSAGES,
            bytes in proptest::collection::vec(any::<u8>(), 0..3000),
            shift in 0..70usize,
        ) {
            let mut lanes = lanes(&starts, sha256s, &bytes, shift);
            let expected = by_rust_crypto(&lanes);
            let mut only_sha256 = lanes.clone();
            compress(&mut lanes);
            prop_assert_eq!(&lanes, &expected);
            compress_sha256s(&mut only_sha256);
            prop_assert!(only_sha256.iter().zip(&expected).all(|(lane, expected)| lane.sha256 == expected.sha256));
        }
    }
}
