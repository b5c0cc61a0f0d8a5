//! The state of a key on a drive: its versions without their bytes, its commit mark, and its minimum ballot.

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::record::{Coding, Kind, Record};
use bytes::Bytes;

/// A version without its bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Head {
    pub ballot: Ballot,
    pub write_id: WriteId,
    pub origin: Ballot,
    pub base: Option<Ballot>,
    pub kind: Kind,
    pub unconditional: bool,
    pub size: u64,
    pub etag: [u8; 16],
    pub etag_parts: u16,
    pub metadata: Bytes,
    pub coding: Coding,
    pub slot: u8,
    pub payload_size: u64,
    /// Whether the shard is held inside the record.
    pub inline: bool,
}

impl Head {
    /// Copies the metadata, which would pin a receive buffer.
    pub fn of(record: &Record, inline: bool) -> Head {
        Head {
            ballot: record.ballot,
            write_id: record.write_id,
            origin: record.origin,
            base: record.base,
            kind: record.kind,
            unconditional: record.unconditional,
            size: record.size,
            etag: record.etag,
            etag_parts: record.etag_parts,
            metadata: Bytes::copy_from_slice(&record.metadata),
            coding: record.coding,
            slot: record.slot,
            payload_size: record.payload_size,
            inline,
        }
    }
}

/// All a drive knows of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyState {
    /// Newest first: the newest committed one and all newer ones.
    pub records: Vec<Head>,
    pub committed: Option<Ballot>,
    /// For ballots <= this, a record the drive lacks is unknown rather than absent.
    pub backfilling: Option<Ballot>,
    pub min_ballot: Ballot,
}

/// One key of a scan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScanRow {
    pub name: Bytes,
    pub state: KeyState,
}
