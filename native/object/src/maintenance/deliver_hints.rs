//! Delivers hints: notifies slots that are reachable again of the keys that they missed.

use crate::set::coordinator::Coordinator;
use crate::set::left_out::awaits_recovery;
use openlake_drive::{Answer, Request, Route};
use openlake_peer::SlotId;
use std::rc::Rc;
use std::time::Duration;

/// How long a slot may take to note the keys of one message.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(2);

/// Notifies every reachable slot.
pub(crate) async fn deliver_hints(coordinator: &Rc<Coordinator>) {
    coordinator.hints.retain(&coordinator.slots.layout());
    for slot in coordinator.hints.slots() {
        while is_there(coordinator, slot) && !awaits_recovery(coordinator, slot) && deliver_some(coordinator, slot).await {}
    }
}

fn is_there(coordinator: &Coordinator, slot: SlotId) -> bool {
    coordinator.slots.is_reachable(slot) && !coordinator.slot_health.is_down(slot)
}

/// Sends one message. True: there are more hints, and the slot listens.
async fn deliver_some(coordinator: &Rc<Coordinator>, slot: SlotId) -> bool {
    let Some((keys, lost)) = coordinator.hints.next(slot) else {
        return false;
    };
    let request = Request::Missed { keys: keys.clone(), lost };
    match coordinator
        .slots
        .call(slot, None, Route::default(), request, DELIVERY_TIMEOUT)
        .await
    {
        Ok(Answer::Ack) => coordinator.hints.forget(slot, &keys),
        _ if lost => {
            coordinator.hints.note_lost(slot);
            false
        }
        _ => false,
    }
}
