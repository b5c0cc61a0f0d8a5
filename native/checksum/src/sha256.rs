//! SHA-256 (FIPS 180-4) and HMAC-SHA256 (RFC 2104), for payload hashes and signatures.

use crate::block_buffer::{BlockBuffer, pad};
use crate::simd::digest_kernels::compress_without_md5;
use crate::simd::md5::Lane;
use crate::simd::sha256_alone::compress;
use crate::simd::words::BLOCK_BYTES;

/// FIPS 180-4 section 5.3.3.
pub(crate) const START: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

/// A SHA-256 of bytes that arrive in pieces.
#[derive(Clone, Debug)]
pub struct Sha256 {
    state: [u32; 8],
    buffer: BlockBuffer,
}

impl Sha256 {
    /// A digest of no bytes yet.
    pub fn new() -> Self {
        Self {
            state: START,
            buffer: BlockBuffer::new(),
        }
    }

    /// Adds `bytes`.
    pub fn update(&mut self, bytes: &[u8]) {
        self.buffer.update(bytes, |blocks| compress(&mut self.state, blocks));
    }

    /// The digest of all bytes.
    pub fn finish(self) -> [u8; 32] {
        finish(self.state, self.buffer.partial(), self.buffer.length())
    }
}

impl Default for Sha256 {
    fn default() -> Self {
        Self::new()
    }
}

/// Ends a digest of `length` bytes. `partial`: the last ones, less than a block.
pub(crate) fn finish(mut state: [u32; 8], partial: &[u8], length: u64) -> [u8; 32] {
    pad(partial, length.wrapping_mul(8).to_be_bytes(), |blocks| compress(&mut state, blocks));
    digest_of(state)
}

fn digest_of(state: [u32; 8]) -> [u8; 32] {
    let mut digest = [0; 32];
    for (bytes, word) in digest.as_chunks_mut().0.iter_mut().zip(state) {
        *bytes = word.to_be_bytes();
    }
    digest
}

/// SHA-256 of `bytes`.
pub fn digest(bytes: &[u8]) -> [u8; 32] {
    let mut hash = Sha256::new();
    hash.update(bytes);
    hash.finish()
}

/// The SHA-256s of messages that fit into one block with their padding, side by side where that is faster.
pub fn short_digests<const BYTES: usize, const COUNT: usize>(messages: [[u8; BYTES]; COUNT]) -> [[u8; 32]; COUNT] {
    const { assert!(BYTES + 9 <= BLOCK_BYTES) };
    let mut padded = [[[0; BLOCK_BYTES]]; COUNT];
    for (padded, message) in padded.iter_mut().zip(&messages) {
        pad(message, (8 * BYTES as u64).to_be_bytes(), |blocks| padded.copy_from_slice(blocks));
    }
    let mut lanes = padded.each_ref().map(|blocks| Lane {
        sha256: Some(START),
        blocks,
        ..Lane::default()
    });
    compress_without_md5(&mut lanes);
    lanes.map(|lane| digest_of(lane.sha256.unwrap_or(START)))
}

/// A prepared key for HMAC-SHA256. It saves two blocks for each signature.
#[derive(Clone, Debug)]
pub struct HmacKey {
    inner: Sha256,
    outer: Sha256,
}

impl HmacKey {
    /// Prepares `key`, of any length.
    pub fn new(key: &[u8]) -> Self {
        let short_key = if key.len() > BLOCK_BYTES { &digest(key)[..] } else { key };
        let padded = |pad: u8| {
            let mut block = [pad; BLOCK_BYTES];
            for (target, source) in block.iter_mut().zip(short_key) {
                *target ^= source;
            }
            let mut hash = Sha256::new();
            hash.update(&block);
            hash
        };
        Self {
            inner: padded(0x36),
            outer: padded(0x5c),
        }
    }

    /// HMAC-SHA256 of `message` with this key.
    pub fn sign(&self, message: &[u8]) -> [u8; 32] {
        let mut inner = self.inner.clone();
        inner.update(message);
        let mut outer = self.outer.clone();
        outer.update(&inner.finish());
        outer.finish()
    }
}

/// HMAC-SHA256 of `message` with `key`, of any length.
pub fn hmac(key: &[u8], message: &[u8]) -> [u8; 32] {
    HmacKey::new(key).sign(message)
}
