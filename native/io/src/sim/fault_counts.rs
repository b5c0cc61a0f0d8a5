//! Counts the faults of a node's devices.

/// The number of faults of each kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeviceFaults {
    /// Operations that failed.
    pub errors: u64,
    /// Failed flushes that lost the content of the cache.
    pub lost_caches: u64,
    pub lost_writes: u64,
    pub misdirected_writes: u64,
    /// Sectors that were read as they were before their last write.
    pub stale_sectors: u64,
    pub rotten_bits: u64,
    /// Flushes and durable writes without effect.
    pub ignored_flushes: u64,
}
