//! Versions without a commit mark, oldest first.

use crate::marks::Marks;
use crate::marks::waiting::SWEEP_LENGTH;
use crate::protocol::{Ballot, Key, LOCAL_BUCKET};
use crate::versions::Entry;
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::time::Duration;

impl Marks {
    /// A version became durable that may have to be resolved.
    pub fn note_unresolved(&self, entry: &Rc<Entry>) {
        entry.queued.set(true);
        self.unresolved.borrow_mut().push_back(Rc::downgrade(entry));
    }
    /// Begins with those that a start found.
    pub fn set_unresolved(&self, found: VecDeque<Weak<Entry>>) {
        *self.unresolved.borrow_mut() = found;
    }
    /// Keys whose newest record is durable here for longer than `age` and not known to be committed, oldest first.
    pub fn unresolved_since(&self, age: Duration, limit: usize, is_wanted: impl Fn(&Key) -> bool) -> Vec<(Key, Ballot)> {
        let now = self.runtime.now();
        self.want_backlog();
        let mut queue = self.unresolved.borrow_mut();
        let mut found = Vec::new();
        let mut waiting = 0;
        while found.len() < limit {
            let Some(weak) = queue.get(waiting) else { break };
            let Some(entry) = weak.upgrade().filter(|entry| !entry.settled.get()) else {
                // Settled in the meantime: from the front it goes for good, inside it is swept when it gets there.
                if waiting == 0 {
                    queue.pop_front();
                } else {
                    waiting += 1;
                }
                continue;
            };
            if u128::from(now.0.saturating_sub(entry.since.get().0)) < age.as_nanos() {
                break;
            }
            let newest = self
                .index
                .borrow()
                .get(&entry.key)
                .and_then(|row| row.newest().map(|newest| newest.head.ballot));
            if newest == Some(entry.head.ballot) && entry.key.bucket < LOCAL_BUCKET && is_wanted(&entry.key) {
                found.push((entry.key.clone(), entry.head.ballot));
            }
            waiting += 1;
        }
        found
    }
    /// Sweeps resolved records out of the queue, so that it stays about as short as what is unresolved.
    pub fn sweep_unresolved(&self) {
        let mut queue = self.unresolved.borrow_mut();
        let is_unresolved = |weak: &Weak<Entry>| weak.upgrade().is_some_and(|entry| !entry.settled.get());
        while queue.front().is_some_and(|weak| !is_unresolved(weak)) {
            queue.pop_front();
        }
        if queue.len() > self.sweep_at.get() {
            queue.retain(is_unresolved);
            self.sweep_at.set((queue.len() * 2).max(SWEEP_LENGTH));
        }
    }
}
