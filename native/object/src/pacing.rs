//! Limits the speed of background work, by the load of its drive and the latency of clients.

pub(crate) mod latency;
pub(crate) mod pace;
pub(crate) mod throttle;
