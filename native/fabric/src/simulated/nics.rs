//! Simulated NICs, each in a subnet of its own: the endpoints that cores open on them, and the connections between endpoints.
//!
//! The limit of pinned memory, the size of an endpoint and the rule for idle connections are the product's.

use crate::address::Address;
use crate::error::FabricError;
use crate::fabric::{SWEEP, idle_before};
use crate::owners::{Routes, kept_peers};
use crate::pinned::{Pinned, endpoint_bytes};
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::{BTreeMap, HashMap};
use std::net::{IpAddr, Ipv4Addr};
use std::rc::{Rc, Weak};
use std::time::Duration;

/// The time that creating a queue pair takes on each side. An assumption. A core creates one at a time.
const SETUP: Duration = Duration::from_millis(2);
/// 400 Gb/s.
const BYTES_PER_NANOSECOND: u64 = 50;

/// Something that serves one at a time.
#[derive(Default)]
struct Queue(Cell<Instant>);

impl Queue {
    /// The end of work that arrives at `start`.
    fn serve(&self, start: Instant, work: Duration) -> Instant {
        self.0.set(self.0.get().max(start).after(work));
        self.0.get()
    }
}

/// The endpoints of a host.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimEndpointCounts {
    /// Those that its cores have asked for.
    pub needed: usize,
    pub opened: usize,
    /// How often an endpoint or a connection found no pinned memory.
    pub refusals: u64,
    pub pinned_bytes: u64,
}

/// The connections to an endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct SimConnectionCounts {
    pub open: usize,
    /// Since the start.
    pub setups: usize,
}

/// A process with NICs.
pub struct SimHost {
    pub(super) number: u16,
    /// For each NIC, its two directions.
    nics: Vec<[Queue; 2]>,
    pinned: Pinned,
    /// Of each core.
    kept_peers: usize,
    counts: Cell<SimEndpointCounts>,
}

impl SimHost {
    /// Its endpoints may pin `limit_bytes`.
    pub fn new(number: u16, (nics, cores): (u8, usize), limit_bytes: u64) -> Rc<SimHost> {
        let pinned = Pinned::default();
        pinned.set_limit(limit_bytes);
        Rc::new(SimHost {
            number,
            nics: (0..nics).map(|_| Default::default()).collect(),
            pinned,
            kept_peers: kept_peers(limit_bytes, nics.into(), cores),
            counts: Cell::default(),
        })
    }

    /// The address of a NIC. NICs of the same index share a subnet of 16 bits.
    fn address(&self, nic: usize) -> IpAddr {
        let [high, low] = self.number.to_be_bytes();
        Ipv4Addr::new(10, 1 + nic as u8, high, low).into()
    }

    /// Only the NIC in the subnet of a host reaches it.
    pub(super) fn routes(&self, host: Option<IpAddr>) -> Routes {
        let subnet = |address: IpAddr| match address {
            IpAddr::V4(address) => Some(address.to_bits() >> 16),
            IpAddr::V6(_) => None,
        };
        let nics = self.nics.len();
        let own = (0..nics).map(|nic| (nic, self.address(nic)));
        let reaching = own.filter(|(_, own)| subnet(*own) == host.and_then(subnet)).collect();
        let numa_nodes = vec![None; nics];
        Routes { numa_nodes, reaching }
    }

    pub fn endpoints(&self) -> SimEndpointCounts {
        SimEndpointCounts {
            pinned_bytes: self.pinned.memory().bytes,
            ..self.counts.get()
        }
    }

    /// Grows the memory of an endpoint to what `peers` need. `reserved_bytes` is `None` until it is first asked for.
    fn reserve(&self, reserved_bytes: &mut Option<u64>, peers: usize) -> Result<(), FabricError> {
        let mut counts = self.counts.get();
        counts.needed += usize::from(reserved_bytes.is_none());
        let reserved_bytes = reserved_bytes.get_or_insert(0);
        let more = endpoint_bytes(peers).saturating_sub(*reserved_bytes);
        let reserved = self.pinned.reserve(more);
        if reserved.is_ok() {
            counts.opened += usize::from(*reserved_bytes == 0);
            *reserved_bytes += more;
        } else {
            counts.refusals += 1;
        }
        self.counts.set(counts);
        reserved
    }
}

