//! What a client has transferred, and through which nodes.

use openlake_arena::RailStats;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Default)]
pub(crate) struct Counter(AtomicU64);

impl Counter {
    pub(crate) fn add(&self, amount: u64) {
        self.0.fetch_add(amount, Ordering::Relaxed);
    }

    pub(crate) fn get(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) http_received_bytes: Counter,
    pub(crate) http_sent_bytes: Counter,
    pub(crate) direct_received_bytes: Counter,
    pub(crate) direct_sent_bytes: Counter,
    pub(crate) rdma_received_bytes: Counter,
    pub(crate) rdma_sent_bytes: Counter,
    pub(crate) gpu_direct_bytes: Counter,
    pub(crate) unverified_bytes: Counter,
    pub(crate) requests: Counter,
    pub(crate) retries: Counter,
    pub(crate) connections: Counter,
}

impl Counters {
    pub(crate) fn received_over_http(&self, bytes: u64, is_verified: bool) {
        self.http_received_bytes.add(bytes);
        if !is_verified {
            self.unverified_bytes.add(bytes);
        }
    }
}

pub struct NodeStats {
    pub name: String,
    pub address: String,
    pub is_up: bool,
    pub requests: u64,
    pub last_error: Option<String>,
}

/// Byte counts are object data of successful requests.
pub struct Stats {
    /// `None` before the first request.
    pub is_openlake: Option<bool>,
    pub http_received_bytes: u64,
    pub http_sent_bytes: u64,
    pub direct_received_bytes: u64,
    pub direct_sent_bytes: u64,
    /// Why the last transfer that should have been direct was not.
    pub direct_unavailable: Option<String>,
    pub rdma_received_bytes: u64,
    pub rdma_sent_bytes: u64,
    /// Received bytes that a NIC wrote to a GPU.
    pub gpu_direct_bytes: u64,
    /// Why the last transfer that should have used RDMA did not.
    pub rdma_unavailable: Option<String>,
    pub rails: Vec<RailStats>,
    /// Received bytes for which the server offered no checksum, or which the CPU could not read.
    pub unverified_bytes: u64,
    pub requests: u64,
    pub retries: u64,
    /// Connections opened.
    pub connections: u64,
    pub nodes: Vec<NodeStats>,
}
