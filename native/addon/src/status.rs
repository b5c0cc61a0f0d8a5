//! The status of the node, for JavaScript.

mod counters;
mod direct;
mod rebalance;
mod slow_members;
mod transfers;

use crate::cache::{NodeCache, node_cache_object};
use crate::link_status::{NodeLink, node_link_object};
use crate::status::counters::{Counter, counter_object, drive_counters, heal_counters, lifecycle_counters};
use crate::status::direct::{DirectStatus, direct_object};
use crate::status::rebalance::{SetRebalance, rebalance_object};
use crate::status::slow_members::{SlowMember, slow_member_object};
use crate::status::transfers::{TransferBytes, transfer_object};
use napi_derive::napi;
use openlake_http::LATENCY_BOUNDS_US;
use openlake_io::{DurabilityClass, WorkCounts};
use openlake_node::{DriveReport, NodeStatus};
use openlake_object::{DegradedReads, HealStatus, SlotCalls};
use openlake_peer::Urgency;

/// State and counters of the node.
#[napi(object)]
pub struct EngineStatus {
    pub engine_kind: String,
    pub engine_reason: String,
    pub rdma: RdmaStatus,
    pub direct: DirectStatus,
    pub cores: u32,
    pub live_cores: u32,
    pub boot: u32,
    /// The bucket table has been read since the start.
    pub loaded: bool,
    pub connections: f64,
    pub connections_total: f64,
    /// Responses that ended before the end of their body, by cause.
    pub aborted_responses: Vec<Counter>,
    pub offloaded_digest_bytes: f64,
    pub control_waiting: u32,
    pub control_refused: f64,
    pub drives: Vec<DriveStatus>,
    pub spares: Vec<SpareStatus>,
    /// Absent if the drives of this node know no cache bucket.
    pub caches: Option<Vec<NodeCache>>,
    pub linked_buckets: Option<Vec<NodeLink>>,
    pub peers: Vec<PeerStatus>,
    pub slow_members: Option<Vec<SlowMember>>,
    pub transfers: Vec<TransferBytes>,
    pub port: PortStatus,
    /// Of the sets that this node leads.
    pub rebalance: Vec<SetRebalance>,
    pub operations: Vec<OperationCounters>,
    pub latencies: Latencies,
    /// Bytes of buffers, in use and pooled. Drives report their own memory.
    pub memory: Vec<Counter>,
    pub degraded_reads: DegradedReadCounters,
    pub slot_calls: SlotCallCounters,
    pub work: WorkCounters,
}

/// A configured path that no slot uses.
#[napi(object)]
pub struct SpareStatus {
    pub path: String,
    /// Why it cannot replace a failed drive. Empty if it can.
    pub problem: String,
}

/// `WorkCounts` of native/io, summed over all cores.
#[napi(object)]
pub struct WorkCounters {
    pub allocations: f64,
    pub submissions: f64,
    pub ring_enters: f64,
    pub registered_bytes: f64,
    pub zero_copy_bytes: f64,
    pub zero_copy_fallbacks: f64,
}

/// `DegradedReads` of native/object, summed over all cores.
#[napi(object)]
pub struct DegradedReadCounters {
    pub hedged: f64,
    pub failed: f64,
    pub repairs: f64,
    pub damaged_blocks: f64,
    pub reconstructed_blocks: f64,
}

/// `SlotCalls` of native/object, summed over all cores.
#[napi(object)]
pub struct SlotCallCounters {
    pub read: f64,
    pub write: f64,
    pub other: f64,
}

/// S3 over RDMA on this node.
#[napi(object)]
pub struct RdmaStatus {
    pub loaded: bool,
    /// The library in use, or why there is none.
    pub reason: String,
    pub devices: Vec<RdmaDevice>,
    /// Memory that libfabric has pinned for RDMA NICs.
    pub pinned_bytes: f64,
    /// Buffers that were registered with them.
    pub registrations: f64,
    /// Requests with a client memory region, by outcome: moved, declined, failed.
    pub requests: Vec<Counter>,
    pub written_bytes: f64,
    pub read_bytes: f64,
    /// Why requests were declined or failed, and how many.
    pub reasons: Vec<Counter>,
}

/// A device that is available for RDMA, or was used.
#[napi(object)]
pub struct RdmaDevice {
    pub provider: String,
    pub name: String,
    /// Endpoints that are open.
    pub endpoints: u32,
}

/// A drive of this node.
#[napi(object)]
pub struct DriveStatus {
    pub index: u32,
    pub path: String,
    pub set: u32,
    pub slot: u32,
    pub core: u32,
    /// `Rebuilding`: the drive does not serve until its index is rebuilt from its log.
    #[napi(ts_type = "'Healthy' | 'Suspect' | 'Rebuilding' | 'Failed'")]
    pub state: String,
    pub reason: String,
    /// Problems of the underlying storage that do not stop the drive from serving.
    pub warnings: Vec<String>,
    pub generation: u32,
    pub durability_class: String,
    /// See `Redundancy` in `node/admin/schemas.ts`. Empty: not checked yet.
    #[napi(ts_type = "'' | 'whole' | 'blank' | 'dirty' | 'healing'")]
    pub heal_state: String,
    /// What healing waits for, if anything.
    pub heal_reason: String,
    /// Objects with too few intact shards, as bucket/key.
    pub heal_unrecoverable: Vec<String>,
    /// The bucket whose lifecycle rules are being applied, and why the last pass was incomplete.
    pub lifecycle_bucket: String,
    pub lifecycle_reason: String,
    pub counters: Vec<Counter>,
}

