//! Priorities for space, and when a drive is full.
//!
//! Free segments (only those in containers that exist) are given out in an order, so that whatever makes room in the end always finds
//! what it needs. Each line has its own segments, and may use those of the lines above it:
//!
//! ```text
//!   data       all but the reserve, and but what the index takes once more
//!   settling   manifests of parts that are stored: like records, but for the next line
//!   records    about bulk that has its space, rewritten versions, and the cluster's own: what is left of the reserve on larger drives
//!   removals   tombstones, collections:   REMOVAL  1 segment
//!   moves      the cleaner's copies:      MOVES    2 segments, more than a victim's life takes
//!   marks      marks, promises, closing:  MARKS    1 segment
//!   merges     rewritten runs:            all of it once more, if it is larger than what the next line has
//!   index      checkpoints:               INDEX    2 segments; a checkpoint is made before changed rows take one
//!   start      the next run of the drive: START    2 segments
//! ```
//!
//! This cannot deadlock. Data is taken only while a cleaned log (see below) leaves the reserve free, so when data is refused there is a
//! segment worth cleaning, or deletes make one. Its copies, the checkpoints that give it back, and the marks that these write have segments
//! that no line above can take; the cleaner empties one victim at a time and spends no more before it is given back, which is more than its
//! copies took. A crash at any point gives back what was not named durably; a start on a drive that lacks segments continues in the log's
//! last segment, so that starts cost nothing however often they are interrupted.
//!
//! Records and removals keep writing in the last segment that they may take, while little enough lives in it (`last_segment_percent`). When
//! it ends they take one of the cleaner's, which is safe: the segment that they leave is worth cleaning. So records can be replaced any
//! number of times, and only their growth is bounded.
//!
//! An index of a segment or more is another matter than a small one: a copy of a small record makes a checkpoint write the whole row again,
//! with the metadata of all its versions, so that cleaning may take more for the index than it gains in the log. What was written before
//! comes back only when it was merged and two checkpoints were made. So no line above merges takes what a merge of the whole index takes;
//! rows that changed count as if they were in a run already; and neither writers nor the cleaner change more of them than a checkpoint
//! surely finds space for (`sure_index_bytes`), but for a single row.
//!
//! A live byte of the log counts as 1/0.85 (more where segments are small beside records): a log packed more tightly has no segment
//! worth cleaning.

use crate::format::Geometry;
use crate::space::allocator::Space;
use crate::space::claim::{Claim, Supply};
use crate::space::free::MAX_WRITTEN_SEGMENTS;
use crate::space::segment::{Segment, SegmentClass};

/// Above this share of live bytes a segment of the log is not worth cleaning.
///
/// The cleaner comes to rest as long as copies fill the segments they go to more than that; otherwise these would be cleaned next, forever.
/// Copies leave in batches of 64 KiB or more (`Log::append_or_wait`; the last ones of a step, which may be fewer, are packed with others
/// when they are cleaned once more), each padded by a page at most: 6 %. The largest record takes less than 86 KiB, that much may stay
/// unused at the end of a segment: 2 % of the smallest there is. Smaller segments, which tests have, are cleaned up to a lower share
/// (`sure_percent`): of records of 64 KiB three fit into one of 256 KiB, 75 %.
const PACKED_PERCENT: u64 = 85;
/// Where a request waits for space, what is packed somewhat more tightly is cleaned, too. Not more: copies are padded as well, and what
/// gains nothing would be cleaned as long as they wait.
const PACKED_PERCENT_WHEN_SHORT: u64 = 92;
/// This much may stay unused at a segment's end, as the next record does not fit.
const END_BYTES: u64 = 64 << 10;
/// Data is refused when this share of the capacity is in use, as counted here.
const FULL_PERCENT: u64 = 95;

/// Room for two versions of the largest setting, in a set with one data shard.
const SETTINGS_GAP_BYTES: u64 = 2 << 20;

/// A start opens one segment and names another.
const START: u32 = 2;
/// One checkpoint.
const INDEX: u32 = 2;
const MARKS: u32 = 1;
const MOVES: u32 = 2;
const REMOVAL: u32 = 1;
/// What the lines above data keep, at least; what is more goes to records and removals.
const LEAST_RESERVE: u32 = START + INDEX + MARKS + MOVES + REMOVAL;
/// Of all segments, the share that is kept.
const RESERVE_SHARE: u32 = 50;

/// The log's current and next segment, and the last one for data: a drive reports that it is full once it begins that one.
const OPEN_SEGMENTS: u32 = 3;

/// Free segments that the log never takes but at a start.
pub(crate) const WITHHELD_FROM_LOG: u32 = START + INDEX;
/// Free segments that a merge leaves to checkpoints.
pub(crate) const WITHHELD_FROM_MERGES: u32 = START + INDEX;
/// Free segments that a checkpoint leaves to starts.
pub(crate) const WITHHELD_FROM_INDEX: u32 = START;
/// Untouched segments that loans leave in addition to those that data leaves, so that a little durable data revokes nothing.
const LOAN_MARGIN: u32 = 2;

