//! A drive's memory usage.

use crate::parts::Parts;

/// Counted for whatever waits: key or version, place in its queue.
const ITEM_BYTES: usize = 256;

/// Memory of a drive in bytes, estimated where it is not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DriveMemory {
    /// Budget of the index: rows, filters, fences and blocks.
    pub index_limit: u64,
    /// Budget of the record cache.
    pub cache_limit: u64,
    /// All rows in memory; those unwritten are among them.
    pub rows: u64,
    /// Rows that changed and are in no run yet.
    pub unwritten: u64,
    pub filters: u64,
    pub fences: u64,
    /// Cached blocks of runs.
    pub blocks: u64,
    /// Cached records.
    pub cache: u64,
    /// Batches of the log, open or on their way.
    pub log: u64,
    /// What is known of shards that are being staged.
    pub staging: u64,
    /// What waits: marks, promises, versions to be resolved, dropped ones in their grace, traces.
    pub backlog: u64,
}

impl DriveMemory {
    /// What counts against the index's budget.
    pub fn index_used(&self) -> u64 {
        self.rows + self.filters + self.fences + self.blocks
    }
}

impl Parts {
    /// What it holds now.
    pub fn memory(&self) -> DriveMemory {
        let index = self.index.borrow();
        let (parts, (cache_limit, cache)) = (index.parts(), self.reader.cache_bytes());
        let waiting = self.marks.len() + self.acceptor.promises() + self.volume.retired_count();
        DriveMemory {
            index_limit: index.limit_bytes() as u64,
            cache_limit: cache_limit as u64,
            rows: parts.rows as u64,
            unwritten: index.unwritten_bytes() as u64,
            filters: parts.filters as u64,
            fences: parts.fences as u64,
            blocks: parts.blocks as u64,
            cache: cache as u64,
            log: self.log.borrow().memory_bytes() as u64,
            staging: (self.volume.staged_bytes() + self.intakes.memory_bytes()) as u64,
            backlog: (waiting * ITEM_BYTES) as u64,
        }
    }
}