/// The links of all cores to another node.
#[napi(object)]
pub struct PeerStatus {
    pub node: u32,
    pub connected: bool,
    pub encrypted: bool,
    pub reason: String,
    /// Why a connection is not on the storage network, although both nodes have an address there.
    pub storage_failure: Option<String>,
    pub round_trip_us: f64,
    /// Bytes of responses and requests that were transferred by RDMA.
    pub rdma_received_bytes: f64,
    pub rdma_sent_bytes: f64,
    /// Bytes that the peer wrote into the memory of this node's clients.
    pub rdma_delivered_bytes: f64,
    /// Transfers that fell back to TCP.
    pub rdma_failures: f64,
}

/// Pacing of inbound peer traffic: the receive window, and the bytes in flight.
#[napi(object)]
pub struct PortStatus {
    pub window_bytes: f64,
    pub in_flight_bytes: f64,
    pub grants: Vec<GrantCounters>,
}

/// The grants of one priority class.
#[napi(object)]
pub struct GrantCounters {
    #[napi(ts_type = "'read' | 'upload' | 'healing'")]
    pub urgency: String,
    pub bytes: f64,
    pub waited: f64,
    pub wait_seconds: f64,
}

/// Counters of one kind of request.
#[napi(object)]
pub struct OperationCounters {
    pub name: String,
    pub requests: f64,
    /// Responses with a 5xx status.
    pub errors: f64,
    pub request_bytes: f64,
    pub response_bytes: f64,
    pub microseconds: f64,
}

/// Request latency histograms.
#[napi(object)]
pub struct Latencies {
    /// Upper bounds of the buckets, in microseconds; the last bucket has none.
    pub bounds_us: Vec<f64>,
    pub operations: Vec<OperationLatency>,
}

/// The histogram of one operation.
#[napi(object)]
pub struct OperationLatency {
    pub operation: String,
    /// Requests by bucket, not cumulative.
    pub buckets: Vec<f64>,
    pub microseconds: f64,
    pub slow: f64,
}

/// A node's status as JavaScript sees it.
pub fn status_object(status: NodeStatus) -> EngineStatus {
    let operations =
        status.operations.into_iter().map(
            |(name, [requests, errors, request_bytes, response_bytes, microseconds])| OperationCounters {
                name,
                requests: requests as f64,
                errors: errors as f64,
                request_bytes: request_bytes as f64,
                response_bytes: response_bytes as f64,
                microseconds: microseconds as f64,
            },
        );
    let latencies = status.latencies.into_iter().map(|(operation, latency)| OperationLatency {
        operation,
        buckets: latency.buckets.map(|count| count as f64).into(),
        microseconds: latency.total_us as f64,
        slow: latency.slow as f64,
    });
    let counts = status.rdma;
    let requests = [("moved", counts.moved), ("declined", counts.declined), ("failed", counts.failed)];
    let devices = status.rdma_devices.into_iter().map(|(device, endpoints)| RdmaDevice {
        provider: device.provider,
        name: device.name,
        endpoints: endpoints as u32,
    });
    let reasons = counts
        .reasons
        .into_iter()
        .map(|(name, count)| Counter { name, value: count as f64 });
    let rdma = RdmaStatus {
        loaded: status.rdma_loaded,
        reason: status.rdma_reason,
        devices: devices.collect(),
        pinned_bytes: status.rdma_memory.bytes as f64,
        registrations: status.rdma_memory.registrations as f64,
        requests: requests.map(counter_object).into(),
        written_bytes: counts.written_bytes as f64,
        read_bytes: counts.read_bytes as f64,
        reasons: reasons.collect(),
    };
    let calls = |count: fn(&SlotCalls) -> u64| status.slot_calls.iter().map(count).sum::<u64>() as f64;
    let slot_calls = SlotCallCounters {
        read: calls(|calls| calls.reads),
        write: calls(|calls| calls.writes),
        other: calls(|calls| calls.others),
    };
    let total = |count: fn(&DegradedReads) -> u64| status.degraded_reads.iter().map(count).sum::<u64>() as f64;
    let work = |count: fn(&WorkCounts) -> u64| status.work.iter().map(count).sum::<u64>() as f64;
    let memory = [("buffers", status.buffers.in_use.max(0) as u64), ("kept", status.buffers.kept)];
    EngineStatus {
        engine_kind: status.engine_kind,
        engine_reason: status.engine_reason,
        rdma,
        direct: direct_object(status.direct),
        cores: status.cores as u32,
        live_cores: status.live_cores as u32,
        boot: status.boot,
        loaded: status.loaded,
        connections: status.connections as f64,
        connections_total: status.connections_total as f64,
        aborted_responses: status.aborts.rows().map(counter_object).collect(),
        offloaded_digest_bytes: status.offloaded_digest_bytes as f64,
        control_waiting: status.control_waiting,
        control_refused: status.control_refused as f64,
        drives: status.drives.into_iter().map(drive_object).collect(),
        spares: status
            .spares
            .into_iter()
            .map(|(path, problem)| SpareStatus { path, problem })
            .collect(),
        caches: (!status.caches.is_empty()).then(|| status.caches.into_iter().map(node_cache_object).collect()),
        linked_buckets: (!status.linked_buckets.is_empty()).then(|| status.linked_buckets.into_iter().map(node_link_object).collect()),
        peers: status.peers.into_iter().map(peer_object).collect(),
        slow_members: (!status.slow_members.is_empty()).then(|| status.slow_members.into_iter().map(slow_member_object).collect()),
        transfers: status.transfers.into_iter().map(transfer_object).collect(),
        port: port_object(&status.port),
        rebalance: status.rebalance.into_iter().map(rebalance_object).collect(),
        operations: operations.collect(),
        latencies: Latencies {
            bounds_us: LATENCY_BOUNDS_US.map(|bound| bound as f64).into(),
            operations: latencies.collect(),
        },
        memory: memory.map(counter_object).into(),
        slot_calls,
        degraded_reads: DegradedReadCounters {
            hedged: total(|reads| reads.hedged),
            failed: total(|reads| reads.failed),
            repairs: total(|reads| reads.repairs),
            damaged_blocks: total(|reads| reads.damaged_blocks),
            reconstructed_blocks: total(|reads| reads.reconstructed_blocks),
        },
        work: WorkCounters {
            allocations: work(|counts| counts.allocations),
            submissions: work(|counts| counts.submissions),
            ring_enters: work(|counts| counts.ring_enters),
            registered_bytes: work(|counts| counts.registered_bytes),
            zero_copy_bytes: work(|counts| counts.zero_copy_bytes),
            zero_copy_fallbacks: work(|counts| counts.zero_copy_fallbacks),
        },
    }
}

