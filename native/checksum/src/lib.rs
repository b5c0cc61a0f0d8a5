//! Checksums and digests: CRC-64/NVME, which protects every byte that OpenLake stores and sends, and those that S3 clients use.
//!
//! All three CRCs share their code. `polynomial` computes tables and constants from a generator polynomial at compile time, and `simd` uses
//! the fastest carry-less multiplication of the CPU. MD5 and SHA-256 of several bodies are computed side by side. RustCrypto computes
//! SHA-1, SHA-512 and, on CPUs with instructions for it, a single SHA-256; xxHashes are those of `twox-hash`.

#![deny(unsafe_code, missing_docs)]
#![deny(unsafe_op_in_unsafe_fn, clippy::undocumented_unsafe_blocks)]

pub mod algorithm;
pub mod base64;
mod block_buffer;
mod combine;
mod cpu;
mod crc32;
mod crc64;
pub mod encoded_words;
mod hex;
mod lanes;
pub mod md5;
mod polynomial;
pub mod sha1;
pub mod sha256;
mod sha512;
mod simd;
mod stable_hash;
mod xxhash;

pub use algorithm::{Algorithm, Hasher};
pub use combine::{combine, combine_crc32, combine_crc32c};
pub use cpu::{Instructions, allows, leave_out};
pub use crc32::{Crc32, Crc32c};
pub use crc64::{Crc64, crc64, crc64_seeded};
pub use hex::{from_hex, hex, vec_from_hex};
pub use lanes::chunks::ChunkDigests;
pub use lanes::offload::DigestWorker;
pub use lanes::stream::LaneDigests;
pub use lanes::{DigestLanes, LaneDigest, OffloadGuard};
pub use simd::dispatch::Kernel;
pub use stable_hash::stable_hash;
