//! The wire format of the messages about a shard that a client supplies.
//!
//! ```text
//! expected shard  key, write id 16, block shift u8, length u64, seed 16, is data u8
//! shard digests   min ballot 16, checksums list (CRC-64 u64, CRC-32 u32), fingerprint bytes
//! ```

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_drive::{ExpectedShard, ShardDigests};

/// The protocol version that added direct transfers.
pub const DIRECT_SINCE: u8 = 4;

impl Wire for ExpectedShard {
    const MIN_BYTES: usize = 42;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.key.encode(writer);
        self.write_id.encode(writer);
        writer.u8(self.block_shift);
        writer.u64(self.length);
        writer.raw(&self.seed);
        writer.u8(u8::from(self.is_data));
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<ExpectedShard, DecodeError> {
        Ok(ExpectedShard {
            key: Wire::decode(cursor)?,
            write_id: Wire::decode(cursor)?,
            block_shift: cursor.u8()?,
            length: cursor.u64()?,
            seed: cursor.array()?,
            is_data: cursor.flag("is data")?,
            signer: 0,
        })
    }
}

impl Wire for ShardDigests {
    const MIN_BYTES: usize = 24;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.min_ballot.encode(writer);
        self.checksums.encode(writer);
        writer.bytes(&self.fingerprint);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<ShardDigests, DecodeError> {
        Ok(ShardDigests {
            min_ballot: Wire::decode(cursor)?,
            checksums: Wire::decode(cursor)?,
            fingerprint: cursor.bytes()?,
        })
    }
}
