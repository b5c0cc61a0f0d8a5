//! The state that all cores and the control plane's thread share, and the dispatch of work to cores.
//!
//! The locks here are held for a few instructions only. Anything longer is posted to the core that it concerns.

pub(crate) mod binding;
pub(crate) mod broadcast;
pub(crate) mod drive_record;
pub(crate) mod located;
pub(crate) mod places;
pub(crate) mod reopening;
pub(crate) mod storage_network;

use crate::control::ControlPlane;
use crate::control::port::ControlShared;
use crate::data_core::{self, Serving};
use crate::node::drive_record::DriveRecord;
use crate::node::places::Places;
use crate::plan::NodePlan;
use openlake_fabric::SharedEndpoints;
use openlake_http::{ControlReply, DigestCores, LoadLedger, LogCollector, Tables, TransferCores};
use openlake_io::{RemoteHandle, Runtime};
use openlake_object::{MasterKey, NodeLinks, NodeState, RebalanceOptions};
use openlake_peer::{AddressCredits, Clock, ClusterLayout, Fences, IncarnationMap, PeerTls, SharedPort};
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Called with the result of a long-running operation. Dropped instead if a core that is involved dies.
pub type Done = Box<dyn FnOnce(Result<(), String>) + Send>;

/// The progress of the node's start, and the state of its drives.
#[derive(Default)]
pub(crate) struct State {
    /// A handle to each running core.
    pub remotes: BTreeMap<usize, RemoteHandle>,
    pub drives: Vec<DriveRecord>,
    /// The highest boot number of all drives.
    pub boot: u32,
    /// How many cores have opened their drives, and how many serve.
    pub opened: usize,
    pub serving: usize,
    /// How many threads run.
    pub running: usize,
    pub stopping: bool,
    pub start: Option<Done>,
    pub stop: Option<Done>,
}

/// A running node.
pub struct Node {
    pub plan: NodePlan,
    pub(crate) places: Places,
    pub(crate) control_plane: Arc<dyn ControlPlane>,
    pub(crate) control: Arc<ControlShared>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) fences: Arc<Fences>,
    pub(crate) port: Arc<SharedPort>,
    /// Lines that wait for their delivery into buckets.
    pub(crate) logs: Arc<LogCollector>,
    /// The load of users and buckets, and their rate limits.
    pub load: Arc<LoadLedger>,
    pub(crate) digest_cores: DigestCores,
    pub(crate) transfer_cores: TransferCores,
    /// Paces the RDMA clients that state no credit.
    pub(crate) address_credits: Arc<AddressCredits>,
    pub(crate) endpoints: Arc<SharedEndpoints>,
    pub(crate) node_state: Arc<NodeState>,
    pub(crate) links: Arc<NodeLinks>,
    tables: Mutex<Arc<Tables>>,
    state: Mutex<State>,
    replies: Mutex<BTreeMap<usize, Vec<(u64, ControlReply)>>>,
    next_core: AtomicUsize,
}

