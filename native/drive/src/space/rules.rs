//! Priorities for space, and when a drive is full.
//!
//! Free segments in existing containers are reserved by priority, so that work which reclaims space can always proceed. Each level has its
//! own segments, and may also use those of the levels listed above it:
//!
//! ```text
//!   data       everything except the reserve and room for a second copy of the index
//!   settling   manifests of stored parts: as records, but without the REMOVAL segment
//!   records    for allocated bulk, rewritten versions and internal records: the excess reserve of larger drives
//!   removals   tombstones, collections:    REMOVAL  1 segment
//!   moves      the cleaner's copies:       MOVES    2 segments, more than a victim's live records need
//!   marks      marks, promises, shutdown:  MARKS    1 segment
//!   merges     rewritten runs:             a second copy of the index, as far as INDEX does not cover it
//!   index      checkpoints:                INDEX    2 segments; a checkpoint starts before dirty rows fill one
//!   start      the next recovery:          START    2 segments
//! ```
//!
//! This cannot deadlock. Data is accepted only while a fully cleaned log would leave the reserve free. When data is refused, a segment is
//! therefore worth cleaning, or becomes so after deletes. The cleaner's copies, the checkpoints that free the victim, and their marks have
//! segments that no level above can take. The cleaner empties one victim at a time and waits until it is freed, which yields more than the
//! copies used. A crash frees every allocation without a durable reference. If segments are short, recovery continues in the log's last
//! segment, so repeated restarts consume none.
//!
//! Records and removals keep writing in the last segment of their level while its utilization is low (`last_segment_percent`). When it is
//! full they take one of the cleaner's, which is safe because the segment that they leave is worth cleaning. Records can therefore be
//! replaced any number of times, and only their growth is bounded.
//!
//! An index of one segment or more needs further rules. Moving a small record makes a checkpoint rewrite its whole row, with the metadata
//! of all versions, so cleaning can grow the index by more than it frees in the log. The old rows are freed only after a merge and two
//! checkpoints. Therefore the levels above merges leave room to merge the whole index, and dirty rows count toward its size. Writers and
//! the cleaner also limit dirty rows to the space guaranteed to a checkpoint (`sure_index_bytes`), except for a single row.
//!
//! A live byte of the log counts as 1/0.85 bytes, or more if segments are small relative to records, because a denser log has no segment
//! worth cleaning.

use crate::format::Geometry;
use crate::space::allocator::Space;
use crate::space::claim::{Claim, Supply};
use crate::space::free::MAX_WRITTEN_SEGMENTS;
use crate::space::segment::{Segment, SegmentClass};

/// Above this share of live bytes a segment of the log is not worth cleaning.
///
/// Cleaning terminates only if copies fill their target segments beyond this share. Copies are written in batches of at least 64 KiB
/// (`Log::append_or_wait`), each padded by at most a page: 6 %. The shorter last batch of a step is packed when it is next cleaned. The
/// largest record, under 86 KiB, bounds the unused tail of a segment: 2 % of the smallest size. The smaller segments of tests use a lower
/// share (`sure_percent`): 256 KiB hold three records of 64 KiB, or 75 %.
const PACKED_PERCENT: u64 = 85;
/// The same limit while a request waits for space. Above it, padding cancels the gain, and the cleaner would run without progress.
const PACKED_PERCENT_WHEN_SHORT: u64 = 92;
/// The tail of a segment that may stay unused because the next record does not fit.
const END_BYTES: u64 = 64 << 10;
/// Data is refused when this share of the capacity is in use, as counted here.
const FULL_PERCENT: u64 = 95;

/// Room for two versions of the largest setting, in a set with one data shard.
const SETTINGS_GAP_BYTES: u64 = 2 << 20;

/// Recovery opens one segment and allocates its successor.
const START: u32 = 2;
/// One checkpoint.
const INDEX: u32 = 2;
const MARKS: u32 = 1;
const MOVES: u32 = 2;
const REMOVAL: u32 = 1;
/// The minimum reserve. Any excess goes to records and removals.
const MIN_RESERVE: u32 = START + INDEX + MARKS + MOVES + REMOVAL;
/// One in this many segments is reserved.
const RESERVE_SHARE: u32 = 50;

/// The log's current and next segment, and the last one for data: a drive reports that it is full once it begins that one.
const OPEN_SEGMENTS: u32 = 3;

/// Free segments that the log takes only during recovery.
pub(crate) const WITHHELD_FROM_LOG: u32 = START + INDEX;
/// Free segments that a merge leaves to checkpoints.
pub(crate) const WITHHELD_FROM_MERGES: u32 = START + INDEX;
/// Free segments that a checkpoint leaves for recovery.
pub(crate) const WITHHELD_FROM_INDEX: u32 = START;
/// Untouched segments that loans leave in addition to those that data leaves, so that a little durable data revokes nothing.
const LOAN_MARGIN: u32 = 2;

