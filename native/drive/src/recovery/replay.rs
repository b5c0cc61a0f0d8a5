//! From a recovered log to the state of a running drive: index, space, acceptor.

use crate::device::options::DriveOptions;
use crate::format::{AcceptorState, Extent, LogRecord, MarkKind, Place, RecordType, StoredMark, StoredRecord, mark_bytes};
use crate::index::{Index, shared_extents};
use crate::log::recover::{Found, Recovered, Replay};
use crate::mutation::{Mutation, is_on};
use crate::parts::Parts;
use crate::protocol::{Ballot, Key};
use crate::recovery::walk::walk_resident_rows;
use crate::space::{ExtentRegistry, ExtentSet, Ledger, ShardStart};
use crate::versions::{CLOCK_LIMIT_MS, Entry, Row};
use bytes::Bytes;
use openlake_io::{Instant, Runtime};
use std::collections::VecDeque;
use std::rc::{Rc, Weak};

/// Follows the log behind a checkpoint: rows, space and accounts step by step, as they were changed the first time.
pub(crate) struct Follower {
    parts: Rc<Parts>,
    /// Texts about space claimed twice.
    pub conflicts: Vec<String>,
}

impl Follower {
    /// Continues from the state of `parts`.
    pub fn new(parts: &Rc<Parts>) -> Follower {
        Follower {
            parts: parts.clone(),
            conflicts: Vec::new(),
        }
    }
    fn apply(&mut self, record: LogRecord<'_>, found: Found) {
        let parts = &self.parts;
        if let LogRecord::Version(version) = &record {
            parts.acceptor.note_record(version.head.ballot);
        }
        let may_be_shared = matches!(&record, LogRecord::Version(version) if version.shared);
        let mut ledger = Ledger::default();
        let claimed = apply(&mut parts.index.borrow_mut(), parts.volume.extents(), &mut ledger, record, found);
        let mut space = parts.volume.space_mut();
        ledger.settle(&mut space);
        // What was dropped goes first: its space may be what comes now, or later in the log.
        parts
            .volume
            .extents()
            .take_returned()
            .into_iter()
            .for_each(|extent| space.release(extent));
        if let Some(start) = ShardStart::of(&claimed).filter(|_| may_be_shared && space.holds_bulk(&claimed)) {
            return parts.volume.extents().add_holder(start);
        }
        for extent in claimed.into_iter().filter(|extent| !space.claim_extent(*extent)) {
            self.conflicts.push(claimed_twice(extent));
        }
    }
}

