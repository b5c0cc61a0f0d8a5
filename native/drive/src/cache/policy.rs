//! The eviction order: FIFO with a second chance for what was read, and pins. It is pure: the caller passes the time.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::rc::Rc;
use std::time::Duration;

/// Second chances that one eviction grants. Then it takes the first item that got one.
const MOST_CHANCES: usize = 1024;
/// Items that one eviction passes. It exceeds what one `exists` request can pin, which is often a run of neighbors.
const MOST_STEPS: usize = 32 << 10;

/// An item in a [`Queue`]. Readers mark it without a search.
pub(super) struct Queued<T> {
    pub item: T,
    position: Cell<u64>,
    queued_at: Cell<Duration>,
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
    last_position: u64,
    /// Until then every item is pinned, so a search is futile.
    all_pinned_until: Duration,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Queue {
            items: BTreeMap::new(),
            last_position: 0,
            all_pinned_until: Duration::ZERO,
        }
    }
}

impl<T> Queue<T> {
    pub fn len(&self) -> usize {
        self.items.len()
    }
    /// Adds the newest item.
    pub fn push(&mut self, item: T, now: Duration) -> Rc<Queued<T>> {
        let queued = Rc::new(Queued {
            item,
            position: Cell::new(0),
            queued_at: Cell::new(now),
            was_read: Cell::new(false),
            pinned_until: Cell::new(Duration::ZERO),
        });
        self.renew(&queued, now);
        queued
    }
    /// Makes an item the newest one, unread and unpinned.
    pub fn renew(&mut self, queued: &Rc<Queued<T>>, now: Duration) {
        queued.was_read.set(false);
        queued.pinned_until.set(Duration::ZERO);
        self.all_pinned_until = Duration::ZERO;
        self.move_to_end(queued.clone(), now);
    }
    /// Does nothing for an item that is not in this queue.
    pub fn remove(&mut self, queued: &Rc<Queued<T>>) {
        if let Entry::Occupied(entry) = self.items.entry(queued.position.get())
            && Rc::ptr_eq(entry.get(), queued)
        {
            entry.remove();
        }
    }
    /// When the first item took its place.
    pub fn oldest(&self) -> Option<Duration> {
        self.items.first_key_value().map(|(_, first)| first.queued_at.get())
    }
    /// The first item behind a position, with its own. A walk starts at 0.
    pub fn after(&self, position: u64) -> Option<(u64, Rc<Queued<T>>)> {
        let (position, queued) = self.items.range(position + 1..).next()?;
        Some((*position, queued.clone()))
    }
    /// The item to evict, which the caller removes. `None`: all that it passed are pinned.
    pub fn victim(&mut self, now: Duration) -> Option<Rc<Queued<T>>> {
        if now < self.all_pinned_until {
            return None;
        }
        let (mut first_spared, mut chances, mut first_release) = (None, 0, Duration::MAX);
        for _ in 0..self.len().min(MOST_STEPS) {
            let first = self.items.first_key_value()?.1.clone();
            if first.is_pinned(now) {
                first_release = first_release.min(first.pinned_until.get());
            } else if first.was_read.replace(false) {
                first_spared.get_or_insert_with(|| first.clone());
                chances += 1;
            } else {
                return Some(first);
            }
            self.move_to_end(first, now);
            if chances == MOST_CHANCES {
                break;
            }
        }
        if first_spared.is_none() && self.len() <= MOST_STEPS {
            self.all_pinned_until = first_release;
        }
        first_spared
    }
    fn move_to_end(&mut self, queued: Rc<Queued<T>>, now: Duration) {
        self.remove(&queued);
        self.last_position += 1;
        queued.position.set(self.last_position);
        queued.queued_at.set(now);
        self.items.insert(self.last_position, queued);
    }
}

#[cfg(test)]
mod tests;
