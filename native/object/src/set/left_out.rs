//! When a set does without its slow slots (slow-members.md, "Writes").

use crate::set::coordinator::Coordinator;
use crate::set::quorum::Quorum;
use crate::set::slot_mask::{SlotMask, bit};
use openlake_peer::{SetLayout, SlotId};

/// The `slow` ones of `slots`, if the others are a default write quorum. Otherwise none: a write would wait for some of them anyway.
pub(crate) fn dispensable(coordinator: &Coordinator, set: &SetLayout, slots: SlotMask, slow: SlotMask) -> SlotMask {
    if slow & slots == 0 {
        return 0;
    }
    let takes_writes = |id| coordinator.slots.is_reachable(id) && coordinator.slot_health.may_take_writes(id);
    let sound =
        (0..set.slots.len() as u8).filter(|slot| slots & !slow & bit(*slot) != 0 && takes_writes(SlotId { set: set.id, slot: *slot }));
    if sound.count() >= Quorum::of(set).default_write() {
        slow & slots
    } else {
        0
    }
}

/// Whether a slot's healing waits for the end of its slowness, as that of a dead one waits for its return. Healing would use up what the
/// slot can do, and clients' writes need that if another slot fails. Slow slots that writes cannot leave out, as when another one has failed,
/// are healed at once.
pub(crate) fn awaits_recovery(coordinator: &Coordinator, slot: SlotId) -> bool {
    if !coordinator.slot_health.slow_members().may_have_any() {
        return false;
    }
    let layout = coordinator.slots.layout();
    layout.sets.iter().find(|set| set.id == slot.set).is_some_and(|set| {
        let slow = coordinator.slot_health.slow_slots(set, None);
        dispensable(coordinator, set, SlotMask::MAX, slow) & bit(slot.slot) != 0
    })
}
