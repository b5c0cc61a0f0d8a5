//! One core's access to remote memory regions, with a cache of endpoints.

use crate::devices::Device;
use crate::endpoint::{Endpoint, RemoteSpan};
use crate::library::{FabricError, Library};
use crate::provider::Purpose;
use crate::region::{Opening, Region, Regions, RemoteRegion};
use crate::transfers::{Memory, Transfers};
use crate::wire::Wire;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_io::{AlignedBuffer, Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The maximum number of hosts with a cached endpoint. The least recently used one is evicted first.
const HOSTS: usize = 512;

/// The number of remote addresses after which a local endpoint is replaced.
const NAMES: usize = 1024;

/// How long a device that failed to reach a host is the last choice for that host.
const SHUNNED: Duration = Duration::from_secs(60);

/// The local endpoint for one remote host. Separate endpoints keep a stalled host from blocking others.
struct Host {
    transfers: Rc<Transfers>,
    device: Device,
    names: RefCell<HashMap<Vec<u8>, u64>>,
    /// Set by the first error: connections may be left over from a process that is gone.
    spoilt: Cell<bool>,
    /// If its device is a fallback, the time at which the failed device is retried.
    until: Option<Instant>,
    used: Cell<u64>,
}

/// The wire protocol and address of a remote endpoint.
type Route = (Wire, Option<IpAddr>);

/// A device that failed to reach a host.
struct Failure {
    route: Route,
    device: String,
    noted: Instant,
}

/// Accesses remote memory regions through libfabric, for one core.
pub struct Fabric {
    runtime: Runtime,
    library: Arc<Library>,
    hosts: RefCell<HashMap<Route, Rc<Host>>>,
    failures: RefCell<Vec<Failure>>,
    uses: Cell<u64>,
}

impl Fabric {
    pub fn new(runtime: &Runtime, library: Arc<Library>) -> Fabric {
        Fabric {
            runtime: runtime.clone(),
            library,
            hosts: RefCell::default(),
            failures: RefCell::default(),
            uses: Cell::new(0),
        }
    }

    fn host(&self, wire: Wire, target: Option<SocketAddr>) -> Result<Rc<Host>, FabricError> {
        let route = (wire, target.map(|target| target.ip()));
        let use_number = self.uses.get() + 1;
        self.uses.set(use_number);
        let known = self.hosts.borrow().get(&route).cloned();
        if let Some(host) = known {
            if host.is_fit(self.runtime.now()) {
                host.used.set(use_number);
                return Ok(host);
            }
            self.note_failure(route, &host);
            self.hosts.borrow_mut().remove(&route);
        }
        let failed = self.failed_devices(route);
        let endpoint = Endpoint::open_alternative(&self.library, wire, Purpose::Reach(target), &failed)?;
        let host = Rc::new(Host {
            device: endpoint.device().clone(),
            transfers: Transfers::new(&self.runtime, endpoint)?,
            names: RefCell::default(),
            spoilt: Cell::new(false),
            until: (!failed.is_empty()).then(|| self.runtime.now().after(SHUNNED)),
            used: Cell::new(use_number),
        });
        let mut hosts = self.hosts.borrow_mut();
        hosts.insert(route, host.clone());
        if hosts.len() > HOSTS
            && let Some(idle) = hosts.iter().min_by_key(|(_, host)| host.used.get()).map(|(route, _)| *route)
        {
            // Open regions keep their endpoint alive.
            hosts.remove(&idle);
        }
        Ok(host)
    }

    /// Records the device of a failed endpoint if the device may be the cause. With TCP, a client that exited cannot be distinguished from
    /// a broken connection, so only timeouts count.
    fn note_failure(&self, route: Route, host: &Host) {
        if host.spoilt.get() && (host.device.is_nic() || host.transfers.was_silent()) {
            self.failures.borrow_mut().push(Failure {
                route,
                device: host.device.name.clone(),
                noted: self.runtime.now(),
            });
        }
    }

    fn failed_devices(&self, route: Route) -> Vec<String> {
        let now = self.runtime.now();
        let mut failures = self.failures.borrow_mut();
        failures.retain(|failure| now.since(failure.noted) < SHUNNED);
        let of_route = failures.iter().filter(|failure| failure.route == route);
        of_route.map(|failure| failure.device.clone()).collect()
    }
}

impl Host {
    fn is_fit(&self, now: Instant) -> bool {
        let is_over = self.until.is_some_and(|until| now >= until);
        !self.spoilt.get() && !is_over && self.transfers.is_open() && self.names.borrow().len() < NAMES
    }

    /// The number of an endpoint.
    fn number(&self, name: &[u8]) -> Result<u64, FabricError> {
        if let Some(number) = self.names.borrow().get(name) {
            return Ok(*number);
        }
        // SAFETY: `address_of_endpoint` found a whole socket address or a string with its end in it.
        let number = self.transfers.with_endpoint(|endpoint| unsafe { endpoint.insert(name) })?;
        self.names.borrow_mut().insert(name.to_vec(), number);
        Ok(number)
    }
}

impl Fabric {
    fn open_region(&self, region: &RemoteRegion) -> Result<Rc<dyn Region>, FabricError> {
        let (name, target) = region.address_of_endpoint()?;
        let host = self.host(region.wire, target)?;
        let endpoint = host.number(&name)?;
        Ok(Rc::new(OpenRegion {
            host,
            start: RemoteSpan {
                endpoint,
                address: region.address,
                key: region.key,
            },
        }))
    }
}

impl Regions for Fabric {
    fn open<'a>(&'a self, region: &'a RemoteRegion) -> Opening<'a> {
        Box::pin(ready(self.open_region(region)))
    }
}

struct OpenRegion {
    host: Rc<Host>,
    start: RemoteSpan,
}

impl OpenRegion {
    fn transfer(&self, offset: u64, memory: Memory) -> impl Future<Output = Result<Memory, FabricError>> + use<> {
        let host = self.host.clone();
        let at = RemoteSpan {
            address: self.start.address.wrapping_add(offset),
            ..self.start
        };
        async move {
            let outcome = host.transfers.transfer(memory, at).await;
            if outcome.is_err() {
                host.spoilt.set(true);
            }
            outcome
        }
    }
}

impl Region for OpenRegion {
    fn write(&self, offset: u64, bytes: Bytes) -> LocalBoxFuture<'static, Result<(), FabricError>> {
        let written = self.transfer(offset, Memory::Source(bytes));
        async move { written.await.map(drop) }.boxed_local()
    }

    fn read(&self, offset: u64, length: usize) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        let mut buffer = AlignedBuffer::with_stale_capacity(length);
        buffer.set_len(length);
        let read = self.transfer(offset, Memory::Target(buffer));
        async move {
            match read.await? {
                Memory::Target(buffer) => Ok(buffer.freeze()),
                Memory::Source(bytes) => Ok(bytes),
            }
        }
        .boxed_local()
    }
}
