//! Whether this node uses RDMA, and why not.

use futures_util::future::LocalBoxFuture;
use openlake_fabric::{CoreEndpoints, Device, Fabric, FabricError, Library, Opening, PinnedMemory, RemoteRegion, Routes, kept_peers};
use openlake_io::{Instant, Runtime, spawn_thread};
use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The polling interval while the library is being loaded.
const LOOK: Duration = Duration::from_millis(10);

const SWITCHED_OFF: &str = "switched off by network.rdma";

/// The node's access to RDMA. The library is loaded when it is first needed: it looks for hardware of every kind, which
/// takes up to a second.
#[derive(Clone)]
pub struct Rdma(Arc<State>);

/// The settings and memory limits of RDMA.
#[derive(Clone, Debug, Default)]
pub struct RdmaOptions {
    /// Devices that may be used; none: any.
    pub devices: Vec<String>,
    /// Pinned memory for all endpoints of libfabric.
    pub endpoint_bytes: u64,
}

struct State {
    /// The library, or the reason why there is none.
    loaded: OnceLock<Result<Arc<Library>, String>>,
    is_asked_for: AtomicBool,
    options: RdmaOptions,
    /// Whether an RDMA NIC is required.
    is_required: bool,
}

impl Rdma {
    /// For a configured `auto`, `off` or `required`. The last one needs the library and a NIC immediately.
    pub fn new(wanted: &str, options: RdmaOptions) -> Result<Rdma, String> {
        let rdma = Rdma(Arc::new(State {
            loaded: OnceLock::new(),
            is_asked_for: AtomicBool::new(false),
            options,
            is_required: wanted == "required",
        }));
        match wanted {
            "auto" => {}
            "off" => drop(rdma.0.loaded.set(Err(SWITCHED_OFF.to_owned()))),
            "required" => {
                rdma.0.is_asked_for.store(true, Ordering::Relaxed);
                if let Err(reason) = rdma.0.load() {
                    return Err(format!("rdma = \"required\", but {reason}"));
                }
            }
            other => return Err(format!("rdma = \"{other}\": expected auto, off or required")),
        }
        Ok(rdma)
    }

    /// The endpoints of one of `cores`.
    pub(crate) fn endpoints(&self, runtime: &Runtime, cores: usize) -> Rc<dyn CoreEndpoints> {
        Rc::new(LazyFabric {
            cores,
            runtime: runtime.clone(),
            rdma: self.clone(),
            fabric: OnceCell::new(),
        })
    }

    /// The devices that may be used; none: any.
    pub(crate) fn device_names(&self) -> &[String] {
        &self.0.options.devices
    }

    /// The pinned memory for all endpoints of libfabric.
    pub(crate) fn endpoint_bytes(&self) -> u64 {
        self.0.options.endpoint_bytes
    }

    /// Whether it is there.
    pub(crate) fn is_loaded(&self) -> bool {
        matches!(self.0.loaded.get(), Some(Ok(_)))
    }

    /// What it is, or why there is none.
    pub(crate) fn reason(&self) -> String {
        match self.0.loaded.get() {
            None => "not requested yet".to_owned(),
            Some(Ok(library)) => library.describe(),
            Some(Err(reason)) => reason.clone(),
        }
    }

    /// Usable NICs, and other devices that it used, each with its open endpoints.
    pub(crate) fn devices(&self) -> BTreeMap<Device, usize> {
        match self.0.loaded.get() {
            Some(Ok(library)) => library.devices(),
            _ => BTreeMap::new(),
        }
    }

    pub(crate) fn pinned_memory(&self) -> PinnedMemory {
        match self.0.loaded.get() {
            Some(Ok(library)) => library.pinned_memory(),
            _ => PinnedMemory::default(),
        }
    }

    /// Waits for the threads that load or call the library: a process must not end meanwhile.
    pub(crate) fn settle(&self) {
        if self.0.is_asked_for.load(Ordering::Relaxed)
            && let Ok(library) = self.0.loaded.wait()
        {
            library.settle();
        }
    }

    /// The library, loaded by a thread of its own.
    pub(crate) async fn library(&self, runtime: &Runtime) -> Result<Arc<Library>, String> {
        self.begin_to_load();
        loop {
            if let Some(loaded) = self.0.loaded.get() {
                return loaded.clone();
            }
            runtime.sleep(LOOK).await;
        }
    }

    fn begin_to_load(&self) {
        if !self.0.is_asked_for.swap(true, Ordering::Relaxed) {
            let state = self.0.clone();
            if let Err(error) = spawn_thread("rdma", move || drop(state.load())) {
                let _ = self.0.loaded.set(Err(error.to_string()));
            }
        }
    }
}

impl State {
    fn load(&self) -> Result<Arc<Library>, String> {
        let load = || {
            let library = Library::load(self.options.devices.clone())?;
            library.limit_endpoints(self.options.endpoint_bytes);
            if self.is_required { library.only_nics() } else { Ok(library) }
        };
        let loaded = self
            .loaded
            .get_or_init(|| load().map(Arc::new).map_err(|error: FabricError| error.to_string()));
        loaded.clone()
    }
}

/// The endpoints of one core, which load the library at their first use.
struct LazyFabric {
    runtime: Runtime,
    rdma: Rdma,
    cores: usize,
    fabric: OnceCell<Fabric>,
}

impl LazyFabric {
    async fn fabric(&self) -> Result<&Fabric, FabricError> {
        if let Some(fabric) = self.fabric.get() {
            return Ok(fabric);
        }
        let library = self.rdma.library(&self.runtime).await.map_err(FabricError)?;
        let nics = library.devices().into_keys().filter(Device::is_nic).count();
        let kept_peers = kept_peers(self.rdma.0.options.endpoint_bytes, nics, self.cores);
        Ok(self.fabric.get_or_init(|| Fabric::keeping(&self.runtime, library, kept_peers)))
    }
}

impl CoreEndpoints for LazyFabric {
    fn routes<'a>(&'a self, region: &'a RemoteRegion) -> LocalBoxFuture<'a, Result<Routes, FabricError>> {
        Box::pin(async move { self.fabric().await?.routes(region).await })
    }

    fn open_from<'a>(&'a self, region: &'a RemoteRegion, nic: Option<IpAddr>, since: Option<Instant>) -> Opening<'a> {
        Box::pin(async move { self.fabric().await?.open_from(region, nic, since).await })
    }

    fn is_off(&self) -> bool {
        !self.rdma.is_loaded()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_switched_off_is_never_loaded() {
        let rdma = Rdma::new("off", RdmaOptions::default()).expect("it is valid");
        assert!(!rdma.is_loaded());
        assert_eq!(rdma.reason(), SWITCHED_OFF);
        rdma.settle();
    }
}
