//! A row as the value of a run: everything durable of it, complete in itself.
//!
//! ```text
//!  row (numbers are varints unless a size is given)
//!      1 flags                1 committed, 2 committed is the first version's ballot, 4 mark, 8 min ballot is the last version's ballot,
//!                             16 the mark is the trace of a collected tombstone
//!        versions             then each, oldest first
//!        committed            a ballot, if 1 without 2
//!        min ballot           a ballot, if not 8
//!        mark                 segment and offset, if 4
//!        oldest               generation of the oldest log segment that may hold a record of the key; 0: not known
//!        collected            generation of the newest log segment that the trace is kept for, if 16
//! ```
//! Versions and ballots are drawn in `version_codec`. No bytes at all: the key was removed.

use crate::format::{Extent, Place};
use crate::index::varint::{put_varint, take_varint};
use crate::index::version_codec::{
    BULK, SAME_EXTENTS, StoredVersion, TOMBSTONE, put_ballot, put_place, put_version, take_array, take_ballot, take_place, take_version,
};
use crate::protocol::state_codec;
use crate::protocol::{Ballot, BucketUsage, Head, Key, Space};
use crate::space::{ExtentRegistry, ExtentSet};
use crate::versions::{Entry, Row};
use bytes::Bytes;
use std::rc::Rc;

const COMMITTED: u8 = 1;
const COMMITTED_IS_FIRST: u8 = 2;
const MARK: u8 = 4;
const MIN_BALLOT_IS_LAST: u8 = 8;
const TRACE: u8 = 16;

/// The durable state of a row; empty when it has no durable version and no trace.
pub(crate) fn encode_row(row: &Row) -> Vec<u8> {
    let versions: Vec<_> = row.entries().iter().filter(|entry| entry.is_durable()).collect();
    if versions.is_empty() && row.trace().is_none() {
        return Vec::new();
    }
    let mut bytes = Vec::with_capacity(96 + versions.iter().map(|entry| entry.head.metadata.len()).sum::<usize>());
    let flag = |set: bool, flag: u8| if set { flag } else { 0 };
    let ballot = |entry: Option<&&Rc<Entry>>| entry.map_or(Ballot::ZERO, |entry| entry.head.ballot);
    let (first, last) = (ballot(versions.first()), ballot(versions.last()));
    let committed_is_first = row.committed() == Some(first);
    let min_ballot_is_last = row.min_ballot() == last;
    bytes.push(
        flag(row.committed().is_some(), COMMITTED)
            | flag(committed_is_first, COMMITTED_IS_FIRST)
            | flag(row.mark().is_some(), MARK)
            | flag(min_ballot_is_last, MIN_BALLOT_IS_LAST)
            | flag(row.trace().is_some(), TRACE),
    );
    put_varint(&mut bytes, versions.len() as u64);
    let mut before: Option<&Rc<Entry>> = None;
    for entry in &versions {
        put_version(&mut bytes, entry, before);
        before = Some(entry);
    }
    if let Some(committed) = row.committed().filter(|_| !committed_is_first) {
        put_ballot(&mut bytes, committed);
    }
    if !min_ballot_is_last {
        put_ballot(&mut bytes, row.min_ballot());
    }
    if let Some(mark) = row.mark() {
        put_place(&mut bytes, mark);
    }
    put_varint(&mut bytes, row.oldest());
    if let Some(trace) = row.trace() {
        put_varint(&mut bytes, *trace.end());
    }
    bytes
}

/// The inverse of [`encode_row`]. `None`: the bytes are no row. `Some(None)`: the key was removed. Nothing is pinned of `value`.
pub(crate) fn decode_row(key: &Key, value: &[u8], registry: &Rc<ExtentRegistry>) -> Option<Option<Row>> {
    if value.is_empty() {
        return Some(None);
    }
    let stored = take_row(value)?;
    let mut entries: Vec<Rc<Entry>> = Vec::with_capacity(1 + stored.later.len());
    for version in stored.versions() {
        let before = entries.last().and_then(|entry| entry.extents.clone());
        let extents = match (version.flags & BULK != 0, version.flags & SAME_EXTENTS != 0) {
            (false, _) => None,
            (true, true) => before,
            // Versions that share are not always neighbours.
            (true, false) => shared_extents(&entries, &version.extents),
        };
        let extents = match extents {
            Some(shared) => {
                shared.publish();
                Some(shared)
            }
            None if version.flags & BULK != 0 => Some(ExtentSet::with_published(version.extents.clone(), 1, registry)),
            None => None,
        };
        entries.push(Rc::new(version.to_entry(key, extents)));
    }
    let StoredRow {
        committed,
        min_ballot,
        mark,
        oldest,
        collected,
        ..
    } = stored;
    Some(Some(Row::restored(entries, committed, min_ballot, mark, (oldest, collected))))
}

