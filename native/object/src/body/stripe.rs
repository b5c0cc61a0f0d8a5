//! How payloads are cut into stripes: the size of blocks, and the forms of small ones.

use openlake_drive::{Coding, Head, Kind};
pub use openlake_erasure::Geometry;

/// Bytes of a block of one shard, as a shift: 128 KiB. A stripe's shards stay in L2 while they are encoded.
pub const BLOCK_SHIFT: u8 = 17;
/// Longest shard that travels inside its record.
pub const INLINE_BYTES: usize = 64 << 10;
/// Shards shorter than a record's header are not worth erasure coding: such an object is replicated to every slot.
pub const REPLICATE_BELOW_BYTES: u64 = 144;

/// How many shards it takes to read a version: 1 if every holder has all of it.
pub fn shards_needed(head: &Head) -> usize {
    shards_needed_of(head.kind, head.payload_size, head.coding)
}

/// As [`shards_needed`], from the parts of a head or record.
pub fn shards_needed_of(kind: Kind, payload_size: u64, coding: Coding) -> usize {
    let single = kind == Kind::Tombstone || payload_size == 0 || coding.replicated;
    if single { 1 } else { usize::from(coding.data).max(1) }
}

/// How `payload` bytes are cut under `coding`. A replicated payload has one data shard, which every slot holds.
pub fn geometry_of(coding: Coding, payload: u64) -> Geometry {
    let data = if coding.replicated { 1 } else { coding.data };
    let parity = coding.data.saturating_add(coding.parity).saturating_sub(data);
    Geometry::new(data, parity, coding.block_shift, payload)
}
