//! Verifies a drive against its log: every row's record is present and intact, no space is leaked or used twice, the cleaner's accounts and
//! the usage counts are exact, and the index equals a rebuilt one.
//!
//! For a drive at rest: nothing may change meanwhile.

use crate::format::{Extent, LogRecord, mark_bytes};
use crate::index::{BucketUsages, Index, add_usage, row_usage};
use crate::log::recover::{Found, Replay};
use crate::log::salvage::salvage;
use crate::parts::Parts;
use crate::protocol::{Ballot, Key, Kind, LOCAL_BUCKET};
use crate::recovery::manifests::known_segments;
use crate::recovery::rebuild::{Counted, Live};
use crate::recovery::replay::apply;
use crate::recovery::walk::walk_rows;
use crate::space::{ExtentRegistry, Ledger, SegmentClass};
use crate::versions::{Entry, Row};
use std::rc::Rc;

/// More errors than this are only counted.
const ERRORS_LIMIT: usize = 100;

/// What was looked at and what is wrong.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Verification {
    pub rows: u64,
    pub records: u64,
    pub bulk_extents: u64,
    pub log_segments: u64,
    /// All errors; `errors` holds the words of the first hundred.
    pub error_count: u64,
    pub errors: Vec<String>,
}

impl Verification {
    /// Adds what was found elsewhere.
    pub(crate) fn add(&mut self, errors: Vec<String>) {
        errors.into_iter().for_each(|text| self.error(text));
    }
    fn error(&mut self, text: String) {
        self.error_count += 1;
        if self.errors.len() < ERRORS_LIMIT {
            self.errors.push(text);
        }
    }
}

/// What the comparison needs of one row.
struct Seen {
    key: Key,
    entries: Vec<Rc<Entry>>,
    committed: Option<Ballot>,
    mark: Option<crate::format::place::Place>,
    /// The mark is the trace of a collected tombstone.
    is_trace: bool,
}

/// Looks at everything. Memory: all rows, twice.
pub(crate) async fn verify(parts: &Rc<Parts>) -> Result<Verification, String> {
    let mut found = Verification::default();
    let mut counted = Counted::new(parts);
    let mut rows: Vec<Seen> = Vec::new();
    let mut usage = BucketUsages::new();
    walk_rows(parts, |key, row| {
        counted.add(key, row);
        add_usage(&mut usage, key.bucket, row_usage(key, row));
        if row.newest().is_some() {
            rows.push(seen(key, row));
        }
    })
    .await?;
    rows.sort_unstable_by(|one, other| one.key.cmp(&other.key));
    found.rows = rows.len() as u64;
    for row in &rows {
        for entry in &row.entries {
            found.records += 1;
            if parts.reader.read_tail(entry).await.is_none() {
                found.error(format!(
                    "{}: the record of {} is not at its indexed position",
                    name(&row.key),
                    entry.head.ballot
                ));
            }
        }
    }
    check_space(parts, &mut counted, &mut found);
    check_accounts(parts, &counted, &mut found);
    check_usage(parts, usage, &mut found);
    compare_with_rebuild(parts, &rows, &mut found).await?;
    Ok(found)
}

fn seen(key: &Key, row: &Row) -> Seen {
    Seen {
        key: key.clone(),
        entries: row.entries().iter().filter(|entry| entry.is_durable()).cloned().collect(),
        committed: row.committed(),
        mark: row.mark(),
        is_trace: row.trace().is_some(),
    }
}

fn name(key: &Key) -> String {
    format!("key '{}' of bucket {:016x}", key.name.escape_ascii(), key.bucket)
}

/// The bitmaps against what rows and the index refer to.
fn check_space(parts: &Parts, counted: &mut Counted, found: &mut Verification) {
    // Only now: the index may have been merged meanwhile.
    parts
        .volume
        .extents()
        .unpublished()
        .into_iter()
        .for_each(|extent| counted.claim(extent));
    let space = parts.volume.space();
    found.bulk_extents = counted.extents;
    found.add(counted.conflicts.clone());
    let shares = parts.volume.extents().published_shares(0..parts.io.geometry().segments);
    if shares != counted.shares {
        found.error(format!(
            "the reference counts of shards are {shares:?}, but rows add up to {:?}",
            counted.shares
        ));
    }
    for number in 0..parts.io.geometry().segments {
        let (is, should) = (space.bitmap_image(number, &[]), counted.space.bitmap_image(number, &[]));
        if is != should {
            let (leaked, unmarked) = difference(&is.words, &should.words);
            found.error(format!(
                "bulk segment {number}: {leaked} granules are leaked, {unmarked} are in use but marked free in the bitmap"
            ));
        }
    }
}

