//! Versions that were replaced or evicted while a GET may still be reading them.

use crate::cache::bucket::Row;
use crate::protocol::{Key, Space, WriteId};
use bytes::Bytes;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

/// A retired version stays for this long after the last read of its unit.
pub(super) const GRACE: Duration = Duration::from_secs(10);
/// Versions examined in one search for an idle one.
const MAX_STEPS: usize = 256;

#[derive(Default)]
pub(super) struct Retired {
    rows: BTreeMap<(Key, WriteId), Row>,
    order: VecDeque<(Key, WriteId)>,
}

fn is_idle(row: &Row, idle: Duration, now: Duration) -> bool {
    row.unit.item.read_at.get().is_none_or(|read_at| now >= read_at + idle)
}

impl Retired {
    /// Keeps a row if it was read recently, and otherwise returns it.
    pub fn keep(&mut self, key: &Key, row: Row, now: Duration) -> Option<Row> {
        if is_idle(&row, GRACE, now) {
            return Some(row);
        }
        let name = (key.to_own(), row.version.head.write_id);
        if self.rows.insert(name.clone(), row).is_none() {
            self.order.push_back(name);
        }
        None
    }
    pub fn get(&self, key: &Key, write_id: WriteId) -> Option<&Row> {
        self.rows.get(&(key.clone(), write_id))
    }
    /// A part of a completed upload. Its name contains its write id, so no other version can have taken its place.
    pub fn part(&self, key: &Key) -> Option<&Row> {
        let ((found, _), row) = self.rows.range((key.clone(), WriteId::default())..).next()?;
        (found == key && row.unit.item.is_complete.get()).then_some(row)
    }
    /// Removes a version that has not been read for `idle`.
    pub fn pop(&mut self, idle: Duration, now: Duration) -> Option<Row> {
        for _ in 0..self.order.len().min(MAX_STEPS) {
            let name = self.order.pop_front()?;
            match self.rows.get(&name) {
                Some(row) if is_idle(row, idle, now) => return self.rows.remove(&name),
                Some(_) => self.order.push_back(name),
                // `pop_of` has removed it.
                None => {}
            }
        }
        None
    }
    /// Removes a version of this bucket, even if it is being read.
    pub fn pop_of(&mut self, bucket: u64) -> Option<Row> {
        let first = (Key::new(bucket, Space::Object, Bytes::new()), WriteId::default());
        let (name, _) = self.rows.range(first..).next().filter(|((key, _), _)| key.bucket == bucket)?;
        let name = name.clone();
        self.rows.remove(&name)
    }
}
