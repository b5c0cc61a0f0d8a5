//! Chooses between RDMA and HTTP, and among the rails. Nothing is loaded or opened before the first transfer that needs it.

use crate::call::{Call, lock};
use crate::config::{Config, Endpoint, Transport};
use crate::error::{Error, Kind, Result};
use crate::stats::{Reason, reason};
use crate::trust::Trust;
use openlake_arena::{Decline, Gpu, Need, Obstacle, Provider, Rail, RailStats, SlotLease, nearest_first, open_rails};
use openlake_io::{Instant, blocking, spawn_thread};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, OnceLock, mpsc};
use std::time::Duration;

/// Below this size, `auto` uses HTTP: a registered slot and a lease cost more than they save.
const MIN_AUTO_BYTES: usize = 1 << 20;
/// How long a policy that requires TLS, or a byte limit, is assumed to stay.
const POLICY_LIFETIME: Duration = Duration::from_secs(60);

type Availability<T> = std::result::Result<T, Obstacle>;
type Preparation = Arc<dyn Fn() -> std::result::Result<(), String> + Send + Sync>;
/// A bucket and an HTTP method.
pub(crate) type Access<'a> = (&'a str, &'a str);

pub(crate) struct Transports {
    rails: OnceLock<Availability<Vec<Rail>>>,
    /// The indices of the rails for each GPU, and for the host.
    orders: Mutex<HashMap<Option<u32>, Vec<usize>>>,
    pub(crate) trust: Mutex<Trust>,
    /// The accesses for which a policy or a byte limit rules out RDMA, each with the end of that assumption.
    ruled_out: Mutex<HashMap<(String, String), (Instant, Obstacle)>>,
    /// Why the last transfer that should have used RDMA did not.
    pub(crate) unavailable: Mutex<Option<Obstacle>>,
    /// Runs before libfabric is loaded.
    pub(crate) prepare: OnceLock<Preparation>,
}

impl Transports {
    pub(crate) fn new() -> Transports {
        Transports {
            rails: OnceLock::new(),
            orders: Mutex::default(),
            trust: Mutex::default(),
            ruled_out: Mutex::default(),
            unavailable: Mutex::default(),
            prepare: OnceLock::new(),
        }
    }

    /// The fastest and nearest rail that is not suspended. An explicit transport has no alternative, so it also takes a suspended one.
    pub(crate) fn select(&self, config: &Config, node: &Endpoint, gpu: Option<&'static Gpu>) -> Availability<&Rail> {
        let trust = needs_trust(config).then(|| lock(&self.trust).clone());
        if let Some(obstacle) = trust.as_ref().and_then(Trust::obstacle) {
            return Err(obstacle);
        }
        let rails = self.rails.get_or_init(|| self.load(config, node, trust.as_ref()));
        let rails = rails.as_ref().map_err(Obstacle::clone)?;
        let mut order = {
            let mut orders = lock(&self.orders);
            let entry = orders.entry(gpu.map(|gpu| gpu.ordinal));
            entry.or_insert_with(|| nearest_first(rails, gpu)).clone()
        };
        if let Some(trust) = trust {
            order.retain(|index| rails[*index].address().is_some_and(|address| trust.has(address)));
            if order.is_empty() {
                return Err(trust.excludes(&rails.iter().filter_map(Rail::address).collect::<Vec<_>>()));
            }
        }
        let mut obstacles = Vec::new();
        for index in &order {
            match rails[*index].suspension() {
                Some(obstacle) => obstacles.push(obstacle),
                None => return Ok(&rails[*index]),
            }
        }
        if config.transport != Transport::Auto {
            return Ok(&rails[order[0]]);
        }
        let messages: Vec<&str> = obstacles.iter().map(|obstacle| obstacle.message.as_str()).collect();
        let (reason, message) = (obstacles[0].reason, messages.join("; "));
        Err(Obstacle { reason, message })
    }

