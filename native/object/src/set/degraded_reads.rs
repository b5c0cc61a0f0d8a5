//! Counters that distinguish the causes of slow reads. A read of a healthy erasure set changes none of them.

/// Totals of one core since its start. The healer's reads are not counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DegradedReads {
    /// Requests sent to another drive because one exceeded the hedge delay.
    pub hedged: u64,
    /// Read requests to which a drive returned an error or no answer.
    pub failed: u64,
    /// Read repairs: reads that had to resolve a version in doubt first.
    pub repairs: u64,
    /// Blocks that were unreadable or failed their checksum.
    pub damaged_blocks: u64,
    /// Blocks decoded from those of other drives.
    pub reconstructed_blocks: u64,
}
