//! Limits the blocks that a core's early hedges read to a share of all that it reads. Pure.

use std::cell::Cell;
use std::time::Duration;

/// The longest time for which a slot is awaited if its peers answer at once.
pub(crate) const MAX_HEDGE_DELAY: Duration = Duration::from_millis(200);
const BLOCKS_PER_HEDGED_BLOCK: u64 = 25;
/// The blocks that can be saved up. A call for a head counts as one.
const BURST_BLOCKS: u64 = 64;
const MAX_DEBT: u64 = BURST_BLOCKS * BLOCKS_PER_HEDGED_BLOCK;

#[derive(Default)]
pub(crate) struct HedgeBudget {
    /// The blocks that must be read until it is full again.
    debt: Cell<u64>,
}

impl HedgeBudget {
    pub fn earn(&self, blocks: u64) {
        self.debt.update(|debt| debt.saturating_sub(blocks));
    }
    pub fn affords(&self, blocks: u64) -> bool {
        self.debt.get() + blocks * BLOCKS_PER_HEDGED_BLOCK <= MAX_DEBT
    }
    /// Also for a hedge that it cannot afford.
    pub fn charge(&self, blocks: u64) {
        self.debt.update(|debt| MAX_DEBT.min(debt + blocks * BLOCKS_PER_HEDGED_BLOCK));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_burst_hedges_read_one_block_in_25_whatever_their_size() {
        for cost in [1, 12, 48] {
            let (budget, mut hedged) = (HedgeBudget::default(), 0);
            for _ in 0..10_000 {
                budget.earn(1);
                if budget.affords(cost) {
                    budget.charge(cost);
                    hedged += cost;
                }
            }
            assert!(
                (BURST_BLOCKS + 400 - cost..=BURST_BLOCKS + 400).contains(&hedged),
                "{cost}: {hedged}"
            );
        }
    }
}
