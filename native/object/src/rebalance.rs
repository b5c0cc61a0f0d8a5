//! Moves families to other erasure sets after a pool was added or decommissioned (docs/internals/rebalancing.md).
//!
//! Each drive has a mover, and that of a set's first available drive acts. All progress is in the set's handoff record, so any mover can
//! take over at any time.
//!
//! ```text
//! run.rs     leads the set? --> enter.rs   lift a stale seal, enter the layout, find the running move
//!                                  |
//!            handoff.rs  for each range:  range.rs --> compare.rs --> seal --> compare.rs --> advance the cursor
//!                                                      (pacing.rs)    (budget.rs)  (sealed_copies.rs)
//! ```

mod budget;
mod catch_up;
mod compare;
mod duplicates;
mod enter;
pub(crate) mod follower;
mod handoff;
mod mover;
mod pacing;
mod range;
mod rate;
mod run;
mod running_move;
mod sealed_copies;
pub(crate) mod status;
mod targets;

use crate::heal::healing::Healing;
use crate::heal::options::HealOptions;
use crate::set::slots::slot_of;
use mover::Mover;
use openlake_peer::SlotId;
use status::{RebalanceOptions, RebalanceStatus};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;

/// The movers of one core.
#[derive(Default)]
pub(crate) struct Rebalancing {
    pub options: Rc<Cell<RebalanceOptions>>,
    movers: RefCell<BTreeMap<SlotId, Rc<Mover>>>,
}

impl Rebalancing {
    /// Starts a mover for each drive that has none. A cluster whose placement has never changed runs no movers.
    pub fn start_movers(&self, healing: &Healing, options: &HealOptions) {
        let coordinator = &healing.coordinator;
        if coordinator.slots.layout().placements.epoch == 0 {
            return;
        }
        let mut movers = self.movers.borrow_mut();
        movers.retain(|_, mover| !mover.drive.is_closed());
        for drive in healing.drives.borrow().iter().filter(|drive| !drive.is_closed()) {
            movers.entry(slot_of(drive)).or_insert_with(|| {
                let mover = Rc::new(Mover::new(coordinator, &self.options, drive, options));
                coordinator.runtime.spawn(mover.clone().run());
                mover
            });
        }
    }
    /// The status of each set that a drive of this core leads.
    pub fn statuses(&self) -> Vec<RebalanceStatus> {
        self.movers.borrow().values().filter_map(|mover| mover.status()).collect()
    }
}
