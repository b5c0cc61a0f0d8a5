//! Background compaction of the index: merges runs, so that lookups read few of them, superseded entries are dropped, and filters and
//! fences fit into memory.
//!
//! A merge of the largest runs rewrites nearly the whole index. Meanwhile, the runs of newer checkpoints are merged beside it.

use crate::capacity::pace::{Pace, Work};
use crate::cleaner::Cleaner;
use crate::index::{MergeCursor, Run, RunError, RunShape, RunSize, plan_merge};
use crate::mutation::{Mutation, is_on};
use crate::space::WITHHELD_FROM_MERGES;
use futures_util::future::{LocalBoxFuture, join};
use std::cell::Cell;
use std::rc::Rc;

/// Runs are read and written in such steps.
const STEP_BYTES: usize = 256 << 10;
/// Entries between two yields: about 100 us of work.
const STEP_ENTRIES: usize = 128;
/// Newer runs do not wait for a merge of this many bytes; few in tests, so that merges overlap.
const LONG_BYTES: u64 = if cfg!(any(test, feature = "mutations")) {
    1 << 20
} else {
    256 << 20
};
/// A rebuild merges only above this many runs, or for memory: it has little space, and no client waits for its lookups.
const MAX_SPILLED_RUNS: usize = 64;

/// A merge to be made.
struct Merge {
    /// Newest first.
    inputs: Vec<Rc<Run>>,
    /// The sum of the inputs.
    size: RunSize,
    shape: RunShape,
    /// The oldest run of all is among the inputs.
    is_bottom: bool,
}

/// Why a merge came to nothing.
enum Stopped {
    /// An input cannot be read.
    Run(RunError),
    /// The merged run cannot be written, for lack of space or because of an error that the drive's state reports.
    Written,
    Closed,
}

