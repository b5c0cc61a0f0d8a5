//! Simulated RDMA: the memory regions of a whole cluster, with transfers that are delayed, lost or late.

mod cluster;
mod memory;
mod nics;

use crate::error::FabricError;
use crate::local_region::{LocalRegion, LocalRegions, PeerEndpoints};
use crate::owners::Routes;
use crate::region::{Opening, Region, Regions, RemoteRegion, TRANSFER_TIMEOUT};
use crate::shared::CoreEndpoints;
use crate::wire::Wire;
use bytes::Bytes;
use cluster::Cluster;
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, ready};
use memory::{Contents, Memory};
use nics::{Connection, Core};
use openlake_io::{Instant, PortCounts, PortState, Runtime, SimPort};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub use cluster::{SimLocalRegion, SimTransferCounts, SimTransferFaults};
pub use memory::SimWrite;
pub use nics::{SimConnectionCounts, SimEndpointCounts, SimHost};

/// The minimum latency of a transfer, and the range of its random part.
const USUAL: Duration = Duration::from_micros(20);
/// The maximum latency of a late transfer.
const LATEST: Duration = Duration::from_secs(2);

/// The regions of all nodes of a simulated cluster.
#[derive(Clone, Default)]
pub struct SimMemory(Rc<Cluster>);

impl SimMemory {
    /// One node's access to local and remote regions, without limits or connections.
    pub fn of_node(&self, runtime: &Runtime) -> Rc<SimRegions> {
        Rc::new(SimRegions {
            runtime: runtime.clone(),
            cluster: self.0.clone(),
            core: None,
        })
    }
    /// The same for one core of a host with NICs. It reaches only the regions of other such cores.
    pub fn of_core(&self, runtime: &Runtime, host: &Rc<SimHost>, core: u16) -> Rc<SimRegions> {
        Rc::new(SimRegions {
            runtime: runtime.clone(),
            cluster: self.0.clone(),
            core: Some(Core::start(runtime, host, core)),
        })
    }
    /// Sets the fault rates for subsequent transfers.
    pub fn set_faults(&self, faults: SimTransferFaults) {
        self.0.faults.set(faults);
    }
    pub fn counts(&self) -> SimTransferCounts {
        self.0.counts.get()
    }
    /// Makes all subsequent transfers pass one port, as those to a single client do.
    pub fn set_port(&self, port: SimPort) {
        self.0.port.replace(Some((port, PortState::default())));
    }
    pub fn port_counts(&self) -> PortCounts {
        self.0.port.borrow().as_ref().map(|(_, state)| state.counts).unwrap_or_default()
    }
    /// The owner reuses a region without revoking its key. Any later transfer is a problem.
    pub fn take_back(&self, region: &RemoteRegion) {
        if let Some(memory) = self.0.regions.borrow().get(&region.key) {
            memory.is_taken_back.set(true);
        }
    }
    /// Each use of memory while a write to it was in flight, each transfer after it was taken back, and each write of
    /// unexpected bytes.
    pub fn problems(&self) -> Vec<String> {
        self.0.problems.borrow().clone()
    }
}

/// The access of a node or a core to regions.
pub struct SimRegions {
    runtime: Runtime,
    cluster: Rc<Cluster>,
    core: Option<Rc<Core>>,
}

impl SimRegions {
    /// Offers a region that takes no memory: what is written is only compared with `bytes`.
    pub fn expect(&self, bytes: Bytes) -> Result<SimLocalRegion, FabricError> {
        self.offer(bytes.len(), Contents::Expected(bytes, Vec::new()))
    }

    /// The connections to the endpoint at which it offers regions.
    pub fn incoming(&self) -> SimConnectionCounts {
        self.core.as_deref().map(Core::incoming).unwrap_or_default()
    }

    fn offer(&self, length: usize, contents: Contents) -> Result<SimLocalRegion, FabricError> {
        let mut endpoint = b"simulated".to_vec();
        if let Some(target) = self.core.as_deref().map(Core::target).transpose()? {
            endpoint.clone_from(&target.name);
            self.cluster.targets.borrow_mut().insert(target.name.clone(), target.clone());
        }
        let key = self.cluster.last_key.get() + 1;
        self.cluster.last_key.set(key);
        let memory = Rc::new(Memory::new(length, contents));
        self.cluster.regions.borrow_mut().insert(key, memory.clone());
        Ok(SimLocalRegion {
            runtime: self.runtime.clone(),
            cluster: self.cluster.clone(),
            memory,
            remote: RemoteRegion {
                wire: Wire::Rxm,
                endpoint,
                address: 0,
                length: length as u64,
                key,
            },
            views: Arc::default(),
        })
    }

    fn connect(&self, core: &Core, region: &RemoteRegion) -> Result<Rc<Connection>, FabricError> {
        let targets = self.cluster.targets.borrow();
        let target = targets.get(&region.endpoint);
        let target = target.ok_or_else(|| FabricError("no NIC reaches the remote endpoint".to_owned()))?;
        core.connect(target, self.runtime.now())
    }
}

impl LocalRegions for SimRegions {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        let contents = match self.core {
            Some(_) => Contents::Passing(None),
            None => Contents::Kept(vec![0; length]),
        };
        Ok(Box::new(self.offer(length, contents)?))
    }
}

impl PeerEndpoints for SimRegions {
    fn endpoint_for(self: Rc<Self>, _peer: u32) -> Option<Rc<dyn LocalRegions>> {
        Some(self)
    }
    fn now(&self) -> Instant {
        self.runtime.now()
    }
}