/// The set of one of `entries` that has these extents. A row has one set for a shard, however many of its records refer to it.
pub(crate) fn shared_extents(entries: &[Rc<Entry>], extents: &[Extent]) -> Option<Rc<ExtentSet>> {
    let mut sets = entries.iter().filter_map(|entry| entry.extents.as_ref());
    sets.find(|set| set.is_at(extents)).cloned()
}

/// Appends a row's state for an answer, straight from its bytes. `None`: the bytes are malformed. `Some(false)`: nothing, because the key
/// was removed, or only the trace of a collected tombstone is left.
pub(crate) fn put_stored_state(target: &mut Vec<u8>, value: &[u8], drive_min_ballot: Ballot, dirty: Option<Ballot>) -> Option<bool> {
    if value.is_empty() {
        return Some(false);
    }
    let stored = take_row(value)?;
    if stored.first.is_none() {
        return Some(false);
    }
    state_codec::put_count(target, 1 + stored.later.len());
    for version in stored.later.iter().rev().chain(&stored.first) {
        state_codec::put_head_with(target, &version.head, version.metadata);
    }
    state_codec::put_state_end(target, stored.committed, dirty, stored.min_ballot.max(drive_min_ballot));
    Some(true)
}

/// What a row adds to what its bucket uses. `None`: the bytes are no row.
pub(crate) fn stored_usage(space: Space, value: &[u8]) -> Option<BucketUsage> {
    if value.is_empty() {
        return Some(BucketUsage::default());
    }
    let stored = take_row(value)?;
    let committed = stored.versions().find(|version| Some(version.head.ballot) == stored.committed);
    let head = |version: &StoredVersion<'_>| Head {
        metadata: Bytes::copy_from_slice(version.metadata),
        ..version.head.clone()
    };
    Some(committed.map_or_else(BucketUsage::default, |version| BucketUsage::of(space, &head(version))))
}

/// Whether a row, by its first bytes, is nothing but a tombstone with a commit mark.
pub(crate) fn is_deleted(value: &[u8]) -> bool {
    let is_committed = |flags: u8| flags & (COMMITTED | COMMITTED_IS_FIRST) == COMMITTED | COMMITTED_IS_FIRST;
    matches!(value, [flags, 1, version, _, ..] if is_committed(*flags) && version & TOMBSTONE as u8 != 0)
}

struct StoredRow<'value> {
    /// The oldest version; nearly always the only one, so that reading a row needs no memory.
    first: Option<StoredVersion<'value>>,
    later: Vec<StoredVersion<'value>>,
    committed: Option<Ballot>,
    min_ballot: Ballot,
    mark: Option<Place>,
    oldest: u64,
    /// 0: no trace.
    collected: u64,
}

impl<'value> StoredRow<'value> {
    /// Oldest first.
    fn versions(&self) -> impl Iterator<Item = &StoredVersion<'value>> {
        self.first.iter().chain(&self.later)
    }
}

fn take_row(value: &[u8]) -> Option<StoredRow<'_>> {
    let mut rest = value;
    let [flags] = take_array(&mut rest)?;
    let count = take_varint(&mut rest)?;
    let first = if count > 0 { Some(take_version(&mut rest, None)?) } else { None };
    let mut later: Vec<StoredVersion<'_>> = Vec::new();
    for _ in 1..count {
        let before = later.last().or(first.as_ref());
        let version = take_version(&mut rest, before)?;
        if before.is_some_and(|before| before.head.ballot >= version.head.ballot) {
            return None;
        }
        later.push(version);
    }
    if first.is_none() && flags & TRACE == 0 {
        return None;
    }
    let ballot = |version: Option<&StoredVersion<'_>>| version.map_or(Ballot::ZERO, |version| version.head.ballot);
    let (lowest, highest) = (ballot(first.as_ref()), ballot(later.last().or(first.as_ref())));
    let committed = match (flags & COMMITTED != 0, flags & COMMITTED_IS_FIRST != 0) {
        (false, _) => None,
        (true, true) => Some(lowest),
        (true, false) => Some(take_ballot(&mut rest)?),
    };
    let min_ballot = if flags & MIN_BALLOT_IS_LAST != 0 {
        highest
    } else {
        take_ballot(&mut rest)?
    };
    let mark = if flags & MARK != 0 { Some(take_place(&mut rest)?) } else { None };
    let oldest = take_varint(&mut rest)?;
    let collected = if flags & TRACE != 0 { take_varint(&mut rest)? } else { 0 };
    rest.is_empty().then_some(StoredRow {
        first,
        later,
        committed,
        min_ballot,
        mark,
        oldest,
        collected,
    })
}
