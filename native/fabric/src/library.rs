//! The process's instance of libfabric: its devices, and which of them may be used.

use crate::address::Address;
use crate::api::{Api, Description, Query, Role};
use crate::aside::aside;
use crate::devices::{Device, Nic, Uses};
use crate::error::FabricError;
use crate::pinned::{Pinned, PinnedMemory};
use crate::wire::{NICS, Wire};
use openlake_io::Instant;
use openlake_io::topology::{self, OwnAddress, RdmaDevice};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

/// How often libfabric is asked again for a device that it cannot use, although nothing seems to have changed.
const RESCAN: Duration = Duration::from_secs(10);

/// The addresses and devices of this host at one time.
#[derive(Default)]
pub(crate) struct Scan {
    time: Instant,
    pub(crate) addresses: Vec<OwnAddress>,
    kernel_devices: Vec<RdmaDevice>,
    /// Those on which libfabric can open a connected endpoint. Others support at most datagrams.
    pub(crate) nics: Vec<Nic>,
}

impl Scan {
    fn unusable(&self) -> impl Iterator<Item = &str> {
        let names = self.kernel_devices.iter().map(|device| device.name.as_str());
        names.filter(|name| self.nics.iter().all(|nic| nic.device.name != *name))
    }
}

/// libfabric, loaded once and for as long as the process lives.
pub struct Library {
    pub(crate) api: Api,
    /// Devices or interfaces that may be used; none: any.
    allowed: Vec<String>,
    /// The devices of the TCP and shared memory providers at load time.
    software: Vec<Device>,
    /// The kernel's RDMA devices at load time.
    first_devices: Vec<RdmaDevice>,
    scan: Mutex<Arc<Scan>>,
    /// Whether only RDMA NICs and shared memory may be used.
    only_nics: bool,
    /// Whether a deregistered region may stay accessible in the verbs provider's cache.
    pub(crate) caches_registrations: bool,
    pub(crate) uses: Uses,
    pub(crate) pinned: Pinned,
    /// The number of calls on helper threads.
    calls: Mutex<usize>,
    call_ended: Condvar,
}

impl Library {
    /// Loads libfabric and probes for hardware, which takes up to a second. `allowed` lists the permitted devices; if empty, all are.
    pub fn load(allowed: Vec<String>) -> Result<Library, FabricError> {
        let api = Api::load()?;
        let providers = [Wire::Rxm, Wire::Xnet, Wire::Shm].into_iter().flat_map(Wire::providers).copied();
        let queries = providers
            .filter(|provider| *provider != NICS)
            .map(|provider| Query::new(provider, Role::Initiator, None, None));
        let found = queries.flat_map(|query| api.find(query).unwrap_or_default());
        let library = Library {
            api,
            allowed,
            software: found.map(|description| description.device()).collect(),
            first_devices: topology::rdma_devices(),
            scan: Mutex::default(),
            only_nics: false,
            caches_registrations: std::env::var_os("FI_MR_CACHE_MAX_COUNT").is_none_or(|count| count != "0"),
            uses: Uses::default(),
            pinned: Pinned::default(),
            calls: Mutex::new(0),
            call_ended: Condvar::new(),
        };
        library.rescan(Instant::default());
        Ok(library)
    }

    /// Disables the fallback to TCP. Fails if there is no allowed NIC.
    pub fn only_nics(mut self) -> Result<Library, FabricError> {
        self.only_nics = true;
        if self.nics().is_empty() {
            return Err(FabricError(format!("{} found no allowed RDMA device", self.describe())));
        }
        Ok(self)
    }

    /// Limits the memory that all endpoints on NICs may pin.
    pub fn limit_endpoints(&self, bytes: u64) {
        self.pinned.set_limit(bytes);
    }

    pub fn pinned_memory(&self) -> PinnedMemory {
        self.pinned.memory()
    }

    /// The library version and the usable NICs.
    pub fn describe(&self) -> String {
        let found = self.found();
        let names = |wanted: &dyn Fn(&Device) -> bool| {
            let names: BTreeSet<&str> = found.iter().filter(|device| wanted(device)).map(|device| &*device.name).collect();
            names.into_iter().collect::<Vec<_>>().join(", ")
        };
        let nics = names(&|device| device.is_nic() && self.allows(&device.name));
        let release = format!("libfabric {}", self.release());
        let mut text = if !nics.is_empty() {
            format!("{release} with {nics}")
        } else if names(&|device| self.allows(&device.name)).is_empty() {
            let (allowed, all) = (self.allowed.join(", "), names(&|device| device.name != "shm"));
            format!("{release}, but network.rdma_devices allows only {allowed}, and the available devices are {all}")
        } else {
            format!("{release} without an RDMA device, using TCP and shared memory")
        };
        for name in self.last_scan().unusable().filter(|name| self.allows(name)) {
            if self.first_devices.iter().all(|device| device.name != name) {
                text += &format!("; {name} appeared after libfabric listed its devices, and needs a restart of the node");
            }
        }
        text
    }

    /// The allowed NICs and any other device that was used, with the number of open endpoints on each.
    pub fn devices(&self) -> BTreeMap<Device, usize> {
        let mut devices = self.uses.counts();
        for nic in self.nics() {
            devices.entry(nic.device).or_default();
        }
        devices
    }

    /// The known devices, once for each provider that supports them.
    pub fn found(&self) -> Vec<Device> {
        let scan = self.last_scan();
        let all: BTreeSet<&Device> = self.software.iter().chain(scan.nics.iter().map(|nic| &nic.device)).collect();
        all.into_iter().cloned().collect()
    }

