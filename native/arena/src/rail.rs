//! The arena of one NIC or provider. It lends a slot to each request, and keeps the slot registered for the next.

use crate::buffer::{Buffer, BufferMut};
use crate::cuda::{Gpu, lock};
use crate::endpoint::Endpoint;
use crate::error::{Result, fail};
use crate::slot::{PROBE_BYTES, Place, Slot, Visitor};
use crate::standing::{Obstacle, Standing, Verdict, Witness};
use openlake_fabric::{Binding, Library, RemoteRegion};
use openlake_io::blocking::{self, TICK};
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Condvar, Mutex, PoisonError};

/// The capacity of a slot is a multiple of this, as are the sizes of the client's ranges and parts.
const SLOT_BYTES: usize = 12 << 20;
/// Concurrent requests without a NIC.
pub(crate) const SOFTWARE_SLOTS: usize = 16;

/// The path into one GPU, and why the better ones are unavailable.
type GpuPath = (Place, Vec<String>);

/// What a request needs of its slot.
#[derive(Clone, Copy)]
pub struct Need {
    pub bytes: usize,
    /// Where its buffers are, apart from the host.
    pub gpu: Option<&'static Gpu>,
    /// Whether the slot may be on the GPU, where the CPU cannot read it.
    pub allows_direct: bool,
}

#[derive(Default)]
struct State {
    endpoint: Option<Arc<Endpoint>>,
    idle: Vec<Slot>,
    leased: usize,
}

impl State {
    fn close(&mut self) {
        self.idle.clear();
        self.endpoint = None;
    }
}

pub struct RailStats {
    pub device: String,
    pub credit_bytes: u64,
    pub last_error: Option<String>,
    /// For each GPU that was used: its ordinal, the path, and why the better paths are unavailable.
    pub gpus: Vec<(u32, &'static str, Vec<String>)>,
}

pub struct Rail {
    pub(crate) device: String,
    library: Arc<Library>,
    pub(crate) binding: Binding,
    max_leases: usize,
    /// Of each request.
    credit_bytes: u64,
    state: Mutex<State>,
    returned: Condvar,
    /// Apart from the state, which is locked while an endpoint opens.
    standing: Mutex<Standing>,
    gpus: Mutex<BTreeMap<u32, GpuPath>>,
    /// A forked child has neither the thread nor the mappings.
    process_id: u32,
}

impl Rail {
    pub(crate) fn new(device: String, library: Arc<Library>, binding: Binding, max_leases: usize, credit_bytes: u64) -> Rail {
        Rail {
            device,
            library,
            binding,
            max_leases,
            credit_bytes,
            state: Mutex::default(),
            returned: Condvar::new(),
            standing: Mutex::default(),
            gpus: Mutex::default(),
            process_id: std::process::id(),
        }
    }

    /// The address of its NIC.
    pub fn address(&self) -> Option<IpAddr> {
        match &self.binding {
            Binding::Nic(nic) => Some(nic.ip()),
            _ => None,
        }
    }

    fn endpoint(&self) -> Result<Arc<Endpoint>> {
        let mut state = lock(&self.state);
        if let Some(open) = state
            .endpoint
            .as_ref()
            .filter(|endpoint| !endpoint.is_closed.load(Ordering::Relaxed))
        {
            return Ok(Arc::clone(open));
        }
        state.close();
        let opened = Arc::new(Endpoint::open(&self.library, &self.binding)?);
        Ok(Arc::clone(state.endpoint.insert(opened)))
    }

    /// The best path into `gpu`. Only one that has passed its probe is returned.
    fn place(&self, gpu: &'static Gpu, endpoint: &Arc<Endpoint>) -> Place {
        let probe = |place: Place| -> Result<()> {
            if !matches!(self.binding, Binding::Nic(_)) {
                return fail("it needs an RDMA NIC");
            }
            gpu.check_remote_writes()?;
            // SAFETY: the endpoint is on a NIC.
            unsafe { Slot::new(PROBE_BYTES, place, Some(gpu), endpoint) }?.probe()
        };
        let choose = || {
            let mut reasons = Vec::new();
            for place in [Place::DmaBuf, Place::PeerMemory] {
                match probe(place) {
                    Ok(()) => return (place, reasons),
                    Err(error) => reasons.push(format!("{}: {}", place.name(), error.0)),
                }
            }
            (Place::Host, reasons)
        };
        lock(&self.gpus).entry(gpu.ordinal).or_insert_with(choose).0
    }

    /// Tests the path that a read would take, without a node.
    pub fn probe(&self, gpu: Option<&'static Gpu>) -> Result<()> {
        let endpoint = self.endpoint()?;
        if gpu.is_some_and(|gpu| self.place(gpu, &endpoint) != Place::Host) {
            return Ok(());
        }
        // SAFETY: the slot is on the host.
        unsafe { Slot::new(PROBE_BYTES, Place::Host, gpu, &endpoint) }?.probe()
    }

