//! Drains a port without failing a request.
//!
//! If a server closes an idle connection, a request in flight at that moment is lost (RFC 9112 section 9.5). So connections end with a
//! reply: once the node is not ready, every reply has `Connection: close`. An idle connection stays open while others are in use, and is
//! closed after one second without requests. Listeners close last, because load balancers may be slow to remove this node.

use crate::transport::timer::Timers;
use openlake_io::Instant;
use std::cell::Cell;
use std::time::Duration;

/// A connection or port without a request for this long is not in use.
const QUIET: Duration = Duration::from_secs(1);

/// The drain state of a core's port.
#[derive(Default)]
pub(crate) struct Drain {
    /// Every reply ends its connection.
    pub leaving: Cell<bool>,
    /// No more connections are accepted.
    pub closing: Cell<bool>,
    /// Listeners that are still open.
    pub listeners: Cell<u32>,
    /// Their waits for connections.
    pub accepting: Timers,
    /// When the last reply was sent; probes don't count.
    pub last_reply: Cell<Instant>,
}

impl Drain {
    /// Closes what is not in use, and returns true when nothing is left. `began` is the start of the drain, `grace_period` the time that
    /// clients may need to notice it, and `connections` the number of open connections with their timers.
    pub(crate) fn advance(&self, now: Instant, began: Instant, grace_period: Duration, connections: (u64, &Timers)) -> bool {
        let (open, timers) = connections;
        self.leaving.set(true);
        let quiet = grace_period.min(QUIET);
        timers.end_idle(now.before(quiet));
        let is_unused = open == 0 && now.since(self.last_reply.get()) >= quiet;
        if is_unused || now.since(began) >= grace_period {
            self.closing.set(true);
            self.accepting.end_idle(now);
        }
        open == 0 && self.listeners.get() == 0
    }
}
