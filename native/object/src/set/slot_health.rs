//! Which slots are unresponsive, slow, full or backfilling, so that others are asked first.

use crate::set::late_calls::{EndedCall, LateCalls};
use crate::set::slot_mask::{SlotMask, bit};
use crate::set::slow_members::{SlowMember, SlowMembers};
use openlake_io::{Instant, Runtime};
use openlake_peer::{SetLayout, SlotId};
use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

/// How long a slot that gave no answer is asked last.
const DOWN_FOR: Duration = Duration::from_secs(2);
/// How long a drive that is being backfilled is asked after those that lack nothing.
const BACKFILLING_FOR: Duration = Duration::from_secs(2);
/// How long no more records go to a slot that had no room for one, if too many of its set are full. Each try would leave the others with a
/// record that cannot be committed.
const FULL_FOR: Duration = Duration::from_secs(1);

/// How long writes do not count on a drive that has failed, when they decide whether to do without slow ones.
const FAILED_FOR: Duration = Duration::from_secs(10);

/// One core's observations of slots, each with an expiry time.
pub(crate) struct SlotHealth {
    runtime: Runtime,
    down: RefCell<HashMap<SlotId, Instant>>,
    full: RefCell<HashMap<SlotId, Instant>>,
    backfilling: RefCell<HashMap<SlotId, Instant>>,
    failed: RefCell<HashMap<SlotId, Instant>>,
    late_calls: RefCell<LateCalls>,
    slow_members: Arc<SlowMembers>,
}

impl SlotHealth {
    pub fn new(runtime: &Runtime, slow_members: Arc<SlowMembers>) -> SlotHealth {
        SlotHealth {
            runtime: runtime.clone(),
            down: RefCell::default(),
            full: RefCell::default(),
            backfilling: RefCell::default(),
            failed: RefCell::default(),
            late_calls: RefCell::default(),
            slow_members,
        }
    }
    /// Returns whether its slot is to be suspected.
    pub fn note_call(&self, call: EndedCall, now: Instant) -> bool {
        self.late_calls.borrow_mut().note(call, now)
    }
    pub fn slow_members(&self) -> &SlowMembers {
        &self.slow_members
    }
    /// The default while no member is slow.
    pub fn with_slow_members<T: Default>(&self, look: impl FnOnce(&mut dyn Iterator<Item = &SlowMember>) -> T) -> T {
        match self.slow_members.may_have_any() {
            true => self.slow_members.with_current(self.runtime.now(), look),
            false => T::default(),
        }
    }
    /// The slow slots of a set. For the node `seen_from`, its own are slow only if their drives are.
    pub fn slow_slots(&self, set: &SetLayout, seen_from: Option<u32>) -> SlotMask {
        self.with_slow_members(|members| {
            let others = members.filter(|member| !member.is_whole_node() || Some(member.place.node) != seen_from);
            let slots = others.flat_map(|member| (0..).zip(&set.slots).filter(|(_, place)| member.covers(**place)));
            slots.fold(0, |mask, (slot, _)| mask | bit(slot))
        })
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
    /// The slot's node answered that its drive does not serve.
    pub fn mark_failed(&self, slot: SlotId) {
        self.failed.borrow_mut().insert(slot, self.runtime.now().after(FAILED_FOR));
    }
    /// Whether nothing recent speaks against the slot's taking a write.
    pub fn may_take_writes(&self, slot: SlotId) -> bool {
        let has_failed = self.failed.borrow().get(&slot).is_some_and(|until| *until > self.runtime.now());
        !has_failed && !self.is_down(slot) && !self.is_full(slot)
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
    /// Whether some slot is down or being backfilled.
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
    /// Whether the slot's drive was recently being backfilled.
    pub fn is_backfilling(&self, slot: SlotId) -> bool {
        self.backfilling
            .borrow()
            .get(&slot)
            .is_some_and(|until| *until > self.runtime.now())
    }
}
