//! Briefly tracks which slots are unresponsive, full or backfilling, so that others are asked first.

use openlake_io::{Instant, Runtime};
use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::HashMap;
use std::time::Duration;

/// How long a slot that gave no answer is asked last.
const DOWN_FOR: Duration = Duration::from_secs(2);
/// How long a drive that is being backfilled is asked after those that lack nothing.
const BACKFILLING_FOR: Duration = Duration::from_secs(2);
/// How long no more records go to a slot that had no room for one, if too many of its set are full. Each try would leave the others with a
/// record that cannot be committed.
const FULL_FOR: Duration = Duration::from_secs(1);

/// One core's observations of slots, each with an expiry time.
pub(crate) struct SlotHealth {
    runtime: Runtime,
    down: RefCell<HashMap<SlotId, Instant>>,
    full: RefCell<HashMap<SlotId, Instant>>,
    backfilling: RefCell<HashMap<SlotId, Instant>>,
}

impl SlotHealth {
    pub fn new(runtime: &Runtime) -> SlotHealth {
        SlotHealth {
            runtime: runtime.clone(),
            down: RefCell::default(),
            full: RefCell::default(),
            backfilling: RefCell::default(),
        }
    }
    /// The slot answered.
    pub fn mark_up(&self, slot: SlotId) {
        if self.any_down() {
            self.down.borrow_mut().remove(&slot);
        }
    }
    /// The slot gave no answer.
    pub fn mark_down(&self, slot: SlotId) {
        self.down.borrow_mut().insert(slot, self.runtime.now().after(DOWN_FOR));
    }
    /// The slot's drive is being backfilled: its answers leave more open than others'.
    pub fn mark_backfilling(&self, slot: SlotId) {
        self.backfilling
            .borrow_mut()
            .insert(slot, self.runtime.now().after(BACKFILLING_FOR));
    }
    /// The slot's drive had no room for a record.
    pub fn mark_full(&self, slot: SlotId) {
        self.full.borrow_mut().insert(slot, self.runtime.now().after(FULL_FOR));
    }
    /// Whether the slot recently failed to answer.
    pub fn is_down(&self, slot: SlotId) -> bool {
        self.down.borrow().get(&slot).is_some_and(|until| *until > self.runtime.now())
    }
    /// Whether the slot recently had no room for a record.
    pub fn is_full(&self, slot: SlotId) -> bool {
        let full = self.full.borrow();
        !full.is_empty() && full.get(&slot).is_some_and(|until| *until > self.runtime.now())
    }
    /// Whether some slot is to be asked later than others.
    pub fn any_late(&self) -> bool {
        // A slot that was removed from the layout never answers again, so entries must expire.
        let has_any = |slots: &RefCell<HashMap<SlotId, Instant>>| {
            let mut slots = slots.borrow_mut();
            if !slots.is_empty() {
                let now = self.runtime.now();
                slots.retain(|_, until| *until > now);
            }
            !slots.is_empty()
        };
        has_any(&self.down) || has_any(&self.backfilling)
    }
    fn any_down(&self) -> bool {
        !self.down.borrow().is_empty()
    }
    /// When to ask a slot: 0 with the first, 1 after those that lack nothing, 2 after all that answer.
    pub fn lateness(&self, slot: SlotId) -> u8 {
        if self.is_down(slot) {
            return 2;
        }
        let backfilling = self.backfilling.borrow();
        u8::from(backfilling.get(&slot).is_some_and(|until| *until > self.runtime.now()))
    }
}
