//! The status of a node: its drives, links and counters, aggregated over all cores.

mod links;

use crate::data_core;
use crate::node::Node;
use crate::node::drive_record::DriveRecord;
use openlake_drive::{CacheUsage, DriveState, DriveStatus, Neighbor, shared_storage};
use openlake_fabric::{Device, PinnedMemory};
use openlake_http::{AbortCounters, DirectCounters, Latency, PathCounters, RdmaCounters, ServerCounters};
use openlake_io::{BufferMemory, WorkCounts};
use openlake_object::{DegradedReads, HealStatus, LifecycleStatus, RebalanceStatus, SlotCalls, SlowMember, Store};
use openlake_peer::{Mesh, PeerStatus, PortStatus, SlotId, TransferBytes};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

/// State and counters of a node.
pub struct NodeStatus {
    /// The I/O engine of most cores, and why it is that one.
    pub engine_kind: String,
    pub engine_reason: String,
    /// Whether RDMA can be used, and with what, or why not.
    pub rdma_loaded: bool,
    pub rdma_reason: String,
    /// Devices for RDMA, each with its open endpoints.
    pub rdma_devices: BTreeMap<Device, usize>,
    pub rdma_memory: PinnedMemory,
    /// Requests with a client memory region.
    pub rdma: RdmaCounters,
    pub direct: DirectCounters,
    pub aborts: AbortCounters,
    pub cores: usize,
    pub live_cores: usize,
    pub boot: u32,
    /// The bucket table is loaded.
    pub loaded: bool,
    pub connections: u64,
    pub connections_total: u64,
    /// Bytes of bodies that were hashed on another core than their own.
    pub offloaded_digest_bytes: u64,
    pub control_waiting: u32,
    pub control_refused: u64,
    pub drives: Vec<DriveReport>,
    /// The path of each spare drive, and why it cannot be used, or an empty text if it can.
    pub spares: Vec<(String, String)>,
    /// By bucket name, the sums over the drives of this node.
    pub caches: BTreeMap<String, CacheUsage>,
    pub linked_buckets: Vec<openlake_object::NodeLink>,
    pub peers: Vec<PeerStatus>,
    /// Each with the time for which the node has known it.
    pub slow_members: Vec<(SlowMember, Duration)>,
    /// Bulk data by the path that it took.
    pub transfers: Vec<TransferBytes>,
    pub port: PortStatus,
    /// Of the sets that this node leads, by ascending id.
    pub rebalance: Vec<RebalanceStatus>,
    /// Per kind of request, as in [`ServerCounters`].
    pub operations: BTreeMap<String, [u64; 5]>,
    pub latencies: BTreeMap<String, Latency>,
    pub buffers: BufferMemory,
    /// One entry per core.
    pub degraded_reads: Vec<DegradedReads>,
    /// One entry per core.
    pub slot_calls: Vec<SlotCalls>,
    /// One entry per core.
    pub work: Vec<WorkCounts>,
}

/// A drive of the node.
pub struct DriveReport {
    pub record: DriveRecord,
    /// Healthy, Suspect, Rebuilding or Failed; and why.
    pub state: &'static str,
    pub reason: String,
    /// Problems of the underlying storage that do not stop the drive from serving.
    pub warnings: Vec<String>,
    pub status: Option<DriveStatus>,
    pub healing: Option<HealStatus>,
    /// `None`: it never led its set.
    pub lifecycle: Option<LifecycleStatus>,
    /// Hints that the node keeps for drives of other nodes. Its first drive reports them.
    pub hints_held: u64,
}

/// The report of one core.
struct Part {
    drives: Vec<(u32, DriveStatus)>,
    /// One entry per drive and cache bucket whose name is known.
    caches: Vec<(String, CacheUsage)>,
    linked_buckets: Vec<openlake_object::NodeLink>,
    peers: Vec<PeerStatus>,
    transfers: Vec<TransferBytes>,
    counters: ServerCounters,
    healing: BTreeMap<SlotId, HealStatus>,
    lifecycle: BTreeMap<SlotId, LifecycleStatus>,
    rebalance: Vec<RebalanceStatus>,
    hints_held: u64,
    buffers: BufferMemory,
    degraded_reads: DegradedReads,
    slot_calls: SlotCalls,
    slow_members: Vec<(SlowMember, Duration)>,
    work: WorkCounts,
}

/// Receives the status of the node.
type Report = Box<dyn FnOnce(NodeStatus) + Send>;

/// Collects the parts. It reports when the last core drops it, so the part of a core that dies is just missing.
struct Gathering {
    node: Arc<Node>,
    parts: Mutex<Vec<Part>>,
    report: Mutex<Option<Report>>,
}

