//! The attributes of a new version, and its record without ballots and shards.

use crate::commit::condition::Condition;
use crate::metadata::version_id::as_new_version;
use crate::set::bucket_view::Versioning;
use crate::set::operation::Operation;
use bytes::Bytes;
use openlake_drive::{Ballot, Coding, Key, Kind, Record, Shard, WriteId};

/// The attributes of a version other than its bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Label {
    pub etag: [u8; 16],
    pub etag_parts: u16,
    pub metadata: Bytes,
    /// The object's size, if the payload is not the object itself: manifests, and what is encrypted.
    pub size: Option<u64>,
    /// For a manifest: the key of its upload's record. Drives that are full take what is stored for an upload's record.
    pub manifest_of: Option<Key>,
    /// The payload is that of a stored record, which this one replaces or outlives. Drives that are full take it.
    pub is_copy: bool,
}

pub(crate) fn template(
    operation: &Operation,
    write_id: WriteId,
    coding: Coding,
    length: u64,
    label: &Label,
    condition: &Condition,
) -> Record {
    let metadata = match operation.terms.versioning() {
        Versioning::Enabled => as_new_version(&label.metadata, false),
        Versioning::Off | Versioning::Suspended => label.metadata.clone(),
    };
    Record {
        ballot: Ballot::ZERO,
        write_id,
        origin: Ballot::ZERO,
        base: None,
        kind: Kind::Data,
        unconditional: *condition == Condition::None,
        size: label.size.unwrap_or(length),
        etag: label.etag,
        etag_parts: label.etag_parts,
        metadata,
        coding,
        slot: 0,
        payload_size: length,
        shard: Shard::None,
    }
}
