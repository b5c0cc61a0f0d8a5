//! Changes to the live bytes of log segments, accumulated during replay. They must be exact: the cleaner selects its victims by them, and a
//! segment without live bytes is reused.

use crate::format::Place;
use crate::space::allocator::Space;
use std::collections::BTreeMap;

/// Changes of one segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Change {
    bytes: i64,
    records: i64,
    last_sequence: u64,
}

/// Changes by segment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ledger {
    changes: BTreeMap<u32, Change>,
}

impl Ledger {
    /// Counts a record of the batch `sequence` as live.
    pub fn add(&mut self, place: Place, bytes: u64, sequence: u64) {
        let change = self.changes.entry(place.segment()).or_default();
        change.bytes += bytes as i64;
        change.records += 1;
        change.last_sequence = change.last_sequence.max(sequence);
    }
    /// Counts a record as dead.
    pub fn remove(&mut self, place: Place, bytes: u64) {
        let change = self.changes.entry(place.segment()).or_default();
        change.bytes -= bytes as i64;
        change.records -= 1;
    }
    /// Applies the changes to the segment table.
    pub fn settle(self, space: &mut Space) {
        for (segment, change) in self.changes {
            space.change_live(segment, change.bytes, change.records, change.last_sequence);
        }
    }
}
