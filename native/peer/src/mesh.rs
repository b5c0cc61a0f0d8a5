//! One core's access to the cluster: it calls slots and nodes (`ask`), obtains grants (`grant`), and serves other nodes.

mod ask;
pub(crate) mod direct;
mod grant;
mod rdma;
mod replacement;

use crate::cluster::fence::CoreFences;
use crate::core_state::CoreState;
use crate::handshake::key_id;
use crate::link::PeerConnection;
use crate::local::LocalDrive;
use crate::rdma::budget::Budget;
use crate::rdma::remote_memory::RemoteMemory;
use crate::serve::Sessions;
use crate::{Clock, ClusterLayout, Fences, PeerEvent, PeerStatus, PeerTls, Port, SharedPort, SlotId, Versions};
use futures_util::future::{AbortHandle, FutureExt, abortable, join_all};
use openlake_drive::Ballot;
use openlake_fabric::Regions;
use openlake_io::{Notify, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The interval of liveness checks: a fraction of the shortest link timeout.
const WATCH_EVERY: Duration = Duration::from_millis(250);
/// A check that is this late means that this core stalled, not the peers.
const STALL: Duration = Duration::from_secs(1);
/// Why requests fail after `close` or `shutdown`.
const SHUTTING_DOWN: &str = "this node is shutting down";

/// The inputs of a core's mesh. Everything in an `Arc` is shared by the node's cores.
#[derive(Clone)]
pub struct MeshOptions {
    pub cluster: [u8; 16],
    pub node: u32,
    pub boot: u32,
    /// The supported protocol versions. [`Versions::SPOKEN`] except in tests.
    pub versions: Versions,
    /// Bytes of bulk that this core takes in for all peers together, including the regions of `remote_memory`.
    pub budget_bytes: u64,
    /// Paces all inbound transfers of this node.
    pub port: Arc<SharedPort>,
    /// Access to the memory of clients, if RDMA is available.
    pub regions: Option<Rc<dyn Regions>>,
    /// `None` disables RDMA between nodes.
    pub remote_memory: Option<RemoteMemory>,
    /// One or two secrets: the first signs, either is accepted.
    pub secrets: Vec<Vec<u8>>,
    /// Links are made and taken by it; none: without TLS.
    pub tls: Option<PeerTls>,
    pub layout: Arc<ClusterLayout>,
    pub clock: Arc<Clock>,
    pub fences: Arc<Fences>,
    pub drives: Vec<LocalDrive>,
    /// The address to listen on for peers. `None` if this core does not listen.
    pub listen: Option<SocketAddr>,
}

/// One core's access to every slot and node. Cheap to clone.
#[derive(Clone)]
pub struct Mesh {
    shared: Rc<CoreState>,
    links: Rc<RefCell<BTreeMap<u32, Rc<PeerConnection>>>>,
    sessions: Rc<Sessions>,
    local_address: Rc<Cell<Option<SocketAddr>>>,
    /// The newest drive that responded for each slot. Responses from earlier drives are discarded.
    newest: Rc<RefCell<BTreeMap<SlotId, Newest>>>,
}

/// The drive of the highest generation that answered for a slot.
struct Newest {
    generation: u32,
    /// If it replaced another drive, the ballot up to which it may lack that drive's state.
    forgotten: Option<Ballot>,
}

impl Mesh {
    /// Starts listening and connecting. Fails when the address to listen on cannot be had.
    pub fn start(runtime: &Runtime, options: MeshOptions) -> std::io::Result<Mesh> {
        let shared = Rc::new(CoreState {
            runtime: runtime.clone(),
            cluster: options.cluster,
            node: options.node,
            boot: options.boot,
            source: options
                .listen
                .map(|address| address.ip())
                .filter(|address| !address.is_unspecified()),
            storage_addresses: RefCell::default(),
            clock: options.clock,
            fences: CoreFences::new(options.fences),
            versions: options.versions,
            budget_bytes: options
                .budget_bytes
                .saturating_sub(options.remote_memory.as_ref().map_or(0, |memory| memory.pool_bytes)),
            deliveries: Budget::new(runtime, options.budget_bytes / 2),
            paths: Default::default(),
            port: Port::new(runtime, options.port),
            regions: options.regions,
            remote_memory: options.remote_memory,
            sessions: Cell::default(),
            secrets: RefCell::new(options.secrets),
            tls: RefCell::new(options.tls),
            layout: RefCell::new(options.layout),
            drives: RefCell::default(),
            skew: RefCell::default(),
            closed: Cell::new(false),
            refusals: RefCell::default(),
            anonymous_refusal: RefCell::default(),
            linked_boots: RefCell::default(),
            applied_revision: Cell::default(),
            enforce_at: Cell::default(),
            replaced_heard: RefCell::default(),
            touched: RefCell::default(),
            latency: RefCell::default(),
            jobs: RefCell::default(),
            health: RefCell::default(),
            events: RefCell::default(),
            local_reads: Cell::default(),
            cancellations: Arc::default(),
            arrived: Notify::default(),
        });
        options.drives.into_iter().for_each(|drive| shared.put_drive(drive));
        let sessions = Rc::new(Sessions::default());
        let local_address = Rc::new(Cell::new(None));
        if let Some(address) = options.listen {
            let listener = runtime.listen(address, true)?;
            local_address.set(Some(listener.local_address()?));
            runtime.spawn(sessions.clone().accept(shared.clone(), listener));
        }
        let mesh = Mesh {
            shared,
            links: Rc::default(),
            sessions,
            local_address,
            newest: Rc::default(),
        };
        mesh.relink("");
        runtime.spawn(mesh.clone().watch());
        Ok(mesh)
    }

    /// The address it listens on, if it does.
    pub fn local_address(&self) -> Option<SocketAddr> {
        self.local_address.get()
    }

    /// Accepts peers at one more address, until the result is aborted.
    pub fn listen_also(&self, address: SocketAddr) -> std::io::Result<AbortHandle> {
        let listener = self.shared.runtime.listen(address, true)?;
        let (accepting, handle) = abortable(self.sessions.clone().accept(self.shared.clone(), listener));
        self.shared.runtime.spawn(accepting.map(drop));
        Ok(handle)
    }

    /// Sets the addresses of nodes on the storage network, by ID. If this node has one, its links move there without losing requests.
    pub fn set_storage_addresses(&self, addresses: BTreeMap<u32, IpAddr>) {
        self.shared.storage_addresses.replace(addresses);
        self.links.borrow().values().for_each(|link| link.renew());
    }

    /// The current layout.
    pub fn layout(&self) -> Arc<ClusterLayout> {
        self.shared.layout.borrow().clone()
    }

    /// Called on every `Touched` that arrives (marks the table row stale).
    pub fn on_touched(&self, listener: impl Fn(&str, u64, Ballot) + 'static) {
        self.shared.touched.borrow_mut().push(Rc::new(listener));
    }

    /// Sets the source of the responses to `Latency`.
    pub fn report_latency(&self, source: Box<dyn Fn() -> Vec<u64>>) {
        *self.shared.latency.borrow_mut() = Some(source);
    }

    /// Sets what carries out the jobs of other nodes.
    pub fn on_job(&self, handler: crate::JobHandler) {
        *self.shared.jobs.borrow_mut() = Some(handler);
    }

    /// Sets what handles the messages of other nodes about slow members.
    pub fn on_health(&self, handler: crate::JobHandler) {
        *self.shared.health.borrow_mut() = Some(handler);
    }

    /// Called on everything about links that is worth a line in the log.
    pub fn on_event(&self, listener: impl Fn(&PeerEvent) + 'static) {
        self.shared.events.borrow_mut().push(Rc::new(listener));
    }

    /// The state of every link and of every rejected peer.
    pub fn peers(&self) -> Vec<PeerStatus> {
        let refusals = self.shared.refusals.borrow();
        let links = self.links.borrow();
        let linked = links.iter().map(|(node, link)| {
            let state = link.state();
            let refusal = refusals.get(node).cloned().unwrap_or_default();
            let reason = if state.reason.is_empty() { refusal } else { state.reason };
            let (frames, sends) = (state.frames, state.sends);
            PeerStatus {
                node: *node,
                connected: state.connected,
                reason,
                storage_failure: state.storage_failure,
                encrypted: state.encrypted,
                round_trip_us: state.round_trip_us,
                frames,
                sends,
                rdma: state.rdma,
            }
        });
        let unlinked = refusals.iter().filter(|(node, _)| !links.contains_key(node));
        let unauthenticated = unlinked.map(|(node, reason)| PeerStatus {
            node: *node,
            reason: reason.clone(),
            ..PeerStatus::default()
        });
        linked.chain(unauthenticated).collect()
    }

    /// Applies new secrets and a new layout on a configuration reload. Added nodes get links, and removed ones lose links and sessions. A
    /// link reconnects if its peer's address changed. A link that used an older secret is replaced without losing requests. A session whose
    /// secret is no longer accepted closes immediately.
    pub fn reload(&self, secrets: Vec<Vec<u8>>, layout: Arc<ClusterLayout>) {
        self.follow_incarnations();
        if self.shared.closed.get() {
            return;
        }
        let accepted: Vec<[u8; 8]> = secrets.iter().map(|secret| key_id(secret)).collect();
        self.shared.secrets.replace(secrets);
        self.shared.layout.replace(layout.clone());
        self.shared.skew.borrow_mut().retain(|node| layout.has_node(node));
        self.newest.borrow_mut().retain(|slot, _| layout.place(*slot).is_some());
        // A peer that is still misconfigured is rejected again.
        self.shared.refusals.borrow_mut().clear();
        self.sessions
            .close(|session| !layout.has_node(session.peer.node) || !accepted.contains(&session.peer.key_id));
        self.relink("the layout removed the node or changed its address");
        self.links.borrow().values().for_each(|link| link.renew());
    }

    /// Applies a new TLS configuration. Links are replaced without losing requests; the old connection stays until the peer accepts a new
    /// one. Sessions that the new configuration would reject close immediately.
    pub fn set_tls(&self, tls: Option<PeerTls>) {
        if let Some(tls) = &tls {
            self.sessions.close(|session| match session.stream.channel() {
                Some(channel) => !tls.still_trusts(channel),
                None => tls.is_required(),
            });
        }
        self.shared.tls.replace(tls);
        self.shared.refusals.borrow_mut().clear();
        self.links.borrow().values().for_each(|link| link.renew());
    }

    /// Adds a drive of this node, or replaces the one of the same slot.
    pub fn put_drive(&self, drive: LocalDrive) {
        self.shared.put_drive(drive);
    }

    /// Removes a drive. Further requests for its slot get `Wrong`.
    pub fn remove_drive(&self, slot: SlotId) {
        self.shared.remove_drive(slot);
    }

    /// Sends what the links have queued, such as commit marks that wait for another request, and then shuts down.
    pub async fn close(&self) {
        // The links stay in the mesh meanwhile, so that `watch` detects a peer that has stopped receiving.
        let links: Vec<Rc<PeerConnection>> = self.links.borrow().values().cloned().collect();
        join_all(links.iter().map(|link| link.flush(SHUTTING_DOWN))).await;
        self.shutdown();
    }

    /// Stops listening and closes all links at once. Queued frames are lost.
    pub fn shutdown(&self) {
        self.shared.closed.set(true);
        self.sessions.stop.notify();
        self.sessions.close(|_| true);
        let links = std::mem::take(&mut *self.links.borrow_mut());
        links.values().for_each(|link| link.close(SHUTTING_DOWN));
        let slots: Vec<SlotId> = self.shared.drives.borrow().keys().copied().collect();
        slots.into_iter().for_each(|slot| self.shared.remove_drive(slot));
    }

    /// Makes links fit the layout.
    fn relink(&self, reason: &str) {
        let layout = self.layout();
        let mut links = self.links.borrow_mut();
        links.retain(|id, link| {
            let keep = layout.nodes.iter().any(|node| node.id == *id && node.address == link.address);
            if !keep {
                link.close(reason);
            }
            keep
        });
        for node in layout.nodes.iter().filter(|node| node.id != self.shared.node) {
            links
                .entry(node.id)
                .or_insert_with(|| PeerConnection::start(&self.shared, node.id, node.address));
        }
    }

    async fn watch(self) {
        let runtime = self.shared.runtime.clone();
        let mut last = runtime.now();
        loop {
            runtime.sleep(WATCH_EVERY).await;
            if self.shared.closed.get() {
                return;
            }
            let now = runtime.now();
            let stalled = Duration::from_nanos(now.0 - last.0) > STALL;
            last = now;
            // Taken out first: listeners that hear of it may change the links.
            let links: Vec<Rc<PeerConnection>> = self.links.borrow().values().cloned().collect();
            links.iter().for_each(|link| link.watch(stalled));
            self.sessions.watch(now, stalled);
            self.watch_incarnations(now);
        }
    }
}
