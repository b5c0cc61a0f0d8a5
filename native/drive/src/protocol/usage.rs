//! Bucket usage in S3's object sizes: per drive for its set, and summed over sets.

use crate::protocol::key::Space;
use crate::protocol::key_state::Head;
use crate::protocol::metadata::{FETCHED, LINK_MARK, is_stub_mark, value_of};
use crate::protocol::record::Kind;

/// Begins the metadata of a current version that is also still stored as a noncurrent one, as after an undelete. It is an encoded pair
/// without a value. The two records count as one version.
pub const RESTORED_MARK: &[u8] = b"\x01\x11\x00openlake-restored\x00\x00";

/// Only versions that are known to be committed count; a tombstone, also a delete marker, and a stub count as nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BucketUsage {
    /// Keys whose newest version is an object, and the sizes of these.
    pub objects: u64,
    pub bytes: u64,
    /// Versions that are kept behind the newest one.
    pub older_versions: u64,
    pub older_version_bytes: u64,
    /// Parts, whether or not an object is made of them.
    pub parts: u64,
    pub part_bytes: u64,
    /// Parts that versions are made of, and the sizes of these versions.
    pub joined_parts: u64,
    pub joined_bytes: u64,
}

impl BucketUsage {
    /// Numbers in it.
    pub const FIELDS: usize = 8;

    /// What one committed version of a key adds.
    pub fn of(space: Space, head: &Head) -> BucketUsage {
        let nothing = BucketUsage::default();
        let is_stub = || head.payload_size == 0 && value_of(&head.metadata, LINK_MARK).is_some_and(is_stub_mark);
        if head.kind == Kind::Tombstone || space == Space::Upload || is_stub() {
            return nothing;
        }
        if space == Space::Part {
            return BucketUsage {
                parts: 1,
                part_bytes: head.size,
                ..nothing
            };
        }
        let joined = match head.coding.manifest {
            // A manifest has 64 bytes for each part, and a shorter header.
            true if value_of(&head.metadata, FETCHED).is_some() => (head.payload_size / 64, head.size),
            true => (u64::from(head.etag_parts), head.size),
            false => (0, 0),
        };
        let version = BucketUsage {
            joined_parts: joined.0,
            joined_bytes: joined.1,
            ..nothing
        };
        match space {
            // Takes back what its noncurrent record adds.
            Space::Object if head.metadata.starts_with(RESTORED_MARK) => BucketUsage {
                objects: 1,
                bytes: head.size,
                older_versions: 1_u64.wrapping_neg(),
                older_version_bytes: head.size.wrapping_neg(),
                ..nothing
            },
            Space::Object => BucketUsage {
                objects: 1,
                bytes: head.size,
                ..version
            },
            _ => BucketUsage {
                older_versions: 1,
                older_version_bytes: head.size,
                ..version
            },
        }
    }
    /// The numbers in the order of the fields.
    pub fn to_array(self) -> [u64; BucketUsage::FIELDS] {
        [
            self.objects,
            self.bytes,
            self.older_versions,
            self.older_version_bytes,
            self.parts,
            self.part_bytes,
            self.joined_parts,
            self.joined_bytes,
        ]
    }
    /// The inverse of [`BucketUsage::to_array`].
    pub fn from_array(fields: [u64; BucketUsage::FIELDS]) -> BucketUsage {
        let [
            objects,
            bytes,
            older_versions,
            older_version_bytes,
            parts,
            part_bytes,
            joined_parts,
            joined_bytes,
        ] = fields;
        BucketUsage {
            objects,
            bytes,
            older_versions,
            older_version_bytes,
            parts,
            part_bytes,
            joined_parts,
            joined_bytes,
        }
    }
    /// Both together. Numbers wrap, so that differences can be added up in any order.
    #[must_use]
    pub fn plus(self, other: BucketUsage) -> BucketUsage {
        self.zip(other, u64::wrapping_add)
    }
    /// This without the other, also where that is below zero for now.
    #[must_use]
    pub fn minus(self, other: BucketUsage) -> BucketUsage {
        self.zip(other, u64::wrapping_sub)
    }
    /// The same with zero for what is below zero: a drive that has a restored version may still lack its noncurrent record.
    #[must_use]
    pub fn at_least_zero(self) -> BucketUsage {
        BucketUsage::from_array(self.to_array().map(|field| field.cast_signed().max(0).cast_unsigned()))
    }
    fn zip(self, other: BucketUsage, join: impl Fn(u64, u64) -> u64) -> BucketUsage {
        let (mut fields, others) = (self.to_array(), other.to_array());
        fields
            .iter_mut()
            .zip(others)
            .for_each(|(field, other)| *field = join(*field, other));
        BucketUsage::from_array(fields)
    }
    /// Parts that no version is made of, and their bytes: of open uploads, and some that are about to be removed.
    pub fn loose_parts(&self) -> (u64, u64) {
        (
            self.parts.saturating_sub(self.joined_parts),
            self.part_bytes.saturating_sub(self.joined_bytes),
        )
    }
}
