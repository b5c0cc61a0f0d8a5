//! Memory of a core that other nodes write into by RDMA.

use crate::plan::rdma::Rdma;
use futures_util::FutureExt;
use openlake_fabric::{
    Access, Affinity, Binding, FabricError, Failover, Library, LocalRegion, LocalRegions, Offers, Regions, receiving_endpoints,
};
use openlake_io::{AlignedBuffer, Runtime, topology};
use openlake_peer::RemoteMemory;
use std::cell::OnceCell;
use std::net::IpAddr;
use std::rc::Rc;

/// The configuration of RDMA between nodes.
#[derive(Clone, Debug, Default)]
pub struct RdmaLinks {
    /// This node's RDMA addresses, one per NIC. A core prefers the fastest, and of those the ones on its NUMA node.
    /// Empty: nodes use only TCP.
    pub addresses: Vec<IpAddr>,
    /// Use RDMA even without an RDMA NIC.
    pub always: bool,
}

impl RdmaLinks {
    /// What the links of a core use.
    pub(crate) fn of_core(
        &self,
        (core, runtime): (usize, &Runtime),
        cores: usize,
        rdma: &Rdma,
        others: &Rc<dyn Regions>,
        budget_bytes: u64,
    ) -> Option<RemoteMemory> {
        if self.addresses.is_empty() {
            return None;
        }
        let nics = Rc::new(CoreNics {
            core,
            runtime: runtime.clone(),
            rdma: rdma.clone(),
            links: self.clone(),
            order: OnceCell::new(),
        });
        let count = self.addresses.len();
        let max_endpoints = receiving_endpoints(rdma.endpoint_bytes(), count, cores);
        let own = Failover::start(runtime, count, max_endpoints, move |position| {
            nics.clone().open(position).boxed_local()
        });
        Some(RemoteMemory::new(runtime, others.clone(), own, budget_bytes))
    }
}

/// The NICs on which a core can receive.
struct CoreNics {
    core: usize,
    runtime: Runtime,
    rdma: Rdma,
    links: RdmaLinks,
    /// Decided once, because failures are remembered by position, and the thread may move to another NUMA node.
    order: OnceCell<Vec<IpAddr>>,
}

impl CoreNics {
    /// The addresses in the order in which the core prefers them.
    fn rank(&self, library: &Library) -> Vec<IpAddr> {
        let nics = library.nics();
        let affinity = Affinity {
            numa_node: topology::current_numa_node(),
            turn: self.core,
        };
        let nic = |address: &IpAddr| nics.iter().find(|nic| nic.ip() == *address);
        affinity.rank(self.links.addresses.iter().copied(), nic)
    }

    async fn open(self: Rc<Self>, position: usize) -> Option<Rc<dyn LocalRegions>> {
        let library = self.rdma.library(&self.runtime).await.ok()?;
        let binding = Binding::Address(self.order.get_or_init(|| self.rank(&library))[position]);
        let offers = Offers::open(&self.runtime, &library, binding, Access::ReadAndWrite).await.ok()?;
        // Without a NIC, the connection itself is faster.
        if !offers.device().is_nic() && !self.links.always {
            return None;
        }
        Some(Rc::new(NicRegions(offers)))
    }
}

/// Offers memory regions through one NIC.
struct NicRegions(Offers);

impl LocalRegions for NicRegions {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        // Not from the core's arena, which idle regions would fill.
        Ok(Box::new(self.0.offer(AlignedBuffer::with_capacity(length), length)?))
    }
}
