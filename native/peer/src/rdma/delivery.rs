//! Direct delivery: the node that stores blocks writes them into a client's memory, on behalf of the coordinator.
//!
//! ```text
//! destination  region, first u64 (where the first block begins), stride u64 (from one block to the next)
//! delivered    block: length u32, checksum u64
//! ```

use crate::codec::{Cursor, DecodeError, Wire, Writer};
use openlake_fabric::RemoteRegion;

/// The destination of a response's blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Destination {
    pub region: RemoteRegion,
    /// The offset of the first block.
    pub first: u64,
    /// From the beginning of a block to that of the next one.
    pub stride: u64,
}

/// A block that was written to its destination.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DeliveredBlock {
    pub length: u32,
    /// CRC-64/NVME of its bytes.
    pub checksum: u64,
}

/// All blocks that were asked for; none: nothing was written, or will be.
pub type Delivered = Option<Vec<DeliveredBlock>>;

impl Wire for Destination {
    const MIN_BYTES: usize = RemoteRegion::MIN_BYTES + 16;
    fn encode(&self, writer: &mut Writer<'_>) {
        self.region.encode(writer);
        writer.u64(self.first);
        writer.u64(self.stride);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<Destination, DecodeError> {
        Ok(Destination {
            region: Wire::decode(cursor)?,
            first: cursor.u64()?,
            stride: cursor.u64()?,
        })
    }
}

impl Wire for DeliveredBlock {
    const MIN_BYTES: usize = 12;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.u32(self.length);
        writer.u64(self.checksum);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<DeliveredBlock, DecodeError> {
        Ok(DeliveredBlock {
            length: cursor.u32()?,
            checksum: cursor.u64()?,
        })
    }
}
