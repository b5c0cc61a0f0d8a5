//! The content of a set's cache record, and what one core tracks about the records of all sets (cache.md).

use crate::error::StoreError;
use crate::set::bucket_view::Terms;
use futures_channel::oneshot;
use openlake_io::Instant;
use openlake_peer::SlotId;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

/// The state of one slot's cache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SlotState {
    pub generation: u64,
    pub is_closed: bool,
}

impl SlotState {
    /// The state of every slot in a set without a record.
    pub const FIRST: SlotState = SlotState {
        generation: 1,
        is_closed: false,
    };
    /// Whether no later operation is admitted with `generation`.
    pub fn has_ended(self, generation: u64) -> bool {
        self.is_closed || self.generation > generation
    }
}

/// A committed version of the record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct CacheRecord {
    /// Slots beyond these are in their first state.
    slots: Vec<SlotState>,
    /// `None`: the set has no record.
    pub etag: Option<[u8; 16]>,
}

impl CacheRecord {
    /// Parses the generations of the slots, as in `1,3c,2`. A `c` marks a closed slot.
    pub fn parse(text: &str, etag: [u8; 16]) -> Option<CacheRecord> {
        let parse_slot = |text: &str| {
            let closed = text.strip_suffix('c');
            let generation = closed.unwrap_or(text).parse().ok().filter(|generation| *generation > 0)?;
            let is_closed = closed.is_some();
            Some(SlotState { generation, is_closed })
        };
        let slots = text.split(',').map(parse_slot).collect::<Option<_>>()?;
        Some(CacheRecord { slots, etag: Some(etag) })
    }
    /// The inverse of [`CacheRecord::parse`].
    pub fn text(&self) -> String {
        let format_slot = |state: &SlotState| format!("{}{}", state.generation, if state.is_closed { "c" } else { "" });
        self.slots.iter().map(format_slot).collect::<Vec<_>>().join(",")
    }
    pub fn slot(&self, slot: u8) -> SlotState {
        self.slots.get(usize::from(slot)).copied().unwrap_or(SlotState::FIRST)
    }
    /// The next version, in which one slot has another state.
    pub fn with(&self, slot: u8, state: SlotState, etag: [u8; 16]) -> CacheRecord {
        let (mut slots, index) = (self.slots.clone(), usize::from(slot));
        slots.resize(slots.len().max(index + 1), SlotState::FIRST);
        slots[index] = state;
        CacheRecord { slots, etag: Some(etag) }
    }
}

/// Why an operation was not admitted.
#[derive(Clone, Debug)]
pub(crate) enum NotAdmitted {
    /// The client's key, its permissions or the bucket have changed. This is never a miss.
    TermsExpired(StoreError),
    /// Too few drives answered.
    Unknown(StoreError),
}

/// The result of reading a record for clients.
pub(crate) type RecordRead = Result<Rc<CacheRecord>, NotAdmitted>;

/// The operations that share a read which has not been sent yet.
pub(crate) struct NextRead {
    pub set: u32,
    pub terms: Terms,
    pub waiters: Vec<oneshot::Sender<RecordRead>>,
}

/// One core's pending reads and changes of cache records.
#[derive(Default)]
pub(crate) struct CacheRecords {
    pub next_reads: RefCell<Vec<NextRead>>,
    /// When each closed slot may be probed again.
    pub next_probes: RefCell<BTreeMap<SlotId, Instant>>,
    /// The highest generation of each slot that is known to have ended. No generation is ever opened again.
    pub ended: RefCell<BTreeMap<SlotId, u64>>,
    /// Only the mutation `CacheRecordKept` uses it.
    pub kept: RefCell<BTreeMap<u32, Rc<CacheRecord>>>,
}

impl CacheRecords {
    /// Whether this core knows that a slot's `generation` has ended.
    pub fn has_ended(&self, slot: SlotId, generation: u64) -> bool {
        self.ended.borrow().get(&slot).is_some_and(|ended| *ended >= generation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_one_slot_keeps_the_others_and_can_be_parsed() {
        let state = |generation, is_closed| SlotState { generation, is_closed };
        let record = CacheRecord::default().with(2, state(2, false), [1; 16]);
        let record = record.with(1, state(3, true), [2; 16]);
        assert_eq!(record.text(), "1,3c,2");
        assert_eq!(record.slot(5), SlotState::FIRST);
        assert_eq!(CacheRecord::parse("1,3c,2", [2; 16]), Some(record));
    }

    #[test]
    fn an_unknown_format_is_not_taken_for_open_slots() {
        for text in ["", "1,,2", "c", "0", "1x", "1cc"] {
            assert_eq!(CacheRecord::parse(text, [0; 16]), None, "{text:?}");
        }
    }
}
