//! CRC kernels, one file for each instruction set, and digests of several messages at once. All unsafe code of the crate is here. `scalar`
//! is the reference for the other kernels.

#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod avx2_clmul;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod avx512;
#[allow(unsafe_code)]
pub(crate) mod digest_kernels;
#[allow(unsafe_code)]
pub(crate) mod dispatch;
#[cfg(any(target_arch = "x86_64", target_arch = "aarch64"))]
#[allow(unsafe_code)]
mod fused;
#[allow(unsafe_code)]
pub(crate) mod md5;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod pclmul;
#[cfg(target_arch = "aarch64")]
#[allow(unsafe_code)]
mod pmull;
mod scalar;
#[allow(unsafe_code)]
mod sha256;
#[allow(unsafe_code)]
pub(crate) mod sha256_alone;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod sha256_halves;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod sha256_schedule;
mod sha256_words;
#[allow(unsafe_code)]
pub(crate) mod side_by_side;
#[allow(unsafe_code)]
pub(crate) mod words;
#[cfg(target_arch = "aarch64")]
#[allow(unsafe_code)]
mod words_neon;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod words_ternary;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod words_x86;
