//! Keys of a drive that wait to be healed: versions that it missed, blocks that it found damaged.
//!
//! They live in memory alone: a drive that loses them finds the same keys again by catching up, by comparing digests, or by reading.

use crate::protocol::{Key, LOCAL_BUCKET};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Bound;

/// More keys than this are not recorded; a comparison with the other drives finds them.
pub const MISSED_LIMIT: usize = 65_536;
const DAMAGED_LIMIT: usize = 4_096;

/// What waits to be healed on a drive.
#[derive(Default)]
pub(crate) struct RepairQueue {
    missed: RefCell<Waiting>,
    /// Keys were missed that did not fit into the queue.
    lost: Cell<bool>,
    /// The drive was cut off from its set, so that hints may be missing.
    pub had_outage: Cell<bool>,
    damaged: RefCell<Waiting>,
}

/// Waiting keys, served round-robin: keys that cannot be healed yet and are requeued must not starve the others.
#[derive(Default)]
struct Waiting {
    keys: BTreeSet<Key>,
    /// The one taken last.
    last: Option<Key>,
}

impl Waiting {
    fn take(&mut self, limit: usize) -> Vec<Key> {
        let mut taken = Vec::new();
        while taken.len() < limit {
            let last = self.last.as_ref().map_or(Bound::Unbounded, Bound::Excluded);
            let next = self.keys.range((last, Bound::Unbounded)).next().or_else(|| self.keys.first());
            let Some(key) = next.cloned() else { break };
            self.keys.remove(&key);
            self.last = Some(key.clone());
            taken.push(key);
        }
        taken
    }
}

impl RepairQueue {
    /// Keys of which a version became complete without this drive; `lost`: and others.
    pub fn note_missed(&self, keys: Vec<Key>, lost: bool) {
        let missed = &mut self.missed.borrow_mut().keys;
        self.lost.set(self.lost.get() || lost || missed.len() + keys.len() > MISSED_LIMIT);
        let room = MISSED_LIMIT.saturating_sub(missed.len());
        missed.extend(keys.into_iter().take(room).map(|key| key.to_own()));
    }
    /// A block of this key's record is damaged.
    pub fn note_damaged(&self, key: &Key) {
        let damaged = &mut self.damaged.borrow_mut().keys;
        if damaged.len() < DAMAGED_LIMIT && key.bucket < LOCAL_BUCKET {
            damaged.insert(key.to_own());
        }
    }
    /// Takes up to `limit` of the keys missed.
    pub fn take_missed(&self, limit: usize) -> Vec<Key> {
        self.missed.borrow_mut().take(limit)
    }
    /// Takes up to `limit` of the keys with damaged blocks.
    pub fn take_damaged(&self, limit: usize) -> Vec<Key> {
        self.damaged.borrow_mut().take(limit)
    }
    /// Whether keys were missed that did not fit; clears the flag.
    pub fn take_lost(&self) -> bool {
        self.lost.take()
    }
    /// The same without clearing it.
    pub fn has_lost(&self) -> bool {
        self.lost.get()
    }
    /// Keys missed, and keys with damaged blocks.
    pub fn waiting(&self) -> (usize, usize) {
        (self.missed.borrow().keys.len(), self.damaged.borrow().keys.len())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Space;
    use bytes::Bytes;

    #[test]
    fn what_does_not_fit_is_known_to_be_lost() {
        let repairs = RepairQueue::default();
        let key = |number: usize| Key {
            bucket: 1,
            space: Space::Object,
            name: Bytes::from(number.to_string()),
        };
        repairs.note_missed((0..MISSED_LIMIT).map(key).collect(), false);
        assert!(!repairs.take_lost());
        repairs.note_missed(vec![key(MISSED_LIMIT)], false);
        assert!(repairs.take_lost() && !repairs.take_lost());
        assert_eq!(repairs.waiting().0, MISSED_LIMIT);
        assert_eq!(repairs.take_missed(3).len(), 3);
    }

    #[test]
    fn requeued_keys_wait_behind_all_others() {
        let repairs = RepairQueue::default();
        let key = |name: &'static str| Key {
            bucket: 1,
            space: Space::Object,
            name: Bytes::from_static(name.as_bytes()),
        };
        repairs.note_missed(["a", "b", "c", "d", "e"].map(key).to_vec(), false);
        for expected in [["a", "b"], ["c", "d"], ["e", "a"], ["b", "c"]] {
            let taken = repairs.take_missed(2);
            assert_eq!(taken, expected.map(key));
            repairs.note_missed(taken, false);
        }
    }
}
