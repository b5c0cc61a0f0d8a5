//! What a record is stored under. Names are opaque bytes; order is bucket, space, name.

use bytes::Bytes;

/// Which kind of thing a name names; the spaces of a bucket never mix in a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Space {
    Object = 0,
    /// Multipart uploads: object key, 0x00, 16-byte upload id.
    Upload = 1,
    /// Their parts: object key, 0x00, 16-byte upload id, part number as 2 big-endian bytes, the part's 16-byte write id. A part is thus
    /// never replaced: sent again, it is another one.
    Part = 2,
    /// Versions of objects besides the newest one: object key, 0x00, 16 bytes that are smaller the younger the version is.
    Version = 3,
}

impl Space {
    /// The space of a stored byte, or `None`.
    pub fn from_byte(byte: u8) -> Option<Space> {
        match byte {
            0 => Some(Space::Object),
            1 => Some(Space::Upload),
            2 => Some(Space::Part),
            3 => Some(Space::Version),
            _ => None,
        }
    }
    /// How many bytes of a name of this space follow the object's key.
    pub fn suffix_bytes(self) -> usize {
        match self {
            Space::Object => 0,
            Space::Upload | Space::Version => 17,
            Space::Part => 35,
        }
    }
}

/// Bucket id of the cluster's own records: the cluster, slots, buckets and their settings.
pub const RESERVED_BUCKET: u64 = 0;

/// Bucket id of what a drive keeps for itself. No bucket has it or the one above.
pub const LOCAL_BUCKET: u64 = u64::MAX - 1;

/// A key of the protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// The bucket's random id; 0 is the reserved bucket.
    pub bucket: u64,
    pub space: Space,
    pub name: Bytes,
}

impl Key {
    /// The key of `name` in one space of a bucket.
    pub fn new(bucket: u64, space: Space, name: Bytes) -> Key {
        Key { bucket, space, name }
    }
    /// A copy that pins no request's memory.
    pub fn to_own(&self) -> Key {
        Key {
            name: Bytes::copy_from_slice(&self.name),
            ..*self
        }
    }
    /// The object key whose erasure set this key lives in: uploads, parts and noncurrent versions live beside their object.
    pub fn placement_name(&self) -> &[u8] {
        let keep = self.name.len().saturating_sub(self.space.suffix_bytes());
        &self.name[..keep]
    }
    /// The id of the upload that a record or part belongs to.
    pub fn upload(&self) -> Option<[u8; 16]> {
        let from = self.placement_name().len() + 1;
        self.name.get(from..from + 16)?.try_into().ok()
    }
}
