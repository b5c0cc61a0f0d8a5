//! The messages of direct transfers, in which a client reads or supplies a shard itself (direct.md).

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::key::Key;
use bytes::Bytes;

/// Announces a shard that a client will supply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpectedShard {
    pub key: Key,
    pub write_id: WriteId,
    pub block_shift: u8,
    pub length: u64,
    /// Of the fingerprint. The client never learns it.
    pub seed: [u8; 16],
    /// The blocks of a data shard get a CRC-32 too, which is part of the ETag.
    pub is_data: bool,
    /// The access key or role that uploads it; 0 for the root user. The drive's node takes it from the request's fence.
    pub signer: u64,
}

/// What a drive has computed from the bytes that it staged for a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardDigests {
    /// As in [`crate::Answer::Staged`].
    pub min_ballot: Ballot,
    /// The CRC-64/NVME and the CRC-32 of each block of a data shard.
    pub checksums: Vec<(u64, u32)>,
    pub fingerprint: Bytes,
}
