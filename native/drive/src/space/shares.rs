//! Reference counts of the shards that several rows share, as the runs keep them: one value for each bulk segment in which such a shard
//! begins.
//!
//! ```text
//!  bytes field, for each shared shard in the order of granules
//!      2 first granule        of its first extent
//!      4 rows                 that refer to it, 2 or more
//! ```
//! A shard that is not listed belongs to one row. No bytes at all: the segment has no shared shard.

use crate::format::Extent;
use std::ops::RangeInclusive;

const SHARE_BYTES: usize = 6;

/// Identifies an allocated shard by where it begins.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ShardStart {
    pub segment: u32,
    pub granule: u16,
}

impl ShardStart {
    /// `None` without extents.
    pub fn of(extents: &[Extent]) -> Option<ShardStart> {
        extents.first().map(|extent| ShardStart {
            segment: extent.segment,
            granule: extent.first,
        })
    }
    /// The range of all shards that begin in a segment.
    pub fn within(segment: u32) -> RangeInclusive<ShardStart> {
        let at = |granule| ShardStart { segment, granule };
        at(0)..=at(u16::MAX)
    }
}

/// Encodes the counts of one segment.
pub(crate) fn encode_shares(shares: impl IntoIterator<Item = (ShardStart, u32)>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (start, rows) in shares {
        bytes.extend_from_slice(&start.granule.to_le_bytes());
        bytes.extend_from_slice(&rows.to_le_bytes());
    }
    bytes
}

/// The inverse of [`encode_shares`]; `None` if the bytes are malformed.
pub(crate) fn decode_shares(segment: u32, bytes: &[u8]) -> Option<Vec<(ShardStart, u32)>> {
    let share = |bytes: &[u8]| {
        let (granule, rows) = bytes.split_first_chunk::<2>()?;
        let (granule, rows) = (u16::from_le_bytes(*granule), u32::from_le_bytes(rows.try_into().ok()?));
        (rows >= 2).then_some((ShardStart { segment, granule }, rows))
    };
    bytes.chunks(SHARE_BYTES).map(share).collect()
}
