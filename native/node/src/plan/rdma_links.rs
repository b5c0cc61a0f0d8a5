//! Memory of a core that other nodes write into by RDMA.

use crate::plan::rdma::Rdma;
use bytes::Bytes;
use openlake_fabric::{Access, Affinity, Binding, FabricError, LocalRegion, LocalRegions, OfferedRegion, Offers, Regions, RemoteRegion};
use openlake_io::{AlignedBuffer, Instant, Runtime, topology};
use openlake_peer::RemoteMemory;
use std::cell::{Cell, RefCell};
use std::net::IpAddr;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Consecutive failures of peers to reach a NIC before the next one is tried.
const MAX_FAILURES: u32 = 3;
/// Failures within this time count once: one stall of one peer fails all its transfers, and all peers would have to reconnect.
const FAILURE_INTERVAL: Duration = Duration::from_secs(1);

/// How long no memory region is offered if no NIC works.
const REST: Duration = Duration::from_secs(10);

/// The configuration of RDMA between nodes.
#[derive(Clone, Debug, Default)]
pub struct RdmaLinks {
    /// This node's RDMA addresses, one per NIC. A core prefers the fastest, and of those the ones on its NUMA node.
    /// Empty: nodes use only TCP.
    pub addresses: Vec<IpAddr>,
    /// Use RDMA even without an RDMA NIC, and unencrypted with a peer that cannot encrypt it.
    pub always: bool,
}

impl RdmaLinks {
    /// What the links of a core use.
    pub(crate) fn of_core(
        &self,
        (core, runtime): (usize, &Runtime),
        rdma: &Rdma,
        others: &Rc<dyn Regions>,
        budget_bytes: u64,
    ) -> Option<RemoteMemory> {
        if self.addresses.is_empty() {
            return None;
        }
        let offers = Rc::new_cyclic(|this| CoreOffers {
            this: this.clone(),
            core,
            runtime: runtime.clone(),
            rdma: rdma.clone(),
            addresses: self.addresses.clone(),
            needs_nic: !self.always,
            next: Cell::new(0),
            is_opening: Cell::new(false),
            failures: Cell::new(0),
            counts_failures_from: Cell::default(),
            rests_until: Cell::default(),
            offers: RefCell::default(),
            number: Rc::default(),
        });
        offers.start_opening();
        let mut memory = RemoteMemory::new(runtime, others.clone(), offers, budget_bytes);
        memory.allows_plaintext = self.always;
        Some(memory)
    }
}

/// Offers memory regions through one NIC at a time.
struct CoreOffers {
    this: Weak<CoreOffers>,
    core: usize,
    runtime: Runtime,
    rdma: Rdma,
    addresses: Vec<IpAddr>,
    /// Without one, the link itself is faster.
    needs_nic: bool,
    /// Counts the NICs that were tried.
    next: Cell<usize>,
    is_opening: Cell<bool>,
    /// In a row, of the one that is used now.
    failures: Cell<u32>,
    counts_failures_from: Cell<Instant>,
    rests_until: Cell<Instant>,
    offers: RefCell<Option<Rc<Offers>>>,
    /// Counts them.
    number: Rc<Cell<u64>>,
}

/// A memory region on one of the NICs.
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
    /// Opens an endpoint on the next NIC that works.
    async fn open_next(&self) -> Option<Offers> {
        let library = self.rdma.library(&self.runtime).await.ok()?;
        let nics = library.nics();
        let affinity = Affinity {
            numa_node: topology::current_numa_node(),
            turn: self.core,
        };
        let nic = |address: &IpAddr| nics.iter().find(|nic| nic.ip() == *address);
        let addresses = affinity.rank(self.addresses.iter().copied(), nic);
        for _ in &addresses {
            let binding = Binding::Address(addresses[self.next.get() % addresses.len()]);
            match Offers::open(&self.runtime, &library, binding, Access::ReadAndWrite).await {
                Ok(offers) if offers.device().is_nic() || !self.needs_nic => return Some(offers),
                _ => self.next.set(self.next.get() + 1),
            }
        }
        None
    }

    /// Opens the endpoint in the background. Messages use TCP meanwhile.
    fn start_opening(&self) {
        let Some(this) = self.this.upgrade() else { return };
        if self.runtime.now() < self.rests_until.get() || self.is_opening.replace(true) {
            return;
        }
        self.runtime.spawn(async move {
            match this.open_next().await {
                Some(offers) => {
                    this.failures.set(0);
                    this.number.set(this.number.get() + 1);
                    this.offers.replace(Some(Rc::new(offers)));
                }
                None => this.rests_until.set(this.runtime.now().after(REST)),
            }
            this.is_opening.set(false);
        });
    }
}

impl LocalRegions for CoreOffers {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        let Some(offers) = self.offers.borrow().clone() else {
            self.start_opening();
            return Err(FabricError("no RDMA endpoint is open yet".to_owned()));
        };
        // Not from the core's arena, which idle regions would fill.
        let region = offers.offer(AlignedBuffer::with_capacity(length), length)?;
        let (number, newest) = (self.number.get(), self.number.clone());
        Ok(Box::new(NicRegion { region, number, newest }))
    }

    fn heard(&self, region: &dyn LocalRegion, in_time: bool) {
        // The outcome of a region on another NIC is irrelevant to this one.
        if !region.is_wanted() {
            return;
        }
        if in_time {
            return self.failures.set(0);
        }
        if self.now() < self.counts_failures_from.get() {
            return;
        }
        self.counts_failures_from.set(self.now().after(FAILURE_INTERVAL));
        self.failures.set(self.failures.get() + 1);
        if self.failures.get() >= MAX_FAILURES && self.offers.take().is_some() {
            self.next.set(self.next.get() + 1);
            self.number.set(self.number.get() + 1);
        }
    }

    fn now(&self) -> Instant {
        self.runtime.now()
    }
}
