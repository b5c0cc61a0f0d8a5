//! Reed-Solomon over GF(2^8): k data shards and m parity shards, any k of which are enough to rebuild all others.
//!
//! `matrix` defines the bytes on disk, so read it first. `code` is the interface, `galois` the field, and `simd` has a kernel for each
//! instruction set.

#![deny(unsafe_code, missing_docs)]

mod code;
mod error;
mod galois;
mod matrix;
mod simd;

pub use code::Code;
pub use error::ErasureError;
pub use matrix::MAX_SHARDS;
pub use simd::dispatch::Kernel;
