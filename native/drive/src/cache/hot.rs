//! Blocks of objects that were read more than once, in memory.
//!
//! The blocks of one read share its buffer. They are kept and dropped together, so nothing is copied.

use crate::cache::policy::{Queue, Queued};
use crate::cache::version::Version;
use crate::format::PAGE_BYTES;
use crate::protocol::Block;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

/// An object may take this fraction of the memory, so that a large one does not displace all others.
const LARGEST_SHARE: u64 = 4;
/// Memory of a run besides its blocks.
const RUN_BYTES: usize = 256;

/// The serial of a version, and the number of a block.
type RunKey = (u64, u32);

struct Run {
    key: RunKey,
    blocks: Vec<Block>,
    bytes: u64,
}

pub(super) struct Hot {
    runs: BTreeMap<RunKey, Rc<Queued<Run>>>,
    queue: Queue<Run>,
    bytes: u64,
    limit_bytes: u64,
}

impl Hot {
    pub fn new(limit_bytes: u64) -> Hot {
        Hot {
            runs: BTreeMap::new(),
            queue: Queue::default(),
            bytes: 0,
            limit_bytes,
        }
    }
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
    /// A range of blocks, if one run has all of them.
    pub fn get(&self, version: &Version, range: &Range<u32>) -> Option<Vec<Option<Block>>> {
        let ((_, first), run) = self.runs.range((version.serial, 0)..=(version.serial, range.start)).next_back()?;
        let blocks = run.item.blocks.get((range.start - first) as usize..(range.end - first) as usize)?;
        run.mark_read();
        Some(blocks.iter().cloned().map(Some).collect())
    }
    /// Keeps the verified blocks of one read, from the version's second GET on.
    pub fn offer(&mut self, version: &Version, first: u32, blocks: &[Option<Block>]) {
        if version.reads.get() < 2 || version.body.bytes > self.limit_bytes / LARGEST_SHARE {
            return;
        }
        let key = (version.serial, first);
        let blocks: Vec<Block> = blocks.iter().map_while(Clone::clone).collect();
        let pages = blocks
            .iter()
            .map(|block| block.bytes.len().next_multiple_of(PAGE_BYTES) + size_of::<Block>());
        let bytes = (RUN_BYTES + pages.sum::<usize>()) as u64;
        self.remove(key);
        self.runs.insert(key, self.queue.push(Run { key, blocks, bytes }, Duration::ZERO));
        self.bytes += bytes;
        while self.bytes > self.limit_bytes
            && let Some(victim) = self.queue.victim(Duration::ZERO)
        {
            self.remove(victim.item.key);
        }
    }
    /// Drops all blocks of a version.
    pub fn forget(&mut self, version: &Version) {
        while let Some((&key, _)) = self.runs.range((version.serial, 0)..=(version.serial, u32::MAX)).next() {
            self.remove(key);
        }
    }
    fn remove(&mut self, key: RunKey) {
        if let Some(run) = self.runs.remove(&key) {
            self.queue.remove(&run);
            self.bytes -= run.item.bytes;
        }
    }
}
