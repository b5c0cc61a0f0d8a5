//! Detects that a drive was cut off from its set, by the network, by a suspension of its process, or by its slowness.
//!
//! Only the coordinator of a write holds its hints, and loses them when it ends. So like a drive that restarts, one that returns from an
//! outage is not known to be fully redundant until it has caught up with the others.

use crate::heal::healing::Healing;
use crate::heal::options::HealOptions;
use crate::set::coordinator::Coordinator;
use crate::set::left_out::awaits_recovery;
use crate::set::quorum::Quorum;
use crate::set::slots::slot_of;
use openlake_io::Instant;
use openlake_peer::SlotId;
use std::collections::BTreeMap;

/// Has each drive of this core catch up whose outage is too long. It waits for nothing but its timer, so a late turn is a stall.
pub(crate) async fn watch_outages(healing: &Healing, options: &HealOptions) {
    let coordinator = &healing.coordinator;
    let mut cut_off_since: BTreeMap<SlotId, Instant> = BTreeMap::new();
    loop {
        let due = coordinator.after(options.pause);
        coordinator.runtime.sleep(options.pause).await;
        let (now, before) = (coordinator.runtime.now(), std::mem::take(&mut cut_off_since));
        for drive in healing.drives.borrow().iter().filter(|drive| !drive.is_closed()) {
            let slot = slot_of(drive);
            let since = before.get(&slot).copied().unwrap_or(now);
            if is_cut_off(coordinator, slot) {
                cut_off_since.insert(slot, since);
            }
            if now.since(since.min(due)) > options.compare_after_outage || awaits_recovery(coordinator, slot) {
                drive.note_outage();
                healing.statuses.change(slot, |status| status.compared = false);
            }
        }
    }
}

/// Whether the slots that this one cannot reach are enough to acknowledge a write.
fn is_cut_off(coordinator: &Coordinator, own: SlotId) -> bool {
    let layout = coordinator.slots.layout();
    layout.sets.iter().find(|set| set.id == own.set).is_some_and(|set| {
        let quorum = Quorum::of(set);
        let unreachable = (0..quorum.slots() as u8).filter(|slot| !coordinator.slots.is_reachable(SlotId { slot: *slot, ..own }));
        unreachable.count() >= quorum.write()
    })
}
