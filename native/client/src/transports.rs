//! Chooses between RDMA and HTTP, and among the rails. Nothing is loaded or opened before the first transfer that needs it.

use crate::call::{Call, lock};
use crate::config::{Config, Endpoint, Transport};
use crate::error::{Error, Kind, Result};
use openlake_arena::{Gpu, Need, Provider, Rail, RailStats, SlotLease, nearest_first, open_rails};
use openlake_io::blocking;
use std::collections::HashMap;
use std::sync::{Mutex, OnceLock};

/// Below this size, `auto` uses HTTP: a registered slot and a lease cost more than they save.
const MIN_AUTO_BYTES: usize = 1 << 20;

/// The error is the reason why RDMA is unavailable.
type Availability<T> = std::result::Result<T, String>;

pub(crate) struct Transports {
    rails: OnceLock<Availability<Vec<Rail>>>,
    /// The indices of the rails for each GPU, and for the host.
    orders: Mutex<HashMap<Option<u32>, Vec<usize>>>,
    pub(crate) http: Rail,
    /// Why the last transfer that should have used RDMA did not.
    pub(crate) unavailable: Mutex<Option<String>>,
}

impl Transports {
    pub(crate) fn new() -> Transports {
        Transports {
            rails: OnceLock::new(),
            orders: Mutex::default(),
            http: Rail::for_http(),
            unavailable: Mutex::default(),
        }
    }

    /// The nearest rail that is not suspended. An explicit transport has no alternative, so it also takes a suspended one.
    pub(crate) fn select(&self, config: &Config, node: &Endpoint, gpu: Option<&'static Gpu>) -> Availability<&Rail> {
        let rails = self.rails.get_or_init(|| load(config, node)).as_ref().map_err(String::clone)?;
        let order = {
            let mut orders = lock(&self.orders);
            let entry = orders.entry(gpu.map(|gpu| gpu.ordinal));
            entry.or_insert_with(|| nearest_first(rails, gpu)).clone()
        };
        let mut reasons = Vec::new();
        for index in &order {
            match rails[*index].suspension() {
                Some(reason) => reasons.push(reason),
                None => return Ok(&rails[*index]),
            }
        }
        if config.transport == Transport::Auto {
            Err(reasons.join("; "))
        } else {
            Ok(&rails[order[0]])
        }
    }

    fn loaded(&self) -> &[Rail] {
        self.rails.get().and_then(|rails| rails.as_deref().ok()).unwrap_or_default()
    }

    pub(crate) fn close(&self) {
        self.http.close();
        self.loaded().iter().for_each(Rail::close);
    }

    pub(crate) fn stats(&self) -> Vec<RailStats> {
        self.loaded().iter().map(Rail::stats).collect()
    }
}

fn load(config: &Config, node: &Endpoint) -> Availability<Vec<Rail>> {
    let provider = match config.transport {
        Transport::Http | Transport::Direct => return Err(format!("the transport is {}", config.transport.name())),
        Transport::Auto | Transport::Verbs => Provider::Verbs(&config.rdma_devices),
        Transport::Shm => Provider::SharedMemory,
        Transport::Tcp => {
            let address = blocking::source_address(&node.name, node.port);
            Provider::Tcp(address.map_err(|error| format!("no route to {}: {error}", node.host()))?)
        }
    };
    open_rails(provider).map_err(|error| error.0)
}

pub(crate) fn wants_rdma(transport: Transport, bytes: usize) -> bool {
    match transport {
        Transport::Http | Transport::Direct => false,
        Transport::Auto => bytes >= MIN_AUTO_BYTES,
        _ => bytes > 0,
    }
}

pub(crate) fn unavailable(transport: Transport, reason: &str) -> Error {
    let message = format!("transport '{}' is unavailable: {reason}", transport.name());
    Error::new(Kind::Other, "TransportUnavailable", message)
}

/// Pinned host memory for an HTTP transfer to or from a GPU.
pub(crate) fn stage<'a>(
    transports: &'a Transports,
    call: &Call<'_>,
    gpu: Option<&'static Gpu>,
    bytes: usize,
) -> Result<Option<SlotLease<'a>>> {
    let need = Need {
        bytes,
        gpu,
        allows_direct: false,
    };
    gpu.map(|_| lease(call, &transports.http, need)).transpose()
}

/// Waits for a slot.
pub(crate) fn lease<'a>(call: &Call<'_>, rail: &'a Rail, need: Need) -> Result<SlotLease<'a>> {
    loop {
        call.check()?;
        if let Some(lease) = rail.lease(need)? {
            return Ok(lease);
        }
    }
}
