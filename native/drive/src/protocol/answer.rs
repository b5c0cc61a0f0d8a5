//! The answers of a drive: protocol.md, "Messages", as values. `peer` puts them on the wire.

use crate::protocol::ballot::{Ballot, WriteId};
use crate::protocol::block_slices::BlockSlices;
use crate::protocol::cache::CacheUsage;
use crate::protocol::chunk::Block;
use crate::protocol::handoff::{Cursors, HandoffStatus};
use crate::protocol::intake::ShardDigests;
use crate::protocol::key::Space;
use crate::protocol::key_state::KeyState;
use crate::protocol::scan_rows::ScanRows;
use crate::protocol::slice::SliceBytes;
use crate::protocol::slot_owner::SetView;
use crate::protocol::usage::BucketUsage;
use bytes::Bytes;
use std::fmt;

/// Blocks of the shard of one write id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardBytes {
    pub write_id: WriteId,
    pub first: u32,
    /// `None`: the drive found the block damaged.
    pub blocks: Vec<Option<Block>>,
}

/// A key's state, and the slices of each block that was named. `None`: that block is damaged.
pub type HeldSlices = (KeyState, Vec<Option<BlockSlices>>);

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
    /// In the order of the request. `None`: the key needs a `Read` of its own.
    Slices(Vec<Option<HeldSlices>>),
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
    Load {
        /// The bytes that its device has read and written, and a fixed amount for each request.
        work_bytes: u64,
        /// The time of its last probe, or of a running one that has taken longer.
        probe_us: u64,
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
    /// The bytes of the blocks of one version that it has.
    pub fn block_bytes(&self) -> usize {
        match self {
            Answer::Blocks(shard) | Answer::State { shard: Some(shard), .. } => {
                shard.blocks.iter().flatten().map(|block| block.bytes.len()).sum()
            }
            _ => 0,
        }
    }
    /// Whether it can have the bytes of objects, unlike an answer with only heads.
    pub fn has_bulk(&self) -> bool {
        matches!(
            self,
            Answer::Blocks(_) | Answer::States(_) | Answer::Slice { .. } | Answer::Slices(_) | Answer::State { shard: Some(_), .. }
        )
    }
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
            | Answer::Slices(_)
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
            | Answer::Load { .. }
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
