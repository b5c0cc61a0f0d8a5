//! The counters of direct transfers, for JavaScript.

use crate::status::counters::{Counter, counter_object};
use napi_derive::napi;
use openlake_http::DirectCounters;

/// Requests of clients for the shards that this node holds.
#[napi(object)]
pub struct DirectStatus {
    /// By outcome.
    pub requests: Vec<Counter>,
    pub sent_bytes: f64,
    pub received_bytes: f64,
    pub handovers: f64,
}

pub fn direct_object(counts: DirectCounters) -> DirectStatus {
    let requests = [
        ("read", counts.reads),
        ("written", counts.writes),
        ("denied", counts.denied),
        ("failed", counts.failed),
    ];
    DirectStatus {
        requests: requests.map(counter_object).into(),
        sent_bytes: counts.sent_bytes as f64,
        received_bytes: counts.received_bytes as f64,
        handovers: counts.handovers as f64,
    }
}
