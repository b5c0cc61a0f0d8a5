//! An object's metadata: the headers that are returned with it, and internal attributes.
//!
//! ```text
//! bytes field
//!     1 version            1
//!       pairs              name length 2, name, value length 2, value
//! ```
//! A name is that of a header in lower case, or begins with `openlake-`: a tag is `openlake-tag-KEY`, and `openlake-stored-ms` is when an
//! object was stored whose metadata was changed since. `openlake-version` identifies the version (`version_id.rs`). `openlake-restored`, as
//! the first pair, indicates that the current version also has a noncurrent record: drives count the two as one. `openlake-initiator` names
//! who initiated a multipart upload. `openlake-lost` names the bytes that are unrecoverable (`lost.rs`). `openlake-remote` and
//! `openlake-fetched` belong to linked buckets (`link_mark.rs`).
//!
//! A checksum is a pair as well, like `x-amz-checksum-xxhash3` with its value in base64. So algorithms have no numbers, and a new one
//! changes no format.

pub(crate) mod encryption;
pub(crate) mod etag;
pub(crate) mod info;
pub(crate) mod link_mark;
pub(crate) mod lost;
pub(crate) mod object_lock;
pub(crate) mod version_id;

use bytes::Bytes;
pub(crate) use openlake_drive::{pairs_of, value_of};

/// Most bytes of encoded metadata. Drives take 16 KiB; the record of an upload adds some of its own, and so does encryption.
pub const METADATA_BYTES: usize = (16 << 10) - 1024;
/// The header of an object's storage class. Objects of the class STANDARD have none.
pub const STORAGE_CLASS: &str = "x-amz-storage-class";
/// When the object was stored, if its metadata was changed since. The version that has the new metadata is younger.
pub(crate) const STORED_MS: &str = "openlake-stored-ms";
/// Of a multipart upload: the unique id of the user or role session that initiated it, a space, and its ARN. Absent: the root user.
pub const INITIATOR: &str = "openlake-initiator";
const TAG_PREFIX: &str = "openlake-tag-";

/// Lower-case header names and their values, in order: `content-type`, `x-amz-meta-...`, `x-amz-checksum-crc32`, ...
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    pub pairs: Vec<(String, String)>,
}

impl Metadata {
    /// The value of a name, if present.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.pairs.iter().find(|(known, _)| known == name).map(|(_, value)| value.as_str())
    }
    /// Keys and values of the object's tags.
    pub fn tags(&self) -> impl Iterator<Item = (&str, &str)> {
        let pairs = self.pairs.iter();
        pairs.filter_map(|(name, value)| Some((name.strip_prefix(TAG_PREFIX)?, value.as_str())))
    }
    /// Replaces all tags.
    pub fn set_tags<'tag>(&mut self, tags: impl IntoIterator<Item = (&'tag str, &'tag str)>) {
        self.pairs.retain(|(name, _)| !name.starts_with(TAG_PREFIX));
        let pair = |(key, value): (&str, &str)| ([TAG_PREFIX, key].concat(), value.to_owned());
        self.pairs.extend(tags.into_iter().map(pair));
    }
    /// Names and values must be shorter than 65,536 bytes; callers limit them.
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(self.encoded_bytes());
        bytes.push(1);
        for text in self.pairs.iter().flat_map(|(name, value)| [name, value]) {
            put_text(&mut bytes, text);
        }
        bytes.into()
    }
    /// The length of [`Metadata::encode`].
    pub fn encoded_bytes(&self) -> usize {
        1 + self.pairs.iter().map(|(name, value)| 4 + name.len() + value.len()).sum::<usize>()
    }
    /// The inverse of [`Metadata::encode`]. Damaged bytes give the pairs before the damage.
    pub fn decode(bytes: &[u8]) -> Metadata {
        let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
        Metadata {
            pairs: pairs_of(bytes).map(owned).collect(),
        }
    }
}

/// Metadata in its encoded form with more pairs at its end.
pub(crate) fn with_pairs<'pair>(encoded: &Bytes, pairs: impl IntoIterator<Item = (&'pair str, &'pair str)>) -> Bytes {
    let mut bytes = if encoded.is_empty() { vec![1] } else { encoded.to_vec() };
    for text in pairs.into_iter().flat_map(|(name, value)| [name, value]) {
        put_text(&mut bytes, text);
    }
    bytes.into()
}

/// Metadata in its encoded form without the pairs of these names.
pub(crate) fn without_pairs(encoded: &Bytes, names: &[&str]) -> Bytes {
    with_pairs(&Bytes::new(), pairs_of(encoded).filter(|(name, _)| !names.contains(name)))
}

fn put_text(bytes: &mut Vec<u8>, text: &str) {
    bytes.extend_from_slice(&(text.len() as u16).to_le_bytes());
    bytes.extend_from_slice(text.as_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn the_encoded_form_has_the_predicted_length_and_decodes(pairs in vec((".{0,20}", ".{0,50}"), 0..5)) {
            let metadata = Metadata { pairs };
            let encoded = metadata.encode();
            prop_assert_eq!(encoded.len(), metadata.encoded_bytes());
            prop_assert_eq!(Metadata::decode(&encoded), metadata);
        }
    }
}
