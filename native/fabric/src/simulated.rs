//! Simulated RDMA: the memory regions of a whole cluster, with transfers that are delayed, lost or late.

use crate::error::FabricError;
use crate::local_region::{LocalRegion, LocalRegions};
use crate::region::{Opening, Region, Regions, RemoteRegion, TRANSFER_TIMEOUT};
use crate::wire::Wire;
use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_io::{Instant, PortCounts, PortState, Runtime, SimPort};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::time::Duration;

/// The minimum latency of a transfer, and the range of its random part.
const USUAL: Duration = Duration::from_micros(20);
/// The maximum latency of a late transfer.
const LATEST: Duration = Duration::from_secs(2);
/// The time after which a transfer that found the port's buffer full is sent again.
const RETRANSMISSION: Duration = Duration::from_millis(4);

/// Fault rates, per thousand transfers.
#[derive(Clone, Copy, Debug, Default)]
pub struct SimTransferFaults {
    /// Nothing arrives, and their sender hears of that late.
    pub lost: u64,
    /// Transfers that take up to two seconds, and continue after they are canceled.
    pub late: u64,
    /// Transfers that fail immediately.
    pub refused: u64,
}

/// Cumulative transfer counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimTransferCounts {
    pub transfers: u64,
    pub bytes: u64,
    /// Transfers that reached a withdrawn region.
    pub too_late: u64,
}

/// The memory of a region.
struct Memory {
    bytes: RefCell<Vec<u8>>,
    /// The deadlines of the transfers in flight to it.
    in_flight: RefCell<Vec<Instant>>,
    /// Its owner uses it for something else, although its key is still valid.
    is_taken_back: Cell<bool>,
}

#[derive(Default)]
struct Cluster {
    regions: RefCell<HashMap<u64, Rc<Memory>>>,
    last_key: Cell<u64>,
    faults: Cell<SimTransferFaults>,
    counts: Cell<SimTransferCounts>,
    problems: RefCell<Vec<String>>,
    port: RefCell<Option<(SimPort, PortState)>>,
}

impl Cluster {
    /// Waits until bytes have passed the port, if there is one.
    async fn pass_port(&self, runtime: &Runtime, bytes: u64) {
        loop {
            let leaves = match &mut *self.port.borrow_mut() {
                Some((port, state)) => state.take(*port, runtime.now().0, bytes),
                None => return,
            };
            match leaves {
                Some(at) => return runtime.sleep_until(Instant(at)).await,
                None => runtime.sleep(RETRANSMISSION).await,
            }
        }
    }
}

/// The regions of all nodes of a simulated cluster.
#[derive(Clone, Default)]
pub struct SimMemory(Rc<Cluster>);

impl SimMemory {
    /// One node's access to local and remote regions.
    pub fn of_node(&self, runtime: &Runtime) -> Rc<SimRegions> {
        Rc::new(SimRegions {
            runtime: runtime.clone(),
            cluster: self.0.clone(),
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
    /// Each use of memory while a write to it was in flight, and each transfer after it was taken back.
    pub fn problems(&self) -> Vec<String> {
        self.0.problems.borrow().clone()
    }
}

/// One node's access to regions.
pub struct SimRegions {
    runtime: Runtime,
    cluster: Rc<Cluster>,
}

impl LocalRegions for SimRegions {
    fn open(&self, length: usize) -> Result<Box<dyn LocalRegion>, FabricError> {
        let key = self.cluster.last_key.get() + 1;
        self.cluster.last_key.set(key);
        let memory = Rc::new(Memory {
            bytes: RefCell::new(vec![0; length]),
            in_flight: RefCell::default(),
            is_taken_back: Cell::new(false),
        });
        self.cluster.regions.borrow_mut().insert(key, memory.clone());
        Ok(Box::new(SimLocalRegion {
            runtime: self.runtime.clone(),
            cluster: self.cluster.clone(),
            memory,
            remote: RemoteRegion {
                wire: Wire::Rxm,
                endpoint: b"simulated".to_vec(),
                address: 0,
                length: length as u64,
                key,
            },
        }))
    }
    fn heard(&self, _region: &dyn LocalRegion, _in_time: bool) {}
    fn now(&self) -> Instant {
        self.runtime.now()
    }
}

struct SimLocalRegion {
    runtime: Runtime,
    cluster: Rc<Cluster>,
    memory: Rc<Memory>,
    remote: RemoteRegion,
}

impl LocalRegion for SimLocalRegion {
    fn remote(&self) -> &RemoteRegion {
        &self.remote
    }
    fn bytes(&self, length: usize) -> Bytes {
        if self.memory.in_flight.borrow().iter().any(|end| self.runtime.now() <= *end) {
            let text = format!("region {} is read during a remote write", self.remote.key);
            self.cluster.problems.borrow_mut().push(text);
        }
        Bytes::copy_from_slice(self.memory.bytes.borrow().get(..length).unwrap_or_default())
    }
    fn is_free(&mut self) -> bool {
        true
    }
}

impl Drop for SimLocalRegion {
    fn drop(&mut self) {
        self.cluster.regions.borrow_mut().remove(&self.remote.key);
    }
}

impl Regions for SimRegions {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        let open: Rc<dyn Region> = Rc::new(SimRegion {
            runtime: self.runtime.clone(),
            cluster: self.cluster.clone(),
            key: region.key,
        });
        Box::pin(ready(Ok(open)))
    }
}

struct SimRegion {
    runtime: Runtime,
    cluster: Rc<Cluster>,
    key: u64,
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
        act: impl FnOnce(&mut [u8]) -> Option<T> + 'static,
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
        let deadline = runtime.now().after(TRANSFER_TIMEOUT);
        let on_its_way = target.map(|memory| OnItsWay::new(memory, deadline));
        self.runtime.spawn(async move {
            runtime.sleep(after).await;
            cluster.pass_port(&runtime, bytes as u64).await;
            let region = cluster.regions.borrow().get(&key).cloned().filter(|_| runtime.now() <= deadline);
            if region.as_ref().is_some_and(|memory| memory.is_taken_back.get()) {
                let text = format!("region {key} is accessed after its owner took it back");
                cluster.problems.borrow_mut().push(text);
            }
            let moved = region.and_then(|memory| act(&mut memory.bytes.borrow_mut()));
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
        self.transfer(bytes.len(), move |memory| {
            let place = memory.get_mut(offset as usize..)?.get_mut(..bytes.len())?;
            place.copy_from_slice(&bytes);
            Some(())
        })
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        self.transfer(length, move |memory| {
            let place = memory.get(offset as usize..)?.get(..length)?;
            Some(Bytes::copy_from_slice(place))
        })
    }
}