impl Replay for Follower {
    fn enter(&mut self, segment: u32, generation: u64) {
        self.parts.volume.space_mut().claim_log(segment, generation);
    }
    async fn batch(&mut self, records: Vec<(LogRecord<'_>, Found)>) -> Result<(), String> {
        self.parts.index.load_all(records.iter().map(|(record, _)| record.key())).await?;
        for (record, found) in records {
            // Loading the rows behind it may have let go of this one again.
            self.parts.index.load_or_explain(&record.key()).await?;
            self.apply(record, found);
        }
        Ok(())
    }
}

/// The message for a double claim.
pub(crate) fn claimed_twice(extent: Extent) -> String {
    format!(
        "segment {} granule {} belongs to more than one record",
        extent.segment, extent.first
    )
}

/// Puts one record of the log into the index; what it makes live and dead goes into the ledger. Returns bulk space that a row
/// refers to now and did not before.
pub(crate) fn apply(
    index: &mut Index,
    extents: &Rc<ExtentRegistry>,
    ledger: &mut Ledger,
    record: LogRecord<'_>,
    found: Found,
) -> Vec<Extent> {
    match record {
        LogRecord::Version(record) => apply_version(index, extents, ledger, record, found),
        LogRecord::Mark(mark) => {
            apply_mark(index, ledger, mark, found);
            Vec::new()
        }
    }
}

fn apply_version(
    index: &mut Index,
    extents: &Rc<ExtentRegistry>,
    ledger: &mut Ledger,
    record: StoredRecord<'_>,
    found: Found,
) -> Vec<Extent> {
    let key = index.own_key(&Key::new(record.bucket, record.space, Bytes::copy_from_slice(record.name)));
    let row = index.get_or_insert(key.clone());
    row.note_generation(found.generation);
    let ballot = record.head.ballot;
    if row.committed().is_some_and(|committed| ballot < committed) {
        // Dead: an older copy of a version that is superseded.
        return Vec::new();
    }
    let mut head = record.head;
    head.metadata = Bytes::copy_from_slice(record.metadata);
    let mut claimed = Vec::new();
    let shared = shared_extents(row.entries(), &record.extents);
    let bulk = (record.kind == RecordType::Bulk).then(|| {
        shared.unwrap_or_else(|| {
            claimed.clone_from(&record.extents);
            ExtentSet::new(record.extents, extents)
        })
    });
    let mut entry = Entry::pending(key.clone(), head, record.shard_length, bulk);
    entry.shared = record.shared;
    entry.total = record.total as u32;
    entry.tail_offset = record.tail_offset as u32;
    entry.payload = record.payload.len() as u32;
    entry.set_durable(found.place, Instant(0));
    ledger.add(found.place, u64::from(entry.total), found.sequence);
    let replaced = row.accept(Rc::new(entry));
    forget(ledger, replaced.as_slice());
    if record.committed {
        let dropped = row.settle(ballot).unwrap_or_default();
        forget(ledger, &dropped);
        if row.committed() == Some(ballot) {
            set_mark(row, ledger, None, mark_bytes(&key) as u64);
        }
    }
    claimed
}

fn apply_mark(index: &mut Index, ledger: &mut Ledger, mark: StoredMark<'_>, found: Found) {
    let key = index.own_key(&Key::new(mark.bucket, mark.space, Bytes::copy_from_slice(mark.name)));
    let row = index.get_or_insert(key.clone());
    row.note_generation(found.generation);
    if mark.kind == MarkKind::Settled {
        row.raise_min_ballot(mark.min_ballot);
    }
    match mark.kind {
        MarkKind::Settled => {
            let dropped = row.settle(mark.ballot).unwrap_or_default();
            forget(ledger, &dropped);
            if row.committed() == Some(mark.ballot) {
                ledger.add(found.place, mark.total as u64, found.sequence);
                set_mark(row, ledger, Some(found.place), mark.total as u64);
            }
        }
        MarkKind::Drop => {
            let traced = row.trace();
            let Some((dropped, superseded)) = row.drop_up_to(mark.ballot) else {
                return;
            };
            forget(ledger, &dropped);
            if let Some(superseded) = superseded {
                ledger.remove(superseded, mark.total as u64);
            }
            ledger.add(found.place, mark.total as u64, found.sequence);
            // A moved copy is kept for the same segments as the original.
            row.leave_trace(found.place, traced.map_or(found.generation, |traced| *traced.end()));
            row.take_promise();
        }
    }
}

fn set_mark(row: &mut Row, ledger: &mut Ledger, mark: Option<Place>, bytes: u64) {
    if let Some(before) = row.set_mark(mark) {
        ledger.remove(before, bytes);
    }
}

fn forget(ledger: &mut Ledger, entries: &[Rc<Entry>]) {
    for entry in entries {
        if let Some(place) = entry.place() {
            ledger.remove(place, u64::from(entry.total));
        }
    }
}

/// The acceptor's state of this run: promises of the run before were kept up to its bound; where that may be lost, by damage or behind
/// an end that cannot be read, they were at most as far ahead of the clock as any ballot may be. `known`: as the newest root has it.
pub(crate) fn next_state(
    runtime: &Runtime,
    recovered: &Recovered,
    known: AcceptorState,
    options: &DriveOptions,
    damaged: bool,
) -> AcceptorState {
    let before = recovered.state;
    let boot = before.boot.max(known.boot).saturating_add(1).max(options.boot_at_least);
    let bound = if is_on(Mutation::VolatilePromise) {
        before.drive_min_ballot
    } else {
        before.bound()
    };
    let mut drive_min_ballot = before.drive_min_ballot.max(bound);
    let mut backfilling = before.backfilling;
    if damaged || recovered.unreadable_end {
        let clock = (runtime.wall_ms() + CLOCK_LIMIT_MS) << 16 | 0xffff;
        drive_min_ballot = drive_min_ballot.max(known.bound()).max(Ballot {
            clock,
            node: u32::MAX,
            boot: u32::MAX,
        });
    }
    if damaged {
        backfilling = Some(drive_min_ballot);
    }
    AcceptorState {
        drive_min_ballot,
        backfilling,
        bound_clock: drive_min_ballot.clock,
        boot,
    }
}

/// Records without a commit mark; their age begins again. An error explains why the drive is not to start.
pub(crate) async fn unresolved(parts: &Rc<Parts>) -> Result<VecDeque<Weak<Entry>>, String> {
    let now = parts.runtime.now();
    let mut queue = VecDeque::new();
    walk_resident_rows(parts, |_, row| {
        for entry in row.entries().iter().filter(|entry| Some(entry.head.ballot) > row.committed()) {
            entry.since.set(now);
            entry.queued.set(true);
            queue.push_back(Rc::downgrade(entry));
        }
    })
    .await?;
    Ok(queue)
}
