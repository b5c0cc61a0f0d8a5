//! The class and usage of a segment.

/// What a segment is used for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SegmentClass {
    Free,
    Log,
    Bulk,
}

/// Upper bounds on the length of a segment's free runs, in granules. A failed search lowers them, so that the next one skips the segment.
#[derive(Clone, Copy, Debug)]
pub(super) struct LongestRuns {
    pub anywhere: u32,
    /// The bound for runs that are aligned for large shards.
    pub aligned: u32,
}

impl LongestRuns {
    /// No bound, as after a release.
    pub const UNKNOWN: LongestRuns = LongestRuns {
        anywhere: u32::MAX,
        aligned: u32::MAX,
    };
}

/// One row of the segment table.
#[derive(Clone, Debug)]
pub(crate) struct Segment {
    pub class: SegmentClass,
    /// Orders log segments by when they were opened.
    pub generation: u64,
    pub live_bytes: u64,
    pub live_records: u64,
    pub last_sequence: u64,
    /// Its live records were moved. Only checkpoints that recovery can fall back to still need it.
    pub retired: bool,
    /// One bit per granule, set when used; empty unless the class is bulk.
    pub(super) bitmap: Vec<u64>,
    pub(super) free_granules: u32,
    pub(super) longest: LongestRuns,
}

impl Segment {
    pub(super) fn free() -> Segment {
        Segment {
            class: SegmentClass::Free,
            generation: 0,
            live_bytes: 0,
            live_records: 0,
            last_sequence: 0,
            retired: false,
            bitmap: Vec::new(),
            free_granules: 0,
            longest: LongestRuns::UNKNOWN,
        }
    }
    pub(super) fn is_used(&self, granule: u32) -> bool {
        self.bitmap
            .get((granule / 64) as usize)
            .is_none_or(|word| word & (1 << (granule % 64)) != 0)
    }
}
