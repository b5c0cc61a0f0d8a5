//! One node of a simulated cluster: what its process does from start to service.
//!
//! The same steps as the real node's: open the drives, learn the boot number, start mesh and coordinator, join, serve clients.

use crate::history::History;
use crate::interceptor::{InterceptedSlots, Interceptor};
use crate::remote::Remote;
use openlake_drive::{Adoption, DiscardMode, DiscardOptions, Drive, DriveOptions, MountCheck, Tuning};
use openlake_fabric::{SimMemory, SimRegions};
use openlake_io::Runtime;
use openlake_object::{HealOptions, Links, LocalSlot, MasterKey, NodeLinks, NodeState, RebalanceOptions, Slots, Store, StoreOptions};
use openlake_peer::{
    Clock, ClusterLayout, DEFAULT_BUDGET_BYTES, Fences, IncarnationMap, LocalDrive, Mesh, MeshOptions, PeerTls, RemoteMemory, SlotId,
    TlsOptions, Versions,
};
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A coordinator's memory for the bodies of clients: little, so that they meet its end.
pub const BODY_BYTES: usize = 1 << 20;

/// For the runs that discard. Their drives are mostly directories.
pub const DISCARDS: DiscardOptions = DiscardOptions {
    mode: DiscardMode::Always,
    bytes_per_second: 1 << 30,
};

/// How often a node rereads its membership.
const RELOAD_EVERY: Duration = Duration::from_millis(50);
/// Shorter than on real drives, so that purging meets load and faults.
const PURGE_DELAY: Duration = Duration::from_secs(1);
const SECRET: &[u8] = b"the secret of a simulated cluster";

/// The part of a node's configuration that changes when a machine is replaced or a layout is published.
#[derive(Clone, PartialEq, Eq)]
pub struct Membership {
    pub layout: Arc<ClusterLayout>,
    pub incarnations: IncarnationMap,
}

/// A node's configuration.
#[derive(Clone)]
pub struct NodeOptions {
    pub cluster: [u8; 16],
    pub node: u32,
    pub listen: SocketAddr,
    pub layout: Arc<ClusterLayout>,
    /// The incarnation of its machine.
    pub incarnation: u32,
    /// If present at the start, it overrides `layout` and is reloaded.
    pub membership: Rc<RefCell<Option<Membership>>>,
    pub slots: Vec<SlotId>,
    /// Coordinators, as many as cores.
    pub cores: usize,
    /// Blank drives may be formatted.
    pub bootstrap: bool,
    /// The same for a node whose pool joins a running cluster.
    pub joining: bool,
    pub rebalance: Rc<Cell<RebalanceOptions>>,
    pub deadline: Duration,
    /// Of each drive.
    pub capacity_bytes: u64,
    /// `None`: by the capacity.
    pub segment_bytes: Option<u32>,
    /// The drives are made to fail or hang just now, so that some may not open.
    pub drives_fail: Rc<Cell<bool>>,
    /// Disks err now and then, so that some may not open.
    pub disks_err: bool,
    /// Filled with the drives once they are open.
    pub drives: Rc<RefCell<Vec<Drive>>>,
    /// Receives the progress of joining.
    pub state: Rc<RefCell<Option<Arc<NodeState>>>>,
    pub healing: HealOptions,
    /// Of each coordinator.
    pub body_bytes: usize,
    /// Links run over TLS by it; none: without.
    pub tls: Option<TlsOptions>,
    /// The fabric for bulk transfers; none: they use the links.
    pub memory: Option<SimMemory>,
    pub interceptor: Option<Rc<Interceptor>>,
    /// None: the node runs no links.
    pub remote: Option<Remote>,
}

/// What serves once a node has joined. Ends with the node's process.
#[derive(Clone)]
pub struct Serving {
    pub runtime: Runtime,
    /// The coordinator of the first core.
    pub store: Store,
    /// Those of all cores.
    pub stores: Vec<Store>,
    /// Those of all cores, if a remote is declared.
    pub links: Vec<Links>,
    pub drives: Vec<Drive>,
    pub mesh: Mesh,
    /// Memory of clients at this node, if there is RDMA.
    pub memory: Option<Rc<SimRegions>>,
}

