//! The eviction order: FIFO with a second chance for what was read, and pins. It is pure: the caller passes the time.

use std::cell::Cell;
use std::cmp::Reverse;
use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BinaryHeap};
use std::rc::Rc;
use std::time::Duration;

/// Second chances that one eviction grants. Then it takes the first item that got one.
const MAX_CHANCES: usize = 1024;
/// Items that one eviction passes. It exceeds what one `exists` request can pin, which is often a run of neighbors.
const MAX_STEPS: usize = 32 << 10;

/// An item in a [`Queue`]. Readers mark it without a search.
pub(super) struct Queued<T> {
    pub item: T,
    position: Cell<u64>,
    was_read: Cell<bool>,
    pinned_until: Cell<Duration>,
}

impl<T> Queued<T> {
    /// Grants a second chance.
    pub fn mark_read(&self) {
        self.was_read.set(true);
    }
    /// Prevents its eviction before `until`.
    pub fn pin(&self, until: Duration) {
        self.pinned_until.set(self.pinned_until.get().max(until));
    }
    pub fn is_pinned(&self, now: Duration) -> bool {
        now < self.pinned_until.get()
    }
}

/// Items, oldest first.
pub(super) struct Queue<T> {
    items: BTreeMap<u64, Rc<Queued<T>>>,
    /// Items that an eviction found pinned. They keep a position, but later evictions do not pass them again while the pin lasts.
    parked: BTreeMap<u64, Rc<Queued<T>>>,
    /// When each position of `parked` returns to `items`. Its item may have left by then.
    releases: BinaryHeap<Reverse<(Duration, u64)>>,
    last_position: u64,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue {
            items: BTreeMap::new(),
            parked: BTreeMap::new(),
            releases: BinaryHeap::new(),
            last_position: 0,
        }
    }
}

impl<T> Queue<T> {
    pub fn len(&self) -> usize {
        self.items.len() + self.parked.len()
    }
    /// Adds the newest item.
    pub fn push(&mut self, item: T) -> Rc<Queued<T>> {
        let queued = Rc::new(Queued {
            item,
            position: Cell::new(0),
            was_read: Cell::new(false),
            pinned_until: Cell::new(Duration::ZERO),
        });
        self.renew(&queued);
        queued
    }
    /// Makes an item the newest one, unread and unpinned.
    pub fn renew(&mut self, queued: &Rc<Queued<T>>) {
        queued.was_read.set(false);
        queued.pinned_until.set(Duration::ZERO);
        self.move_to_end(queued.clone());
    }
    /// Does nothing for an item that is not in this queue.
    pub fn remove(&mut self, queued: &Rc<Queued<T>>) {
        for items in [&mut self.items, &mut self.parked] {
            if let Entry::Occupied(entry) = items.entry(queued.position.get())
                && Rc::ptr_eq(entry.get(), queued)
            {
                entry.remove();
            }
        }
    }
    /// The first item behind a position, with its own. A walk starts at 0.
    pub fn after(&self, position: u64) -> Option<(u64, Rc<Queued<T>>)> {
        let firsts = [&self.items, &self.parked].map(|items| items.range(position + 1..).next());
        let (position, queued) = firsts.into_iter().flatten().min_by_key(|(position, _)| **position)?;
        Some((*position, queued.clone()))
    }
    /// The item to evict, which the caller removes. `None`: all that it passed are pinned.
    pub fn victim(&mut self, now: Duration) -> Option<Rc<Queued<T>>> {
        self.release(now);
        let (mut first_spared, mut chances) = (None, 0);
        for _ in 0..self.items.len().min(MAX_STEPS) {
            let first = self.items.first_key_value()?.1.clone();
            if first.is_pinned(now) {
                self.park(first);
                continue;
            }
            if !first.was_read.replace(false) {
                return Some(first);
            }
            first_spared.get_or_insert_with(|| first.clone());
            self.move_to_end(first);
            chances += 1;
            if chances == MAX_CHANCES {
                break;
            }
        }
        first_spared
    }
    fn park(&mut self, queued: Rc<Queued<T>>) {
        let position = self.take_last_position(&queued);
        self.releases.push(Reverse((queued.pinned_until.get(), position)));
        self.parked.insert(position, queued);
    }
    /// Returns parked items to their positions. One whose pin was extended is parked again when its turn comes.
    fn release(&mut self, now: Duration) {
        for _ in 0..MAX_STEPS {
            let Some(&Reverse((_, position))) = self.releases.peek().filter(|Reverse((at, _))| *at <= now) else {
                return;
            };
            self.releases.pop();
            if let Some(queued) = self.parked.remove(&position) {
                self.items.insert(position, queued);
            }
        }
    }
    fn move_to_end(&mut self, queued: Rc<Queued<T>>) {
        let position = self.take_last_position(&queued);
        self.items.insert(position, queued);
    }
    /// Removes an item, and returns the position at which the caller inserts it.
    fn take_last_position(&mut self, queued: &Rc<Queued<T>>) -> u64 {
        self.remove(queued);
        self.last_position += 1;
        queued.position.set(self.last_position);
        self.last_position
    }
}

#[cfg(test)]
mod tests;
