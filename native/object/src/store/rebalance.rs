//! Controls and reports the moves between erasure sets.

use crate::rebalance::status::{RebalanceOptions, RebalanceStatus};
use crate::store::Store;

impl Store {
    /// Applies to the movers of this core from their next key on.
    pub fn set_rebalance(&self, options: RebalanceOptions) {
        self.rebalancing.options.set(options);
    }
    /// The status of each set that a drive of this core leads.
    pub fn rebalance_status(&self) -> Vec<RebalanceStatus> {
        self.rebalancing.statuses()
    }
}
