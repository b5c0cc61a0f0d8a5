//! What a drive holds of one key, and the acceptor's rules over it (protocol.md, "Prepare" and "Accept"). Pure: no clock, no I/O.

use crate::format::Place;
use crate::mutation::{Mutation, is_on};
use crate::protocol::state_codec;
use crate::protocol::{Ballot, KeyState, Record, Shows, WriteId};
use crate::versions::entry::Entry;
use std::ops::RangeInclusive;
use std::rc::Rc;

/// Records without a commit mark that a key may gather before it must be resolved.
pub(crate) const UNCOMMITTED_LIMIT: usize = 8;
/// Records that follow a prepare (they name a base) are taken beyond that, as completing one of them settles the key.
pub(crate) const PREPARED_LIMIT: usize = 64;
/// Records that do nothing but settle it find room when all others are refused.
pub(crate) const SETTLING_LIMIT: usize = 2 * PREPARED_LIMIT;
/// After that many interrupted attempts to settle it, one more is accepted per this span of ballot time: the key is neither lost nor grows
/// without bound. All drives of a set accept the same one, because they decide by its ballot.
const SETTLING_SPAN_MS: u64 = 10_000;
/// A ballot further ahead of the drive's clock than this is not taken, milliseconds.
pub(crate) const CLOCK_LIMIT_MS: u64 = 5_000;

/// Memory overhead of a version, and of a set of extents.
const VERSION_BYTES: usize = size_of::<Entry>() + 32;
const EXTENTS_BYTES: usize = 128;

/// State of one key.
#[derive(Default)]
pub(crate) struct Row {
    /// Ascending by ballot.
    entries: Vec<Rc<Entry>>,
    committed: Option<Ballot>,
    min_ballot: Ballot,
    /// The record of the log that keeps `committed` known to a rebuild; `None` where the version's own record carries it, or none does yet.
    mark: Option<Place>,
    /// No log segment of a lower generation holds a record of this key; 0: not known.
    oldest: u64,
    /// Not 0: `mark` is the trace of a collected tombstone, needed while segments of generations `oldest` to this one are left.
    collected: u64,
}

/// A drive's decision on an accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AcceptDecision {
    Accept,
    /// Held already.
    Duplicate,
    Refuse,
    ResolveFirst,
}

