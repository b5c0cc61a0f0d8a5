//! When the lists began whose next page a client is expected to request.

use bytes::Bytes;
use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

/// A list that was forgotten counts as a new one.
const MOST: usize = 1024;

/// Prefix, delimiter, and the key after which a page starts.
pub(crate) type Position = (Bytes, Vec<u8>, Bytes);

/// The newest first.
#[derive(Default)]
pub(crate) struct ListsInProgress(Mutex<VecDeque<(Position, Duration)>>);

impl ListsInProgress {
    pub(crate) fn insert(&self, next: Position, began: Duration) {
        let mut lists = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        lists.truncate(MOST - 1);
        lists.push_front((next, began));
    }
    /// Several listings may be at one position and are indistinguishable: the one that began last counts for all.
    pub(crate) fn take(&self, position: &Position) -> Option<Duration> {
        let mut lists = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let there = lists.iter().enumerate().filter(|(_, (next, _))| next == position);
        let latest = there.clone().map(|(_, (_, began))| *began).max()?;
        let (earliest, _) = there.min_by_key(|(_, (_, began))| *began)?;
        lists.remove(earliest);
        Some(latest)
    }
}
