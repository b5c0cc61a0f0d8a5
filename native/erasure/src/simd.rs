//! Kernels that multiply shards by a matrix, one file for each instruction set. All unsafe code of the crate is here. `scalar` is the
//! reference for the others.
//!
//! All compute `outputs[r][b] = sum over n of rows[r][n] * inputs[n][b]`. An input that ends before b counts as zero.

#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod avx2_gfni;
#[cfg(all(target_arch = "x86_64", feature = "shuffle"))]
#[allow(unsafe_code)]
mod avx2_shuffle;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod avx2_step;
#[cfg(target_arch = "x86_64")]
#[allow(unsafe_code)]
mod avx512_gfni;
#[allow(unsafe_code)]
pub(crate) mod dispatch;
mod doubling;
#[cfg(all(target_arch = "aarch64", feature = "shuffle"))]
#[allow(unsafe_code)]
mod neon_shuffle;
mod scalar;
#[allow(unsafe_code)]
pub(crate) mod shifted_sum;
