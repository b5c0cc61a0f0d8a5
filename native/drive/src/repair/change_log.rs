//! The keys that a drive has committed most recently, from which a drive that returns learns what it missed (protocol.md, "Catching up").
//!
//! The log is a ring in memory. Other drives read it by a heal scan of a space that holds no records, so a drive of an earlier release
//! responds like one that does not know the position.

use crate::protocol::{Ballot, Covers, Key, KeyState, LOCAL_BUCKET, Request, RowPacker, ScanRows, Space, put_state};
use bytes::Bytes;
use openlake_io::Runtime;
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;

pub(crate) const CHANGE_LOG: (u64, Space) = (LOCAL_BUCKET, Space::Upload);
/// Of the index's budget, the share that the log takes in addition.
const INDEX_SHARE: usize = 32;
const MIN_BYTES: usize = 64 << 10;
/// An entry has the length of its name, a ballot, and then the bucket, space and name of its key.
const BALLOT_END: usize = 2 + 16;
const HEADER_BYTES: usize = BALLOT_END + 8 + 1;
const MAX_PAGE_BYTES: usize = 256 << 10;

/// A position in the change log of one drive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// Changes whenever the drive is opened.
    pub log: u64,
    pub offset: u64,
}

impl LogPosition {
    /// Asks for up to `limit` changes from a position on; without one, for none. The page covers up to the position after them, or to the
    /// end if the log does not have the position.
    pub fn request(from: Option<LogPosition>, limit: u32) -> Request {
        Request::HealScan {
            bucket: CHANGE_LOG.0,
            space: CHANGE_LOG.1,
            from: from.map_or_else(Bytes::new, LogPosition::encode),
            limit,
            barrier: Ballot::ZERO,
        }
    }
    /// The position after the rows of such a page.
    pub fn after(covers: &Covers) -> Option<LogPosition> {
        let Covers::UpTo(bytes) = covers else { return None };
        LogPosition::decode(bytes)
    }
    pub(crate) fn encode(self) -> Bytes {
        [self.log.to_be_bytes(), self.offset.to_be_bytes()].concat().into()
    }
    pub(crate) fn decode(bytes: &[u8]) -> Option<LogPosition> {
        let ([log, offset], []) = bytes.as_chunks() else { return None };
        let [log, offset] = [*log, *offset].map(u64::from_be_bytes);
        Some(LogPosition { log, offset })
    }
}

/// The keys in a page of a change log, each with the ballot that was committed.
pub fn changes_in(rows: &ScanRows) -> impl Iterator<Item = (Key, Ballot)> + '_ {
    rows.iter().filter_map(|row| {
        let (bucket, rest) = row.name.get(8..)?.split_first_chunk()?;
        let (space, name) = rest.split_first()?;
        let key = Key::new(u64::from_be_bytes(*bucket), Space::from_byte(*space)?, Bytes::copy_from_slice(name));
        Some((key, row.state.committed?))
    })
}

pub(crate) struct ChangeLog {
    id: OnceCell<u64>,
    /// Its first entry may be cut off. Positions are always those of whole entries.
    ring: RefCell<VecDeque<u8>>,
    limit_bytes: usize,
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
    /// Answers [`LogPosition::request`].
    pub fn page(&self, runtime: &Runtime, from: &[u8], limit: usize) -> (ScanRows, Covers) {
        self.page_of(*self.id.get_or_init(|| runtime.random_u64()), from, limit)
    }
    fn page_of(&self, log: u64, from: &[u8], limit: usize) -> (ScanRows, Covers) {
        let (ring, end) = (self.ring.borrow(), self.end.get());
        let start = end - ring.len() as u64;
        let mut offset = match LogPosition::decode(from) {
            None => end,
            Some(from) if from.log == log && (start..=end).contains(&from.offset) => from.offset,
            Some(_) => return (ScanRows::default(), Covers::End),
        };
        let mut rows = RowPacker::with_capacity(0);
        while offset < end && rows.len() < limit && rows.bytes() < MAX_PAGE_BYTES {
            let mut bytes = ring.range((offset - start) as usize..).copied();
            let mut next = |_| bytes.next().unwrap_or_default();
            let name_bytes = usize::from(u16::from_be_bytes(std::array::from_fn(&mut next)));
            let state = KeyState {
                committed: Some(Ballot::from_bytes(std::array::from_fn(&mut next))),
                ..KeyState::default()
            };
            // The offset keeps the rows in order.
            let key = bytes.take(HEADER_BYTES - BALLOT_END + name_bytes);
            rows.begin(&offset.to_be_bytes().into_iter().chain(key).collect::<Vec<u8>>());
            put_state(rows.state(), &state);
            rows.end();
            offset += (HEADER_BYTES + name_bytes) as u64;
        }
        (rows.finish(), Covers::UpTo(LogPosition { log, offset }.encode()))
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
        let end = || LogPosition::after(&log.page_of(1, b"", 0).1).expect("a position");
        let note = |numbers: std::ops::Range<u64>| numbers.map(change).for_each(|(key, ballot)| log.note(&key, ballot));
        let overwritten = end();
        note(0..2000);
        let mut position = end();
        note(2000..2300);
        let mut found = Vec::new();
        while position != end() {
            let (rows, covers) = log.page_of(1, &position.encode(), 64);
            found.extend(changes_in(&rows));
            position = LogPosition::after(&covers).expect("a known position");
        }
        assert_eq!(found, (2000..2300).map(change).collect::<Vec<_>>());
        assert_eq!(log.page_of(1, &overwritten.encode(), 64).1, Covers::End);
        assert_eq!(log.page_of(2, &position.encode(), 64).1, Covers::End);
        assert!(log.ring.borrow().capacity() <= MIN_BYTES);
    }
}