// Otherwise data, log or merges could find a cache write in flight in every free segment.
const _: () = assert!(MAX_WRITTEN_SEGMENTS <= WITHHELD_FROM_LOG && MAX_WRITTEN_SEGMENTS <= WITHHELD_FROM_MERGES);

/// Segments that data never takes.
pub(crate) fn reserve_segments(geometry: &Geometry) -> u32 {
    (geometry.segments / RESERVE_SHARE).max(MIN_RESERVE)
}

/// The share of live bytes above which a segment is not worth cleaning; `short`: a request waits.
pub(crate) fn packed_percent(geometry: &Geometry, short: bool) -> u64 {
    if short {
        sure_percent(geometry).max(PACKED_PERCENT_WHEN_SHORT.min(97 - lost_percent(geometry)))
    } else {
        sure_percent(geometry)
    }
}

/// The utilization up to which a claim may write in the last segment of its level. Each leaves room for higher priorities.
fn last_segment_percent(claim: Claim, geometry: &Geometry) -> Option<u64> {
    match claim {
        Claim::Removal => Some(sure_percent(geometry)),
        Claim::Record => Some(sure_percent(geometry) - 10),
        Claim::Growth => Some(sure_percent(geometry) - 30),
        Claim::Mark | Claim::Move | Claim::Settling | Claim::Data => None,
    }
}

/// The utilization up to which cleaning a segment is guaranteed to free space.
fn sure_percent(geometry: &Geometry) -> u64 {
    PACKED_PERCENT.min(95 - lost_percent(geometry))
}

/// The share of a segment that its unused tail can waste.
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
    /// Records whether more containers can be created.
    pub fn set_grows(&mut self, grows: bool) {
        self.grows = grows;
    }
    /// Segments that the drive has or can have.
    pub fn reachable_segments(&self) -> u32 {
        if self.grows { self.segments.len() as u32 } else { self.made }
    }
    /// Free segments, including those of containers that can still be created.
    pub fn reachable_free_segments(&self) -> u32 {
        self.free + self.reachable_segments().saturating_sub(self.made)
    }
    /// Free segments reserved for everything but data.
    pub fn reserve_segments(&self) -> u32 {
        reserve_segments(self.geometry())
    }
    fn index_segments(&self, supply: Supply) -> u32 {
        supply.index_bytes.div_ceil(u64::from(self.geometry().segment_bytes)) as u32
    }
    /// Segments that the log may still use, excluding those reserved for checkpoints and recovery.
    fn spare(&self, supply: Supply) -> u32 {
        supply.ready + self.free_segments().saturating_sub(WITHHELD_FROM_LOG)
    }
    /// The spare segments that a claim leaves for higher priorities.
    fn withheld_by(&self, claim: Claim, supply: Supply) -> u32 {
        let more = self.reserve_segments() - MIN_RESERVE;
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
    /// Segments that a full merge needs beyond the reserve for checkpoints. It rewrites the index, and two checkpoints free its inputs.
    fn merge_segments(&self, supply: Supply) -> u32 {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let checkpoints = supply.index_bytes.min(segment_bytes) * 2;
        let needed = (supply.index_bytes + checkpoints).div_ceil(segment_bytes);
        (needed as u32).saturating_sub(INDEX)
    }
    /// Bytes of dirty rows that a checkpoint is guaranteed space for: half of its available reserve. The other half covers the overhead of
    /// pages and granules, and the next checkpoint, which frees the replaced data.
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
    /// Bytes in use, including the log's overhead at its highest utilization.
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
    /// Whether a retired segment awaits reuse.
    pub fn has_retired(&self) -> bool {
        self.log_segments().any(|(_, segment)| segment.retired)
    }
    /// Whether a claim may be met now.
    pub fn has_room_for(&self, claim: Claim, supply: Supply) -> bool {
        self.may_roll(claim, supply) && (claim < Claim::Data || !self.is_full(supply))
    }
    /// Log segments before the generation `current` that are not yet retired.
    pub fn left_segments(&self, current: u64) -> impl Iterator<Item = (u32, &Segment)> {
        let left = move |segment: &Segment| (1..current).contains(&segment.generation) && !segment.retired;
        self.log_segments().filter(move |(_, segment)| left(segment))
    }
    /// Dead bytes in [`Space::left_segments`].
    pub fn dead_log_bytes(&self, current: u64) -> u64 {
        let segment_bytes = u64::from(self.geometry().segment_bytes);
        let dead = |segment: &Segment| segment_bytes.saturating_sub(segment.live_bytes);
        self.left_segments(current).map(|(_, segment)| dead(segment)).sum()
    }
}
