//! What is counted of finished requests, and the log line of slow ones.

pub(crate) mod counters;
pub(crate) mod kind;
pub(crate) mod latency;
pub(crate) mod rdma;
pub(crate) mod slow;
