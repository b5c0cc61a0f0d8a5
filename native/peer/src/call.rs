//! Requests to a node, call errors, and the status of links.

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_drive::Ballot;
use openlake_fabric::RemoteRegion;

/// Why a call got no response.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallError {
    /// There is no link to the node. Holds the reason.
    Unreachable(String),
    /// The deadline passed.
    Timeout,
    /// The link broke after the request was handed to it: it may or may not have arrived.
    Lost,
}

/// A request to a node rather than a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeRequest {
    /// A bucket's record changed: requests under an older revision are to be refused from now on.
    Touched {
        bucket: u64,
        revision: Ballot,
        name: String,
    },
    Ping,
    /// Asks the node to expose a memory region for the bulk of the request with the same id.
    Region {
        bytes: u32,
        /// The destination of that request. `None`: no request follows, as the caller only tests for RDMA.
        slot: Option<crate::SlotId>,
    },
    /// Asks for the latencies of the node's clients, by which healing throttles itself.
    Latency,
    /// Asks for the node's placement epoch. Unless `reload_for` is 0, a node that has that placement epoch also reloads the records of
    /// buckets and access keys (rebalancing.md, "Entering a layout").
    Layout {
        reload_for: u32,
    },
    /// Work for a linked bucket, which the object layer defines. The response comes when it is done.
    Job(Bytes),
    /// A message about slow members, which the object layer defines. It is answered like a job.
    Health(Bytes),
}

/// Carries out a [`NodeRequest::Job`] or a [`NodeRequest::Health`].
pub type JobHandler = Box<dyn Fn(Bytes) -> LocalBoxFuture<'static, Bytes>>;

/// A node's answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NodeAnswer {
    Done,
    /// The revision is recorded, but a write under an older revision is still in flight. The caller retries.
    Passing,
    /// Clock of the node, milliseconds.
    Pong {
        wall_ms: u64,
        loaded: bool,
    },
    /// `None` if the node has no memory region available.
    Region(Option<RemoteRegion>),
    /// A histogram of client requests since the node started. The object layer defines the buckets.
    Latency(Vec<u64>),
    /// `reloaded_for`: the highest placement epoch for which this process has finished a reload.
    Layout {
        placement_epoch: u32,
        reloaded_for: u32,
    },
    /// Empty if the node takes no jobs.
    Job(Bytes),
}

/// A link as status shows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStatus {
    pub node: u32,
    pub connected: bool,
    /// The connection runs over TLS.
    pub encrypted: bool,
    /// The reason for the disconnection, or the last rejection.
    pub reason: String,
    /// Why the connection is not on the storage network, although both nodes have an address there.
    pub storage_failure: String,
    pub round_trip_us: u64,
    /// Frames queued for the peer by this core's link, and in how many sends they left.
    pub frames: u64,
    pub sends: u64,
    pub rdma: RdmaCounts,
}

/// Cumulative RDMA counters of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RdmaCounts {
    /// Bytes in responses to this node.
    pub received_bytes: u64,
    /// Bytes in this node's requests.
    pub sent_bytes: u64,
    /// Put into the memory of clients for this node.
    pub delivered_bytes: u64,
    /// The number of fallbacks to the link.
    pub failures: u64,
}
