//! Totals of lifecycle expiration, and the result of the last pass.

use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::AddAssign;

/// What was removed because of lifecycle rules.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Expired {
    /// Objects. Where versions are kept, they got a delete marker.
    pub objects: u64,
    /// Versions that were not the current one, removed for good.
    pub versions: u64,
    /// Delete markers that no older version needed.
    pub markers: u64,
    /// Incomplete multipart uploads.
    pub uploads: u64,
    /// What should have gone, but could not be removed. It is tried again.
    pub failed: u64,
}

impl AddAssign for Expired {
    fn add_assign(&mut self, other: Expired) {
        self.objects += other.objects;
        self.versions += other.versions;
        self.markers += other.markers;
        self.uploads += other.uploads;
        self.failed += other.failed;
    }
}

/// The work of one drive's node for the set that the drive leads, since the node started.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LifecycleStatus {
    pub expired: Expired,
    pub passes: u64,
    /// When the last pass ended, in milliseconds since 1970; 0: there was none.
    pub ended_ms: u64,
    /// The bucket that is being looked at; empty: none.
    pub bucket: String,
    /// Why the last pass left something undone; empty: it did not.
    pub reason: String,
}

/// The status of every drive of this core that led its set once.
#[derive(Default)]
pub(crate) struct LifecycleStatuses(RefCell<BTreeMap<SlotId, LifecycleStatus>>);

impl LifecycleStatuses {
    pub fn change(&self, slot: SlotId, change: impl FnOnce(&mut LifecycleStatus)) {
        change(self.0.borrow_mut().entry(slot).or_default());
    }
    pub fn all(&self) -> BTreeMap<SlotId, LifecycleStatus> {
        self.0.borrow().clone()
    }
}
