//! Sparse bulk segments: moving their data into the gaps of others frees entire segments.

use crate::space::allocator::Space;
use crate::space::segment::SegmentClass;
use std::collections::BTreeSet;

/// The highest utilization at which a segment is compacted. Up to it, compaction frees at least as much as it copies.
const SPARSE_PERCENT: u64 = 50;
/// The same limit while a request waits for space.
const SPARSE_PERCENT_WHEN_SHORT: u64 = 80;
/// Unless a request waits, this fraction of the reserve must become free at once, because finding the affected keys reads the entire index.
const MIN_SHARE: usize = 8;
/// Granules moved at once: the affected keys are held in memory meanwhile.
const MAX_GRANULES: u64 = 1 << 20;

impl Space {
    /// Selects bulk segments to compact, except `pinned` ones, whose data fits into the gaps of the others. Selects at most the size of the
    /// reserve, which is enough to end a shortage. `short`: a request waits for space.
    pub fn sparse_segments(&self, short: bool, pinned: impl FnOnce() -> BTreeSet<u32>) -> BTreeSet<u32> {
        let granules = u64::from(self.geometry().granules());
        let percent = if short { SPARSE_PERCENT_WHEN_SHORT } else { SPARSE_PERCENT };
        let bulk = self.segments().filter(|(_, segment)| segment.class == SegmentClass::Bulk);
        let (mut room, mut sparse) = (0, Vec::new());
        for (number, segment) in bulk {
            let used = granules - u64::from(segment.free_granules);
            room += granules - used;
            if used * 100 <= granules * percent {
                sparse.push((used, number));
            }
        }
        let most = self.reserve_segments() as usize;
        let least = if short { 1 } else { most / MIN_SHARE };
        if sparse.len() < least {
            return BTreeSet::new();
        }
        let pinned = pinned();
        sparse.retain(|(_, number)| !pinned.contains(number));
        sparse.sort_unstable();
        let (mut chosen, mut moved) = (BTreeSet::new(), 0);
        for (used, number) in sparse.into_iter().take(most) {
            moved += used;
            room -= granules - used;
            if moved > room.min(MAX_GRANULES) {
                break;
            }
            chosen.insert(number);
        }
        if chosen.len() < least { BTreeSet::new() } else { chosen }
    }
    /// Excludes these segments from allocations that fit elsewhere.
    pub fn close_to_bulk(&mut self, segments: BTreeSet<u32>) {
        self.closed = segments;
    }
    /// Whether a segment holds bulk.
    pub fn is_bulk(&self, number: u32) -> bool {
        self.segment(number).is_some_and(|segment| segment.class == SegmentClass::Bulk)
    }
    /// Whether segments are being emptied.
    pub fn has_closed(&self) -> bool {
        !self.closed.is_empty()
    }
}