/// Where a slot's drive is mounted.
pub fn drive_path(slot: SlotId) -> PathBuf {
    PathBuf::from(format!("/set-{}-slot-{}", slot.set, slot.slot))
}

/// The life of a node's process until it serves; `None` when it never will.
pub async fn start(runtime: Runtime, options: NodeOptions, history: History) -> Option<Serving> {
    let mut drives = Vec::new();
    let mut boot = u32::try_from(runtime.wall_ms() / 1000).unwrap_or(u32::MAX);
    for &slot in &options.slots {
        match open(&runtime, &options, slot, boot).await {
            Ok(drive) => {
                boot = boot.max(drive.boot());
                // Until the healer has heard that no other one took its place.
                drive.hold();
                drives.push((slot, drive));
            }
            Err(_) if options.disks_err || options.drives_fail.get() => {}
            Err(error) => {
                history.problem(
                    runtime.now(),
                    format!("node {} cannot open its drive of {slot}: {error}", options.node),
                );
            }
        }
    }
    *options.drives.borrow_mut() = drives.iter().map(|(_, drive)| drive.clone()).collect();
    let clock: Arc<Clock> = Arc::default();
    let fences: Arc<Fences> = Arc::default();
    let membership = options.membership.borrow().clone();
    if let Some(membership) = &membership {
        fences.incarnations.start(options.incarnation, &membership.incarnations);
    }
    let local = |(slot, drive): &(SlotId, Drive)| LocalDrive {
        slot: *slot,
        drive: Some(Rc::new(drive.clone())),
        owner: runtime.remote(),
    };
    let tls = options.tls.as_ref().map(PeerTls::new).transpose();
    let tls = tls.unwrap_or_else(|error| {
        history.problem(runtime.now(), format!("node {} cannot use its certificate: {error}", options.node));
        None
    });
    let remote_memory = options.memory.as_ref().map(|memory| remote_memory(memory, &runtime));
    let mesh = Mesh::start(
        &runtime,
        MeshOptions {
            cluster: options.cluster,
            node: options.node,
            boot,
            versions: Versions::SPOKEN,
            budget_bytes: DEFAULT_BUDGET_BYTES,
            port: openlake_peer::SharedPort::new(None),
            regions: remote_memory.as_ref().map(|memory| memory.others.clone()),
            remote_memory,
            secrets: vec![SECRET.to_vec()],
            tls,
            layout: membership.as_ref().map_or(&options.layout, |first| &first.layout).clone(),
            clock: clock.clone(),
            fences: fences.clone(),
            drives: drives.iter().map(local).collect(),
            listen: Some(options.listen),
        },
    );
    let mesh = match mesh {
        Ok(mesh) => mesh,
        Err(error) => {
            history.problem(runtime.now(), format!("node {} cannot listen: {error}", options.node));
            return None;
        }
    };
    if let Some(first) = membership {
        runtime.spawn(reload(
            runtime.clone(),
            mesh.clone(),
            fences.clone(),
            first,
            options.membership.clone(),
        ));
    }
    let state = NodeState::new(clock, fences);
    state.keys().replace(vec![MasterKey {
        id: "simulated".to_owned(),
        secret: [7; 32],
    }]);
    *options.state.borrow_mut() = Some(state.clone());
    let registered = |(slot, drive): &(SlotId, Drive)| {
        let identity = drive.identity();
        LocalSlot {
            slot: *slot,
            drive: identity.drive,
            generation: identity.generation,
        }
    };
    let slots = drives.iter().map(registered).collect();
    let drives: Vec<Drive> = drives.into_iter().map(|(_, drive)| drive).collect();
    let options_of_store = StoreOptions {
        node: options.node,
        boot,
        deadline: options.deadline,
        body_bytes: options.body_bytes,
        state,
        slots,
        drives: drives.clone(),
    };
    let way_to_slots: Rc<dyn Slots> = match options.interceptor {
        None => Rc::new(mesh.clone()),
        Some(interceptor) => Rc::new(InterceptedSlots {
            interceptor,
            runtime: runtime.clone(),
            mesh: mesh.clone(),
            node: options.node,
        }),
    };
    // Drives are looked after by one core.
    let others = (1..options.cores).map(|_| {
        let drives = Vec::new();
        Store::over(
            &runtime,
            way_to_slots.clone(),
            StoreOptions {
                drives,
                ..options_of_store.clone()
            },
        )
    });
    let others: Vec<Store> = others.collect();
    let store = Store::over(&runtime, way_to_slots, options_of_store);
    let stores: Vec<Store> = std::iter::once(store.clone()).chain(others).collect();
    store.drives.set_rebalance(options.rebalance.get());
    let node_links = Arc::<NodeLinks>::default();
    let start_links = |store| {
        Some(Links::start(
            store,
            node_links.clone(),
            options.remote.as_ref()?.access(&runtime, options.node),
        ))
    };
    let links = stores.iter().filter_map(start_links).collect();
    let settling = store.clone();
    runtime.spawn(async move { settling.reconciler.resolve_loop().await });
    for store in stores.clone() {
        let healing = options.healing.clone();
        runtime.spawn(async move { store.drives.heal_loop(healing).await });
    }
    if let Err(error) = store.join(options.cluster, options.bootstrap).await {
        history.problem(runtime.now(), format!("node {} cannot join: {error:?}", options.node));
        return None;
    }
    // They may have changed while it joined.
    store.drives.set_rebalance(options.rebalance.get());
    history.event(runtime.now(), &format!("node {} serves with boot number {boot}", options.node));
    Some(Serving {
        store,
        stores,
        links,
        drives,
        mesh,
        memory: options.memory.map(|memory| memory.of_node(&runtime)),
        runtime,
    })
}

