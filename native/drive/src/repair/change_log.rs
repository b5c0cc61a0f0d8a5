//! The keys that a drive has committed most recently, from which the others learn what they missed (protocol.md, "Catching up").
//!
//! The log is a ring in memory. Other drives read it by a heal scan of a space that holds no records. Every write is read from
//! several logs, so entries travel as they are stored: in the bound of a page without rows.

use crate::protocol::{Ballot, Covers, Key, LOCAL_BUCKET, Request, Space};
use bytes::Bytes;
use openlake_io::Runtime;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;

pub(crate) const CHANGE_LOG: (u64, Space) = (LOCAL_BUCKET, Space::Upload);
/// Of the index's budget, the share that the log takes in addition.
const INDEX_SHARE: usize = 32;
const MIN_BYTES: usize = 64 << 10;
/// An entry has the length of its name, a ballot, and then the bucket, space and name of its key.
const HEADER_BYTES: usize = 2 + 16 + 8 + 1;
const POSITION_BYTES: usize = 16;
/// Such a response delays clients' frames on its link little.
const PAGE_BYTES: usize = 56 << 10;
/// Logs are read whenever they have grown by this share of their size, or by this many bytes.
const UNREAD_SHARE: usize = 8;
const MAX_UNREAD_BYTES: usize = 512 << 10;

/// A position in the change log of one drive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// Changes whenever the drive is opened.
    pub log: u64,
    pub offset: u64,
}

impl LogPosition {
    pub(crate) fn encode(self) -> Bytes {
        [self.log.to_be_bytes(), self.offset.to_be_bytes()].concat().into()
    }
    pub(crate) fn decode(bytes: &[u8]) -> Option<LogPosition> {
        let ([log, offset], []) = bytes.as_chunks() else { return None };
        let [log, offset] = [*log, *offset].map(u64::from_be_bytes);
        Some(LogPosition { log, offset })
    }
}

/// Consecutive entries of a change log.
pub struct ChangePage {
    /// The position after them.
    pub next: LogPosition,
    entries: Bytes,
}

impl ChangePage {
    /// Asks for the page at a position, or for the empty one at the end.
    pub fn request(from: Option<LogPosition>) -> Request {
        Request::HealScan {
            bucket: CHANGE_LOG.0,
            space: CHANGE_LOG.1,
            from: from.map_or_else(Bytes::new, LogPosition::encode),
            limit: 1,
            barrier: Ballot::ZERO,
        }
    }
    /// The page in a response. `None`: the log does not have the position.
    pub fn of(covers: Covers) -> Option<ChangePage> {
        let Covers::UpTo(bytes) = covers else { return None };
        let next = LogPosition::decode(bytes.get(..POSITION_BYTES)?)?;
        let entries = bytes.slice(POSITION_BYTES..);
        Some(ChangePage { next, entries })
    }
    pub(crate) fn into_covers(self) -> Covers {
        Covers::UpTo([self.next.encode(), self.entries].concat().into())
    }
    pub fn changes(&self) -> impl Iterator<Item = Change<'_>> {
        let mut rest = &self.entries[..];
        std::iter::from_fn(move || {
            let bytes = entry_bytes(*rest.first_chunk()?);
            rest.split_off(..bytes).map(Change)
        })
    }
}

/// An entry, which is the same in the logs of all drives that have committed its version.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Change<'page>(&'page [u8]);

impl Change<'_> {
    pub fn version(self) -> Option<(Key, Ballot)> {
        let (ballot, rest) = self.0.get(2..)?.split_first_chunk()?;
        let (bucket, rest) = rest.split_first_chunk()?;
        let (space, name) = rest.split_first()?;
        let key = Key::new(u64::from_be_bytes(*bucket), Space::from_byte(*space)?, Bytes::copy_from_slice(name));
        Some((key, Ballot::from_bytes(*ballot)))
    }
}

fn entry_bytes(start: [u8; 2]) -> usize {
    HEADER_BYTES + usize::from(u16::from_be_bytes(start))
}

pub(crate) struct ChangeLog {
    id: OnceCell<u64>,
    /// Its first entry may be cut off. Positions are always those of whole entries.
    ring: RefCell<VecDeque<u8>>,
    pub limit_bytes: usize,
    /// The offset after the last entry.
    end: Cell<u64>,
}

