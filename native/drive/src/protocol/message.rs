//! Requests to a drive: protocol.md, "Messages", as values. `peer` puts them on the wire.

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::block_slices::ShardSlices;
use crate::protocol::chunk::Chunk;
use crate::protocol::handoff::HandoffState;
use crate::protocol::intake::ExpectedShard;
use crate::protocol::key::{Key, RESERVED_BUCKET, Space};
use crate::protocol::record::Record;
use crate::protocol::shows::Shows;
use crate::protocol::slice::Slice;
use crate::protocol::slot_owner::Step;
use bytes::Bytes;

/// What a `Read` wants besides the list of versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Want {
    /// Nothing: HEAD and settling.
    Heads,
    /// Blocks of the newest record's shard (all of an inline shard, regardless of the range).
    Blocks { first: u32, count: u32 },
    /// Nothing, for a conditional write to a cache bucket. It finds whatever a GET would, and neither pins nor counts it.
    Base,
    /// A slice of the newest record's shard.
    Slice(Slice),
    /// The same, but only if the block is whole and has the object's own bytes, as its reader has assumed. Of a small object: its shard.
    GuessedSlice(Slice),
}

/// Names the shard that a drive holds of one version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardName {
    pub key: Key,
    pub write_id: WriteId,
}

/// Bytes of a bulk shard, staged invisibly. Every part but the last of a shard carries whole blocks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StagePart {
    pub key: Key,
    pub write_id: WriteId,
    pub block_shift: u8,
    /// The final length if known, else 0.
    pub shard_length: u64,
    /// A multiple of the block size.
    pub offset: u64,
    pub chunk: Chunk,
}

/// The most shards in one `InlineShards` request.
pub const MAX_INLINE_SHARDS: usize = 64;
/// The most names in one `ReadMany` request.
pub const MAX_READ_NAMES: usize = 64;
/// The largest payload that `ReadMany` returns a shard of.
pub const SMALL_PAYLOAD_BYTES: u64 = 16 << 10;

/// A drive reads the records of this many small objects in about the time of a block.
const RECORDS_PER_BLOCK: usize = 8;

/// A request to one drive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    Read {
        key: Key,
        want: Want,
    },
    /// Blocks of the shard of a version named by its write id (later chunks of a GET; repair).
    Blocks {
        key: Key,
        write_id: WriteId,
        first: u32,
        count: u32,
    },
    Stage(StagePart),
    /// Stages blocks that the drive holds of another version at the same place of this one: a copy within the set.
    StageCopy {
        key: Key,
        write_id: WriteId,
        source: Key,
        source_write_id: WriteId,
        first: u32,
        count: u32,
    },
    /// Stages the whole bulk shard that the drive holds of another version by reference: both records will have the same extents. The first
    /// one sets a feature in the drive's superblock.
    StageShare {
        key: Key,
        write_id: WriteId,
        source: Key,
        source_write_id: WriteId,
    },
    /// Lets a client supply a shard, once and in order.
    OpenIntake(Box<ExpectedShard>),
    /// Ends that, and asks for the digests. The shard stays staged if it is complete.
    CloseIntake {
        write_id: WriteId,
    },
    /// Frees staged bytes that no accept will follow.
    Unstage {
        write_id: WriteId,
    },
    Prepare {
        key: Key,
        ballot: Ballot,
    },
    Accept {
        key: Key,
        record: Record,
    },
    /// Known to be committed; no answer is waited for.
    MarkCommitted {
        key: Key,
        ballot: Ballot,
    },
    /// Collects the tombstone `ballot`: every slot of the set reported that it holds nothing else of the key, and that it is committed.
    Drop {
        key: Key,
        ballot: Ballot,
    },
    /// Keys of one space in order, from `from` (inclusive), names starting with `prefix`, at most `limit` rows, tombstones included.
    Scan {
        bucket: u64,
        space: Space,
        prefix: Bytes,
        from: Bytes,
        limit: u32,
    },
    /// What a list shows of the same keys. Left out are keys whose newest version is not shown and known to be committed, and all that
    /// follows the first key returned of a common prefix, if its newest version is an object. A drive may return more than that.
    List {
        bucket: u64,
        space: Space,
        prefix: Bytes,
        /// Empty: there are no common prefixes.
        delimiter: Bytes,
        from: Bytes,
        limit: u32,
        shows: Shows,
    },
    /// Raises the minimum ballot of every key to `min_ballot`, durably, so that nothing at or below it is accepted from then on.
    Barrier {
        min_ballot: Ballot,
    },
    /// The first space of a bucket that holds keys, behind the one given; for healing, which walks all there are.
    NextSpace {
        after: Option<(u64, Space)>,
    },
    /// A heal read of a range: as `Scan` of all names, answered only by a drive whose barrier is at `barrier` or above.
    HealScan {
        bucket: u64,
        space: Space,
        from: Bytes,
        limit: u32,
        barrier: Ballot,
    },
    /// The inline shards of up to [`MAX_INLINE_SHARDS`] versions, for healing.
    InlineShards {
        names: Vec<ShardName>,
    },
    /// A `Read` with blocks of each of up to [`MAX_READ_NAMES`] objects.
    ReadMany {
        bucket: u64,
        names: Vec<Bytes>,
    },
    /// The slices of a batch of ranges.
    Slices {
        shards: Vec<ShardSlices>,
    },
    /// A digest over (key, newest committed ballot) of the names `from..=to` of one space; no `to`: to its end.
    Digest {
        bucket: u64,
        space: Space,
        from: Bytes,
        to: Option<Bytes>,
    },
    /// Hints: keys of which a version became complete without this drive. `lost`: there were more, which are forgotten.
    Missed {
        keys: Vec<Key>,
        lost: bool,
    },
    /// What buckets use, by bucket id from `from` on (inclusive), at most `limit` of them.
    Usage {
        from: u64,
        limit: u32,
    },
    /// About the drives that took over slots of the set (protocol.md, "Slot ownership").
    SlotOwnership {
        step: Step,
    },
    /// Stores a committed handoff state of the set, if its sequence is higher (rebalancing.md). `None` only asks for the status.
    Handoff {
        state: Option<Box<HandoffState>>,
    },
    /// Which of up to [`crate::MAX_LOOKUPS`] objects the drive's cache holds. It needs a cache route.
    CacheLookup {
        bucket: u64,
        names: Vec<Bytes>,
    },
    /// The usage of up to [`crate::MAX_LOOKUPS`] cache buckets; without any, a probe. It has no cache route.
    CacheUsage {
        buckets: Vec<u64>,
    },
    /// Writes, flushes and reads the blocks, and keeps nothing. The answer is `Blocks`, with the same ones.
    Probe(StagePart),
    Load,
}

impl Request {
    /// The blocks of users' data that it may read. The cluster's own records do not count, because all requests depend on them.
    pub fn blocks_to_read(&self) -> u64 {
        match self {
            Request::Read { key, .. } | Request::Blocks { key, .. } if key.bucket == RESERVED_BUCKET => 0,
            Request::Read { want, .. } => match want {
                Want::Blocks { count, .. } => u64::from(*count),
                Want::Slice(slice) | Want::GuessedSlice(slice) => u64::from(slice.length > 0),
                Want::Heads | Want::Base => 0,
            },
            Request::Blocks { count, .. } => u64::from(*count),
            Request::ReadMany { names, .. } => names.len().div_ceil(RECORDS_PER_BLOCK) as u64,
            Request::Slices { shards } => shards.iter().flat_map(ShardSlices::by_block).count() as u64,
            _ => 0,
        }
    }
}
