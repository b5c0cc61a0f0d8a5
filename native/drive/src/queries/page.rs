//! Builds one page of a key range: its rows, its end, and what it omits.

use crate::protocol::{Covers, Kind, RowPacker, ScanRows, Shows, common_prefix_bytes, put_behind_prefix};
use bytes::Bytes;

/// Approximate maximum size of an answer; the caller continues where it ends.
const ANSWER_LIMIT_BYTES: usize = 1 << 20;
/// What a row is likely to take in an answer.
const ROW_BYTES: usize = 208;
/// Room for rows that is made at first.
const FIRST_ROWS: usize = 1024;
/// Maximum deleted or omitted keys that one page skips, which bounds its latency.
const MAX_PASSED: usize = 16 << 10;

/// Selects names that a page treats as if the drive did not hold them.
pub(crate) type Omits<'filter> = Option<&'filter dyn Fn(&[u8]) -> bool>;

/// The answer so far.
pub(crate) struct Page<'filter> {
    rows: RowPacker,
    limit: usize,
    is_full: bool,
    listing: Option<Listing>,
    omits: Omits<'filter>,
    /// The row offered last was omitted.
    is_omitting: bool,
    /// Keys left out, and the last of them if there were too many.
    passed: usize,
    stopped_at: Option<Bytes>,
}

/// What a list leaves out.
struct Listing {
    prefix: Bytes,
    delimiter: Bytes,
    shows: Shows,
    /// Names below this one have a common prefix that was returned.
    behind: Vec<u8>,
    /// The walk has not jumped there yet.
    is_ahead: bool,
}

impl<'filter> Page<'filter> {
    /// At most `limit` rows of all that is there.
    pub fn of_all(limit: usize, omits: Omits<'filter>) -> Self {
        Page {
            rows: RowPacker::with_capacity(limit.min(FIRST_ROWS) * ROW_BYTES),
            limit,
            is_full: false,
            listing: None,
            omits,
            is_omitting: false,
            passed: 0,
            stopped_at: None,
        }
    }
    /// At most `limit` rows of what a list of `prefix` shows.
    pub fn of_list(limit: usize, prefix: Bytes, (delimiter, shows): (Bytes, Shows), omits: Omits<'filter>) -> Self {
        let listing = Listing {
            prefix,
            delimiter,
            shows,
            behind: Vec::new(),
            is_ahead: false,
        };
        Page {
            listing: Some(listing),
            ..Page::of_all(limit, omits)
        }
    }
    /// How many rows to read next, after `read`: one more than needed, to see whether another follows, plus the share that was omitted so
    /// far.
    pub fn rows_to_read(&self, read: usize) -> usize {
        let room = self.limit.saturating_sub(self.rows.len());
        (room + 1).saturating_mul((read / self.rows.len().max(1)).max(1))
    }
    /// Whether nothing can be added.
    pub fn is_full(&self) -> bool {
        self.is_full
    }
    /// The name of the row added last.
    pub fn last_name(&self) -> &[u8] {
        self.rows.last_name()
    }
    /// Once after a common prefix was added: the name at which to continue.
    pub fn jump(&mut self) -> Option<&[u8]> {
        let listing = self.listing.as_mut()?;
        std::mem::take(&mut listing.is_ahead).then_some(&listing.behind)
    }
    /// Where common prefixes end; empty if it returns all rows.
    pub fn delimiter(&self) -> Bytes {
        self.listing.as_ref().map_or_else(Bytes::new, |listing| listing.delimiter.clone())
    }
    /// For a list: what it shows.
    pub fn shows(&self) -> Option<Shows> {
        self.listing.as_ref().map(|listing| listing.shows)
    }
    /// Whether the row offered last was omitted, so that it stands for no common prefix.
    pub fn is_omitting(&self) -> bool {
        self.is_omitting
    }
    /// Adds nothing more, if there is a row that it can end with.
    pub fn end_early(&mut self) {
        self.is_full |= self.rows.len() > 0;
    }
    /// Adds a row, if there is still room for it; `put` appends its state, or reports that there is none. Returns whether the key is
    /// absent or left out.
    pub fn push(&mut self, name: &[u8], put: impl FnOnce(&mut Vec<u8>) -> Option<bool>) -> Option<bool> {
        self.is_omitting = self.omits.is_some_and(|omits| omits(name));
        if self.is_omitting {
            self.pass(name);
            return Some(false);
        }
        let bytes = self.rows.bytes();
        self.rows.begin(name);
        let is_there = put(self.rows.state())?;
        if is_there && self.leaves_out(name) {
            self.rows.undo();
            return Some(true);
        }
        let is_full = self.rows.len() >= self.limit || bytes >= ANSWER_LIMIT_BYTES;
        if is_there && !is_full {
            self.note_common_prefix(name);
            self.rows.end();
        } else {
            self.rows.undo();
            self.is_full |= is_there;
        }
        Some(!is_there)
    }
    /// Whether the row begun is of a key that a list knows not to show.
    fn leaves_out(&mut self, name: &[u8]) -> bool {
        let Some(shows) = self.shows() else { return false };
        let is_left_out = self.rows.begun().is_some_and(|state| {
            let hidden = state
                .newest()
                .filter(|head| !shows.admits(head.kind(), head.origin(), head.metadata()));
            hidden.is_some_and(|head| state.committed == Some(head.ballot())) && state.backfilling.is_none()
        });
        if is_left_out {
            self.pass(name);
        }
        is_left_out
    }
    /// Counts a key that is left out, and ends the page if they are too many.
    pub fn pass(&mut self, name: &[u8]) {
        self.passed += 1;
        if self.passed == MAX_PASSED {
            self.stopped_at = Some(Bytes::copy_from_slice(name));
            self.is_full = true;
        }
    }
    /// The current row represents all rows with its common prefix, if its newest version is an object.
    fn note_common_prefix(&mut self, name: &[u8]) {
        let Some(listing) = &mut self.listing else { return };
        let Some(bytes) = common_prefix_bytes(name, &listing.prefix, &listing.delimiter) else {
            return;
        };
        let newest = self.rows.begun().and_then(|state| state.newest());
        if newest.is_some_and(|head| head.kind() == Kind::Data) {
            listing.is_ahead = put_behind_prefix(&mut listing.behind, &name[..bytes]);
        }
    }
    /// All rows, and how far they reach.
    pub fn finish(self) -> (ScanRows, Covers) {
        let covers = match self.stopped_at {
            Some(name) => Covers::UpTo(name),
            None if self.is_full => Covers::UpTo(Bytes::copy_from_slice(self.rows.last_name())),
            None => Covers::End,
        };
        (self.rows.finish(), covers)
    }
}