/// The endpoint at which a core offers regions.
pub(super) struct Target {
    pub name: Vec<u8>,
    host: Rc<SimHost>,
    nic: usize,
    setups: Rc<Queue>,
    connections: RefCell<Vec<Weak<Connection>>>,
}

/// The endpoints of one core.
pub(super) struct Core {
    pub host: Rc<SimHost>,
    index: u16,
    setups: Rc<Queue>,
    /// The memory of the endpoints from which it reaches others, by NIC.
    initiator_bytes: RefCell<BTreeMap<usize, Option<u64>>>,
    /// By the name of the remote endpoint.
    connections: RefCell<HashMap<Vec<u8>, Rc<Connection>>>,
    target: OnceCell<Rc<Target>>,
    target_bytes: RefCell<Option<u64>>,
}

impl Core {
    pub fn start(runtime: &Runtime, host: &Rc<SimHost>, index: u16) -> Rc<Core> {
        let core = Rc::new(Core {
            host: host.clone(),
            index,
            setups: Rc::default(),
            initiator_bytes: RefCell::default(),
            connections: RefCell::default(),
            target: OnceCell::new(),
            target_bytes: RefCell::default(),
        });
        runtime.spawn(core.clone().release_idle(runtime.clone()));
        core
    }

    async fn release_idle(self: Rc<Core>, runtime: Runtime) {
        loop {
            runtime.sleep(SWEEP).await;
            let mut connections = self.connections.borrow_mut();
            let used = connections.values().map(|connection| connection.used.get());
            let idle_before = idle_before(used, self.host.kept_peers, runtime.now());
            connections.retain(|_, connection| connection.used.get() >= idle_before);
        }
    }

    /// Its endpoint for offers, which is opened if needed. Cores take the NICs in turn.
    pub fn target(&self) -> Result<&Rc<Target>, FabricError> {
        self.host.reserve(&mut self.target_bytes.borrow_mut(), 1)?;
        Ok(self.target.get_or_init(|| {
            let nic = usize::from(self.index) % self.host.nics.len();
            let mut name = Address::of(self.host.address(nic)).bytes().to_vec();
            name[2..4].copy_from_slice(&(1024 + self.index).to_be_bytes());
            Rc::new(Target {
                name,
                host: self.host.clone(),
                nic,
                setups: self.setups.clone(),
                connections: RefCell::default(),
            })
        }))
    }

    pub fn incoming(&self) -> SimConnectionCounts {
        let connections = self
            .target
            .get()
            .map(|target| target.connections.borrow().clone())
            .unwrap_or_default();
        SimConnectionCounts {
            open: connections.iter().filter_map(Weak::upgrade).count(),
            setups: connections.len(),
        }
    }

    /// Its connection to an endpoint, from the NIC in that subnet.
    pub fn connect(&self, target: &Rc<Target>, now: Instant) -> Result<Rc<Connection>, FabricError> {
        let mut connections = self.connections.borrow_mut();
        if let Some(connection) = connections.get(&target.name) {
            connection.used.set(now);
            return Ok(connection.clone());
        }
        let peers = connections.values().filter(|other| other.target.nic == target.nic).count();
        self.host
            .reserve(self.initiator_bytes.borrow_mut().entry(target.nic).or_default(), peers + 1)?;
        let connection = Rc::new(Connection {
            host: self.host.clone(),
            target: target.clone(),
            ready_at: self.setups.serve(now, SETUP).max(target.setups.serve(now, SETUP)),
            used: Cell::new(now),
        });
        target.connections.borrow_mut().push(Rc::downgrade(&connection));
        connections.insert(target.name.clone(), connection.clone());
        Ok(connection)
    }
}

/// A queue pair.
pub(super) struct Connection {
    pub host: Rc<SimHost>,
    target: Rc<Target>,
    pub ready_at: Instant,
    used: Cell<Instant>,
}

impl Connection {
    /// When bytes that are posted now have passed both NICs.
    pub fn carry(&self, now: Instant, bytes: usize) -> Instant {
        self.used.set(now);
        let (nic, work) = (self.target.nic, Duration::from_nanos(bytes as u64 / BYTES_PER_NANOSECOND));
        let ([sending, _], [_, receiving]) = (&self.host.nics[nic], &self.target.host.nics[nic]);
        sending.serve(now, work).max(receiving.serve(now, work))
    }
}
