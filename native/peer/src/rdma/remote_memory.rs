//! Bulk by RDMA: who receives it lends a window, who sends it writes there, and the frame comes over the connection as ever.
//!
//! Whatever goes wrong with a window, its bulk comes over the connection, a moment later.

use bytes::Bytes;
use futures_util::future::try_join_all;
use openlake_fabric::{RegionPool, Regions, RemoteRegion};
use openlake_io::{Instant, Runtime};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

/// How long a node may take to lend a window for a request. It may have to wait for a turn at its port.
pub const EXPOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Time to find the way to a window. Until libfabric is loaded, there is none.
const OPENING: Duration = Duration::from_millis(50);

/// Time for the bulk of a frame to arrive: much longer than it takes, and short enough for whoever waits.
const TRANSFER: Duration = Duration::from_millis(500);

/// How long no window is used after a failure, at first and at most. It doubles with each one.
const REST: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// A core's way to the memory of other nodes, and theirs to its own.
#[derive(Clone)]
pub struct RemoteMemory {
    pub others: Rc<dyn Regions>,
    pub own: Rc<RegionPool>,
    /// Less bulk than this goes with its frame, as a window costs another message.
    pub least_bytes: usize,
    /// Also beside links with TLS, although nothing encrypts what goes through windows.
    pub allow_with_tls: bool,
}

/// What became of bulk that was to go into a window.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Delivery {
    Done,
    /// Nothing was written, or will be.
    Unused,
    /// The window may still be written to.
    Lost,
}

impl RemoteMemory {
    /// Whether windows may be used beside such a link.
    pub fn is_allowed(&self, is_encrypted: bool) -> bool {
        self.allow_with_tls || !is_encrypted
    }

    /// Writes the parts of a bulk one behind the other into a window.
    pub async fn deliver(&self, runtime: &Runtime, region: &RemoteRegion, bulk: &[Bytes]) -> Delivery {
        if bulk.iter().map(|part| part.len() as u64).sum::<u64>() > region.length {
            return Delivery::Unused;
        }
        let Ok(Ok(open)) = runtime.timeout(OPENING, self.others.open(region)).await else {
            return Delivery::Unused;
        };
        let mut end = 0;
        let writes = bulk.iter().map(|part| {
            let start = end;
            end += part.len() as u64;
            open.write(start, part.clone())
        });
        let writes: Vec<_> = writes.collect();
        match runtime.timeout(TRANSFER, try_join_all(writes)).await {
            Ok(Ok(_)) => Delivery::Done,
            _ => Delivery::Lost,
        }
    }
}

/// Whether windows are worth trying with a peer.
#[derive(Debug, Default)]
pub struct CircuitBreaker {
    failures: Cell<u32>,
    rests_until: Cell<Instant>,
    /// Bytes that went by windows so far, and how often some could not.
    bytes: Cell<u64>,
    all_failures: Cell<u64>,
}

impl CircuitBreaker {
    pub fn allows(&self, now: Instant) -> bool {
        now >= self.rests_until.get()
    }

    /// Bytes that went by windows so far, and how often some could not.
    pub fn counts(&self) -> (u64, u64) {
        (self.bytes.get(), self.all_failures.get())
    }

    pub fn succeeded(&self, bytes: usize) {
        self.failures.set(0);
        self.bytes.set(self.bytes.get() + bytes as u64);
    }

    /// No window until then.
    pub fn rest(&self, until: Instant) {
        self.rests_until.set(self.rests_until.get().max(until));
    }

    pub fn failed(&self, now: Instant) {
        self.all_failures.set(self.all_failures.get() + 1);
        // What began before the first of several failures says nothing new.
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
