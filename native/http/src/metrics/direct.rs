//! Counters of the requests for shards. The GET or UploadPart that issued their grant is counted as an S3 operation.

/// Cumulative counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DirectCounters {
    pub reads: u64,
    pub writes: u64,
    /// Requests that their grant does not allow.
    pub denied: u64,
    pub failed: u64,
    pub sent_bytes: u64,
    pub received_bytes: u64,
    /// Connections that moved to a core with fewer direct transfers.
    pub handovers: u64,
}

impl DirectCounters {
    /// Adds the counts of another core.
    pub fn merge(&mut self, other: DirectCounters) {
        self.reads += other.reads;
        self.writes += other.writes;
        self.denied += other.denied;
        self.failed += other.failed;
        self.sent_bytes += other.sent_bytes;
        self.received_bytes += other.received_bytes;
        self.handovers += other.handovers;
    }
}
