//! The data key of one payload.
//!
//! AES-256-GCM. A nonce is the chunk's number and whether it is the last one, so chunks can't be reordered, and a payload can't be
//! truncated undetected. No two payloads have the same key: each part of an upload derives its own.

use crate::chunks::TAG_BYTES;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::hmac;
use std::fmt;

/// The bytes were encrypted with another key, or changed since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NotOpened;

/// Encrypts and decrypts the chunks of one payload.
#[derive(Clone)]
pub struct DataKey {
    bytes: [u8; 32],
    cipher: LessSafeKey,
}

impl fmt::Debug for DataKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("DataKey")
    }
}

impl DataKey {
    /// `bytes`: from a source of random bytes, and used for one payload only.
    pub fn new(bytes: [u8; 32]) -> DataKey {
        DataKey {
            bytes,
            cipher: cipher(&bytes),
        }
    }
    /// The key of a payload that belongs to this one, such as a part of an upload. `name` must be unique among these.
    pub fn derive(&self, name: &[u8]) -> DataKey {
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.bytes), name);
        let mut bytes = [0; 32];
        bytes.copy_from_slice(tag.as_ref());
        DataKey::new(bytes)
    }
    /// An ETag that only holders of this key can relate to the digest of a payload. `part`: its number, 0 for a whole object.
    pub fn etag(&self, digest: [u8; 16], part: u16) -> [u8; 16] {
        // Longer than the names of `derive`, so that no ETag is a part of a key.
        let message = [b"etag".as_slice(), &part.to_be_bytes(), &digest].concat();
        let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &self.bytes), &message);
        let mut etag = [0; 16];
        etag.iter_mut().zip(tag.as_ref()).for_each(|(byte, of_tag)| *byte = *of_tag);
        etag
    }
    pub(crate) fn bytes(&self) -> &[u8; 32] {
        &self.bytes
    }
    /// Encrypts a chunk in place, and appends its tag.
    pub fn encrypt(&self, chunk: u64, is_last: bool, bytes: &mut Vec<u8>) {
        encrypt(&self.cipher, nonce_of(chunk, is_last), &[], bytes);
    }
    /// Decrypts a chunk: `bytes[from..]`, its tag included. The plaintext moves to the start of `bytes`; returns its length.
    pub fn open(&self, chunk: u64, is_last: bool, bytes: &mut [u8], from: usize) -> Result<usize, NotOpened> {
        let nonce = Nonce::assume_unique_for_key(nonce_of(chunk, is_last));
        let opened = self.cipher.open_within(nonce, Aad::empty(), bytes, from..);
        opened.map(|plain| plain.len()).map_err(|_| NotOpened)
    }
}

fn nonce_of(chunk: u64, is_last: bool) -> [u8; NONCE_LEN] {
    let mut nonce = [0; NONCE_LEN];
    let (number, rest) = nonce.split_at_mut(8);
    number.copy_from_slice(&chunk.to_le_bytes());
    rest[0] = u8::from(is_last);
    nonce
}

pub(crate) fn cipher(key: &[u8; 32]) -> LessSafeKey {
    LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).expect("the key has the length that the cipher takes"))
}

/// `context`: bytes that opening must name again.
pub(crate) fn encrypt(cipher: &LessSafeKey, nonce: [u8; NONCE_LEN], context: &[u8], bytes: &mut Vec<u8>) {
    bytes.reserve(TAG_BYTES);
    cipher
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(context), bytes)
        .expect("a chunk is shorter than the cipher's limit of 64 GiB");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chunk_opens_only_in_its_place() {
        let key = DataKey::new([7; 32]);
        let mut encrypted = b"0123456789".to_vec();
        key.encrypt(3, false, &mut encrypted);
        assert_eq!(encrypted.len(), 10 + TAG_BYTES);
        let open = |key: &DataKey, chunk, is_last| {
            let mut bytes = [b"junk".as_slice(), &encrypted].concat();
            let length = key.open(chunk, is_last, &mut bytes, 4)?;
            bytes.truncate(length);
            Ok(bytes)
        };
        assert_eq!(open(&key, 3, false), Ok(b"0123456789".to_vec()));
        assert_eq!(open(&key, 4, false), Err(NotOpened));
        assert_eq!(open(&key, 3, true), Err(NotOpened));
        assert_eq!(open(&key.derive(b"part 1"), 3, false), Err(NotOpened));
    }
}
