//! Follows a list through one piece of the index: tells it which known ranges of deleted keys to skip, and collects new ones.

use crate::index::DeletedRanges;
use crate::protocol::{Key, Space};
use bytes::Bytes;

/// Fewer deleted keys in a row are not worth a range.
const MIN_ROWS: usize = 64;

/// The deleted keys that a list has passed since the last other row.
pub(super) struct DeletedWalk<'index> {
    /// `None`: ranges are neither used nor collected.
    known: Option<&'index DeletedRanges>,
    space: (u64, Space),
    /// The next known range, if `has_looked`.
    ahead: Option<(&'index Bytes, &'index Bytes)>,
    has_looked: bool,
    /// If `is_open`, all keys between these names are deleted.
    from: Vec<u8>,
    to: Vec<u8>,
    is_open: bool,
    rows: usize,
    found: Vec<(Bytes, Bytes)>,
}

impl<'index> DeletedWalk<'index> {
    /// For a walk that begins at `from`.
    pub fn new(known: Option<&'index DeletedRanges>, space: (u64, Space), from: &[u8]) -> Self {
        DeletedWalk {
            known,
            space,
            ahead: None,
            has_looked: false,
            from: known.map_or_else(Vec::new, |_| from.to_vec()),
            to: Vec::new(),
            is_open: true,
            rows: 0,
            found: Vec::new(),
        }
    }
    /// Notes the next row. Returns the name at which to continue, if the row is in a known range.
    pub fn note(&mut self, name: &[u8], is_deleted: bool) -> Option<&'index [u8]> {
        let known = self.known?;
        if !is_deleted {
            self.close();
            return None;
        }
        if !std::mem::replace(&mut self.is_open, true) {
            name.clone_into(&mut self.from);
        }
        if !self.has_looked || self.ahead.is_some_and(|(_, to)| to[..] <= *name) {
            self.ahead = known.next_from(&Key::new(self.space.0, self.space.1, Bytes::copy_from_slice(name)));
            self.has_looked = true;
        }
        if let Some((_, to)) = self.ahead.filter(|(from, _)| from[..] <= *name) {
            self.rows += MIN_ROWS;
            to[..].clone_into(&mut self.to);
            return Some(to);
        }
        self.rows += 1;
        name.clone_into(&mut self.to);
        self.to.push(0);
        None
    }
    /// The ranges that it has passed. `unread`: where the next piece begins, whose first range is to touch the last one of this.
    pub fn finish(mut self, unread: Option<&[u8]>) -> Vec<(Bytes, Bytes)> {
        if let Some(unread) = unread.filter(|_| self.rows > 0) {
            self.rows += MIN_ROWS;
            unread.clone_into(&mut self.to);
        }
        self.close();
        self.found
    }
    fn close(&mut self) {
        if self.rows >= MIN_ROWS {
            let range = (Bytes::copy_from_slice(&self.from), Bytes::copy_from_slice(&self.to));
            self.found.push(range);
        }
        (self.is_open, self.rows) = (false, 0);
    }
}
