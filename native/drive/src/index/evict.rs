//! Accounts for the index's memory, and evicts clean rows when it is short: CLOCK over the keys in their order.

use crate::index::open_index::OpenIndex;
use crate::index::resident::{BLOCKS_SHARE, Index, row_state};
use crate::index::shape::{RunSize, RunsBudget};
use crate::index::slot::RowState;
use crate::mutation::{Mutation, is_on};
use crate::protocol::Key;
use std::ops::Bound;

/// Rows looked at by one call: more than one call can have brought in, so that memory shrinks, yet no task pauses.
const STEP_ROWS: usize = 128;
/// Of the budget, the share that is left to rows and cached blocks whatever filters and fences take.
const MIN_UNPINNED_SHARE: usize = 8;

/// What the memory of an index is used for, bytes.
pub(crate) struct IndexParts {
    pub rows: usize,
    pub blocks: usize,
    pub filters: usize,
    pub fences: usize,
}

impl OpenIndex {
    /// Evicts clean rows until the index is within its budget, or until each had its second chance.
    pub async fn make_room(&self) {
        let steps = (self.borrow().order.len() * 2).div_ceil(STEP_ROWS);
        for _ in 0..steps {
            if self.borrow().used_bytes() <= self.borrow().limit_bytes {
                return;
            }
            self.borrow_mut().evict(None);
            self.runtime.yield_bulk().await;
        }
    }
}

impl Index {
    /// Memory in use: rows, filters, fences, cached blocks; all of it estimated.
    pub fn used_bytes(&self) -> usize {
        self.resident_bytes + self.pinned_bytes() + self.blocks.held_bytes()
    }
    /// Memory of filters and fences, including those that merges are building.
    pub fn pinned_bytes(&self) -> usize {
        self.pinned_bytes + self.merging.iter().map(|run| run.memory_bytes() as usize).sum::<usize>()
    }
    /// What these leave of the budget.
    pub fn unpinned_limit_bytes(&self) -> usize {
        let left = self.limit_bytes.saturating_sub(self.pinned_bytes());
        left.max(self.limit_bytes / MIN_UNPINNED_SHARE)
    }
    /// What filters and fences may take.
    pub fn runs_budget(&self) -> RunsBudget {
        RunsBudget::of(self.limit_bytes)
    }
    /// Makes room for the run that a merge is about to write.
    pub fn begin_merge(&mut self, output: RunSize) {
        self.merging.push(output);
        self.fit_blocks();
    }
    /// That merge is over.
    pub fn end_merge(&mut self, output: RunSize) {
        if let Some(at) = self.merging.iter().position(|other| *other == output) {
            self.merging.swap_remove(at);
        }
        self.fit_blocks();
    }
    /// Whether a merge is running.
    #[cfg(test)]
    pub fn is_merging(&self) -> bool {
        !self.merging.is_empty()
    }
    pub(super) fn fit_blocks(&mut self) {
        let limit_bytes = self.unpinned_limit_bytes() / BLOCKS_SHARE;
        self.blocks.set_limit(limit_bytes);
    }
    /// What it shall take.
    pub fn limit_bytes(&self) -> usize {
        self.limit_bytes
    }
    /// Memory of all rows that are in it, of cached blocks, of filters and of fences; estimated.
    pub fn parts(&self) -> IndexParts {
        let sizes = || self.runs.iter().map(|run| run.size()).chain(self.merging.iter().copied());
        IndexParts {
            rows: self.resident_bytes,
            blocks: self.blocks.held_bytes(),
            filters: sizes().map(|run| run.filter_bytes as usize).sum(),
            fences: sizes().map(|run| run.fences_bytes as usize).sum(),
        }
    }
    /// Changes what it shall take.
    #[cfg(test)]
    pub fn set_limit(&mut self, limit_bytes: usize) {
        self.limit_bytes = limit_bytes;
    }
    /// Lets go of clean rows if there are too many, but never of `kept`, which the caller is about to use.
    pub fn evict(&mut self, kept: Option<&Key>) {
        self.weigh();
        let used = self.used_bytes();
        if used <= self.limit_bytes || used < self.evict_at {
            return;
        }
        let mut surplus = used - self.limit_bytes;
        let mut victims = Vec::new();
        let start = self.hand.take();
        let behind = self
            .order
            .range((start.as_ref().map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        let around = start.iter().flat_map(|hand| self.order.range(..=hand));
        let mut last = None;
        for (key, epoch) in behind.chain(around).take(STEP_ROWS) {
            self.looked_in_vain += 1;
            last = Some(key);
            // The order knows the stamps too: rows that the runs lack, most of them under a load, cost no look at the table.
            let clean = row_state(*epoch, self.frozen, self.installed) == RowState::Clean || is_on(Mutation::EvictDirty);
            if !clean || Some(key) == kept {
                continue;
            }
            let Some(slot) = self.rows.get(key) else { continue };
            let idle = slot.is_idle() && !self.traces_on_their_way.contains(key);
            if idle && (!slot.used.replace(false) || self.limit_bytes == 0) {
                surplus = surplus.saturating_sub(slot.bytes);
                victims.push(key.clone());
                if surplus == 0 {
                    break;
                }
            }
        }
        self.hand = last.cloned();
        if !victims.is_empty() {
            self.looked_in_vain = 0;
        }
        // Two sweeps give rows in use their second chance. If nearly all are pinned, not every caller searches.
        let in_vain = self.looked_in_vain > self.order.len() * 2;
        self.evict_at = if in_vain { used + self.limit_bytes / 256 } else { 0 };
        victims.iter().for_each(|key| self.let_go(key));
    }
    fn let_go(&mut self, key: &Key) {
        if let Some(slot) = self.rows.remove(key) {
            self.resident_bytes = self.resident_bytes.saturating_sub(slot.bytes);
            self.order.remove(key);
            if slot.is_unresolved() {
                self.unresolved_elsewhere = self.unresolved_elsewhere.or(Some(0));
            }
        }
    }
}
