//! How much of a core's memory for bodies each kind of use may take.
//!
//! ```text
//!   0                     1/2          3/4                15/16   1
//!   | spare, and any need  |  any need  | readers' reserve | small |
//! ```

use super::entry::{Entry, Usage};
use super::readers::Readers;
use crate::user::User;

/// Read-ahead limit for all bodies together: about a core's share of the CPU cache. Bytes that leave the cache before they are sent cost a
/// fifth more CPU time.
pub(super) const AHEAD_BYTES: usize = 4 << 20;

pub(super) struct Pool {
    pub bytes: usize,
    pub left: usize,
    /// Used to read ahead.
    ahead: usize,
    /// What downloads have borrowed from the readers' reserve for their needs.
    borrowed: usize,
    pub readers: Readers,
}

impl Pool {
    pub fn new(bytes: usize) -> Pool {
        Pool {
            bytes,
            left: bytes,
            ahead: 0,
            borrowed: 0,
            readers: Readers::default(),
        }
    }

    fn readers_reserve(&self) -> usize {
        self.bytes / 16 * 3
    }

    fn kept_for_small(&self) -> usize {
        self.bytes / 4 - self.readers_reserve()
    }

    fn unused_reserve(&self) -> usize {
        self.readers_reserve().saturating_sub(self.readers.span_bytes() + self.borrowed)
    }

    /// What is free beyond the half that is kept for needs.
    pub fn spare_bytes(&self) -> usize {
        self.left.saturating_sub(self.bytes / 2)
    }

    /// What the needs of large bodies can get without the readers' reserve.
    pub fn common_bytes(&self) -> usize {
        self.left.saturating_sub(self.kept_for_small() + self.unused_reserve())
    }

    pub fn room_for_spans(&self, spare_bytes: usize) -> usize {
        spare_bytes
            .max(self.unused_reserve())
            .min(self.left.saturating_sub(self.kept_for_small()))
    }

    /// Takes memory if it fits into `room`, which must be free.
    pub fn take(&mut self, bytes: usize, room: usize) -> Option<Entry> {
        (bytes <= room).then(|| {
            self.left -= bytes;
            Entry { bytes, ..Entry::default() }
        })
    }

    /// Takes the need of a download from the readers' reserve. Its flow may hold half of that, and a quarter stays for spans and for
    /// downloads that have run, because those cannot be refused any more.
    pub fn borrow(&mut self, bytes: usize, held_by_flow: usize, has_run: bool) -> Option<Entry> {
        let reserve = self.readers_reserve();
        let limit = if has_run { reserve } else { reserve / 4 * 3 };
        let holds_little = held_by_flow == 0 || held_by_flow + bytes <= reserve / 2;
        if !holds_little || self.borrowed + bytes > limit {
            return None;
        }
        let entry = self.take(bytes, self.left.saturating_sub(self.kept_for_small()))?;
        self.borrowed += bytes;
        Some(Entry { borrowed: bytes, ..entry })
    }

    pub fn take_span(&mut self, user: User, bytes: usize, spare_bytes: usize) -> Option<Entry> {
        let room = self.room_for_spans(spare_bytes);
        // A user beyond its share leaves some room, so that the others find it when they need it.
        let is_beyond_share = self.readers.exceeds_share(user, bytes, room);
        let headroom = if is_beyond_share { self.readers_reserve() / 2 } else { 0 };
        let mut entry = self.take(bytes, room.checked_sub(headroom)?)?;
        entry.usage = Usage::Span(user);
        self.readers.add_span(user, bytes);
        Some(entry)
    }

    pub fn take_ahead(&mut self, user: User, bytes: usize, spare_bytes: usize) -> Option<Entry> {
        let ahead = Some(self.ahead.saturating_add(bytes)).filter(|ahead| *ahead <= AHEAD_BYTES)?;
        let mut entry = self.take_span(user, bytes, spare_bytes)?;
        entry.usage = Usage::SpanAhead(user);
        self.ahead = ahead;
        Some(entry)
    }

    /// Takes back all but `kept_bytes`, and returns how much that is.
    pub fn shrink(&mut self, entry: &mut Entry, kept_bytes: usize) -> usize {
        let bytes = entry.bytes.saturating_sub(kept_bytes);
        let borrowed = entry.borrowed.min(bytes);
        entry.bytes -= bytes;
        entry.borrowed -= borrowed;
        self.left += bytes;
        self.borrowed -= borrowed;
        if let Usage::Span(user) | Usage::SpanAhead(user) = entry.usage {
            self.readers.remove_span(user, bytes);
        }
        if let Usage::SpanAhead(_) = entry.usage {
            self.ahead -= bytes;
        }
        bytes
    }
}