fn difference(is: &[u64], should: &[u64]) -> (u32, u32) {
    let word = |words: &[u64], at: usize| words.get(at).copied().unwrap_or(0);
    (0..is.len().max(should.len())).fold((0, 0), |(leaked, unmarked), at| {
        let (is, should) = (word(is, at), word(should, at));
        (leaked + (is & !should).count_ones(), unmarked + (should & !is).count_ones())
    })
}

/// What the segment table calls live against what rows refer to.
fn check_accounts(parts: &Parts, counted: &Counted, found: &mut Verification) {
    let space = parts.volume.space();
    for (number, segment) in space.segments() {
        let counted = counted.live.get(&number).copied().unwrap_or_default();
        if segment.class == SegmentClass::Log {
            found.log_segments += 1;
        } else if counted != Live::default() {
            found.error(format!("segment {number} contains records but is not a log segment"));
        }
        let reported = Live {
            bytes: segment.live_bytes,
            records: segment.live_records,
        };
        if segment.class == SegmentClass::Log && reported != counted {
            found.error(format!(
                "log segment {number}: {} bytes in {} records are counted as live, but {} in {} are live",
                reported.bytes, reported.records, counted.bytes, counted.records
            ));
        }
    }
}

/// Compares the recorded bucket usage with the sum over all rows.
fn check_usage(parts: &Parts, mut counted: BucketUsages, found: &mut Verification) {
    counted.remove(&LOCAL_BUCKET);
    let mut index = parts.index.borrow_mut();
    if let Some(reported) = index.usage().filter(|reported| **reported != counted) {
        found.error(format!(
            "the recorded bucket usage is {reported:?}, but the actual usage is {counted:?}"
        ));
    }
}

/// Rows from the log alone, in memory.
struct Memory {
    index: Index,
    extents: Rc<ExtentRegistry>,
}

impl Replay for Memory {
    fn enter(&mut self, _: u32, _: u64) {}
    async fn batch(&mut self, records: Vec<(LogRecord<'_>, Found)>) -> Result<(), String> {
        for (record, found) in records {
            apply(&mut self.index, &self.extents, &mut Ledger::default(), record, found);
        }
        Ok(())
    }
}

async fn compare_with_rebuild(parts: &Rc<Parts>, rows: &[Seen], found: &mut Verification) -> Result<(), String> {
    let mut memory = Memory {
        index: Index::new(u64::MAX),
        extents: Rc::default(),
    };
    let state = parts.acceptor.state();
    let known = known_segments(parts).await;
    salvage(&parts.io, parts.log.seed, state, known.as_ref(), &mut memory).await?;
    let rebuilt: Vec<Seen> = memory
        .index
        .rows()
        .filter(|(_, row)| row.newest().is_some())
        .map(|(key, row)| seen(key, row))
        .collect();
    let mut left = rebuilt.iter().peekable();
    for row in rows {
        while let Some(extra) = left.next_if(|extra| extra.key < row.key) {
            extra_row(extra, state.drive_min_ballot, found);
        }
        match left.next_if(|other| other.key == row.key) {
            None => found.error(format!("{}: a rebuild would lose it", name(&row.key))),
            Some(other) => compare(row, other, found),
        }
    }
    left.for_each(|extra| extra_row(extra, state.drive_min_ballot, found));
    Ok(())
}

/// A row that only a rebuild has: the trace of a collected tombstone, or an error.
fn extra_row(extra: &Seen, drive_min_ballot: Ballot, found: &mut Verification) {
    let newest = extra.entries.last().map(|entry| &entry.head);
    if !newest.is_some_and(|head| head.kind == Kind::Tombstone && head.ballot <= drive_min_ballot) {
        found.error(format!("{}: a rebuild would resurrect it", name(&extra.key)));
    }
}

fn compare(row: &Seen, other: &Seen, found: &mut Verification) {
    let versions = |seen: &Seen| -> Vec<_> {
        let extents = |entry: &Rc<Entry>| -> Vec<Extent> { entry.extents.as_ref().map(|set| set.to_vec()).unwrap_or_default() };
        let all = seen.entries.iter();
        all.map(|entry| (entry.head.clone(), entry.place(), entry.total, extents(entry)))
            .collect()
    };
    if versions(row) != versions(other) || row.committed != other.committed {
        found.error(format!("{}: a rebuild would produce a different row", name(&row.key)));
    } else if row.mark != other.mark && !(row.mark.is_none() && other.is_trace) {
        // A trace that no segment is left for is forgotten, though the log may still have it.
        let bytes = mark_bytes(&row.key);
        found.error(format!("{}: a rebuild would find another mark of {bytes} bytes", name(&row.key)));
    }
}