impl Cleaner {
    /// Works as long as the drive is open.
    pub async fn run_merges(self: Rc<Cleaner>) {
        let is_over = Cell::new(false);
        self.merge_newer(None, &is_over).await;
    }
    /// Merges runs that are newer than the one with the id `busy`, until `is_over`.
    fn merge_newer<'a>(self: &'a Rc<Cleaner>, busy: Option<u64>, is_over: &'a Cell<bool>) -> LocalBoxFuture<'a, ()> {
        Box::pin(async move {
            // After a merge that failed there is no use in trying again before the runs are others.
            let mut failed_at = None;
            loop {
                let next = self.index.runs_changed.until(|| {
                    if is_over.get() || self.health.failure().is_some() {
                        return Some(None);
                    }
                    if failed_at == Some(self.index.borrow().generation()) {
                        return None;
                    }
                    self.next_merge(busy).map(Some)
                });
                let Some(merge) = next.await else { return };
                let newest = merge.inputs.first().map(|run| run.id());
                let (is_long, is_done) = (merge.size.stored_bytes >= LONG_BYTES, Cell::new(false));
                let merging = async {
                    let result = self.carry_out(merge).await;
                    is_done.set(true);
                    self.index.runs_changed.notify();
                    result
                };
                let result = if is_long {
                    join(merging, self.merge_newer(newest, &is_done)).await.0
                } else {
                    merging.await
                };
                failed_at = match result {
                    Ok(()) => None,
                    Err(Stopped::Closed) => return,
                    Err(_) => Some(self.index.borrow().generation()),
                };
                #[cfg(test)]
                self.merge_failed_at.set(failed_at.filter(|_| busy.is_none()));
            }
        })
    }
    /// Merges the runs that a rebuild has written so far, if they are too many. It goes on without merges that fail.
    pub async fn merge_spilled(self: &Rc<Cleaner>) {
        let is_due = || {
            let index = self.index.borrow();
            index.runs().len() > MAX_SPILLED_RUNS || index.pinned_bytes() as u64 > index.runs_budget().most_bytes()
        };
        while is_due() {
            let Some(merge) = self.next_merge(None) else { return };
            let result = self.carry_out(merge).await;
            // No root names these runs.
            drop(self.index.borrow_mut().take_retired());
            self.volume.release_returned();
            if result.is_err() {
                return;
            }
        }
    }
    /// Whether no merge is running or about to start.
    #[cfg(test)]
    pub fn are_merges_idle(&self) -> bool {
        let has_failed = self.merge_failed_at.get() == Some(self.index.borrow().generation());
        !self.index.borrow().is_merging() && (has_failed || self.next_merge(None).is_none())
    }
    /// The next merge of runs that are newer than the one with the id `busy`.
    fn next_merge(&self, busy: Option<u64>) -> Option<Merge> {
        let index = self.index.borrow();
        let runs = index.runs();
        let sizes: Vec<RunSize> = runs.iter().map(|run| run.size()).collect();
        let idle = runs.iter().take_while(|run| Some(run.id()) != busy).count();
        let (range, shape) = plan_merge(&sizes, idle, index.runs_budget())?;
        Some(Merge {
            inputs: runs.get(range.clone())?.to_vec(),
            size: RunSize::sum(sizes.get(range.clone())?),
            shape,
            is_bottom: range.end == runs.len(),
        })
    }
    /// Merges, and puts the result in the place of the inputs.
    async fn carry_out(self: &Rc<Cleaner>, merge: Merge) -> Result<(), Stopped> {
        let output = merge.size.in_shape(merge.shape);
        self.index.borrow_mut().begin_merge(output);
        self.index.make_room().await;
        let merged = self.merge(&merge).await;
        self.index.borrow_mut().end_merge(output);
        if let Err(Stopped::Run(error)) = &merged {
            self.index.fail(error);
        }
        self.index.borrow_mut().replace(&merge.inputs, merged?);
        self.index.note_runs_bytes();
        self.index.memory_changed.notify();
        Ok(())
    }
    /// The merged run, durable; `None` when nothing is left.
    async fn merge(self: &Rc<Cleaner>, merge: &Merge) -> Result<Option<Rc<Run>>, Stopped> {
        let mut inputs = merge.inputs.clone();
        let level = inputs.iter().map(|run| run.level).max().unwrap_or(0).saturating_add(1);
        let failed_flushes = self.io.failed_flushes();
        // A merge can wait; checkpoints cannot.
        let mut writer = self.index.begin_shaped_run(level, merge.size, merge.shape, WITHHELD_FROM_MERGES);
        if is_on(Mutation::BackwardMerge) {
            inputs.reverse();
        }
        let mut cursor = MergeCursor::seek(&inputs, &self.io, &[], STEP_BYTES).await.map_err(Stopped::Run)?;
        let (mut passed, mut pace) = (0, Pace::new(&self.capacity, Work::Merge));
        while let Some(key) = cursor.key() {
            let value = cursor.value_in_place();
            // Below the oldest run there is nothing that a removed key would have to hide.
            let bytes = key.len() + value.len();
            if !(merge.is_bottom && value.is_empty()) {
                writer.push(key, value);
                writer.write_out().await.map_err(|_| Stopped::Written)?;
            }
            if !cursor.advance_at_once().map_err(Stopped::Run)? {
                cursor.advance(&self.io).await.map_err(Stopped::Run)?;
            }
            passed += 1;
            // Read and written.
            pace.after(bytes * 2).await;
            if passed % STEP_ENTRIES == 0 {
                self.runtime.yield_bulk().await;
                if !self.health.is_at_work() {
                    return Err(Stopped::Closed);
                }
            }
        }
        if writer.entries() == 0 {
            return Ok(None);
        }
        let run = writer.finish().await.map_err(|_| Stopped::Written)?;
        self.volume.flush(failed_flushes).await.map_err(|_| Stopped::Written)?;
        Ok(Some(Rc::new(run)))
    }
}
