//! Layout of an encrypted payload.
//!
//! The plaintext is split into chunks of 64 KiB; the last one may be shorter. Each is encrypted separately and followed by a 16-byte tag,
//! so a range can be read without the preceding bytes. An empty payload stays empty.

/// Plaintext of all chunks but the last.
pub const CHUNK_BYTES: usize = 64 << 10;
/// What each chunk grows by.
pub const TAG_BYTES: usize = 16;
const ENCRYPTED_CHUNK_BYTES: u64 = (CHUNK_BYTES + TAG_BYTES) as u64;

/// Length of a plaintext once it is encrypted.
pub fn encrypted_length(plain: u64) -> u64 {
    plain.saturating_add(plain.div_ceil(CHUNK_BYTES as u64).saturating_mul(TAG_BYTES as u64))
}

/// The chunks that hold a range of the plaintext.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EncryptedSpan {
    /// Number of the first chunk.
    pub chunk: u64,
    /// Where it begins in the encrypted payload, and how many bytes to read from there.
    pub first: u64,
    pub length: u64,
    /// Bytes of the first chunk that precede the range.
    pub skip: u64,
}

impl EncryptedSpan {
    /// For plaintext bytes `first..first + length` of `size`.
    pub fn of(first: u64, length: u64, size: u64) -> EncryptedSpan {
        let chunk_bytes = CHUNK_BYTES as u64;
        let chunk = first / chunk_bytes;
        let end = first.saturating_add(length).min(size);
        // The range's last chunk, to its end.
        let plain_end = end.div_ceil(chunk_bytes).saturating_mul(chunk_bytes).min(size);
        let start = chunk.saturating_mul(ENCRYPTED_CHUNK_BYTES);
        EncryptedSpan {
            chunk,
            first: start,
            length: encrypted_length(plain_end).saturating_sub(start),
            skip: first % chunk_bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn a_range_is_read_with_the_chunks_around_it() {
        let (chunk, encrypted) = (CHUNK_BYTES as u64, ENCRYPTED_CHUNK_BYTES);
        let span = |chunk, first, length, skip| EncryptedSpan {
            chunk,
            first,
            length,
            skip,
        };
        assert_eq!(EncryptedSpan::of(0, 10, 10), span(0, 0, 26, 0));
        assert_eq!(EncryptedSpan::of(3, 1, 10), span(0, 0, 26, 3));
        assert_eq!(EncryptedSpan::of(chunk, 1, 3 * chunk), span(1, encrypted, encrypted, 0));
        assert_eq!(EncryptedSpan::of(chunk - 1, 2, 3 * chunk), span(0, 0, 2 * encrypted, chunk - 1));
        assert_eq!(EncryptedSpan::of(2 * chunk, 5, 2 * chunk + 5), span(2, 2 * encrypted, 21, 0));
    }

    proptest! {
        #[test]
        fn spans_are_within_the_payload_and_cover_their_range(size in 1u64..1 << 40, first: u64, length: u64) {
            let first = first % size;
            let length = 1 + length % (size - first);
            let span = EncryptedSpan::of(first, length, size);
            prop_assert!(span.first + span.length <= encrypted_length(size));
            prop_assert!(span.skip + length + TAG_BYTES as u64 <= span.length);
            prop_assert_eq!(span.chunk * CHUNK_BYTES as u64 + span.skip, first);
        }
    }
}
