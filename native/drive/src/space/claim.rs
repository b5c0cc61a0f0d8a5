//! The priorities of requests for space, and the space other than free segments.

/// What wants space.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Claim {
    /// Marks, promises, the last words of a drive that closes: what checkpoints and closing wait for.
    Mark,
    /// A copy made by the cleaner.
    Move,
    /// A tombstone, or its collection: makes room in the end.
    Removal,
    /// A record about bytes that have their space already, one of the cluster's own that hardly grows, or a rewritten version that
    /// does not grow.
    Record,
    /// One of the cluster's own records or a rewritten version that grows, a new delete marker, or an addition within its allowance.
    Growth,
    /// A manifest of parts that have their space already.
    Settling,
    /// New bytes.
    Data,
}

/// Space other than the free segments.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Supply {
    /// Segments held ready for the log.
    pub ready: u32,
    /// The segment that the log is written to.
    pub head_segment: u32,
    /// Bytes of the index's runs, and of rows that the next ones will hold.
    pub index_bytes: u64,
}
