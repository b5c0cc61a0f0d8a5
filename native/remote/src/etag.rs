//! The forms of S3's ETags, and how that of a multipart object is computed.

use openlake_checksum::from_hex;
use openlake_checksum::md5::{self, Md5};

/// The digest and the count of parts. `None`: it has another form than S3's.
pub(crate) fn split_etag(text: &str) -> Option<([u8; 16], u16)> {
    let (digest, parts) = text.split_once('-').unwrap_or((text, "0"));
    from_hex(digest).zip(parts.parse().ok())
}

/// The digest and part count that stand for any ETag. One of another form is hashed, and gets a count so that clients do not take it for
/// an MD5.
pub fn parse_etag(text: &str) -> ([u8; 16], u16) {
    split_etag(text).unwrap_or_else(|| (md5::digest(text.as_bytes()), 1))
}

/// The MD5 of the MD5s of parts, over bytes that arrive in order.
pub struct MultipartMd5 {
    /// Of the parts that follow the present one.
    sizes: std::vec::IntoIter<u64>,
    left_bytes: u64,
    part: Md5,
    digests: Md5,
}

impl MultipartMd5 {
    /// `None`: there are no parts.
    pub fn new(part_sizes: Vec<u64>) -> Option<MultipartMd5> {
        let mut sizes = part_sizes.into_iter();
        Some(MultipartMd5 {
            left_bytes: sizes.next()?,
            sizes,
            part: Md5::new(),
            digests: Md5::new(),
        })
    }
    pub fn update(&mut self, mut bytes: &[u8]) {
        while bytes.len() as u64 > self.left_bytes {
            let (last, rest) = bytes.split_at(self.left_bytes as usize);
            self.part.update(last);
            self.digests.update(&std::mem::replace(&mut self.part, Md5::new()).finish());
            (self.left_bytes, bytes) = (self.sizes.next().unwrap_or(u64::MAX), rest);
        }
        self.left_bytes -= bytes.len() as u64;
        self.part.update(bytes);
    }
    pub fn finish(mut self) -> [u8; 16] {
        self.digests.update(&self.part.finish());
        self.digests.finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_digest_of_parts_does_not_depend_on_the_pieces(
            parts in prop::collection::vec(prop::collection::vec(any::<u8>(), 1..90), 1..5),
            piece_bytes in 1..200_usize,
        ) {
            let mut digest = MultipartMd5::new(parts.iter().map(|part| part.len() as u64).collect()).expect("it has parts");
            parts.concat().chunks(piece_bytes).for_each(|piece| digest.update(piece));
            let digests: Vec<u8> = parts.iter().flat_map(|part| md5::digest(part)).collect();
            prop_assert_eq!(digest.finish(), md5::digest(&digests));
        }
    }
}