    /// `None` if all slots stayed in use for one [`TICK`].
    pub fn lease(&self, need: Need) -> Result<Option<SlotLease<'_>>> {
        let waited = self
            .returned
            .wait_timeout_while(lock(&self.state), TICK, |state| state.leased >= self.max_leases);
        let (mut state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        if state.leased >= self.max_leases {
            return Ok(None);
        }
        state.leased += 1;
        drop(state);
        let mut lease = SlotLease {
            rail: self,
            slot: None,
            endpoint: None,
            is_exposed: false,
        };
        let endpoint = lease.endpoint.insert(self.endpoint()?);
        lease.slot = Some(self.slot(need, endpoint)?);
        Ok(Some(lease))
    }

    fn slot(&self, need: Need, endpoint: &Arc<Endpoint>) -> Result<Slot> {
        let (gpu, place) = match need.gpu {
            Some(gpu) if need.allows_direct => (gpu, self.place(gpu, endpoint)),
            _ => return self.slot_in(Place::Host, need, endpoint),
        };
        match self.slot_in(place, need, endpoint) {
            // Jobs fill their GPU, and its BAR1 aperture can be small. Neither is a fault of the NIC.
            Err(error) if place != Place::Host => {
                let reason = format!("{}, for some requests: {}", place.name(), error.0);
                if let Some((_, reasons)) = lock(&self.gpus).get_mut(&gpu.ordinal)
                    && !reasons.contains(&reason)
                {
                    reasons.push(reason);
                }
                self.slot_in(Place::Host, need, endpoint)
            }
            result => result,
        }
    }

    fn slot_in(&self, place: Place, need: Need, endpoint: &Arc<Endpoint>) -> Result<Slot> {
        let ordinal = |gpu: Option<&Gpu>| gpu.map(|gpu| gpu.ordinal);
        let is_alike = |slot: &Slot| slot.place == place && ordinal(slot.gpu) == ordinal(need.gpu) && is_on(slot, Some(endpoint));
        let idle = {
            let mut state = lock(&self.state);
            // Replacing a small slot unpins it, which can wait for the whole GPU.
            let fitting = state.idle.iter().rposition(|slot| is_alike(slot) && slot.capacity >= need.bytes);
            let index = fitting.or_else(|| state.idle.iter().rposition(is_alike));
            index.map(|index| state.idle.remove(index))
        };
        if let Some(slot) = idle.filter(|slot| slot.capacity >= need.bytes) {
            return Ok(slot);
        }
        // SAFETY: a place on the GPU has passed the checks of its probe.
        unsafe { Slot::new(need.bytes.max(1).next_multiple_of(SLOT_BYTES), place, need.gpu, endpoint) }
    }

    /// Makes `auto` avoid this rail for a while, and frees its idle slots.
    pub fn suspend(&self, obstacle: &Obstacle) {
        let mut state = lock(&self.state);
        // They may hold the locked memory that another kind of slot needs.
        state.idle.clear();
        let is_proven = state
            .endpoint
            .as_ref()
            .is_some_and(|endpoint| endpoint.is_proven.load(Ordering::Relaxed));
        if lock(&self.standing).suspend(blocking::now(), obstacle, is_proven) == Verdict::CloseEndpoint {
            state.close();
        }
    }

    /// Why the rail is suspended.
    pub fn suspension(&self) -> Option<Obstacle> {
        let Obstacle { reason, message } = lock(&self.standing).suspension(blocking::now())?.clone();
        let message = format!("{}: {message}", self.device);
        Some(Obstacle { reason, message })
    }

    /// Why a node should not get tokens of this rail for now.
    pub fn avoidance(&self, node: &str) -> Option<Obstacle> {
        lock(&self.standing).avoidance(blocking::now(), node).cloned()
    }

    /// Frees the idle slots, and closes the endpoint after its last request. A later lease opens another.
    pub fn close(&self) {
        lock(&self.state).close();
    }

    pub fn stats(&self) -> RailStats {
        let last_error = lock(&self.standing).last_error().map(|obstacle| obstacle.message.clone());
        let describe = |(ordinal, (place, reasons)): (&u32, &GpuPath)| (*ordinal, place.name(), reasons.clone());
        RailStats {
            device: self.device.clone(),
            credit_bytes: self.credit_bytes,
            last_error,
            gpus: lock(&self.gpus).iter().map(describe).collect(),
        }
    }
}

impl Drop for Rail {
    fn drop(&mut self) {
        if self.process_id != std::process::id() {
            std::mem::forget(std::mem::take(&mut self.state));
        }
    }
}

fn is_on(slot: &Slot, endpoint: Option<&Arc<Endpoint>>) -> bool {
    let own = slot.registration.as_ref().map(|registration| Arc::as_ptr(&registration.endpoint));
    own == endpoint.map(Arc::as_ptr)
}

/// One request's use of a slot. Dropping it while it is exposed revokes the slot.
pub struct SlotLease<'a> {
    rail: &'a Rail,
    slot: Option<Slot>,
    endpoint: Option<Arc<Endpoint>>,
    is_exposed: bool,
}

