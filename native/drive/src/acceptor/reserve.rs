//! Which records may use the reserve of a full drive (docs/concepts/space.md, "The reserve").

use crate::acceptor::Acceptor;
use crate::acceptor::payload::{ShardPayload, claim_of};
use crate::format::PAGE_BYTES;
use crate::protocol::handoff::is_handoff_key;
use crate::protocol::{Ballot, Key, Kind, RESERVED_BUCKET, Record, Shard, Space};
use crate::space::Claim;

/// Additions may take this fraction of one segment from the reserve.
const ADDITIONS_PER_SEGMENT: u64 = 8;
/// What a new key costs in the log and the index, besides its name, metadata and shard.
const KEY_OVERHEAD_BYTES: u64 = 256;

/// Whether the record is another one of a version that is stored already.
fn rewrites_version(record: &Record, shard: &ShardPayload) -> bool {
    let is_shared = shard.extents.as_ref().is_some_and(|extents| extents.is_shared());
    is_shared || record.settles() || matches!(record.shard, Shard::Copied(_))
}

/// Whether a tombstone is a delete marker that replaces nothing: a noncurrent one, or one for a key without versions. It frees no space and
/// is never collected, so it counts as growth. Unlike `deletes_nothing`, it is not limited by the allowance for additions.
fn adds_marker(key: &Key, record: &Record) -> bool {
    let is_new_key = key.space == Space::Version || record.base == Some(Ballot::ZERO);
    is_new_key && !record.metadata.is_empty() && record.origin == record.ballot
}

impl Acceptor {
    /// The priority of a record when space is short.
    pub(super) fn claim_for(&self, key: &Key, record: &Record, shard: &ShardPayload) -> Claim {
        let claim = claim_of(shard);
        // A full cluster must be able to grow.
        if is_handoff_key(key) {
            return claim.min(Claim::Record);
        }
        if self.is_addition(key, record, shard) {
            return self.claim_for_addition(self.growth_bytes(key, record, shard));
        }
        match key.bucket {
            // A revocation must still fit after large settings have taken their share.
            RESERVED_BUCKET if record.settles() || self.growth_bytes(key, record, shard) <= PAGE_BYTES as u64 => claim.min(Claim::Record),
            RESERVED_BUCKET => claim.min(Claim::Growth),
            _ if record.kind == Kind::Tombstone && adds_marker(key, record) => Claim::Growth,
            _ if record.kind == Kind::Tombstone => claim,
            // Versions can be rewritten any number of times. What they grow by leaves room for revocations and deletes.
            _ if rewrites_version(record, shard) && self.growth_bytes(key, record, shard) == 0 => claim.min(Claim::Record),
            _ if rewrites_version(record, shard) => Claim::Growth,
            _ if record.fits_full_drive(key.space) => claim.min(Claim::Settling),
            _ => claim,
        }
    }

    /// Whether the record creates a bucket, a multipart upload or an empty object, or deletes an object that never existed. Clients
    /// can create any number of these.
    fn is_addition(&self, key: &Key, record: &Record, shard: &ShardPayload) -> bool {
        match key.space {
            Space::Object if record.kind == Kind::Tombstone && key.bucket != RESERVED_BUCKET => self.deletes_nothing(key, record),
            _ if record.kind == Kind::Tombstone || record.settles() => false,
            _ if key.bucket == RESERVED_BUCKET => record.is_marked_as_addition(),
            Space::Upload => self.stored_bytes(key).is_none(),
            space => shard.shard_length == 0 && !record.fits_full_drive(space),
        }
    }

    /// Whether a tombstone is the first record of its key. One that replaces a version which this drive missed is not, if its base shows
    /// that.
    fn deletes_nothing(&self, key: &Key, record: &Record) -> bool {
        let is_first = record.origin == record.ballot && record.base.is_none_or(|base| base == Ballot::ZERO);
        is_first && self.index.borrow().get(key).is_none_or(|row| row.newest().is_none())
    }

    /// Additions share a small allowance while the drive is full, and count as data once that is used up.
    fn claim_for_addition(&self, growth_bytes: u64) -> Claim {
        if self.capacity.has_room_for(Claim::Data) {
            self.added_while_full_bytes.set(0);
            return Claim::Growth;
        }
        let added_bytes = self.added_while_full_bytes.get() + growth_bytes;
        if added_bytes > u64::from(self.io.geometry().segment_bytes) / ADDITIONS_PER_SEGMENT {
            return Claim::Data;
        }
        self.added_while_full_bytes.set(added_bytes);
        Claim::Growth
    }

    /// How much more the key takes once the record has replaced what it holds.
    fn growth_bytes(&self, key: &Key, record: &Record, shard: &ShardPayload) -> u64 {
        let bytes = record.metadata.len() as u64 + shard.shard_length;
        match self.stored_bytes(key) {
            Some(stored_bytes) => bytes.saturating_sub(stored_bytes),
            None => bytes + key.name.len() as u64 + KEY_OVERHEAD_BYTES,
        }
    }

    /// Metadata and shard of the key's newest version. `None`: it has none, or a tombstone.
    fn stored_bytes(&self, key: &Key) -> Option<u64> {
        let index = self.index.borrow();
        let newest = index.get(key)?.newest().filter(|entry| entry.head.kind == Kind::Data)?;
        Some(newest.head.metadata.len() as u64 + newest.shard_length)
    }
}