// Otherwise data, log or merges could find a cache write in flight in every free segment.
const _: () = assert!(MAX_WRITTEN_SEGMENTS <= WITHHELD_FROM_LOG && MAX_WRITTEN_SEGMENTS <= WITHHELD_FROM_MERGES);

/// Segments that data never takes.
pub(crate) fn reserve_segments(geometry: &Geometry) -> u32 {
    (geometry.segments / RESERVE_SHARE).max(LEAST_RESERVE)
}

/// The share of live bytes above which a segment is not worth cleaning; `short`: a request waits.
pub(crate) fn packed_percent(geometry: &Geometry, short: bool) -> u64 {
    if short {
        sure_percent(geometry).max(PACKED_PERCENT_WHEN_SHORT.min(97 - lost_percent(geometry)))
    } else {
        sure_percent(geometry)
    }
}

/// Up to which share of live bytes a claim may write in the last segment of its line. Each leaves room for those that matter more.
fn last_segment_percent(claim: Claim, geometry: &Geometry) -> Option<u64> {
    match claim {
        Claim::Removal => Some(sure_percent(geometry)),
        Claim::Record => Some(sure_percent(geometry) - 10),
        Claim::Growth => Some(sure_percent(geometry) - 30),
        Claim::Mark | Claim::Move | Claim::Settling | Claim::Data => None,
    }
}

/// The share of live bytes in the log down to which cleaning surely gains something.
fn sure_percent(geometry: &Geometry) -> u64 {
    PACKED_PERCENT.min(95 - lost_percent(geometry))
}

/// What the ends of segments may cost.
fn lost_percent(geometry: &Geometry) -> u64 {
    (END_BYTES * 100 / u64::from(geometry.segment_bytes)).min(50)
}