impl Drop for Gathering {
    fn drop(&mut self) {
        let parts = std::mem::take(self.parts.get_mut().unwrap_or_else(PoisonError::into_inner));
        if let Some(report) = self.report.get_mut().unwrap_or_else(PoisonError::into_inner).take() {
            report(merge(&self.node, parts));
        }
    }
}

/// Asks every core, and calls `report` with the aggregate.
pub fn gather_status(node: &Arc<Node>, report: Box<dyn FnOnce(NodeStatus) + Send>) {
    let gathering = Arc::new(Gathering {
        node: node.clone(),
        parts: Mutex::default(),
        report: Mutex::new(Some(report)),
    });
    node.post_all(|| {
        let gathering = gathering.clone();
        Box::new(move |_runtime| {
            let part = part_of_core();
            gathering.parts.lock().unwrap_or_else(PoisonError::into_inner).push(part);
        })
    });
}

fn part_of_core() -> Part {
    let drives = data_core::owned_drives();
    let drives = drives.iter().map(|owned| {
        owned.drive.check_place();
        (owned.index, owned.drive.status())
    });
    let serving = data_core::serving();
    let serving = serving.as_ref();
    let store = serving.and_then(|serving| serving.storage.store());
    let mesh = serving.and_then(|serving| serving.mesh.as_ref());
    let drives: Vec<_> = drives.collect();
    let caches = drives.iter().flat_map(|(_, status)| &status.cache_buckets);
    let caches = caches.filter_map(|(id, usage)| Some((store?.catalog.bucket_name(*id)?, *usage)));
    Part {
        caches: caches.collect(),
        linked_buckets: serving
            .and_then(|serving| Some(serving.links.as_ref()?.of_node()))
            .unwrap_or_default(),
        drives,
        peers: mesh.map(Mesh::peers).unwrap_or_default(),
        transfers: mesh.map(Mesh::transfers).unwrap_or_default(),
        counters: serving.map(|serving| serving.server.counters()).unwrap_or_default(),
        healing: store.map(|store| store.drives.heal_status()).unwrap_or_default(),
        lifecycle: store.map(|store| store.lifecycle.status()).unwrap_or_default(),
        rebalance: store.map(|store| store.drives.rebalance_status()).unwrap_or_default(),
        hints_held: store.map_or(0, |store| store.drives.hints_held() as u64),
        buffers: openlake_io::buffer_memory(),
        degraded_reads: store.map(Store::degraded_reads).unwrap_or_default(),
        slot_calls: store.map(Store::slot_calls).unwrap_or_default(),
        slow_members: store.map(Store::slow_members).unwrap_or_default(),
        work: openlake_io::work_counts(),
    }
}

fn merge(node: &Node, parts: Vec<Part>) -> NodeStatus {
    let (records, boot) = node.drives();
    let mut status = NodeStatus {
        engine_kind: node.plan.engine.name(node.plan.cores),
        engine_reason: node.plan.engine.reason(node.plan.cores),
        rdma_loaded: node.plan.rdma.is_loaded(),
        rdma_reason: node.plan.rdma.reason(),
        rdma_devices: node.plan.rdma.devices(),
        rdma_memory: node.plan.rdma.pinned_memory(),
        rdma: RdmaCounters::default(),
        direct: DirectCounters::default(),
        aborts: AbortCounters::default(),
        cores: node.plan.cores,
        live_cores: node.live_cores(),
        boot,
        loaded: node.fences.is_loaded(),
        connections: 0,
        connections_total: 0,
        offloaded_digest_bytes: node.digest_cores.offloaded_bytes(),
        control_waiting: node.control.waiting.load(Ordering::Relaxed),
        control_refused: node.control.refused.load(Ordering::Relaxed),
        drives: Vec::new(),
        spares: node.places.spares(),
        caches: BTreeMap::new(),
        linked_buckets: Vec::new(),
        peers: Vec::new(),
        transfers: Vec::new(),
        port: node.port.status(),
        rebalance: Vec::new(),
        operations: BTreeMap::new(),
        latencies: BTreeMap::new(),
        buffers: BufferMemory::default(),
        degraded_reads: parts.iter().map(|part| part.degraded_reads).collect(),
        slot_calls: parts.iter().map(|part| part.slot_calls).collect(),
        slow_members: parts.first().map(|part| part.slow_members.clone()).unwrap_or_default(),
        work: parts.iter().map(|part| part.work).collect(),
    };
    let (mut peers, mut drives, mut healing, mut hints_held) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new(), 0);
    let mut lifecycle = BTreeMap::new();
    for part in parts {
        status.connections += part.counters.connections;
        status.connections_total += part.counters.connections_total;
        status.buffers.in_use += part.buffers.in_use;
        status.buffers.kept += part.buffers.kept;
        for (name, counters) in part.counters.operations {
            let sums = status.operations.entry(name).or_default();
            sums.iter_mut().zip(counters).for_each(|(sum, count)| *sum += count);
        }
        for (operation, latency) in part.counters.latencies {
            status.latencies.entry(operation).or_default().merge(&latency);
        }
        for (bucket, usage) in part.caches {
            let sum = status.caches.entry(bucket).or_default();
            *sum = sum.plus(usage);
        }
        status.linked_buckets.extend(part.linked_buckets);
        status.rdma.merge(part.counters.rdma);
        status.direct.merge(part.counters.direct);
        status.aborts.merge(part.counters.aborts);
        part.peers.into_iter().for_each(|link| links::add(&mut peers, link));
        add_transfers(&mut status.transfers, part.transfers);
        add_transfers(&mut status.transfers, client_transfers(part.counters.paths));
        drives.extend(part.drives);
        healing.extend(part.healing);
        lifecycle.extend(part.lifecycle);
        status.rebalance.extend(part.rebalance);
        hints_held += part.hints_held;
    }
    // Two cores report a set while its lead passes from one drive of this node to another.
    status.rebalance.sort_by_key(|report| (report.set, Reverse(report.sequence)));
    status.rebalance.dedup_by_key(|report| report.set);
    status.peers = peers.into_values().collect();
    status.drives = report_drives(records, drives, healing);
    for drive in &mut status.drives {
        drive.lifecycle = lifecycle.remove(&drive.record.slot);
    }
    if let Some(first) = status.drives.iter_mut().min_by_key(|drive| drive.record.index) {
        first.hints_held = hints_held;
    }
    status
}

