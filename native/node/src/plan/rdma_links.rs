//! Memory of a core that other nodes write into by RDMA.

use crate::plan::rdma::Rdma;
use bytes::Bytes;
use openlake_fabric::{
    Access, FabricError, Library, LocalRegion, LocalRegions, OfferedRegion, Offers, RegionPool, Regions, RemoteRegion, Wire,
};
use openlake_io::{AlignedBuffer, Instant, Runtime};
use openlake_peer::RemoteMemory;
use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// So many times in a row others did not get here by a card, before another one is tried.
const PATIENCE: u32 = 3;

/// Less goes over the link.
const LEAST_BYTES: usize = 64 << 10;

/// How long no window is offered if no card works.
const REST: Duration = Duration::from_secs(10);

/// How bulk goes between nodes by RDMA.
#[derive(Clone, Debug, Default)]
pub struct RdmaLinks {
    /// Where others reach this node, one address for each card. Cores take turns with them. None: bulk goes over the links alone.
    pub addresses: Vec<IpAddr>,
    /// Also beside links with TLS, and without a card.
    pub always: bool,
}

impl RdmaLinks {
    /// What the links of a core use.
    pub(crate) fn of_core(
        &self,
        (core, runtime): (usize, &Runtime),
        rdma: &Rdma,
        others: &Rc<dyn Regions>,
        limit_bytes: u64,
    ) -> Option<RemoteMemory> {
        if self.addresses.is_empty() {
            return None;
        }
        let offers = Rc::new(CoreOffers {
            runtime: runtime.clone(),
            rdma: rdma.clone(),
            addresses: self.addresses.clone(),
            needs_nic: !self.always,
            next: Cell::new(core),
            failures: Cell::new(0),
            rests_until: Cell::default(),
            offers: RefCell::default(),
            number: Rc::default(),
        });
        Some(RemoteMemory {
            others: others.clone(),
            own: RegionPool::new(offers, usize::try_from(limit_bytes).unwrap_or(usize::MAX)),
            least_bytes: LEAST_BYTES,
            allow_with_tls: self.always,
        })
    }
}

/// Offers windows by one card at a time.
struct CoreOffers {
    runtime: Runtime,
    rdma: Rdma,
    addresses: Vec<IpAddr>,
    /// Without one, the link itself is faster.
    needs_nic: bool,
    /// Counts the cards that were tried.
    next: Cell<usize>,
    /// In a row, of the one that is used now.
    failures: Cell<u32>,
    rests_until: Cell<Instant>,
    offers: RefCell<Option<Rc<Offers>>>,
    /// Counts them.
    number: Rc<Cell<u64>>,
}

/// A window at one of the cards.
struct NicRegion {
    region: OfferedRegion,
    number: u64,
    newest: Rc<Cell<u64>>,
}

impl LocalRegion for NicRegion {
    fn remote(&self) -> &RemoteRegion {
        self.region.remote()
    }
    fn bytes(&self, length: usize) -> Bytes {
        self.region.bytes(length)
    }
    fn is_free(&mut self) -> bool {
        self.region.is_free()
    }
    fn is_wanted(&self) -> bool {
        self.number == self.newest.get()
    }
}

impl CoreOffers {
    /// By the next card that works.
    fn begin(&self, library: &Arc<Library>) -> Result<Rc<Offers>, FabricError> {
        let mut failure = None;
        for _ in &self.addresses {
            let address = self.addresses[self.next.get() % self.addresses.len()];
            match Offers::new(&self.runtime, library, Wire::Rxm, Some(address), Access::Write) {
                Ok(offers) if self.needs_nic && !offers.device().is_nic() => {
                    failure = Some(FabricError(format!("libfabric has no card at {address}")));
                }
                Ok(offers) => {
                    let offers = Rc::new(offers);
                    self.failures.set(0);
                    self.number.set(self.number.get() + 1);
                    self.offers.replace(Some(offers.clone()));
                    return Ok(offers);
                }
                Err(error) => failure = Some(error),
            }
            self.next.set(self.next.get() + 1);
        }
        self.rests_until.set(self.runtime.now().after(REST));
        Err(failure.unwrap_or_else(|| FabricError("there is no card".to_owned())))
    }
}

impl LocalRegions for CoreOffers {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        if self.runtime.now() < self.rests_until.get() {
            return Err(FabricError("no card worked a moment ago".to_owned()));
        }
        let library = self.rdma.library_so_far().map_err(FabricError)?;
        let known = self.offers.borrow().clone();
        let offers = match known {
            Some(offers) => offers,
            None => self.begin(&library)?,
        };
        let region = offers.offer(AlignedBuffer::with_stale_capacity(length), length)?;
        let (number, newest) = (self.number.get(), self.number.clone());
        Ok(Box::new(NicRegion { region, number, newest }))
    }

    fn heard(&self, region: &dyn LocalRegion, in_time: bool) {
        // What becomes of windows at another card says nothing of this one.
        if !region.is_wanted() {
            return;
        }
        if in_time {
            return self.failures.set(0);
        }
        self.failures.set(self.failures.get() + 1);
        if self.failures.get() >= PATIENCE && self.offers.take().is_some() {
            self.next.set(self.next.get() + 1);
            self.number.set(self.number.get() + 1);
        }
    }

    fn now(&self) -> Instant {
        self.runtime.now()
    }
}
