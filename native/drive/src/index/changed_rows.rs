//! A seekable cursor over the rows of a range that changed since the runs were written.
//!
//! Many clean rows may be in between, and each costs a map access. So the cursor advances only as far as its caller asks.

use crate::index::resident::{Index, row_state};
use crate::index::slot::RowState;
use crate::protocol::{Key, Space};
use crate::versions::Row;
use bytes::Bytes;
use std::collections::{VecDeque, btree_map};
use std::hint;
use std::ops::Bound;

/// Keys that are looked at together, after a few times of fewer: a list may need no more before it jumps.
const MAX_AHEAD: usize = 32;
const FIRST_AHEAD: usize = 2;

/// Positioned at a changed row, or past some keys that have none.
pub(crate) struct ChangedRows<'index> {
    index: &'index Index,
    space: (u64, Space),
    /// Exclusive; `None`: the space's end.
    to: Option<Bytes>,
    keys: btree_map::Range<'index, Key, u64>,
    /// The last key looked at.
    seen: Option<&'index Key>,
    is_over: bool,
    rows: VecDeque<(&'index Key, &'index Row)>,
    ahead: usize,
}

impl Index {
    /// Rows of one space of a bucket that the runs do not have as they are now, from a name (inclusive) to another (exclusive; `None`: the
    /// end), in order; those of removed keys too.
    pub fn changed_rows(&self, (bucket, space): (u64, Space), from: &Bytes, to: Option<Bytes>) -> ChangedRows<'_> {
        ChangedRows {
            index: self,
            space: (bucket, space),
            to,
            keys: self.keys_from((bucket, space), from),
            seen: None,
            is_over: self.dirty_rows == 0 && self.frozen_rows == 0,
            rows: VecDeque::with_capacity(MAX_AHEAD),
            ahead: FIRST_AHEAD,
        }
    }
    fn keys_from(&self, (bucket, space): (u64, Space), name: &[u8]) -> btree_map::Range<'_, Key, u64> {
        let name = Bytes::copy_from_slice(name);
        let from = Key { bucket, space, name };
        self.order.range((Bound::Included(from), Bound::Unbounded))
    }
}

impl<'index> ChangedRows<'index> {
    /// The next changed row; `None`: there is none with a name up to `name`, or at all.
    pub fn next_up_to(&mut self, name: Option<&[u8]>) -> Option<(&'index Key, &'index Row)> {
        while self.rows.is_empty() && !self.is_over {
            if name.is_some_and(|name| self.seen.is_some_and(|seen| seen.name[..] >= *name)) {
                return None;
            }
            self.look_ahead();
        }
        self.rows.front().copied()
    }
    /// Moves past that row.
    pub fn advance(&mut self) {
        self.rows.pop_front();
    }
    /// Moves to `name`, if that is ahead.
    pub fn skip_to(&mut self, name: &[u8]) {
        while self.rows.pop_front_if(|(key, _)| key.name < *name).is_some() {}
        if self.rows.is_empty() && !self.is_over && self.seen.is_none_or(|seen| seen.name < *name) {
            self.keys = self.index.keys_from(self.space, name);
            self.ahead = FIRST_AHEAD;
        }
    }
    /// Prefetches each row some steps early. Rows are scattered in memory, and a CPU overlaps many cache misses.
    fn look_ahead(&mut self) {
        let index = self.index;
        for _ in 0..self.ahead {
            let next = self.keys.next().filter(|(key, _)| (key.bucket, key.space) == self.space);
            let Some((key, epoch)) = next.filter(|(key, _)| self.to.as_ref().is_none_or(|to| key.name < *to)) else {
                self.is_over = true;
                break;
            };
            self.seen = Some(key);
            if row_state(*epoch, index.frozen, index.installed) != RowState::Clean
                && let Some(slot) = index.rows.get(key)
            {
                self.rows.push_back((key, &slot.row));
            }
        }
        for (_, row) in &self.rows {
            hint::black_box(row.newest().map(|entry| entry.head.ballot));
        }
        self.ahead = (self.ahead * 4).min(MAX_AHEAD);
    }
}
