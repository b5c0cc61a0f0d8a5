//! The priorities of requests for space, and the space other than free segments.

/// The purpose of an allocation, from the highest priority to the lowest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// Marks, promises and shutdown records. Checkpoints and shutdown wait for these.
    Mark,
    /// A copy made by the cleaner.
    Move,
    /// A tombstone or its collection, which eventually frees space.
    Removal,
    /// A record for data that is already allocated, an internal record that barely grows, or a rewritten version that does not grow.
    Record,
    /// An internal record or a rewritten version that grows, a new delete marker, or an addition within its allowance.
    Growth,
    /// A manifest of parts that are already allocated.
    Settling,
    /// New object data.
    Data,
}

/// Space other than the free segments.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Supply {
    /// Segments preallocated for the log.
    pub ready: u32,
    /// The segment that the log is written to.
    pub head_segment: u32,
    /// Bytes of the index's runs and dirty rows.
    pub index_bytes: u64,
}
