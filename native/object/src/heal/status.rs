//! Healing status, for the admin API and metrics.

use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// The healing status of one drive.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealStatus {
    /// A new drive that is not adopted yet. It answers nothing.
    pub blank: bool,
    /// What it lacks is unknown, so its lists do not count.
    pub backfilling: bool,
    /// It was compared with the others since it was opened, and since it lost anything. Hints are lost with their process, so before that
    /// it is not known whether it lacks something.
    pub compared: bool,
    /// What healing waits for. Empty: nothing.
    pub reason: String,
    /// Shards written by healing since the start, and their bytes.
    pub objects: u64,
    pub bytes: u64,
    /// Failed tries. They are repeated.
    pub failed: u64,
    /// Estimates for the rest of a backfill. 0: nothing is left, or it is not known yet.
    pub objects_left: u64,
    pub bytes_left: u64,
    pub seconds_left: u64,
    /// The backfill runs below full speed because of clients.
    pub throttled: bool,
    pub hints_waiting: u64,
    pub damaged_waiting: u64,
    /// Unrecoverable objects, as bucket and key. Too few sound shards are left: they have to be deleted or written again.
    pub unrecoverable: Vec<String>,
    /// Fewest sound shards of any object in the last walk, with the drive's own. 0: no walk yet.
    pub shards_least: u64,
    /// Slots of the set.
    pub shards_all: u64,
    /// Shards read by scrubs since the start, their bytes, and damaged blocks among them.
    pub scrub_objects: u64,
    pub scrub_bytes: u64,
    pub scrub_damaged: u64,
    /// When the current or next scrub is due, in milliseconds since 1970. 0: the schedule is not loaded yet.
    pub scrub_due_ms: u64,
    /// Ranges whose digest differed between drives.
    pub scrub_differences: u64,
    /// Complete comparisons with the other drives.
    pub scrub_passes: u64,
    /// Tombstones collected.
    pub collected: u64,
}

impl HealStatus {
    /// The state as the admin API names it: `whole`, `blank`, `backfilling` or `healing`.
    pub fn state(&self) -> &'static str {
        match (
            self.blank,
            self.backfilling,
            self.compared && self.hints_waiting + self.damaged_waiting == 0,
        ) {
            (true, ..) => "blank",
            (false, true, _) => "dirty",
            (false, false, true) => "whole",
            (false, false, false) => "healing",
        }
    }
}

/// The status of every drive of this core.
#[derive(Default)]
pub(crate) struct HealStatuses {
    drives: RefCell<BTreeMap<SlotId, HealStatus>>,
}

impl HealStatuses {
    /// Changes the status of a drive.
    pub fn change(&self, slot: SlotId, change: impl FnOnce(&mut HealStatus)) {
        change(self.drives.borrow_mut().entry(slot).or_default());
    }
    /// The slot has no drive any more.
    pub fn forget(&self, slot: SlotId) {
        self.drives.borrow_mut().remove(&slot);
    }
    /// All of it.
    pub fn all(&self) -> BTreeMap<SlotId, HealStatus> {
        self.drives.borrow().clone()
    }
}
