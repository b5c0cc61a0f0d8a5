//! Request metrics, and the logs of slow requests and aborted responses.

pub(crate) mod aborts;
pub(crate) mod counters;
pub(crate) mod direct;
pub(crate) mod kind;
pub(crate) mod latency;
pub(crate) mod paths;
pub(crate) mod rdma;
pub(crate) mod slow;
