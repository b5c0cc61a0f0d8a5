//! A record: one version of one key as one slot of its erasure set holds it.

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::key::Space;
use bytes::Bytes;

/// Whether a version is an object or a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Data,
    Tombstone,
}

/// How an object's bytes were cut into shards. Equal for all slots of a write id.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Coding {
    pub data: u8,
    pub parity: u8,
    /// Bytes of one shard's block = 1 << block_shift.
    pub block_shift: u8,
    /// Every slot holds a full copy (tiny objects only).
    pub replicated: bool,
    /// The payload is a manifest of multipart parts, not the object's own bytes.
    pub manifest: bool,
}

impl Coding {
    /// Whether a payload of this size is a manifest of 1,024 parts or more. Most readers need only one of its blocks, so a drive sends none
    /// with the head.
    pub fn is_large_manifest(&self, payload_size: u64) -> bool {
        self.manifest && payload_size > 64 << 10
    }
}

/// The bytes of a shard, in the forms that an accept can carry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shard {
    /// No bytes: tombstones and empty objects.
    None,
    /// Travels and lives in the record. At most 64 KiB.
    Inline(Bytes),
    /// The same for a version that is stored already and gets another record: it is kept, becomes the newest again, or has other metadata.
    Copied(Bytes),
    /// Was staged under the record's write id; `length` bytes in all.
    Staged { length: u64 },
    /// The drive holds a record of the same write id and is to reuse its bytes (a version re-proposed at a higher ballot).
    Held,
}

/// A version as a drive stores it; see protocol.md, "Glossary" and "Ballots and write ids".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Record {
    pub ballot: Ballot,
    pub write_id: WriteId,
    /// Ballot at which its own coordinator proposed it first: the version; Last-Modified comes from it.
    pub origin: Ballot,
    /// Version found by the prepare that preceded it; `None` for a one-round write.
    /// `Some(Ballot::ZERO)`: the prepare found nothing.
    pub base: Option<Ballot>,
    pub kind: Kind,
    pub unconditional: bool,
    /// The object's size in bytes (for a manifest: the sum of its parts).
    pub size: u64,
    pub etag: [u8; 16],
    /// Parts of a multipart ETag (`-N`); 0 for a plain one.
    pub etag_parts: u16,
    /// Opaque to the drive, at most 16 KiB.
    pub metadata: Bytes,
    pub coding: Coding,
    pub slot: u8,
    /// Bytes the shards encode: the object's size, or the manifest's length.
    pub payload_size: u64,
    pub shard: Shard,
}

/// Ends the metadata of a record in the reserved bucket that creates something, and so may use only a small part of the reserve.
pub const ADDITION_MARK: &str = "openlake-addition";

impl Record {
    /// Whether its metadata ends with [`ADDITION_MARK`].
    pub(crate) fn is_marked_as_addition(&self) -> bool {
        self.metadata.ends_with(ADDITION_MARK.as_bytes())
    }
    /// Whether it brings nothing new and only decides what its key holds, on top of what a prepare found: a version re-proposed, or a
    /// tombstone. Once it is committed, all below it can be dropped; so it has to find room where others do not.
    pub fn settles(&self) -> bool {
        self.base.is_some() && (self.origin < self.ballot || self.kind == Kind::Tombstone)
    }
    /// Whether it is taken where there is no room for new data: it settles its key, or is about parts or a version that are stored already.
    /// Otherwise an upload that just fits could not be completed, and an object in a versioned bucket could not be deleted.
    pub fn fits_full_drive(&self, space: Space) -> bool {
        self.settles() || self.coding.manifest || space == Space::Upload || matches!(self.shard, Shard::Copied(_))
    }
}

/// Whether the metadata of a tombstone may make it a delete marker, which has a pair of this name. It also takes an encoded row, and a
/// false positive only adds a row to a page.
pub fn may_be_delete_marker(metadata: &[u8]) -> bool {
    const VERSION: &[u8] = b"openlake-version";
    metadata.windows(VERSION.len()).any(|window| window == VERSION)
}