    fn load(&self, config: &Config, node: &Endpoint, trust: Option<&Trust>) -> Availability<Vec<Rail>> {
        let is_trusted = |address| trust.is_some_and(|trust| trust.has(address));
        let provider = match config.transport {
            Transport::Http | Transport::Direct => return Err(no_device(format!("the transport is {}", config.transport.name()))),
            Transport::Auto | Transport::Verbs => Provider::Verbs(&config.rdma_devices, &is_trusted),
            Transport::Shm => Provider::SharedMemory,
            Transport::Tcp => {
                let address = blocking::source_address(&node.name, node.port);
                Provider::Tcp(address.map_err(|error| no_device(format!("no route to {}: {error}", node.host())))?)
            }
        };
        self.prepare.get().cloned().map_or(Ok(()), run_aside).map_err(no_device)?;
        open_rails(provider).map_err(|error| no_device(error.0))
    }

    /// Why `auto` uses no NIC with this endpoint, as far as the description of the cluster tells.
    pub(crate) fn distrust(&self, config: &Config) -> Option<Obstacle> {
        needs_trust(config).then(|| lock(&self.trust).obstacle()).flatten()
    }

    /// Why an operation that never uses RDMA does not.
    pub(crate) fn reason_without_attempt(&self, config: &Config, bytes: u64) -> Reason {
        match config.transport {
            Transport::Http | Transport::Direct => reason::NOT_REQUESTED,
            transport if !wants_rdma(transport, bytes as usize) => reason::SMALL_TRANSFER,
            _ => self.distrust(config).map_or(reason::UNSUPPORTED_CALL, |obstacle| obstacle.reason),
        }
    }

    /// Remembers a decline that other nodes would repeat for this access, and for no other.
    pub(crate) fn note_policy(&self, (bucket, method): Access<'_>, obstacle: &Obstacle) {
        if Decline::parse(obstacle.reason).is_some_and(is_by_policy) {
            let (mut known, now) = (lock(&self.ruled_out), blocking::now());
            known.retain(|_, (end, _)| now < *end);
            known.insert(
                (bucket.to_owned(), method.to_owned()),
                (now.after(POLICY_LIFETIME), obstacle.clone()),
            );
        }
    }

    pub(crate) fn policy_against(&self, (bucket, method): Access<'_>) -> Option<Obstacle> {
        let known = lock(&self.ruled_out);
        let (end, obstacle) = known.get(&(bucket.to_owned(), method.to_owned()))?;
        (blocking::now() < *end).then(|| obstacle.clone())
    }

    fn loaded(&self) -> &[Rail] {
        self.rails.get().and_then(|rails| rails.as_deref().ok()).unwrap_or_default()
    }

    pub(crate) fn close(&self) {
        self.loaded().iter().for_each(Rail::close);
    }

    pub(crate) fn stats(&self) -> Vec<RailStats> {
        self.loaded().iter().map(Rail::stats).collect()
    }
}

/// On the caller's thread, Python would run signal handlers inside it, whose exceptions could not reach the caller.
fn run_aside(prepare: Preparation) -> std::result::Result<(), String> {
    let (report, result) = mpsc::channel();
    spawn_thread("openlake-prepare", move || drop(report.send(prepare()))).map_err(|error| format!("cannot start a thread: {error}"))?;
    result.recv().map_err(|_| "the preparation for libfabric has failed".to_owned())?
}

/// Whether the caller has chosen TLS, and has not chosen RDMA.
pub(crate) fn needs_trust(config: &Config) -> bool {
    config.transport == Transport::Auto && config.endpoint.is_secure
}

/// Whether every node would decline the same access, however often it is asked.
pub(crate) fn is_by_policy(decline: Decline) -> bool {
    matches!(decline, Decline::TlsRequired | Decline::RateLimited)
}

pub(crate) fn no_device(message: String) -> Obstacle {
    let reason = reason::NO_DEVICE;
    Obstacle { reason, message }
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

/// Waits for a slot.
pub(crate) fn lease<'a>(call: &Call<'_>, rail: &'a Rail, need: Need) -> Result<SlotLease<'a>> {
    loop {
        call.check()?;
        if let Some(lease) = rail.lease(need)? {
            return Ok(lease);
        }
    }
}
