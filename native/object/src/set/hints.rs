//! Hints: the keys that a slot missed while it was unavailable. They hold no data, and losing them is harmless.
//!
//! Only the coordinator of a write knows which slots did not answer. It notifies them when they are reachable again.

use openlake_drive::Key;
use openlake_peer::{ClusterLayout, SlotId};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum keys per slot. Further ones are dropped, and the slot is notified of the overflow.
const KEYS_LIMIT: usize = 16_384;
/// Keys in one message.
const KEYS_A_MESSAGE: usize = 512;

#[derive(Default)]
struct Waiting {
    keys: BTreeSet<Key>,
    lost: bool,
}

/// The hints that one core keeps.
#[derive(Default)]
pub(crate) struct Hints {
    slots: RefCell<BTreeMap<SlotId, Waiting>>,
}

impl Hints {
    /// A version of `key` was committed without `slot`.
    pub fn note(&self, slot: SlotId, key: &Key) {
        let mut slots = self.slots.borrow_mut();
        let waiting = slots.entry(slot).or_default();
        if waiting.keys.len() >= KEYS_LIMIT {
            waiting.lost = true;
        } else {
            waiting.keys.insert(key.to_own());
        }
    }
    /// Hints held in all.
    pub fn held(&self) -> usize {
        self.slots.borrow().values().map(|waiting| waiting.keys.len()).sum()
    }
    /// Slots that there are hints for.
    pub fn slots(&self) -> Vec<SlotId> {
        self.slots.borrow().keys().copied().collect()
    }
    /// Drops the hints of slots that the layout no longer has.
    pub fn retain(&self, layout: &ClusterLayout) {
        self.slots.borrow_mut().retain(|slot, _| layout.place(*slot).is_some());
    }
    /// The next keys to deliver to a slot, and whether others were dropped. They stay here until the slot has acknowledged them.
    pub fn next(&self, slot: SlotId) -> Option<(Vec<Key>, bool)> {
        let mut slots = self.slots.borrow_mut();
        let waiting = slots.get_mut(&slot)?;
        let keys = waiting.keys.iter().take(KEYS_A_MESSAGE).cloned().collect();
        // Reset before the message is sent: more may be lost while it is on its way.
        Some((keys, std::mem::take(&mut waiting.lost)))
    }
    /// The slot did not hear that hints were lost.
    pub fn note_lost(&self, slot: SlotId) {
        if let Some(waiting) = self.slots.borrow_mut().get_mut(&slot) {
            waiting.lost = true;
        }
    }
    /// The slot has noted these keys. Returns whether there are more for it.
    pub fn forget(&self, slot: SlotId, keys: &[Key]) -> bool {
        let mut slots = self.slots.borrow_mut();
        let Some(waiting) = slots.get_mut(&slot) else { return false };
        for key in keys {
            waiting.keys.remove(key);
        }
        if waiting.keys.is_empty() && !waiting.lost {
            slots.remove(&slot);
            return false;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use openlake_drive::Space;

    #[test]
    fn more_hints_than_fit_are_known_to_be_lost() {
        let hints = Hints::default();
        let slot = SlotId { set: 1, slot: 2 };
        for number in 0..=KEYS_LIMIT {
            let name = bytes::Bytes::from(number.to_string());
            let key = Key {
                bucket: 3,
                space: Space::Object,
                name,
            };
            assert!(!hints.slots.borrow().get(&slot).is_some_and(|waiting| waiting.lost));
            hints.note(slot, &key);
        }
        assert!(hints.slots.borrow().get(&slot).is_some_and(|waiting| waiting.lost));
        assert_eq!(hints.held(), KEYS_LIMIT);
    }
}
