//! What cleaning could reclaim: the best log segment to clean, and the best bulk segments to empty.

use crate::capacity::Capacity;
use crate::capacity::victim;
use crate::capacity::victim::Candidate;
use crate::space::packed_percent;
use std::collections::BTreeSet;

/// A log with fewer dead bytes than this many segments is left alone: there is hardly anything to gain.
const WORTH_SEGMENTS: u64 = 2;

impl Capacity {
    /// The segment that is best cleaned now, if any is worth it.
    pub fn choose_victim(&self, short: bool) -> Option<Candidate> {
        let current = self.log.borrow().durable_head().generation;
        let space = self.volume.space();
        let segment_bytes = u64::from(space.geometry().segment_bytes);
        let is_wanted = short && self.waiting.get() > 0;
        let is_packed = space.dead_log_bytes(current) < segment_bytes * WORTH_SEGMENTS;
        if is_packed && !is_wanted && !self.is_eager.get() {
            return None;
        }
        let unreadable = self.unreadable.borrow();
        let candidates = space.left_segments(current).filter_map(|(number, segment)| {
            let readable = unreadable.get(&number) != Some(&segment.generation);
            (readable && segment.live_records > 0).then_some(Candidate {
                segment: number,
                generation: segment.generation,
                live_bytes: segment.live_bytes,
                age: current - segment.generation,
            })
        });
        let packed_percent = packed_percent(space.geometry(), is_wanted);
        victim::best(candidates, segment_bytes, packed_percent)
    }
    /// Whether cleaning gives space back, now or as soon as a checkpoint is made.
    pub(super) fn may_gain_space(&self) -> bool {
        let current = self.log.borrow().durable_head().generation;
        let has_empty = || {
            self.volume
                .space()
                .left_segments(current)
                .any(|(_, segment)| segment.live_records == 0)
        };
        self.volume.space().has_retired() || has_empty() || self.choose_victim(true).is_some()
    }
    /// Something lives in a segment that cannot be read: it is no victim.
    pub fn note_unreadable(&self, victim: &Candidate) {
        self.unreadable.borrow_mut().insert(victim.segment, victim.generation);
    }
    /// Whether emptying bulk segments gives space back.
    pub(super) fn may_gain_from_bulk(&self) -> bool {
        self.volume.space().has_closed() || !self.sparse_segments().is_empty()
    }
    /// The bulk segments to be emptied now: none where there is no need.
    pub fn sparse_segments(&self) -> BTreeSet<u32> {
        let supply = self.supply();
        let is_needed = self.is_short() || self.volume.space().is_full(supply);
        let can_grow = self.io.may_grow() && !self.is_eager.get();
        if !is_needed || can_grow || self.runtime.now().0 < self.bulk_rests_until.get() {
            return BTreeSet::new();
        }
        // By the index, by uploads on their way, and by what is still read.
        let pinned = || self.volume.extents().pinned_segments();
        self.volume.space().sparse_segments(self.waiting.get() > 0, pinned)
    }
    /// Bulk segments need not be looked at again before this time.
    pub fn rest_bulk(&self, until: u64) {
        self.bulk_rests_until.set(until);
    }
}
