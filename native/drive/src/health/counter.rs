//! A counter.

use std::cell::Cell;

/// A number that only grows.
#[derive(Default)]
pub(crate) struct Counter(Cell<u64>);

impl Counter {
    /// Adds `more`.
    pub fn add(&self, more: u64) {
        self.0.set(self.0.get().wrapping_add(more));
    }
    /// The count so far.
    pub fn get(&self) -> u64 {
        self.0.get()
    }
}