impl Regions for SimRegions {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        self.open_from(region, None, None)
    }
}

impl CoreEndpoints for SimRegions {
    fn routes<'a>(&'a self, region: &'a RemoteRegion) -> LocalBoxFuture<'a, Result<Routes, FabricError>> {
        let routes = self.core.as_ref().map(|core| core.host.routes(region.host()));
        Box::pin(ready(Ok(routes.unwrap_or_default())))
    }

    fn open_from<'a>(&'a self, region: &'a RemoteRegion, _nic: Option<IpAddr>, since: Option<Instant>) -> Opening<'a> {
        let connection = self.core.as_ref().map(|core| self.connect(core, region)).transpose();
        Box::pin(ready(connection.map(|connection| {
            Rc::new(SimRegion {
                runtime: self.runtime.clone(),
                cluster: self.cluster.clone(),
                key: region.key,
                connection,
                since,
            }) as Rc<dyn Region>
        })))
    }
}

struct SimRegion {
    runtime: Runtime,
    cluster: Rc<Cluster>,
    key: u64,
    connection: Option<Rc<Connection>>,
    /// When its transfers count as called, if another core has handed them over.
    since: Option<Instant>,
}

impl SimRegion {
    /// The duration of a transfer. The inner `None` is a failure, the outer one a transfer that never completes.
    fn fate(&self) -> Option<Option<Duration>> {
        let faults = self.cluster.faults.get();
        let draw = self.runtime.random_u64() % 1000;
        let part = (self.runtime.random_u64() % 1024) as f64 / 1024.0;
        if draw < faults.lost {
            None
        } else if draw < faults.lost + faults.refused {
            Some(None)
        } else if draw < faults.lost + faults.refused + faults.late {
            Some(Some(LATEST.mul_f64(part)))
        } else {
            Some(Some(USUAL.mul_f64(1.0 + part)))
        }
    }

    /// Accesses the region's memory when the transfer arrives, even if its future was dropped, but never after [`TRANSFER_TIMEOUT`].
    fn transfer<T: 'static>(
        &self,
        bytes: usize,
        act: impl FnOnce(&Memory) -> Option<T> + 'static,
    ) -> LocalBoxFuture<'static, Result<T, FabricError>> {
        let after = match self.fate() {
            None => {
                let runtime = self.runtime.clone();
                return async move {
                    runtime.sleep(TRANSFER_TIMEOUT).await;
                    Err(FabricError("nothing arrived".to_owned()))
                }
                .boxed_local();
            }
            Some(None) => return ready(Err(FabricError("the simulated NIC rejected the transfer".to_owned()))).boxed_local(),
            Some(Some(after)) => after,
        };
        let (sender, receiver) = oneshot::channel();
        let (runtime, cluster, key) = (self.runtime.clone(), self.cluster.clone(), self.key);
        let target = cluster.regions.borrow().get(&key).cloned();
        let deadline = self.since.unwrap_or_else(|| runtime.now()).after(TRANSFER_TIMEOUT);
        let on_its_way = target.map(|memory| OnItsWay::new(memory, deadline));
        let connection = self.connection.clone();
        self.runtime.spawn(async move {
            if let Some(connection) = connection {
                runtime.sleep_until(connection.ready_at).await;
                runtime.sleep_until(connection.carry(runtime.now(), bytes)).await;
            }
            runtime.sleep(after).await;
            cluster.pass_port(&runtime, bytes as u64).await;
            let region = cluster.regions.borrow().get(&key).cloned().filter(|_| runtime.now() <= deadline);
            if region.as_ref().is_some_and(|memory| memory.is_taken_back.get()) {
                let text = format!("region {key} is accessed after its owner took it back");
                cluster.problems.borrow_mut().push(text);
            }
            let moved = region.and_then(|memory| act(&memory));
            let mut counts = cluster.counts.get();
            if moved.is_some() {
                counts.transfers += 1;
                counts.bytes += bytes as u64;
            } else {
                counts.too_late += 1;
            }
            cluster.counts.set(counts);
            drop(on_its_way);
            // The caller may have stopped waiting.
            let _ = sender.send(moved.ok_or_else(|| FabricError("no such memory region".to_owned())));
        });
        let gone = |_| Err(FabricError("the node is gone".to_owned()));
        receiver.map(move |outcome| outcome.unwrap_or_else(gone)).boxed_local()
    }
}

/// Counts a transfer while it lasts.
struct OnItsWay(Rc<Memory>, Instant);

impl OnItsWay {
    fn new(memory: Rc<Memory>, deadline: Instant) -> OnItsWay {
        memory.in_flight.borrow_mut().push(deadline);
        OnItsWay(memory, deadline)
    }
}

impl Drop for OnItsWay {
    fn drop(&mut self) {
        let mut in_flight = self.0.in_flight.borrow_mut();
        if let Some(index) = in_flight.iter().position(|deadline| *deadline == self.1) {
            in_flight.swap_remove(index);
        }
    }
}

impl Region for SimRegion {
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        let (cluster, key) = (self.cluster.clone(), self.key);
        let host = self.connection.as_ref().map(|connection| connection.host.number);
        self.transfer(bytes.len(), move |memory| {
            if !memory.write(offset, &bytes, host)? {
                let text = format!("region {key} gets {} unexpected bytes at {offset}", bytes.len());
                cluster.problems.borrow_mut().push(text);
            }
            Some(())
        })
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        self.transfer(length, move |memory| memory.read(offset, length))
    }
}
