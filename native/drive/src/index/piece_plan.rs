//! Plans which blocks of which runs hold the next rows of a range. Pure: it uses only the fence pointers, which are in memory.
//!
//! Blocks are taken in the order of their fences, over all runs, until they hold about as many rows as are wanted. Of a common prefix only
//! the block is taken where it begins and the one where it ends: a fence shows where its block's first key diverges from the key before, so
//! one that is longer than a common prefix proves that this began earlier.

use crate::format::PAGE_BYTES;
use crate::index::run::Run;
use crate::protocol::{behind_prefix, common_prefix_bytes};
use std::rc::Rc;

/// Most bytes that one piece reads, if it is more than a block.
const PIECE_LIMIT_BYTES: usize = 512 << 10;
/// Rows are counted in parts of this size, as blocks hold no whole numbers of them.
const PARTS: u64 = 16;

/// What a piece is to bring. Keys are as the runs sort them, and none of them special.
#[derive(Clone, Copy)]
pub(crate) struct Wanted<'keys> {
    pub from: &'keys [u8],
    /// Exclusive.
    pub to: &'keys [u8],
    /// About this many.
    pub rows: usize,
    /// Of keys that are alike up to the first delimiter behind the prefix only the first one is wanted, or none if there is no delimiter.
    pub prefix: &'keys [u8],
    pub delimiter: &'keys [u8],
}

impl Wanted<'_> {
    /// The common prefix that a key or fence has.
    fn common_prefix<'key>(&self, key: &'key [u8]) -> Option<&'key [u8]> {
        common_prefix_bytes(key, self.prefix, self.delimiter).and_then(|bytes| key.get(..bytes))
    }
}

/// What to read.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct PiecePlan {
    /// By run, in the order of the runs: numbers of blocks, rising.
    pub blocks: Vec<Vec<usize>>,
    /// Rows in them, about.
    pub rows: usize,
}

/// How far the plan has come in a run.
struct Track<'runs> {
    run: &'runs Run,
    blocks: Vec<usize>,
    /// The first block that was not looked at, and its fence; `None`: there is none.
    next: usize,
    fence: Option<&'runs [u8]>,
}

impl<'runs> Track<'runs> {
    /// Has the block that `from` may be stored in.
    fn new(run: &'runs Run, from: &[u8]) -> Track<'runs> {
        let first = run.block_of(from).filter(|_| !run.ends_before(from));
        let next = match first {
            Some(first) => first + 1,
            // All of its keys sort after it, or before.
            None if run.ends_before(from) => run.blocks(),
            None => 0,
        };
        Track {
            run,
            blocks: first.into_iter().collect(),
            next,
            fence: run.fence(next),
        }
    }
    fn go_to(&mut self, next: usize) {
        self.next = next;
        self.fence = self.run.fence(next);
    }
}

/// The plan; it has the block of each run that `from` may be stored in.
pub(super) fn plan_piece(runs: &[Rc<Run>], wanted: &Wanted<'_>) -> PiecePlan {
    let mut tracks: Vec<Track<'_>> = runs.iter().map(|run| Track::new(run, wanted.from)).collect();
    // On average, half of the first blocks precedes `from`.
    let (mut parts, mut bytes) = (0, 0);
    for track in &tracks {
        for block in &track.blocks {
            parts += parts_of(track.run) / 2;
            bytes += track.run.block_bytes(*block);
        }
    }
    let begun = wanted.common_prefix(wanted.from);
    // A bit more: another piece for a row or two would cost a read of every run.
    let most = (wanted.rows as u64).saturating_mul(PARTS + 1);
    let is_near = |track: &&mut Track<'_>| track.fence.is_some_and(|fence| fence < wanted.to);
    while let Some(track) = tracks.iter_mut().filter(is_near).min_by_key(|track| track.fence) {
        if let Some(behind) = passed_from(track, wanted, begun) {
            track.go_to(behind);
            continue;
        }
        let skipped = track.blocks.last().map_or(0, |last| track.next - last - 1);
        let read_over = if skipped > track.run.blocks_read_over() {
            0
        } else {
            skipped * PAGE_BYTES
        };
        let more = track.run.block_bytes(track.next) + read_over;
        if bytes > 0 && (parts >= most || bytes + more > PIECE_LIMIT_BYTES) {
            break;
        }
        parts += parts_of(track.run);
        bytes += more;
        track.blocks.push(track.next);
        track.go_to(track.next + 1);
    }
    PiecePlan {
        blocks: tracks.into_iter().map(|track| track.blocks).collect(),
        rows: usize::try_from(parts / PARTS).unwrap_or(usize::MAX),
    }
}

/// If the next block has nothing but keys of a common prefix that began before it: the first block behind it that has others. Nothing is
/// passed of the prefix that the range begins in, as the keys before may not have been shown.
fn passed_from(track: &Track<'_>, wanted: &Wanted<'_>, begun: Option<&[u8]>) -> Option<usize> {
    if wanted.delimiter.is_empty() {
        return None;
    }
    let (fence, next) = (track.fence?, track.run.fence(track.next + 1)?);
    let common = wanted
        .common_prefix(fence)
        .filter(|common| common.len() < fence.len() && next.starts_with(common))?;
    if begun == Some(common) {
        return None;
    }
    track.run.block_of(&behind_prefix(common)?).filter(|behind| *behind > track.next)
}

/// Rows in a block, on average.
fn parts_of(run: &Run) -> u64 {
    run.entries() * PARTS / (run.blocks() as u64).max(1)
}