impl Space {
    /// Records that more containers exist.
    pub fn set_made(&mut self, made: u32) {
        let added = self.made..made;
        self.made = self.made.max(made);
        for number in added {
            if self.segment(number).is_some_and(|segment| segment.class == SegmentClass::Free) {
                self.count_free(number, true);
            }
        }
    }
    /// Whether further containers can be made, for all that is known.
    pub fn set_grows(&mut self, grows: bool) {
        self.grows = grows;
    }
    /// Segments that the drive has or can have.
    pub fn reachable_segments(&self) -> u32 {
        if self.grows { self.segments.len() as u32 } else { self.made }
    }
    /// Free segments, those of containers that can be made included.
    pub fn reachable_free_segments(&self) -> u32 {
        self.free + self.reachable_segments().saturating_sub(self.made)
    }
    /// Free segments kept for all that is not data.
    pub fn reserve_segments(&self) -> u32 {
        reserve_segments(self.geometry())
    }
    fn index_segments(&self, supply: Supply) -> u32 {
        supply.index_bytes.div_ceil(u64::from(self.geometry().segment_bytes)) as u32
    }
    /// Segments that the log may still use, excluding those reserved for checkpoints and starts.
    fn spare(&self, supply: Supply) -> u32 {
        supply.ready + self.free_segments().saturating_sub(WITHHELD_FROM_LOG)
    }
    /// How many of them a claim leaves to others.
    fn withheld_by(&self, claim: Claim, supply: Supply) -> u32 {
        let more = self.reserve_segments() - LEAST_RESERVE;
        let merge = self.merge_segments(supply);
        match claim {
            Claim::Mark => 0,
            Claim::Move => MARKS + merge,
            Claim::Removal => MARKS + MOVES + merge,
            Claim::Record | Claim::Growth => MARKS + MOVES + merge + more / 2,
            Claim::Settling => MARKS + MOVES + REMOVAL + merge + more / 2,
            Claim::Data => MARKS + MOVES + REMOVAL + more + merge.max(self.index_segments(supply)),
        }
    }
    /// Segments that the index takes once more, in addition to those reserved for checkpoints: a merge writes all of it again, and two
    /// checkpoints give back what was merged.
    fn merge_segments(&self, supply: Supply) -> u32 {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let checkpoints = supply.index_bytes.min(segment_bytes) * 2;
        let needed = (supply.index_bytes + checkpoints).div_ceil(segment_bytes);
        (needed as u32).saturating_sub(INDEX)
    }
    /// Bytes of changed rows for which a checkpoint surely finds space: half of what is kept for checkpoints, as far as that is free now or
    /// can be. The other half is for what pages and granules cost, and for the next one, behind which what was replaced comes back.
    pub fn sure_index_bytes(&self) -> u64 {
        let free = self.reachable_free_segments().saturating_sub(START).min(INDEX);
        u64::from(free) * u64::from(self.geometry().segment_bytes) / 2
    }
    /// Whether the log may continue in another segment for a claim.
    pub fn may_roll(&self, claim: Claim, supply: Supply) -> bool {
        let (spare, withheld) = (self.spare(supply), self.withheld_by(claim, supply));
        let is_sparse = |percent: u64| {
            let live_bytes = self.segment(supply.head_segment).map_or(0, |segment| segment.live_bytes);
            live_bytes * 100 <= u64::from(self.geometry().segment_bytes) * percent
        };
        spare > withheld || spare == withheld && last_segment_percent(claim, self.geometry()).is_some_and(is_sparse)
    }
    /// Whether `bytes` of data would take the last gaps in bulk segments, which are kept for large settings.
    pub(super) fn takes_last_gaps(&self, bytes: u64) -> bool {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let used_bytes = u64::from(self.made.saturating_sub(self.free)) * segment_bytes;
        let gap_bytes = used_bytes.saturating_sub(self.used_bytes());
        gap_bytes < bytes + SETTINGS_GAP_BYTES.min(segment_bytes / 2)
    }
    /// Free segments that new bulk leaves to others.
    pub fn withheld_from_bulk(&self, supply: Supply) -> u32 {
        (self.withheld_by(Claim::Data, supply) + WITHHELD_FROM_LOG).saturating_sub(supply.ready)
    }
    /// Untouched free segments that loans leave to others.
    pub fn withheld_from_loans(&self, supply: Supply) -> u32 {
        self.withheld_from_bulk(supply) + LOAN_MARGIN
    }
    /// Free segments that large manifests leave to others.
    pub(super) fn withheld_from_manifests(&self, supply: Supply) -> u32 {
        (self.withheld_by(Claim::Settling, supply) + WITHHELD_FROM_LOG).saturating_sub(supply.ready)
    }
    /// Bytes in use as the rule above counts them.
    pub fn counted_bytes(&self) -> u64 {
        self.live_log_bytes() / sure_percent(self.geometry()) * 100 + self.used_granule_bytes()
    }
    /// Whether so much is in use that cleaning could not make room for data, and for `more` bytes of bulk.
    pub fn is_full_with(&self, more: u64, supply: Supply) -> bool {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let capacity = segment_bytes * u64::from(self.reachable_segments());
        self.counted_bytes() + supply.index_bytes + more >= capacity / 100 * FULL_PERCENT
    }
    /// Whether so much is in use that cleaning could not make free segments for data.
    pub fn is_full(&self, supply: Supply) -> bool {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let packed = self.live_log_bytes() / sure_percent(self.geometry()) * 100 / segment_bytes + 1;
        // The log's next segment is neither free nor used.
        let log = self.log_bytes() / segment_bytes;
        let gained = (u64::from(self.reachable_free_segments()) + log).saturating_sub(packed + 1) as u32;
        gained <= self.withheld_by(Claim::Data, supply) + WITHHELD_FROM_LOG || self.is_full_with(0, supply)
    }
    /// How many of [`Space::counted_bytes`] the drive holds without being full by either rule.
    pub fn usable_bytes(&self, supply: Supply) -> u64 {
        let (segment_bytes, segments) = (u64::from(self.geometry().segment_bytes), self.reachable_segments());
        let withheld = self.withheld_by(Claim::Data, supply) + WITHHELD_FROM_LOG + self.index_segments(supply) + OPEN_SEGMENTS;
        let by_segments = u64::from(segments.saturating_sub(withheld)) * segment_bytes;
        let by_share = segment_bytes * u64::from(segments) / 100 * FULL_PERCENT;
        by_segments.min(by_share.saturating_sub(supply.index_bytes + segment_bytes))
    }
    /// Log segments, with their numbers.
    pub fn log_segments(&self) -> impl Iterator<Item = (u32, &Segment)> {
        self.segments().filter(|(_, segment)| segment.class == SegmentClass::Log)
    }
    /// Whether a segment waits to be used again.
    pub fn has_retired(&self) -> bool {
        self.log_segments().any(|(_, segment)| segment.retired)
    }
    /// Whether a claim may be met now.
    pub fn has_room_for(&self, claim: Claim, supply: Supply) -> bool {
        self.may_roll(claim, supply) && (claim < Claim::Data || !self.is_full(supply))
    }
    /// Log segments that the log has left for good (`current` is the generation in use) and that are not retired yet.
    pub fn left_segments(&self, current: u64) -> impl Iterator<Item = (u32, &Segment)> {
        let left = move |segment: &Segment| (1..current).contains(&segment.generation) && !segment.retired;
        self.log_segments().filter(move |(_, segment)| left(segment))
    }
    /// Bytes of those that nothing lives in.
    pub fn dead_log_bytes(&self, current: u64) -> u64 {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let dead = |segment: &Segment| segment_bytes.saturating_sub(segment.live_bytes);
        self.left_segments(current).map(|(_, segment)| dead(segment)).sum()
    }
}
