//! Which runs to merge next. Pure.
//!
//! Size-tiered compaction: four runs of similar size become one, so an entry is written about once per fourfold growth, and a lookup reads
//! few runs. Only runs adjacent in age may be merged, because the newest value wins.

use crate::index::shape::{FENCES_LIMIT_BYTES, RunShape, RunSize, RunsBudget};
use std::ops::Range;

/// This many runs of similar size are merged.
const ENOUGH: usize = 4;
/// Sizes up to this one are alike; from there on every size class is four times the one before.
const SMALLEST_BYTES: u64 = 64 << 10;

/// The next runs to merge and the shape of the result. It is a single run if only memory calls for it. `runs`: newest first; only the first
/// `idle` of them may be chosen.
pub(crate) fn plan_merge(runs: &[RunSize], idle: usize, budget: RunsBudget) -> Option<(Range<usize>, RunShape)> {
    let sizes: Vec<u64> = runs.iter().take(idle).map(|run| run.stored_bytes).collect();
    if let Some(range) = choose_merge(&sizes) {
        let merged = RunSize::sum(&runs[range.clone()]);
        let after = [&runs[..range.start], &[merged][..], &runs[range.end..]].concat();
        let shape = budget.plan(&after)[range.start];
        if merged.in_shape(shape).fences_bytes <= FENCES_LIMIT_BYTES {
            return Some((range, shape));
        }
    }
    // A merge in progress may free enough.
    if idle < runs.len() || RunSize::sum(runs).memory_bytes() <= budget.most_bytes() {
        return None;
    }
    let shapes = budget.plan(runs);
    let savings = (0..runs.len()).filter_map(|at| Some((runs[at].saving_in(shapes[at])?, at)));
    savings.max().map(|(_, at)| (at..at + 1, shapes[at]))
}

/// The runs to merge, of those with these sizes in bytes, newest first; `None` when none is worth it.
///
/// It is the first range with four runs of one size class and otherwise only smaller ones, which are merged too.
pub(crate) fn choose_merge(sizes: &[u64]) -> Option<Range<usize>> {
    let classes: Vec<u32> = sizes.iter().map(|size| (size / SMALLEST_BYTES).max(1).ilog(4)).collect();
    let mut ordered = classes.clone();
    ordered.sort_unstable();
    ordered.dedup();
    ordered.into_iter().find_map(|class| {
        let mut start = 0;
        classes
            .split(|other| *other > class)
            .map(|window| {
                let range = start..start + window.len();
                start = range.end + 1;
                (range, window.iter().filter(|other| **other == class).count())
            })
            .find(|(_, alike)| *alike >= ENOUGH)
            .map(|(range, _)| range)
    })
}