impl Node {
    /// A node whose cores are about to start. `start` is called when all of them serve, or one of them can't.
    pub(crate) fn new(plan: NodePlan, tables: Tables, control_plane: Arc<dyn ControlPlane>, start: Done) -> Node {
        let (clock, fences) = (Arc::<Clock>::default(), Arc::<Fences>::default());
        fences.incarnations.start(plan.incarnation, &plan.incarnations);
        let node_state = NodeState::new(clock.clone(), fences.clone());
        node_state.keys().replace(plan.master_keys.clone());
        Node {
            places: Places::default(),
            control_plane,
            control: Arc::new(ControlShared::new(plan.cores)),
            node_state,
            links: Arc::default(),
            clock,
            fences,
            port: SharedPort::new(plan.settings.receive_window_bytes),
            logs: Arc::default(),
            load: Arc::default(),
            digest_cores: DigestCores::new(plan.cores),
            transfer_cores: TransferCores::new(plan.cores),
            address_credits: Arc::default(),
            endpoints: SharedEndpoints::new(plan.cores),
            tables: Mutex::new(Arc::new(divide_limits(tables, plan.cores))),
            state: Mutex::new(State {
                start: Some(start),
                running: plan.cores,
                ..State::default()
            }),
            replies: Mutex::default(),
            next_core: AtomicUsize::new(0),
            plan,
        }
    }
    /// The current tables.
    pub(crate) fn tables(&self) -> Arc<Tables> {
        self.tables.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
    /// Replaces the tables on every core.
    pub fn set_tables(&self, tables: Tables) {
        let tables = Arc::new(divide_limits(tables, self.plan.cores));
        *self.tables.lock().unwrap_or_else(PoisonError::into_inner) = tables.clone();
        self.each_serving(move |serving| serving.server.set_tables(tables.clone()));
    }
    /// Replaces secrets, certificates and the layout on every core.
    pub fn set_peers(&self, secrets: Vec<Vec<u8>>, tls: Option<PeerTls>, layout: Arc<ClusterLayout>) {
        self.each_serving(move |serving| {
            if let Some(mesh) = serving.mesh {
                mesh.set_tls(tls.clone());
                mesh.reload(secrets.clone(), copy_for_core(&layout));
            }
        });
    }
    /// Pauses, resumes or limits rebalancing on every core. Call it before `set_peers`, so that no move begins under earlier options.
    pub fn set_rebalance(&self, options: RebalanceOptions) {
        self.each_serving(move |serving| {
            if let Some(store) = serving.storage.store() {
                store.drives.set_rebalance(options);
            }
        });
    }
    /// Lets the drives that are rolled back serve what they have.
    pub fn accept_rollbacks(&self) {
        self.each_serving(|serving| {
            if let Some(store) = serving.storage.store() {
                store.drives.accept_rollbacks();
            }
        });
    }
    /// Raises the incarnations of members. Call it before `set_peers`, so that no core mistakes a replacement for a change of address.
    pub fn set_incarnations(&self, incarnations: &IncarnationMap) {
        self.fences.incarnations.configure(incarnations);
    }
    /// Replaces the master keys, which all cores share.
    pub fn set_master_keys(&self, keys: Vec<MasterKey>) {
        self.node_state.keys().replace(keys);
    }
    /// The control plane is alive.
    pub fn heartbeat(&self) {
        self.control.heartbeat.fetch_add(1, Ordering::Relaxed);
        self.control.stalls.note_heartbeat(self.plan.cores, openlake_io::blocking::now());
    }
    /// Begins to serve S3.
    pub fn open(&self) {
        self.each_serving(|serving| serving.server.open());
    }
    /// Marks the node not ready. It continues to serve S3, but closes each connection after its response.
    pub fn leave(&self) {
        self.each_serving(|serving| serving.server.leave());
    }
    /// The progress of joining the cluster, and what it waits for.
    pub fn join_status(&self) -> String {
        self.node_state.join_status()
    }
    /// All drives of the node, and its boot number.
    pub(crate) fn drives(&self) -> (Vec<DriveRecord>, u32) {
        let state = self.state();
        (state.drives.clone(), state.boot)
    }
    /// Changes the records of all drives.
    pub(crate) fn change_drives<T>(&self, change: impl FnOnce(&mut [DriveRecord]) -> T) -> T {
        change(&mut self.state().drives)
    }
    /// Changes the record of one drive.
    pub(crate) fn change_drive(&self, index: u32, change: impl FnOnce(&mut DriveRecord)) {
        let mut state = self.state();
        if let Some(drive) = state.drives.iter_mut().find(|drive| drive.index == index) {
            change(drive);
        }
    }
    /// A handle to a core, if it is running.
    pub fn remote(&self, core: usize) -> Option<RemoteHandle> {
        self.state().remotes.get(&core).cloned()
    }
    /// How many cores run.
    pub(crate) fn live_cores(&self) -> usize {
        self.state().remotes.len()
    }
    /// Posts work to every core that runs.
    pub(crate) fn post_all(&self, work: impl Fn() -> Box<dyn FnOnce(&Runtime) + Send>) {
        let remotes = self.state().remotes.clone();
        for remote in remotes.values() {
            remote.post(work());
        }
    }
    /// Does something on every core that serves.
    pub(crate) fn each_serving(&self, work: impl Fn(Serving) + Clone + Send + 'static) {
        self.post_all(|| {
            let work = work.clone();
            Box::new(move |_runtime| {
                if let Some(serving) = data_core::serving() {
                    work(serving);
                }
            })
        });
    }
    /// Runs `work` on one of the cores, round-robin. If none is left, or that one dies, `work` is dropped.
    pub fn run_on_any<Work, Task>(&self, work: Work)
    where
        Work: FnOnce(Serving) -> Task + Send + 'static,
        Task: Future<Output = ()> + 'static,
    {
        let next = self.next_core.fetch_add(1, Ordering::Relaxed);
        let remote = {
            let state = self.state();
            state.remotes.values().nth(next % state.remotes.len().max(1)).cloned()
        };
        let Some(remote) = remote else { return };
        remote.post(Box::new(move |runtime| {
            let Some(serving) = data_core::serving() else { return };
            runtime.spawn(work(serving));
        }));
    }
    /// Sends the control plane's reply to the core that waits for it. Replies that accumulate until the core runs share one wakeup.
    pub fn reply(self: &Arc<Node>, id: u64, reply: ControlReply) {
        let core = (id >> 32) as usize;
        let is_first = {
            let mut replies = self.replies.lock().unwrap_or_else(PoisonError::into_inner);
            let waiting = replies.entry(core).or_default();
            waiting.push((id, reply));
            waiting.len() == 1
        };
        if !is_first {
            return;
        }
        let Some(remote) = self.remote(core) else { return };
        let node = self.clone();
        remote.post(Box::new(move |_runtime| {
            let replies = node.replies.lock().unwrap_or_else(PoisonError::into_inner).remove(&core);
            let Some(serving) = data_core::serving() else { return };
            for (id, reply) in replies.unwrap_or_default() {
                serving.control.reply(id, reply);
            }
        }));
    }
    /// Finds out whether the client of the request with this id still waits for the reply. If its core has died, `done` is dropped.
    pub fn is_reply_awaited(&self, id: u64, done: impl FnOnce(bool) + Send + 'static) {
        let Some(remote) = self.remote((id >> 32) as usize) else { return };
        remote.post(Box::new(move |runtime| {
            let Some(serving) = data_core::serving() else { return };
            runtime.spawn(async move { done(serving.control.is_reply_awaited(id).await) });
        }));
    }
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Every operation clones the layout's `Arc`. With a copy for each core, cores do not share its reference count.
pub(crate) fn copy_for_core(layout: &ClusterLayout) -> Arc<ClusterLayout> {
    Arc::new(layout.clone())
}

/// Each core counts only its own connections, so it gets its part of the limit.
fn divide_limits(mut tables: Tables, cores: usize) -> Tables {
    tables.limits.connections = tables.limits.connections.div_ceil(cores as u32);
    tables
}
