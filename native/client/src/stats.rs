//! What a client has transferred, and through which nodes.

use crate::call::lock;
use openlake_arena::RailStats;
use std::collections::BTreeMap;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// Why bytes did not take a faster path: the name of a node's decline, or one of [`reason`].
pub(crate) type Reason = &'static str;

/// docs/operating/python.md, "Statistics", describes them.
pub(crate) mod reason {
    pub(crate) const NOT_REQUESTED: &str = "not_requested";
    pub(crate) const SMALL_TRANSFER: &str = "small_transfer";
    pub(crate) const UNSUPPORTED_CALL: &str = "unsupported_call";
    pub(crate) const UNSUPPORTED_SERVER: &str = "unsupported_server";
    pub(crate) const NO_DEVICE: &str = "no_device";
    pub(crate) const NETWORK_NOT_TRUSTED: &str = "network_not_trusted";
    pub(crate) const DECLINED: &str = "declined";
    pub(crate) const NODES_UNREACHABLE: &str = "nodes_unreachable";
    pub(crate) const DIRECT_FAILED: &str = "direct_failed";
    pub(crate) const NODE_RELAYED: &str = "node_relayed";
    pub(crate) const RATE_LIMITED: &str = "rate_limited";
}

/// Bytes by path and reason.
pub type Fallbacks = BTreeMap<(&'static str, &'static str), u64>;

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
    pub(crate) refusals: Counter,
    pub(crate) connections: Counter,
    fallbacks: Mutex<Fallbacks>,
    throttled: Mutex<BTreeMap<String, u64>>,
}

impl Counters {
    pub(crate) fn received_over_http(&self, bytes: u64, is_verified: bool, reason: Reason) {
        self.http_received_bytes.add(bytes);
        if !is_verified {
            self.unverified_bytes.add(bytes);
        }
        self.add_fallback("http", reason, bytes);
    }

    pub(crate) fn sent_over_http(&self, bytes: u64, reason: Reason) {
        self.http_sent_bytes.add(bytes);
        self.add_fallback("http", reason, bytes);
    }

    pub(crate) fn received_directly(&self, bytes: u64, reason: Reason) {
        self.direct_received_bytes.add(bytes);
        self.add_fallback("direct", reason, bytes);
    }

    pub(crate) fn sent_directly(&self, bytes: u64, reason: Reason) {
        self.direct_sent_bytes.add(bytes);
        self.add_fallback("direct", reason, bytes);
    }

    fn add_fallback(&self, path: &'static str, reason: Reason, bytes: u64) {
        if bytes > 0 {
            let mut fallbacks = lock(&self.fallbacks);
            *fallbacks.entry((path, reason)).or_default() += bytes;
        }
    }

    pub(crate) fn add_throttled(&self, limit: &str) {
        *lock(&self.throttled).entry(limit.to_owned()).or_default() += 1;
    }

    pub(crate) fn throttled(&self) -> BTreeMap<String, u64> {
        lock(&self.throttled).clone()
    }

    pub(crate) fn fallbacks(&self) -> Fallbacks {
        lock(&self.fallbacks).clone()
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
    /// The direct bytes by the reason against RDMA, and those over HTTP by the reason against a direct transfer.
    pub fallbacks: Fallbacks,
    pub rails: Vec<RailStats>,
    /// Received bytes for which the server offered no checksum, or which the CPU could not read.
    pub unverified_bytes: u64,
    pub requests: u64,
    pub retries: u64,
    /// Requests that were sent again because a rate limit had refused them. They are not among the retries.
    pub refusals: u64,
    /// Requests that a rate limit has refused or delayed, by the name of the limit.
    pub throttled: BTreeMap<String, u64>,
    /// Connections opened.
    pub connections: u64,
    pub nodes: Vec<NodeStats>,
}
