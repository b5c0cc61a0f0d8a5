//! The ETag of a body in a bucket that computes no MD5 (docs/internals/decisions/0048-opaque-etags.md).
//!
//! ```text
//! bytes field, big-endian
//!     8 CRC-64/NVME
//!     4 CRC-32
//!     4 size modulo 2^32
//! ```
//! All files of one size that end with their own CRC-64 have the same CRC-64. The CRC-32 distinguishes them, which If-Match depends on.

use openlake_checksum::{Crc32, crc64};
use openlake_object::ObjectInfo;

const CHECKSUM_TYPE: &str = "x-amz-checksum-type";

/// The ETag of bytes that arrive in pieces. The caller provides their CRC-64, which it may get without reading them.
pub(crate) struct CrcEtag {
    crc32: Crc32,
    size: u64,
}

impl CrcEtag {
    pub(crate) fn new() -> CrcEtag {
        CrcEtag {
            crc32: Crc32::new(),
            size: 0,
        }
    }
    /// Continues after `size` bytes with this CRC-32.
    pub(crate) fn after(crc32: u32, size: u64) -> CrcEtag {
        let crc32 = Crc32::after(crc32);
        CrcEtag { crc32, size }
    }
    pub(crate) fn of(bytes: &[u8]) -> [u8; 16] {
        let mut etag = CrcEtag::new();
        etag.update(bytes);
        etag.finish(crc64(bytes))
    }
    pub(crate) fn update(&mut self, bytes: &[u8]) {
        self.crc32.update(bytes);
        self.size += bytes.len() as u64;
    }
    pub(crate) fn finish(&self, crc64: u64) -> [u8; 16] {
        (u128::from(crc64) << 64 | u128::from(self.crc32()) << 32 | u128::from(self.size as u32)).to_be_bytes()
    }
    /// The CRC-32 of the bytes so far.
    pub(crate) fn crc32(&self) -> u32 {
        self.crc32.finish()
    }
    /// Whether an object's ETag has this layout. That of an upload with one part ends in `-1` too, but only such objects store a checksum
    /// type.
    pub(crate) fn is_etag_of(info: &ObjectInfo) -> bool {
        info.etag_parts == 1 && info.etag.ends_with(&(info.size as u32).to_be_bytes()) && info.metadata.get(CHECKSUM_TYPE).is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::encoding::hex;

    #[test]
    fn it_is_both_crcs_and_the_size_however_the_body_is_split() {
        let mut etag = CrcEtag::new();
        for piece in ["1234", "", "56789"] {
            etag.update(piece.as_bytes());
        }
        // The check values of the two CRCs.
        assert_eq!(hex(&etag.finish(crc64(b"123456789"))), "ae8b14860a799888cbf4392600000009");
        assert_eq!(CrcEtag::of(b"123456789"), etag.finish(crc64(b"123456789")));
    }

    #[test]
    fn files_that_end_with_their_own_crc_differ() {
        let with_crc64 = |text: &[u8]| CrcEtag::of(&[text, &crc64(text).to_le_bytes()].concat());
        let (one, other) = (with_crc64(b"epoch 1"), with_crc64(b"epoch 2"));
        assert_eq!(one[..8], other[..8], "their CRC-64 collides");
        assert_ne!(one, other);
    }
}