fn client_transfers(paths: PathCounters) -> Vec<TransferBytes> {
    let flow = "client";
    let transfer = |(path, reason, bytes)| TransferBytes { flow, path, reason, bytes };
    paths.rows().map(transfer).collect()
}

fn add_transfers(sums: &mut Vec<TransferBytes>, more: Vec<TransferBytes>) {
    let labels = |transfer: &TransferBytes| (transfer.flow, transfer.path, transfer.reason);
    for transfer in more {
        match sums.iter_mut().find(|sum| labels(sum) == labels(&transfer)) {
            Some(sum) => sum.bytes += transfer.bytes,
            None => sums.push(transfer),
        }
    }
}

fn report_drives(
    records: Vec<DriveRecord>,
    mut drives: BTreeMap<u32, DriveStatus>,
    mut healing: BTreeMap<SlotId, HealStatus>,
) -> Vec<DriveReport> {
    let neighbors: Vec<_> = records.iter().filter_map(|record| neighbor(record, &drives)).collect();
    let warnings: Vec<_> = records.iter().map(|record| warnings(record, &drives, &neighbors)).collect();
    let report = |(record, warnings): (DriveRecord, Vec<String>)| {
        let status = drives.remove(&record.index);
        let (state, reason) = match (&record.result, status.as_ref().map(|status| &status.state)) {
            (Err(reason), _) => ("Failed", reason.clone()),
            (Ok(_), Some(DriveState::Healthy)) => ("Healthy", String::new()),
            (Ok(_), Some(DriveState::Suspect(concern))) => ("Suspect", concern.to_string()),
            (Ok(_), Some(DriveState::Rebuilding(reason))) => ("Rebuilding", reason.clone()),
            (Ok(_), Some(DriveState::Failed(reason))) => ("Failed", reason.clone()),
            (Ok(_), None) => ("Failed", format!("core {} is not responding", record.core)),
        };
        DriveReport {
            state,
            reason,
            warnings,
            healing: healing.remove(&record.slot),
            lifecycle: None,
            hints_held: 0,
            record,
            status,
        }
    };
    records.into_iter().zip(warnings).map(report).collect()
}

/// What the warnings of other drives need to know of an open one.
fn neighbor<'a>(record: &'a DriveRecord, drives: &'a BTreeMap<u32, DriveStatus>) -> Option<Neighbor<'a>> {
    drives.get(&record.index).map(|status| Neighbor {
        path: &record.path,
        storage: &status.storage,
        mount_check: record.mount_check,
    })
}

/// Warnings about a drive's storage, alone and in relation to the node's other drives.
fn warnings(record: &DriveRecord, drives: &BTreeMap<u32, DriveStatus>, neighbors: &[Neighbor<'_>]) -> Vec<String> {
    let Some(status) = drives.get(&record.index) else {
        return Vec::new();
    };
    let this = neighbors.iter().find(|neighbor| neighbor.path == record.path);
    let shared = this.map(|this| shared_storage(this, neighbors));
    status.warnings.iter().cloned().chain(shared.into_iter().flatten()).collect()
}
