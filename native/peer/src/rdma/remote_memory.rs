//! Transfers bulk by RDMA: the receiver exposes a memory region, the sender writes into it, and the frame follows on the connection.
//!
//! If the RDMA transfer fails, the bulk falls back to the connection.

use crate::codec::frame::BulkPlace;
use bytes::Bytes;
use futures_util::future::try_join_all;
use openlake_fabric::{RegionPool, Regions, RemoteRegion};
use openlake_io::{Instant, Runtime};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// How long a node may take to expose a region for a request. It may have to wait for a grant.
pub const EXPOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for opening a remote region. Opening does not complete until libfabric is loaded.
const OPENING: Duration = Duration::from_millis(50);

/// The timeout for writing the bulk of a frame: far above the normal latency, and well below request timeouts.
const TRANSFER: Duration = Duration::from_millis(500);

/// The initial and maximum backoff after a failure. It doubles with each failure.
const REST: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// One core's local and remote memory regions for transfers between nodes.
#[derive(Clone)]
pub struct RemoteMemory {
    pub others: Rc<dyn Regions>,
    pub own: Rc<RegionPool>,
    /// Smaller bulk is sent with its frame, because a region costs an extra message.
    pub least_bytes: usize,
    /// Allows RDMA for links with TLS, although RDMA transfers are not encrypted.
    pub allow_with_tls: bool,
}

impl RemoteMemory {
    /// Whether RDMA may be used for a link.
    pub fn is_allowed(&self, is_encrypted: bool) -> bool {
        self.allow_with_tls || !is_encrypted
    }

    /// Writes the parts of a bulk consecutively into a region, and returns the location that the frame must declare.
    pub async fn deliver(&self, runtime: &Runtime, region: &RemoteRegion, bulk: &[Bytes]) -> BulkPlace {
        if bulk.iter().map(|part| part.len() as u64).sum::<u64>() > region.length {
            return BulkPlace::Here;
        }
        let Ok(Ok(open)) = runtime.timeout(OPENING, self.others.open(region)).await else {
            return BulkPlace::Here;
        };
        let mut end = 0;
        let writes = bulk.iter().map(|part| {
            let start = end;
            end += part.len() as u64;
            open.write(start, part.clone())
        });
        let writes: Vec<_> = writes.collect();
        match runtime.timeout(TRANSFER, try_join_all(writes)).await {
            Ok(Ok(_)) => BulkPlace::Region,
            _ => BulkPlace::HereAfterAll,
        }
    }
}

/// Suspends RDMA to a peer after failures.
#[derive(Debug, Default)]
pub struct CircuitBreaker {
    failures: Cell<u32>,
    rests_until: Cell<Instant>,
    /// The total bytes transferred, and the total failures.
    bytes: Cell<u64>,
    all_failures: Cell<u64>,
}

impl CircuitBreaker {
    pub fn allows(&self, now: Instant) -> bool {
        now >= self.rests_until.get()
    }

    /// The total bytes transferred, and the total failures.
    pub fn counts(&self) -> (u64, u64) {
        (self.bytes.get(), self.all_failures.get())
    }

    pub fn succeeded(&self, bytes: usize) {
        self.failures.set(0);
        self.bytes.set(self.bytes.get() + bytes as u64);
    }

    /// Suspends RDMA until this time.
    pub fn rest(&self, until: Instant) {
        self.rests_until.set(self.rests_until.get().max(until));
    }

    pub fn failed(&self, now: Instant) {
        self.all_failures.set(self.all_failures.get() + 1);
        // A transfer that began before the first failure does not extend the backoff.
        if !self.allows(now) {
            return;
        }
        let rest = REST.0.saturating_mul(1 << self.failures.get().min(10)).min(REST.1);
        self.failures.set(self.failures.get() + 1);
        self.rest(now.after(rest));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_gets_another_try_later_each_time() {
        let (breaker, second) = (CircuitBreaker::default(), 1_000_000_000);
        assert!(breaker.allows(Instant(0)));
        breaker.failed(Instant(0));
        breaker.failed(Instant(0));
        assert!(!breaker.allows(Instant(second - 1)) && breaker.allows(Instant(second)), "once");
        breaker.failed(Instant(second));
        breaker.rest(Instant(second));
        assert!(!breaker.allows(Instant(3 * second - 1)) && breaker.allows(Instant(3 * second)));
        let mut now = Instant(3 * second);
        for _ in 0..20 {
            breaker.failed(now);
            now = now.after(REST.1);
            assert!(breaker.allows(now));
        }
        breaker.succeeded(1);
        breaker.failed(now);
        assert!(breaker.allows(now.after(REST.0)));
        assert_eq!(breaker.counts(), (1, 24));
    }
}