impl Row {
    /// A row as a run has it: durable entries, ascending by ballot.
    pub fn restored(
        entries: Vec<Rc<Entry>>,
        committed: Option<Ballot>,
        min_ballot: Ballot,
        mark: Option<Place>,
        (oldest, collected): (u64, u64),
    ) -> Row {
        for entry in entries.iter().filter(|entry| Some(entry.head.ballot) <= committed) {
            entry.settled.set(true);
        }
        Row {
            entries,
            committed,
            min_ballot,
            mark,
            oldest,
            collected,
        }
    }
    /// Whether it is equivalent to no row.
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty() && self.min_ballot == Ballot::ZERO && self.collected == 0
    }
    /// Memory of its versions, estimated.
    pub fn memory_bytes(&self) -> usize {
        let versions = self.entries.iter().map(|entry| VERSION_BYTES + entry.head.metadata.len());
        let bulk = self.entries.iter().filter_map(|entry| entry.extents.as_ref());
        versions.sum::<usize>() + bulk.map(|extents| EXTENTS_BYTES + extents.memory_bytes()).sum::<usize>()
    }
    /// Records, oldest first, those not durable yet included.
    pub fn entries(&self) -> &[Rc<Entry>] {
        &self.entries
    }
    /// Highest ballot held that is known to be committed.
    pub fn committed(&self) -> Option<Ballot> {
        self.committed
    }
    /// Highest ballot promised or accepted for this key.
    pub fn min_ballot(&self) -> Ballot {
        self.min_ballot
    }
    /// The position of the mark that preserves `committed` for a rebuild, if one is needed.
    pub fn mark(&self) -> Option<Place> {
        self.mark
    }
    /// Sets the position of the mark of `committed`, or that none is needed; returns that of the previous one, which is now dead.
    pub fn set_mark(&mut self, mark: Option<Place>) -> Option<Place> {
        self.collected = 0;
        std::mem::replace(&mut self.mark, mark)
    }
    /// Moves the mark: a copy of the same is at `to`.
    pub fn move_mark(&mut self, to: Place) {
        self.mark = Some(to);
    }
    /// Generations of the segments for which the trace of a collected tombstone is kept, if it is one that `mark` names.
    pub fn trace(&self) -> Option<RangeInclusive<u64>> {
        (self.collected > 0).then_some(self.oldest..=self.collected)
    }
    /// Takes out all records up to `ballot`, a collected tombstone, and the mark about it.
    pub fn drop_up_to(&mut self, ballot: Ballot) -> Option<(Vec<Rc<Entry>>, Option<Place>)> {
        if self.committed.is_some_and(|committed| committed > ballot) {
            return None;
        }
        let count = self.entries.partition_point(|entry| entry.head.ballot <= ballot);
        let dropped: Vec<_> = self.entries.drain(..count).collect();
        for entry in &dropped {
            entry.settled.set(true);
            entry.leave_row();
        }
        self.committed = None;
        Some((dropped, self.set_mark(None)))
    }
    /// The mark at `place` keeps a rebuild from finding older records of this key, all of them in segments up to `generation`.
    pub fn leave_trace(&mut self, place: Place, generation: u64) {
        self.mark = Some(place);
        self.collected = generation;
    }
    /// Takes the minimum ballot out of a row without versions; `None` where it has any.
    pub fn take_promise(&mut self) -> Option<Ballot> {
        self.entries.is_empty().then(|| std::mem::take(&mut self.min_ballot))
    }
    /// The trace can go.
    pub fn forget_trace(&mut self) {
        (self.mark, self.collected) = (None, 0);
        if self.entries.is_empty() {
            self.oldest = 0;
        }
    }
    /// Lowest generation of a log segment that may hold a record of this key, superseded ones included; 0: not known.
    pub fn oldest(&self) -> u64 {
        self.oldest
    }
    /// A record of this key is stored in a segment of this generation.
    pub fn note_generation(&mut self, generation: u64) {
        if self.oldest == 0 || generation < self.oldest {
            self.oldest = generation;
        }
    }
    /// Raises the minimum ballot; it never falls.
    pub fn raise_min_ballot(&mut self, ballot: Ballot) {
        self.min_ballot = self.min_ballot.max(ballot);
    }
    /// The newest durable record.
    pub fn newest(&self) -> Option<&Rc<Entry>> {
        self.entries.iter().rev().find(|entry| entry.is_durable())
    }
    /// Whether its newest version has a commit mark, and is not one that a list shows.
    pub fn is_left_out(&self, shows: Shows) -> bool {
        let newest = self.newest().map(|entry| &entry.head);
        newest.is_some_and(|head| self.committed == Some(head.ballot) && !shows.admits_head(head))
    }
    /// The newest record of a write id, durable or not.
    pub fn of_write_id(&self, write_id: WriteId) -> Option<&Rc<Entry>> {
        self.entries.iter().rev().find(|entry| entry.head.write_id == write_id)
    }
    /// The newest durable record of a write id.
    pub fn durable_of_write_id(&self, write_id: WriteId) -> Option<&Rc<Entry>> {
        let newest_first = self.entries.iter().rev();
        newest_first
            .filter(|entry| entry.is_durable())
            .find(|entry| entry.head.write_id == write_id)
    }
    /// Whether anything waits to become durable.
    pub fn has_pending(&self) -> bool {
        self.entries.iter().any(|entry| !entry.is_durable())
    }
    /// The accept rule; `drive_min_ballot` is a lower bound of the row's minimum ballot.
    pub fn evaluate_accept(&self, drive_min_ballot: Ballot, record: &Record) -> AcceptDecision {
        let ballot = record.ballot;
        if self.entries.iter().any(|entry| entry.head.ballot == ballot) {
            return AcceptDecision::Duplicate;
        }
        if ballot < self.min_ballot.max(drive_min_ballot) || self.committed.is_some_and(|committed| ballot <= committed) {
            return AcceptDecision::Refuse;
        }
        let uncommitted = self.entries.iter().filter(|entry| Some(entry.head.ballot) > self.committed).count();
        let limit = match record.base {
            None => UNCOMMITTED_LIMIT,
            Some(_) if record.settles() => SETTLING_LIMIT,
            Some(_) => PREPARED_LIMIT,
        };
        if uncommitted < limit || (record.settles() && self.is_first_of_span(ballot)) {
            AcceptDecision::Accept
        } else {
            AcceptDecision::ResolveFirst
        }
    }
    fn is_first_of_span(&self, ballot: Ballot) -> bool {
        let span = |ballot: Ballot| ballot.time_ms() / SETTLING_SPAN_MS;
        self.entries.last().is_none_or(|newest| span(newest.head.ballot) < span(ballot))
    }
    /// Adds an accepted record; gives the one that it replaces, an older copy of the same.
    pub fn accept(&mut self, entry: Rc<Entry>) -> Option<Rc<Entry>> {
        self.raise_min_ballot(entry.head.ballot);
        if is_on(Mutation::EarlyDiscard) {
            self.entries.retain(|held| held.head.ballot > entry.head.ballot);
        }
        let at = self.entries.partition_point(|held| held.head.ballot < entry.head.ballot);
        match self.entries.get_mut(at) {
            // The same record again: moved by the cleaner, or of a batch that was written again after an error.
            Some(held) if held.head.ballot == entry.head.ballot => {
                let before = std::mem::replace(held, entry);
                before.leave_row();
                Some(before)
            }
            _ => {
                self.entries.insert(at, entry);
                None
            }
        }
    }
    /// Takes out all records above a ballot: a mutation.
    pub fn forget_above(&mut self, ballot: Ballot) {
        self.entries.retain(|held| held.head.ballot <= ballot);
        self.committed = self.committed.filter(|committed| *committed <= ballot);
    }
    /// The record that is known to be committed.
    pub fn committed_entry(&self) -> Option<&Rc<Entry>> {
        self.entries.iter().find(|entry| Some(entry.head.ballot) == self.committed)
    }
    /// `committed(ballot)`: if held, marks it and takes out all records below. `None`: nothing changed.
    pub fn settle(&mut self, ballot: Ballot) -> Option<Vec<Rc<Entry>>> {
        let at = self.entries.iter().position(|entry| entry.head.ballot == ballot)?;
        if !self.entries[at].is_durable() {
            self.entries[at].committed_early.set(true);
            return None;
        }
        if self.committed.is_some_and(|committed| committed >= ballot) {
            return None;
        }
        self.committed = Some(ballot);
        self.entries[at].settled.set(true);
        let dropped: Vec<_> = self.entries.drain(..at).collect();
        for entry in &dropped {
            entry.settled.set(true);
            entry.leave_row();
        }
        Some(dropped)
    }
    /// The key's state for an answer: durable records, newest first; `pending` adds those not durable yet, for an answer that is given only
    /// after they are.
    pub fn state(&self, drive_min_ballot: Ballot, backfilling: Option<Ballot>, pending: bool) -> KeyState {
        let reported = self.entries.iter().rev().filter(|entry| pending || entry.is_durable());
        let records = reported.map(|entry| entry.head.clone()).collect();
        KeyState {
            records,
            committed: self.committed,
            backfilling,
            min_ballot: self.min_ballot.max(drive_min_ballot),
        }
    }
}

impl Row {
    /// Appends the key's state for an answer, durable records only.
    pub fn put_state(&self, bytes: &mut Vec<u8>, drive_min_ballot: Ballot, backfilling: Option<Ballot>) {
        let reported = || self.entries.iter().rev().filter(|entry| entry.is_durable());
        state_codec::put_count(bytes, reported().count());
        reported().for_each(|entry| state_codec::put_head(bytes, &entry.head));
        state_codec::put_state_end(bytes, self.committed, backfilling, self.min_ballot.max(drive_min_ballot));
    }
}

/// The rule of `prepare`: a ballot above the minimum ballot is promised; the minimum ballot itself is promised again (it names its sender).
pub(crate) fn may_promise(min_ballot: Ballot, ballot: Ballot) -> bool {
    ballot >= min_ballot && ballot != Ballot::ZERO
}

/// The clock rule: a ballot must not be too far ahead of the drive's clock, unless it only counts on from a record that already is.
pub(crate) fn clock_allows(ballot: Ballot, newest: Option<Ballot>, now_ms: u64) -> bool {
    let limit = now_ms.saturating_add(CLOCK_LIMIT_MS);
    ballot.time_ms() <= limit || newest.is_some_and(|newest| ballot.time_ms() == newest.time_ms())
}