fn port_object(port: &openlake_peer::PortStatus) -> PortStatus {
    let grants = Urgency::ALL.into_iter().zip(&port.grants).map(|(urgency, counts)| GrantCounters {
        urgency: format!("{urgency:?}").to_lowercase(),
        bytes: counts.bytes as f64,
        waited: counts.waited as f64,
        wait_seconds: counts.waited_ns as f64 / 1e9,
    });
    PortStatus {
        window_bytes: port.window_bytes as f64,
        in_flight_bytes: port.in_flight_bytes as f64,
        grants: grants.collect(),
    }
}

fn drive_object(report: DriveReport) -> DriveStatus {
    let (record, status, healing) = (report.record, report.status.as_ref(), report.healing.as_ref());
    let of_drive = status.map(drive_counters).into_iter().flatten();
    let of_healing = healing
        .map(|healing| heal_counters(healing, report.hints_held))
        .into_iter()
        .flatten();
    let lifecycle = report.lifecycle.unwrap_or_default();
    DriveStatus {
        index: record.index,
        path: record.path,
        set: record.slot.set,
        slot: u32::from(record.slot.slot),
        core: record.core as u32,
        state: report.state.to_owned(),
        reason: report.reason,
        warnings: report.warnings,
        generation: status.map_or(0, |status| status.identity.generation),
        durability_class: status.map_or("", |status| durability_name(status.durability_class)).to_owned(),
        heal_state: healing.map_or("", HealStatus::state).to_owned(),
        heal_reason: healing.map(|healing| healing.reason.clone()).unwrap_or_default(),
        heal_unrecoverable: healing.map(|healing| healing.unrecoverable.clone()).unwrap_or_default(),
        counters: of_drive.chain(of_healing).chain(lifecycle_counters(&lifecycle)).collect(),
        lifecycle_bucket: lifecycle.bucket,
        lifecycle_reason: lifecycle.reason,
    }
}

fn peer_object(peer: openlake_peer::PeerStatus) -> PeerStatus {
    PeerStatus {
        node: peer.node,
        connected: peer.connected,
        encrypted: peer.encrypted,
        reason: peer.reason,
        storage_failure: Some(peer.storage_failure).filter(|reason| !reason.is_empty()),
        round_trip_us: peer.round_trip_us as f64,
        rdma_received_bytes: peer.rdma.received_bytes as f64,
        rdma_sent_bytes: peer.rdma.sent_bytes as f64,
        rdma_delivered_bytes: peer.rdma.delivered_bytes as f64,
        rdma_failures: peer.rdma.failures as f64,
    }
}

/// The name that documents and metrics use.
fn durability_name(class: DurabilityClass) -> &'static str {
    match class {
        DurabilityClass::Through => "through",
        DurabilityClass::ForceUnitAccess => "fua",
        DurabilityClass::Flush => "flush",
    }
}