impl SlotLease<'_> {
    fn slot(&mut self) -> &mut Slot {
        assert!(!self.is_exposed, "nodes may still access the slot");
        self.slot.as_mut().expect("a lease has its slot until it is dropped")
    }

    pub fn credit_bytes(&self) -> u64 {
        self.rail.credit_bytes
    }

    /// The token for the first `length` bytes. Nodes may access them until [`SlotLease::settle`].
    pub fn expose(&mut self, length: usize) -> String {
        let registration = self.slot().registration.as_ref().expect("a slot is registered until it is revoked");
        let region = RemoteRegion {
            length: registration.remote.length.min(length as u64),
            ..registration.remote.clone()
        };
        registration.endpoint.begin_request();
        self.is_exposed = true;
        region.token()
    }

    /// Call this only if a node has responded, or has never received the token.
    pub fn settle(&mut self) {
        if std::mem::take(&mut self.is_exposed)
            && let Some(endpoint) = &self.endpoint
        {
            endpoint.end_request();
        }
    }

    /// Whether the revocation of another slot has closed the endpoint.
    pub fn is_closed(&self) -> bool {
        self.endpoint
            .as_ref()
            .is_some_and(|endpoint| endpoint.is_closed.load(Ordering::Relaxed))
    }

    /// Whether a node has completed a transfer with the endpoint.
    pub fn is_proven(&self) -> bool {
        self.endpoint
            .as_ref()
            .is_some_and(|endpoint| endpoint.is_proven.load(Ordering::Relaxed))
    }

    pub fn report_success(&self, witness: Witness<'_>) {
        if let Some(endpoint) = &self.endpoint {
            endpoint.is_proven.store(true, Ordering::Relaxed);
        }
        lock(&self.rail.standing).record_success(witness);
    }

    pub fn report_decline(&self, witness: Witness<'_>, obstacle: &Obstacle) {
        let mut state = lock(&self.rail.state);
        // What nodes say about a predecessor does not count against the current endpoint.
        let is_current = state.endpoint.as_ref().map(Arc::as_ptr) == self.endpoint.as_ref().map(Arc::as_ptr);
        let verdict = || lock(&self.rail.standing).record_decline(blocking::now(), witness, obstacle, self.is_proven());
        if is_current && verdict() == Verdict::CloseEndpoint {
            state.close();
        }
    }

    /// Whether the slot is on a GPU.
    pub fn is_direct(&self) -> bool {
        self.slot.as_ref().is_some_and(|slot| slot.place != Place::Host)
    }

    /// Reads back a transfer into a slot on a GPU, and gives up the direct path unless `is_intact`. `None`: that is unnecessary, because
    /// the node has confirmed that the bytes are visible, and an earlier transfer into the slot was intact.
    pub fn verify(&mut self, length: usize, is_visible: bool, is_intact: impl FnOnce(&[u8]) -> bool) -> Result<Option<bool>> {
        let (rail, slot) = (self.rail, self.slot());
        if slot.is_verified && is_visible {
            return Ok(None);
        }
        slot.is_verified = is_intact(&slot.read_back(length)?);
        if let Some(gpu) = slot.gpu.filter(|_| !slot.is_verified) {
            let reason = format!("{}: a node's transfer did not match its checksum", slot.place.name());
            lock(&rail.gpus).insert(gpu.ordinal, (Place::Host, vec![reason]));
        }
        Ok(Some(slot.is_verified))
    }

    /// Copies the first `length` bytes to targets that are sorted by their offsets and disjoint. In host memory, `visit` first gets each
    /// slice in order, while the earlier slices are on their way to the GPU.
    pub fn scatter(&mut self, length: usize, targets: Vec<(usize, BufferMut<'_>)>, visit: Visitor<'_>) -> Result<()> {
        self.slot().scatter(length, targets, visit)
    }

    /// Concatenates `sources` in a slot that is not direct.
    pub fn gather(&mut self, sources: &[Buffer<'_>]) -> Result<&[u8]> {
        self.slot().gather(sources)
    }
}

impl Drop for SlotLease<'_> {
    fn drop(&mut self) {
        if let Some(slot) = self.slot.take_if(|_| self.is_exposed) {
            slot.revoke();
            self.settle();
        }
        let mut state = lock(&self.rail.state);
        state.leased -= 1;
        if let Some(slot) = self.slot.take_if(|slot| is_on(slot, state.endpoint.as_ref())) {
            state.idle.push(slot);
        }
        drop(state);
        self.rail.returned.notify_one();
    }
}
