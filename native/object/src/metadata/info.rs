//! The attributes of an object that clients see.

use crate::metadata::link_mark::is_listed_mark;
use crate::metadata::version_id::{VersionId, VersionPlace};
use crate::metadata::{Metadata, STORED_MS, value_of};
use openlake_drive::{Ballot, FETCHED, Head, LINK_MARK, is_stub_mark};

/// An object's attributes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectInfo {
    pub size: u64,
    pub etag: [u8; 16],
    pub etag_parts: u16,
    pub last_modified_ms: u64,
    pub metadata: Metadata,
    /// Also distinguishes versions that have the same bytes.
    pub version: Ballot,
    /// Which version of its key it is.
    pub version_id: VersionId,
    /// Only in the result of a write to a cache bucket.
    pub cache_write: Option<CacheWrite>,
}

/// What became of an acknowledged write to a cache bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CacheWrite {
    Stored,
    /// The key is absent.
    Declined,
}

impl CacheWrite {
    /// As responses name it.
    pub fn name(self) -> &'static str {
        match self {
            CacheWrite::Stored => "stored",
            CacheWrite::Declined => "declined",
        }
    }
}

/// What a lookup in a cache bucket has found for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    Found,
    Missing,
    /// Missing, and its home is closed, so a write would be declined.
    Unreachable,
}

impl ObjectInfo {
    pub fn of(head: &Head) -> ObjectInfo {
        ObjectInfo {
            size: head.size,
            etag: head.etag,
            etag_parts: head.etag_parts,
            last_modified_ms: last_modified_ms(head),
            metadata: Metadata::decode(&head.metadata),
            version: head.origin,
            version_id: VersionPlace::of(head).map_or(VersionId::Null, |place| place.id),
            cache_write: None,
        }
    }
    /// Whether its ETag may be a remote's, which need not be a digest of its bytes.
    pub fn has_remote_etag(&self) -> bool {
        self.metadata.get(LINK_MARK).is_some()
    }
    /// Whether it is a stub that a listing has made.
    pub(crate) fn lacks_headers(&self) -> bool {
        self.metadata.get(LINK_MARK).is_some_and(is_listed_mark)
    }
    /// The parts that a client can read by number; 0 if its ETag has no count. What came from a remote is one part.
    pub fn parts_count(&self) -> u16 {
        let is_from_remote = self.metadata.get(FETCHED).is_some() || self.metadata.get(LINK_MARK).is_some_and(is_stub_mark);
        if is_from_remote { self.etag_parts.min(1) } else { self.etag_parts }
    }
}

/// When the object was stored. That does not change with its metadata.
pub(crate) fn last_modified_ms(head: &Head) -> u64 {
    let noted = value_of(&head.metadata, STORED_MS).and_then(|text| text.parse().ok());
    noted.unwrap_or(head.origin.time_ms())
}
