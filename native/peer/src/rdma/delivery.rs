//! Direct delivery: the node that stores blocks writes them into a client's memory, on behalf of the coordinator.
//!
//! ```text
//! destination    region, first u64 (where the first block begins), stride u64 (from one block to the next)
//! lease request  blocks u32 (not written yet), block bytes u32 (of the longest)                         (version 3)
//! lease          blocks u32 (0: cancel), duration u64 (microseconds since the lease request was sent)   (version 3)
//! delivered      block: length u32, checksum u64
//! ```

use openlake_fabric::RemoteRegion;
use std::time::Duration;

/// How long a holder may take to read its blocks and ask for a lease. It equals the longest hedge delay.
pub const PREPARE_TIMEOUT: Duration = Duration::from_millis(200);

/// Where consecutive blocks go in a region: at the offset `first`, and then `stride` bytes apart.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockOffsets {
    pub first: u64,
    pub stride: u64,
}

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

/// A holder has blocks to write, and no write in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseRequest {
    pub blocks: u32,
    pub block_bytes: u32,
}

/// Allows a holder to write its next blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LeaseGrant {
    pub blocks: u32,
    /// Counts from the time at which the holder sent its request, on the holder's monotonic clock.
    pub duration_us: u64,
}

impl LeaseGrant {
    /// Ends a delivery.
    pub const CANCEL: LeaseGrant = LeaseGrant { blocks: 0, duration_us: 0 };
}

/// All blocks that were asked for; none: some may be missing.
pub type Delivered = Option<Vec<DeliveredBlock>>;

wire_struct!(Destination { region, first, stride }, min_bytes = RemoteRegion::MIN_BYTES + 16);

wire_struct!(DeliveredBlock { length, checksum }, min_bytes = 12);

wire_struct!(LeaseRequest { blocks, block_bytes }, min_bytes = 8);

wire_struct!(LeaseGrant { blocks, duration_us }, min_bytes = 12);
