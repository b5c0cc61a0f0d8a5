//! Counters of one core's port, by kind of request.

use crate::metrics::aborts::AbortCounters;
use crate::metrics::direct::DirectCounters;
use crate::metrics::kind::RequestKind;
use crate::metrics::latency::{Latencies, Latency};
use crate::metrics::paths::PathCounters;
use crate::metrics::rdma::{RdmaCounters, RdmaMetrics};
use crate::metrics::slow::Times;
use std::cell::{Cell, RefCell};

/// Counters of one core.
#[derive(Clone, Debug, Default)]
pub struct ServerCounters {
    pub connections: u64,
    pub connections_total: u64,
    /// By kind of request: requests, errors (status 500 and above), bytes received, bytes sent, microseconds in total.
    pub operations: Vec<(String, [u64; 5])>,
    /// By operation. Batch and control plane operations appear after their first request.
    pub latencies: Vec<(String, Latency)>,
    pub rdma: RdmaCounters,
    pub direct: DirectCounters,
    pub paths: PathCounters,
    pub aborts: AbortCounters,
}

/// One finished request.
pub(crate) struct Sample {
    pub kind: RequestKind,
    /// The operation's name, if the control plane answered; otherwise empty.
    pub operation: String,
    pub status: u16,
    pub request_bytes: u64,
    pub response_bytes: u64,
    pub times: Times,
    pub is_slow: bool,
}

impl Sample {
    pub(crate) fn name(&self) -> &str {
        if self.operation.is_empty() {
            self.kind.name()
        } else {
            &self.operation
        }
    }
}

/// The counters of one core.
#[derive(Default)]
pub(crate) struct Counters {
    pub connections: Cell<u64>,
    pub connections_total: Cell<u64>,
    /// The columns of [`ServerCounters::operations`], in the order of [`RequestKind::ALL`].
    rows: RefCell<[[u64; 5]; RequestKind::ALL.len()]>,
    latencies: Latencies,
    pub rdma: RdmaMetrics,
    pub direct: RefCell<DirectCounters>,
    pub paths: RefCell<PathCounters>,
    pub aborts: RefCell<AbortCounters>,
}

impl Counters {
    /// Counts a request.
    pub(crate) fn count(&self, sample: &Sample) {
        let mut rows = self.rows.borrow_mut();
        if let Some([requests, errors, received, sent, microseconds]) = rows.get_mut(sample.kind as usize) {
            *requests += 1;
            // A probe that is answered 503 is no error.
            *errors += u64::from(sample.status >= 500 && sample.kind != RequestKind::Live);
            *received += sample.request_bytes;
            *sent += sample.response_bytes;
            *microseconds += sample.times.total.as_micros() as u64;
        }
        if sample.kind.is_operation() {
            self.latencies.add(sample.kind, sample.name(), sample.times.total, sample.is_slow);
        }
    }
    /// Counts a server error that the status of its request does not show.
    pub(crate) fn count_error(&self, kind: RequestKind) {
        if let Some([_, errors, ..]) = self.rows.borrow_mut().get_mut(kind as usize) {
            *errors += 1;
        }
    }
    /// All counters.
    pub(crate) fn snapshot(&self) -> ServerCounters {
        let rows = self.rows.borrow();
        let operations = RequestKind::ALL
            .iter()
            .zip(rows.iter())
            .map(|(kind, row)| (kind.name().to_owned(), *row))
            .collect();
        ServerCounters {
            connections: self.connections.get(),
            connections_total: self.connections_total.get(),
            operations,
            latencies: self.latencies.snapshot(),
            rdma: self.rdma.snapshot(),
            direct: *self.direct.borrow(),
            paths: *self.paths.borrow(),
            aborts: *self.aborts.borrow(),
        }
    }
}
