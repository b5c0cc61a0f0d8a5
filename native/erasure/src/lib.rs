//! Reed-Solomon over GF(2^8): k data shards and m parity shards, any k of which are enough to rebuild all others.
//!
//! `matrix` defines the bytes on disk, so read it first. `code` is the interface, `galois` the field, and `simd` has a kernel for each
//! instruction set. `geometry` cuts a payload into stripes, and `fingerprint` verifies parity that someone else has computed.

#![deny(unsafe_code, missing_docs)]

mod code;
mod error;
mod fingerprint;
mod galois;
mod geometry;
mod matrix;
mod simd;

pub use code::Code;
pub use error::ErasureError;
pub use fingerprint::Fingerprint;
pub use geometry::Geometry;
pub use matrix::MAX_SHARDS;
pub use simd::dispatch::Kernel;