    /// The allowed NICs, once for each of their addresses.
    pub fn nics(&self) -> Vec<Nic> {
        let scan = self.last_scan();
        scan.nics.iter().filter(|nic| self.allows(&nic.device.name)).cloned().collect()
    }

    pub(crate) fn last_scan(&self) -> Arc<Scan> {
        self.scan.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Looks for NICs again if the host's addresses or devices have changed. Blocks.
    pub(crate) fn rescan(&self, now: Instant) -> Arc<Scan> {
        let (last, addresses, kernel_devices) = (self.last_scan(), topology::own_addresses(), topology::rdma_devices());
        let is_due = last.unusable().next().is_some() && now >= last.time.after(RESCAN);
        if last.addresses == addresses && last.kernel_devices == kernel_devices && !is_due {
            return last;
        }
        let scan = Arc::new(Scan {
            time: now,
            nics: self.find_nics(&addresses, &kernel_devices),
            addresses,
            kernel_devices,
        });
        *self.scan.lock().unwrap_or_else(PoisonError::into_inner) = scan.clone();
        scan
    }

    fn find_nics(&self, addresses: &[OwnAddress], kernel_devices: &[RdmaDevice]) -> Vec<Nic> {
        let mut nics = Vec::new();
        // The verbs provider lists its devices only once. Newer releases do so at its first query, which therefore waits for a device.
        if kernel_devices.is_empty() {
            return nics;
        }
        let speeds_gbps = topology::rdma_speeds_gbps();
        let kernel = |device: &Device| kernel_devices.iter().find(|known| known.name == device.name);
        let mut add = |device: Device, address: Address| {
            if let Some(known) = kernel(&device) {
                let nic = Nic {
                    device,
                    numa_node: known.numa_node,
                    speed_gbps: speeds_gbps
                        .get(&known.name)
                        .copied()
                        .filter(|_| self.allowed.is_empty())
                        .unwrap_or(0),
                    address,
                };
                if !nics.contains(&nic) {
                    nics.push(nic);
                }
            }
        };
        // libfabric's own list of addresses is never updated, so each address is looked up.
        for own in addresses.iter().filter(|own| !own.ip.is_loopback()).map(|own| Address::of(own.ip)) {
            for description in self.api.find(Query::new(NICS, Role::Target, Some(own), None)).unwrap_or_default() {
                add(description.device(), own);
            }
        }
        if kernel_devices.iter().any(|device| device.is_infiniband) {
            let query = Query {
                is_infiniband: true,
                ..Query::new(NICS, Role::Target, None, None)
            };
            for description in self.api.find(query).unwrap_or_default() {
                if let Some(own) = description.source().filter(|own| own.socket().is_none())
                    && kernel(&description.device()).is_some_and(|known| known.is_infiniband)
                {
                    add(description.device(), own);
                }
            }
        }
        nics
    }

    /// Its release, as `1.17`.
    pub fn release(&self) -> String {
        let (major, minor) = self.api.release();
        format!("{major}.{minor}")
    }

    fn allows(&self, name: &str) -> bool {
        self.allowed.is_empty() || self.allowed.iter().any(|device| device == name)
    }

    /// Providers that an endpoint may have, the fastest first.
    pub(crate) fn providers(&self, wire: Wire) -> impl Iterator<Item = &'static str> {
        let all = wire.providers().iter().copied();
        all.filter(move |provider| !self.only_nics || *provider == NICS || wire == Wire::Shm)
    }

    /// The first description that is allowed and has the wire protocol. Blocks.
    pub(crate) fn select(&self, wire: Wire, query: Query) -> Result<Description, FabricError> {
        let provider = query.provider;
        let mut reason = "no provider matches".to_owned();
        for description in self.api.find(query).map_err(|error| FabricError(format!("{provider}: {error}")))? {
            let (name, (protocol, version)) = (description.device().name, description.protocol());
            reason = if !self.allows(&name) {
                format!(
                    "the route uses {name}, and network.rdma_devices allows only {}",
                    self.allowed.join(", ")
                )
            } else if (protocol, version) != (wire.protocol(), 1) {
                format!("the provider uses protocol {protocol} version {version}, but the remote endpoint uses {wire:?} version 1")
            } else {
                return Ok(description);
            };
        }
        Err(FabricError(format!("{provider}: {reason}")))
    }

    /// Runs blocking work on a helper thread.
    pub(crate) async fn call<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Arc<Library>) -> Result<T, FabricError> + Send + 'static,
    ) -> Result<T, FabricError> {
        let busy = self.busy();
        aside(move || work(busy.library())).await?
    }

    pub(crate) fn busy(self: &Arc<Self>) -> Busy {
        *self.calls.lock().unwrap_or_else(PoisonError::into_inner) += 1;
        Busy(self.clone())
    }

    /// Waits for all helper threads. A process must not exit while they use the library.
    pub fn settle(&self) {
        let calls = self.calls.lock().unwrap_or_else(PoisonError::into_inner);
        drop(self.call_ended.wait_while(calls, |calls| *calls > 0));
    }
}

/// Makes [`Library::settle`] wait until it is dropped.
pub(crate) struct Busy(Arc<Library>);

impl Busy {
    fn library(&self) -> &Arc<Library> {
        &self.0
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        *self.0.calls.lock().unwrap_or_else(PoisonError::into_inner) -= 1;
        self.0.call_ended.notify_all();
    }
}