/// Applies changes of the membership, in the order of the real node.
async fn reload(runtime: Runtime, mesh: Mesh, fences: Arc<Fences>, mut applied: Membership, file: Rc<RefCell<Option<Membership>>>) {
    loop {
        runtime.sleep(RELOAD_EVERY).await;
        let changed = file.borrow().clone().filter(|newest| *newest != applied);
        if let Some(newest) = changed {
            fences.incarnations.configure(&newest.incarnations);
            mesh.reload(vec![SECRET.to_vec()], newest.layout.clone());
            applied = newest;
        }
    }
}

/// A little of it, so that nodes meet its end.
fn remote_memory(memory: &SimMemory, runtime: &Runtime) -> RemoteMemory {
    let regions = memory.of_node(runtime);
    let mut memory = RemoteMemory::new(runtime, regions.clone(), regions, 1 << 20);
    memory.least_bytes = 4096;
    memory
}

/// Everything soon, but for the grace of tombstones, which is longer than any request lives.
pub fn usual_healing() -> HealOptions {
    HealOptions {
        pause: Duration::from_millis(200),
        compare_every: Duration::from_secs(2),
        // Comparisons are frequent anyway, and a test that turns them off wants hints alone to heal.
        compare_after_outage: Duration::MAX,
        scrub_every: Duration::from_secs(3),
        collect_every: Duration::from_secs(600),
        grace: Duration::from_secs(3600),
        parts_grace: Duration::from_secs(2),
        busy_share: 50,
    }
}

async fn open(runtime: &Runtime, options: &NodeOptions, slot: SlotId, boot_at_least: u32) -> Result<Drive, String> {
    let drive = DriveOptions {
        path: drive_path(slot),
        cluster: options.cluster,
        set: slot.set,
        slot: u32::from(slot.slot),
        set_epoch: options.layout.epoch,
        mount_check: MountCheck::Strict,
        adoption: if options.bootstrap || options.joining {
            Adoption::FormatNew
        } else {
            Adoption::Replace
        },
        capacity_bytes: Some(options.capacity_bytes),
        cache_bytes: 1 << 20,
        // Less than the rows of a run, so that rows are let go and read again.
        index_bytes: 256 << 10,
        boot_at_least,
    };
    let tuning = Tuning {
        segment_bytes: options.segment_bytes,
        purge_delay: Some(PURGE_DELAY),
        ..Tuning::default()
    };
    Drive::open_early_tuned(runtime, drive, tuning)
        .await
        .map_err(|error| format!("{error:?}"))
}
