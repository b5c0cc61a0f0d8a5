//! Requests to a drive and its answers: protocol.md, "Messages", as values. `peer` puts them on the wire.

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::cache::CacheUsage;
use crate::protocol::chunk::{Block, Chunk};
use crate::protocol::handoff::{Cursors, HandoffState, HandoffStatus};
use crate::protocol::intake::{ExpectedShard, ShardDigests};
use crate::protocol::key::{Key, Space};
use crate::protocol::key_state::KeyState;
use crate::protocol::record::Record;
use crate::protocol::scan_rows::ScanRows;
use crate::protocol::shows::Shows;
use crate::protocol::slice::{Slice, SliceBytes};
use crate::protocol::slot_owner::{SetView, Step};
use crate::protocol::usage::BucketUsage;
use bytes::Bytes;
use std::fmt;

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
    /// one sets a feature in the drive's superblock that older programs refuse.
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
}

/// Blocks of the shard of one write id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardBytes {
    pub write_id: WriteId,
    pub first: u32,
    /// `None`: the drive found the block damaged.
    pub blocks: Vec<Option<Block>>,
}

/// How far a scan's rows are exhaustive.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Covers {
    /// Every matching key from `from` on is in the rows.
    End,
    /// Every matching key up to and including this name is.
    UpTo(Bytes),
}

/// A drive's answer. Only `Refuse` is a refusal; everything from `NotStaged` on is "no answer" for the protocol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    State {
        state: KeyState,
        shard: Option<ShardBytes>,
    },
    /// Answers a `Read` of a slice. A damaged block comes as a `State`.
    Slice {
        state: KeyState,
        slice: Box<SliceBytes>,
    },
    /// What `State` has, in the order of the names. `None`: the key needs a `Read` of its own.
    States(Vec<Option<(KeyState, Option<ShardBytes>)>>),
    Blocks(ShardBytes),
    /// In the order of the request. `None`: the shard is not held, not inline, or damaged.
    InlineShards(Vec<Option<Block>>),
    Staged {
        min_ballot: Ballot,
    },
    Supplied(Box<ShardDigests>),
    Promise(KeyState),
    Ack,
    Refuse {
        min_ballot: Ballot,
        committed: Option<Ballot>,
        /// As in `KeyState`: at or below this, the drive may have accepted the ballot and forgotten it.
        backfilling: Option<Ballot>,
    },
    Page {
        rows: ScanRows,
        covers: Covers,
        backfilling: bool,
    },
    /// Answers `Scan` and `List` while the drive's handoff state has moves.
    RoutedPage {
        /// The page omits the families that have moved according to these.
        cursors: Box<Cursors>,
        /// An `Answer::Page`.
        page: Box<Answer>,
    },
    Handoff(HandoffStatus),
    /// The barrier is durable.
    Done {
        /// The highest ballot that the drive knows of.
        highest: Ballot,
        /// Drive-wide: some of what it lacks is unknown.
        backfilling: bool,
        /// Keys that it holds, about.
        keys: u64,
    },
    /// The space asked for, if there is one.
    Space(Option<(u64, Space)>),
    /// The digest of a range, and the keys in it.
    Digest {
        digest: u64,
        keys: u64,
    },
    /// What the drive knows of the drives of its set.
    SetView(SetView),
    /// What buckets use in this set, by their ids.
    Usage {
        buckets: Vec<(u64, BucketUsage)>,
        /// Others follow.
        has_more: bool,
        /// The drive has all keys of its set. Otherwise it reports no usage.
        is_complete: bool,
    },
    /// Bit `i % 8` of byte `i / 8` is set if the cache holds name `i` of the request.
    Found(Bytes),
    CacheUsage {
        /// The generation that the drive's cache has adopted; 0: none since it was opened.
        generation: u64,
        /// In the order of the request.
        buckets: Vec<CacheUsage>,
    },
    /// The cache did not store the record of an `Accept`, and has removed its key.
    Declined,
    /// The request has no result (`Stable`, `Unstage`).
    Nothing,
    NotStaged,
    /// Too many uncommitted records already: settle the key first.
    ResolveFirst,
    /// The write id asked for is not held.
    Gone,
    /// The ballot is too far ahead of the drive's clock.
    Clock {
        now_ms: u64,
    },
    /// No space.
    Full,
    /// The drive replaces another one and is not adopted yet. It holds nothing, and what the other one held is lost.
    Blank,
    /// The drive failed; the text explains how.
    Failed(String),
    /// The node does not serve this slot, epoch or generation; the text names what it serves.
    Wrong(String),
    /// The node knows a newer revision of the bucket (protocol.md, "Buckets"), or has not loaded its tables yet.
    Behind,
    /// The family has moved, or the request was routed under an earlier placement epoch or another seal. It had no effect.
    Redirect(Box<Cursors>),
    /// The family is being handed off. The request had no effect.
    Sealed,
}

impl Answer {
    /// Whether it proves nothing: the drive did not do what it was asked, and did not refuse it either.
    pub fn is_no_answer(&self) -> bool {
        match self {
            Answer::NotStaged
            | Answer::ResolveFirst
            | Answer::Gone
            | Answer::Clock { .. }
            | Answer::Full
            | Answer::Blank
            | Answer::Failed(_)
            | Answer::Wrong(_)
            | Answer::Behind
            | Answer::Redirect(_)
            | Answer::Sealed => true,
            Answer::State { .. }
            | Answer::Slice { .. }
            | Answer::States(_)
            | Answer::Blocks(_)
            | Answer::InlineShards(_)
            | Answer::Staged { .. }
            | Answer::Supplied(_)
            | Answer::Promise(_)
            | Answer::Ack
            | Answer::Refuse { .. }
            | Answer::Page { .. }
            | Answer::RoutedPage { .. }
            | Answer::Handoff(_)
            | Answer::Done { .. }
            | Answer::Space(_)
            | Answer::Digest { .. }
            | Answer::SetView(_)
            | Answer::Usage { .. }
            | Answer::Found(_)
            | Answer::CacheUsage { .. }
            | Answer::Declined
            | Answer::Nothing => false,
        }
    }
}

/// Why the drive did not do what it was asked, for people.
impl fmt::Display for Answer {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Refuse { min_ballot, .. } => write!(out, "the ballot is below the minimum ballot {min_ballot}"),
            Answer::NotStaged => out.write_str("its bytes were not staged"),
            Answer::ResolveFirst => out.write_str("too many unresolved versions"),
            Answer::Gone => out.write_str("the version is no longer stored"),
            Answer::Clock { now_ms } => write!(out, "the ballot is too far ahead of its clock ({now_ms} ms)"),
            Answer::Full => out.write_str("the drive is full"),
            Answer::Blank => out.write_str("the drive is blank and waits for its adoption"),
            Answer::Failed(text) | Answer::Wrong(text) => out.write_str(text),
            Answer::Behind => out.write_str("the node has a newer revision of the bucket, or has not loaded its tables"),
            Answer::Redirect(cursors) => write!(out, "the key has another route in placement epoch {}", cursors.epoch),
            Answer::Sealed => out.write_str("the key is being moved to another erasure set"),
            answered => write!(out, "{answered:?}"),
        }
    }
}
