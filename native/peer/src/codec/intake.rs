//! The wire format of the messages about a shard that a client supplies.
//!
//! ```text
//! expected shard  key, write id 16, block shift u8, length u64, seed 16, is data u8
//! shard digests   min ballot 16, checksums list (CRC-64 u64, CRC-32 u32), fingerprint bytes
//! ```

use openlake_drive::{ExpectedShard, ShardDigests};

wire_struct!(ExpectedShard { key, write_id, block_shift, length, seed, is_data as "is data"; signer }, min_bytes = 42);

wire_struct!(
    ShardDigests {
        min_ballot,
        checksums,
        fingerprint
    },
    min_bytes = 24
);
