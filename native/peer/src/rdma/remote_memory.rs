//! Transfers bulk by RDMA: the receiver exposes a memory region, the sender writes into it, and the frame follows on the connection.
//!
//! If the RDMA transfer fails, the bulk falls back to the connection.

use crate::codec::frame::BulkPlace;
use crate::data_path::DataPath;
use crate::rdma::budget::Budget;
use bytes::Bytes;
use futures_util::future::try_join_all;
use openlake_fabric::{PeerEndpoints, RegionPool, Regions, RemoteRegion};
use openlake_io::{AlignedBuffer, Instant, Runtime};
use openlake_tls::{RegionCipher, SEAL_BYTES};
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

/// Smaller bulk is sent with its frame, because a region costs an extra message.
pub const MIN_REGION_BYTES: usize = 64 << 10;

/// Shorter parts of a bulk are copied together, which costs less than a write for each.
const MIN_WRITE_BYTES: usize = 32 << 10;

/// How long a node may take to expose a region for a request. It may have to wait for a grant.
pub const EXPOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The timeout for connecting and writing the bulk of a frame: far above the normal latency, and well below request timeouts.
const TRANSFER: Duration = Duration::from_millis(500);

/// The initial and maximum backoff after a failure. It doubles with each failure.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(30));

/// One core's local and remote memory regions for transfers between nodes.
#[derive(Clone)]
pub struct RemoteMemory {
    pub others: Rc<dyn Regions>,
    pub(crate) own: Rc<RegionPool>,
    /// The size of that pool.
    pub(crate) pool_bytes: u64,
    /// The part of the pool for the bulk of peers' requests. The rest is for responses, whose requesters have budgets of their own.
    pub(crate) requests: Rc<Budget>,
    /// [`MIN_REGION_BYTES`], except in tests.
    pub least_bytes: usize,
}

/// The outcome of writing a bulk, which its frame declares.
pub struct Written {
    pub place: BulkPlace,
    pub seal: Option<[u8; SEAL_BYTES]>,
}

impl RemoteMemory {
    /// `budget_bytes` is the core's memory for bulk from peers. The regions get most of it, and the credit of connections the rest.
    pub fn new(runtime: &Runtime, others: Rc<dyn Regions>, own: Rc<dyn PeerEndpoints>, budget_bytes: u64) -> RemoteMemory {
        let pool_bytes = budget_bytes - budget_bytes / 8;
        RemoteMemory {
            others,
            own: RegionPool::new(own, usize::try_from(pool_bytes).unwrap_or(usize::MAX)),
            pool_bytes,
            requests: Budget::new(runtime, pool_bytes / 4),
            least_bytes: MIN_REGION_BYTES,
        }
    }

    /// Writes the parts of a bulk consecutively into a region, encrypted if there is a cipher.
    pub(crate) async fn write(&self, runtime: &Runtime, region: &RemoteRegion, bulk: &[Bytes], cipher: Option<&RegionCipher>) -> Written {
        let unwritten = |place| Written { place, seal: None };
        let (bytes, end) = (bulk.iter().map(Bytes::len).sum::<usize>(), runtime.now().after(TRANSFER));
        if bytes as u64 > region.length {
            return unwritten(BulkPlace::Here);
        }
        let Ok(Ok(open)) = runtime.timeout(TRANSFER, self.others.open(region)).await else {
            return unwritten(BulkPlace::Here);
        };
        let (mut writes, mut seal) = (Vec::new(), None);
        if cipher.is_some() || bytes < bulk.len() * MIN_WRITE_BYTES {
            let mut joined = AlignedBuffer::with_stale_capacity(bytes);
            for part in bulk {
                joined.append(part);
            }
            seal = cipher.map(|cipher| cipher.seal(joined.as_mut_slice()));
            writes.push(open.write(0, joined.freeze()));
        } else {
            let mut start = 0;
            for part in bulk {
                writes.push(open.write(start, part.clone()));
                start += part.len() as u64;
            }
        }
        let place = BulkPlace::Region;
        match runtime.timeout(end.since(runtime.now()), try_join_all(writes)).await {
            Ok(Ok(_)) => Written { place, seal },
            _ => unwritten(BulkPlace::HereAfterAll),
        }
    }
}

/// Suspends RDMA to a peer after failures.
#[derive(Debug, Default)]
pub struct CircuitBreaker {
    failures: Cell<u32>,
    /// The endpoint of the last region.
    endpoint: RefCell<Vec<u8>>,
    /// Its end and its reason.
    suspension: Cell<Option<(Instant, DataPath)>>,
    /// The total bytes transferred, and the total failures.
    bytes: Cell<u64>,
    all_failures: Cell<u64>,
}

impl CircuitBreaker {
    /// The error is the reason of the suspension.
    pub fn check(&self, now: Instant) -> Result<(), DataPath> {
        match self.suspension.get() {
            Some((until, reason)) if now < until => Err(reason),
            _ => Ok(()),
        }
    }

    /// The total bytes transferred, and the total failures.
    pub fn counts(&self) -> (u64, u64) {
        (self.bytes.get(), self.all_failures.get())
    }

    /// The backoff is reset at another endpoint, so that trying all NICs of a core takes seconds for each.
    pub fn note_region(&self, region: &RemoteRegion) {
        let mut endpoint = self.endpoint.borrow_mut();
        if *endpoint != region.endpoint {
            endpoint.clone_from(&region.endpoint);
            self.failures.set(0);
        }
    }

    pub fn succeeded(&self) {
        self.failures.set(0);
    }

    pub fn count(&self, bytes: usize) {
        self.bytes.set(self.bytes.get() + bytes as u64);
    }

    /// Suspends RDMA at least until this time.
    pub fn suspend(&self, until: Instant, reason: DataPath) {
        if self.check(until).is_ok() {
            self.suspension.set(Some((until, reason)));
        }
    }

    /// Returns `reason`.
    pub fn failed(&self, now: Instant, reason: DataPath) -> DataPath {
        self.all_failures.set(self.all_failures.get() + 1);
        self.back_off(now, reason);
        reason
    }

    /// Suspends RDMA for longer each time.
    pub fn back_off(&self, now: Instant, reason: DataPath) {
        // A transfer that began before the first failure does not extend the backoff.
        if self.check(now).is_ok() {
            let backoff = BACKOFF.0.saturating_mul(1 << self.failures.get().min(10)).min(BACKOFF.1);
            self.failures.set(self.failures.get() + 1);
            self.suspend(now.after(backoff), reason);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_peer_gets_another_try_later_each_time() {
        let (breaker, second) = (CircuitBreaker::default(), 1_000_000_000);
        let (allows, fail) = (
            |now| breaker.check(now).is_ok(),
            |now| breaker.failed(now, DataPath::TransferFailed),
        );
        assert!(allows(Instant(0)));
        fail(Instant(0));
        fail(Instant(0));
        assert!(!allows(Instant(second - 1)) && allows(Instant(second)), "once");
        fail(Instant(second));
        breaker.suspend(Instant(second), DataPath::PeerDeclined);
        assert_eq!(breaker.check(Instant(3 * second - 1)), Err(DataPath::TransferFailed));
        let mut now = Instant(3 * second);
        for _ in 0..20 {
            assert!(allows(now));
            fail(now);
            now = now.after(BACKOFF.1);
        }
        breaker.count(1);
        breaker.succeeded();
        fail(now);
        assert!(allows(now.after(BACKOFF.0)));
        assert_eq!(breaker.counts(), (1, 24));
    }
}
