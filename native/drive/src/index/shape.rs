//! How much memory the filters and fences of runs may take, and the shapes that keep them within it. Pure.
//!
//! A run with larger blocks has fewer fences, and one with a weaker filter lets more lookups through to the device. So an index with many
//! keys for its budget reads more, and refuses nothing. Every release reads runs of any shape.

use crate::index::filter::filter_bytes;

/// Of the index's budget, the share that all runs together are planned for. A merge holds its output beside its inputs, and rows need the
/// rest.
const PLANNED_SHARE: u64 = 3;
/// However small the budget is.
const MIN_PLANNED_BYTES: u64 = 256 << 10;
/// A run is not rewritten to save less.
const MIN_SAVING_BYTES: u64 = 16 << 10;
/// The offsets of fences have 32 bits. Half of that leaves room for a wrong estimate.
pub(super) const FENCES_LIMIT_BYTES: u64 = 2 << 30;

/// What trades a run's memory for reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RunShape {
    /// At most 64 KiB, as the offsets within a block have 16 bits.
    pub block_bytes: usize,
    /// For each key.
    pub filter_bits: u64,
}

const fn shape(block_kibibytes: usize, filter_bits: u64) -> RunShape {
    RunShape {
        block_bytes: block_kibibytes << 10,
        filter_bits,
    }
}

/// From the fastest to the smallest. Blocks grow first: a read of 16 KiB takes little longer than one of 4 KiB.
pub(crate) const SHAPES: [RunShape; 8] = [
    shape(4, 10),
    shape(8, 10),
    shape(16, 10),
    shape(16, 6),
    shape(16, 4),
    shape(16, 0),
    shape(32, 0),
    shape(64, 0),
];

/// The measures of a run, or the sums of several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RunSize {
    pub entries: u64,
    pub blocks: u64,
    /// Of its blocks.
    pub data_bytes: u64,
    /// Of all that it has on the drive.
    pub stored_bytes: u64,
    /// In memory.
    pub fences_bytes: u64,
    /// In memory.
    pub filter_bytes: u64,
}

impl RunSize {
    /// The merge of these runs, if no key is in two of them.
    pub fn sum(runs: &[RunSize]) -> RunSize {
        let sum = |field: fn(&RunSize) -> u64| runs.iter().map(field).sum::<u64>();
        RunSize {
            entries: sum(|run| run.entries),
            blocks: sum(|run| run.blocks),
            data_bytes: sum(|run| run.data_bytes),
            stored_bytes: sum(|run| run.stored_bytes),
            fences_bytes: sum(|run| run.fences_bytes),
            filter_bytes: sum(|run| run.filter_bytes),
        }
    }
    /// Of filter and fences.
    pub fn memory_bytes(&self) -> u64 {
        self.fences_bytes + self.filter_bytes
    }
    /// The same entries in another shape, estimated.
    pub fn in_shape(&self, shape: RunShape) -> RunSize {
        let blocks = self.data_bytes.div_ceil(shape.block_bytes as u64).min(self.entries);
        RunSize {
            blocks,
            fences_bytes: blocks * self.fences_bytes.div_ceil(self.blocks.max(1)),
            filter_bytes: filter_bytes(self.entries, shape.filter_bits),
            ..*self
        }
    }
    /// The memory that a rewrite saves, if that is a quarter or more, and certain: an estimate alone could rewrite a run forever.
    pub(super) fn saving_in(&self, shape: RunShape) -> Option<u64> {
        let (after, block_bytes) = (self.in_shape(shape), shape.block_bytes as u64);
        let has_fewer_blocks = self.data_bytes * 2 <= block_bytes * self.blocks && self.data_bytes * 4 <= block_bytes * self.entries;
        let saving = self.memory_bytes().saturating_sub(after.memory_bytes());
        let is_worth_it = saving >= (self.memory_bytes() / 4).max(MIN_SAVING_BYTES);
        (is_worth_it && (has_fewer_blocks || after.filter_bytes < self.filter_bytes)).then_some(saving)
    }
}

/// What the runs of an index with this budget may take of it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RunsBudget {
    planned_bytes: u64,
}

impl RunsBudget {
    pub fn of(index_bytes: usize) -> RunsBudget {
        RunsBudget {
            planned_bytes: (index_bytes as u64 / PLANNED_SHARE).max(MIN_PLANNED_BYTES),
        }
    }
    /// Above this, runs that were shaped for fewer keys or a larger budget are rewritten.
    pub fn most_bytes(self) -> u64 {
        self.planned_bytes + self.planned_bytes / 2
    }
    /// Above this, a start leaves filters on the drive.
    pub fn most_at_start_bytes(self) -> u64 {
        self.planned_bytes * 2
    }
    /// A shape for each run. Whichever takes the most memory gives way first: a filter saves one read per lookup, however large it is.
    pub(super) fn plan(self, runs: &[RunSize]) -> Vec<RunShape> {
        let last = SHAPES.len() - 1;
        let fastest = |run: &RunSize| {
            SHAPES
                .iter()
                .position(|shape| run.in_shape(*shape).fences_bytes <= FENCES_LIMIT_BYTES)
        };
        let mut steps: Vec<usize> = runs.iter().map(|run| fastest(run).unwrap_or(last)).collect();
        loop {
            let bytes_of = |at: usize| runs[at].in_shape(SHAPES[steps[at]]).memory_bytes();
            let total: u64 = (0..runs.len()).map(bytes_of).sum();
            let largest = (0..runs.len()).filter(|at| steps[*at] < last).max_by_key(|at| bytes_of(*at));
            match largest {
                Some(at) if total > self.planned_bytes => steps[at] += 1,
                _ => return steps.into_iter().map(|step| SHAPES[step]).collect(),
            }
        }
    }
}
