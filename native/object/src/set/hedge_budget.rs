//! Limits a core's early hedges to a share of its clients' requests. On a saturated node every answer is late, and hedges only add load.

use std::cell::Cell;
use std::time::Duration;

/// After this time, a few late slots are replaced whatever the budget is.
pub(crate) const MAX_HEDGE_DELAY: Duration = Duration::from_millis(200);
const REQUESTS_PER_HEDGE: u64 = 25;
/// The hedges that can be saved up.
const BURST: u64 = 16;

#[derive(Default)]
pub(crate) struct HedgeBudget {
    /// The requests that must come until it is full again.
    debt: Cell<u64>,
    /// The core's totals when it was last asked.
    requests: Cell<u64>,
    hedges: Cell<u64>,
}

impl HedgeBudget {
    /// By the core's totals. Hedges follow the call that allows them, so they are charged before the requests since are credited.
    pub fn allows_hedge(&self, requests: u64, hedges: u64) -> bool {
        let (most, spent) = (BURST * REQUESTS_PER_HEDGE, hedges - self.hedges.replace(hedges));
        let debt = most.min(self.debt.get() + spent * REQUESTS_PER_HEDGE);
        self.debt.set(debt.saturating_sub(requests - self.requests.replace(requests)));
        self.debt.get() + REQUESTS_PER_HEDGE <= most
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn after_a_burst_one_request_in_25_is_hedged() {
        let (budget, mut hedges) = (HedgeBudget::default(), 0);
        for request in 1_000_000..1_010_000 {
            hedges += u64::from(budget.allows_hedge(request, hedges));
        }
        assert_eq!(hedges, BURST + 10_000 / 25 - 1);
    }
}
