//! The last step of a start, after `join`: the node's own drives enter service (docs/concepts/availability.md, "Health probes").

use crate::cache::record::reopen;
use crate::set::slots::slot_of;
use crate::store::Store;
use futures_util::future::{LocalBoxFuture, join_all};
use openlake_drive::Drive;
use openlake_peer::SlotId;
use std::time::Duration;

/// A drive may wait for a set that is down, or rebuild its index for minutes. Its node can serve the other keys meanwhile, and a rollout
/// that would repair the set must not wait for it.
const TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

impl Store {
    /// Waits until this core's drives serve, cache buckets included. Returns why some still do not after [`TIMEOUT`].
    pub fn wait_for_drives(&self) -> LocalBoxFuture<'_, Vec<String>> {
        Box::pin(async move {
            let (coordinator, drives) = (&self.coordinator, self.own_drives());
            let waits = drives.iter().map(|(drive, slot)| async move {
                while let Some(reason) = drive.why_starting() {
                    self.state.set_join_status(format!("waiting: {slot}: {reason}"));
                    coordinator.runtime.sleep(POLL_INTERVAL).await;
                }
                // Cache writes that missed the drive have closed its slot.
                reopen(coordinator, *slot).await;
            });
            let _ = coordinator.runtime.timeout(TIMEOUT, join_all(waits)).await;
            let late = |(drive, slot): &(Drive, SlotId)| Some(format!("{slot}: {}", drive.why_starting()?));
            drives.iter().filter_map(late).collect()
        })
    }
    pub(super) fn own_drives(&self) -> Vec<(Drive, SlotId)> {
        let with_slot = |drive: &Drive| (drive.clone(), slot_of(drive));
        self.healing.drives.borrow().iter().map(with_slot).collect()
    }
}