impl ChangeLog {
    pub fn new(index_bytes: usize) -> ChangeLog {
        ChangeLog {
            id: OnceCell::new(),
            ring: RefCell::default(),
            limit_bytes: (index_bytes / INDEX_SHARE).max(MIN_BYTES),
            end: Cell::new(0),
        }
    }
    /// The drive has learned that a version is committed.
    pub fn note(&self, key: &Key, ballot: Ballot) {
        if key.bucket >= LOCAL_BUCKET {
            return;
        }
        let (mut ring, bytes) = (self.ring.borrow_mut(), HEADER_BYTES + key.name.len());
        let excess = (ring.len() + bytes).saturating_sub(self.limit_bytes);
        ring.drain(..excess);
        if ring.len() + bytes > ring.capacity() {
            let room = (2 * ring.capacity()).clamp(MIN_BYTES, self.limit_bytes) - ring.len();
            ring.reserve_exact(room);
        }
        ring.extend(&(key.name.len() as u16).to_be_bytes());
        ring.extend(&ballot.to_bytes());
        ring.extend(&key.bucket.to_be_bytes());
        ring.push_back(key.space as u8);
        ring.extend(&key.name[..]);
        self.end.update(|end| end + bytes as u64);
    }
    pub fn end(&self, runtime: &Runtime) -> LogPosition {
        let (log, offset) = (*self.id.get_or_init(|| runtime.random_u64()), self.end.get());
        LogPosition { log, offset }
    }
    pub fn has_many_since(&self, offset: u64) -> bool {
        self.end.get().abs_diff(offset) > (self.limit_bytes / UNREAD_SHARE).min(MAX_UNREAD_BYTES) as u64
    }
    /// `None`: the log does not have the position.
    pub fn page(&self, from: LogPosition) -> Option<ChangePage> {
        let ring = self.ring.borrow();
        let behind = self
            .end
            .get()
            .checked_sub(from.offset)
            .filter(|_| self.id.get() == Some(&from.log))?;
        let start = ring.len().checked_sub(behind as usize)?;
        let mut end = start;
        while end < ring.len().min(start + PAGE_BYTES) {
            end += entry_bytes([ring[end], *ring.get(end + 1)?]);
        }
        let (front, back) = ring.as_slices();
        let in_back = back.get(start.saturating_sub(front.len())..end.saturating_sub(front.len()))?;
        let entries = [&front[start.min(front.len())..end.min(front.len())], in_back].concat().into();
        let offset = from.offset + (end - start) as u64;
        let next = LogPosition { offset, ..from };
        Some(ChangePage { next, entries })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(number: u64) -> (Key, Ballot) {
        let name = Bytes::from("k".repeat(number as usize % 200));
        let ballot = Ballot {
            clock: number,
            ..Ballot::ZERO
        };
        (Key::new(number, Space::Part, name), ballot)
    }

    #[test]
    fn a_reader_gets_every_change_since_its_position_or_learns_that_it_cannot() {
        let log = ChangeLog::new(0);
        let end = || LogPosition {
            log: *log.id.get_or_init(|| 1),
            offset: log.end.get(),
        };
        let note = |numbers: std::ops::Range<u64>| numbers.map(change).for_each(|(key, ballot)| log.note(&key, ballot));
        let overwritten = end();
        note(0..2000);
        let mut position = end();
        note(2000..2520);
        let mut found = Vec::new();
        while position != end() {
            let page = log
                .page(position)
                .and_then(|page| ChangePage::of(page.into_covers()))
                .expect("a known position");
            found.extend(page.changes().filter_map(Change::version));
            position = page.next;
        }
        assert_eq!(found, (2000..2520).map(change).collect::<Vec<_>>());
        assert!(log.page(overwritten).is_none());
        assert!(log.page(LogPosition { log: 2, ..position }).is_none());
        // A position within an entry must not cause a panic.
        for offset in position.offset - 300..position.offset + 2 {
            log.page(LogPosition { offset, ..position });
        }
        assert!(log.ring.borrow().capacity() <= MIN_BYTES);
    }
}
