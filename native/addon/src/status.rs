//! The status of the node as JavaScript gets it. `node/engine/addon.ts` has the same types.

mod counters;

use crate::status::counters::{CounterObject, counter_object, drive_counters, heal_counters, lifecycle_counters};
use napi_derive::napi;
use openlake_http::LATENCY_BOUNDS_US;
use openlake_io::DurabilityClass;
use openlake_node::{DriveReport, NodeStatus};
use openlake_object::HealStatus;
use openlake_peer::{PeerStatus, PortStatus, Urgency};

/// State and counters of the node.
#[napi(object)]
pub struct StatusObject {
    pub engine_kind: String,
    pub engine_reason: String,
    pub rdma: RdmaObject,
    pub cores: u32,
    pub live_cores: u32,
    pub boot: u32,
    pub loaded: bool,
    pub connections: f64,
    pub connections_total: f64,
    pub control_waiting: u32,
    pub control_refused: f64,
    pub drives: Vec<DriveStatusObject>,
    pub peers: Vec<PeerStatusObject>,
    pub port: PortObject,
    pub operations: Vec<OperationObject>,
    pub latencies: LatenciesObject,
    /// Memory that belongs to no drive, by part.
    pub memory: Vec<CounterObject>,
}

/// S3 over RDMA on this node.
#[napi(object)]
pub struct RdmaObject {
    pub loaded: bool,
    /// With what, or why not.
    pub reason: String,
    pub devices: Vec<RdmaDeviceObject>,
    /// Requests that named memory of the client, by what became of them: moved, declined, failed.
    pub requests: Vec<CounterObject>,
    pub written_bytes: f64,
    pub read_bytes: f64,
    /// Why requests were declined or failed, and how many.
    pub reasons: Vec<CounterObject>,
}

/// A network device that takes part in it.
#[napi(object)]
pub struct RdmaDeviceObject {
    pub provider: String,
    pub name: String,
    /// Endpoints that are open.
    pub endpoints: u32,
}

/// A drive of this node.
#[napi(object)]
pub struct DriveStatusObject {
    pub index: u32,
    pub path: String,
    pub set: u32,
    pub slot: u32,
    pub core: u32,
    /// Healthy, Suspect, Rebuilding or Failed.
    pub state: String,
    pub reason: String,
    /// Problems of the place where it lies, which do not keep it from serving.
    pub warnings: Vec<String>,
    pub generation: u32,
    pub durability_class: String,
    /// whole, blank, dirty or healing; what healing waits for; objects beyond repair.
    pub heal_state: String,
    pub heal_reason: String,
    pub heal_irreparable: Vec<String>,
    /// The bucket whose lifecycle rules are being carried out, and why the last pass left something undone.
    pub lifecycle_bucket: String,
    pub lifecycle_reason: String,
    pub counters: Vec<CounterObject>,
}

/// The links of all cores to another node.
#[napi(object)]
pub struct PeerStatusObject {
    pub node: u32,
    pub connected: bool,
    pub encrypted: bool,
    pub reason: String,
    pub round_trip_us: f64,
    /// Bytes of answers and requests that went by RDMA, and how often some had to go over the link after all.
    pub rdma_received_bytes: f64,
    pub rdma_sent_bytes: f64,
    /// Put into the memory of clients for this node.
    pub rdma_delivered_bytes: f64,
    pub rdma_failures: f64,
}

/// Where the node receives what others send.
#[napi(object)]
pub struct PortObject {
    pub window_bytes: f64,
    pub under_way_bytes: f64,
    pub turns: Vec<TurnsObject>,
}

/// Turns of one urgency: read, upload or healing.
#[napi(object)]
pub struct TurnsObject {
    pub urgency: String,
    pub bytes: f64,
    pub waited: f64,
    pub wait_seconds: f64,
}

/// Counters of one kind of request.
#[napi(object)]
pub struct OperationObject {
    pub name: String,
    pub requests: f64,
    pub errors: f64,
    pub request_bytes: f64,
    pub response_bytes: f64,
    pub microseconds: f64,
}

/// How long requests took.
#[napi(object)]
pub struct LatenciesObject {
    /// Upper bounds of the buckets, in microseconds; the last bucket has none.
    pub bounds_us: Vec<f64>,
    pub operations: Vec<LatencyObject>,
}

/// The histogram of one operation.
#[napi(object)]
pub struct LatencyObject {
    pub operation: String,
    /// Requests by bucket, not cumulative.
    pub buckets: Vec<f64>,
    pub microseconds: f64,
    pub slow: f64,
}

/// A node's status as JavaScript sees it.
pub fn status_object(status: NodeStatus) -> StatusObject {
    let operations =
        status.operations.into_iter().map(
            |(name, [requests, errors, request_bytes, response_bytes, microseconds])| OperationObject {
                name,
                requests: requests as f64,
                errors: errors as f64,
                request_bytes: request_bytes as f64,
                response_bytes: response_bytes as f64,
                microseconds: microseconds as f64,
            },
        );
    let latencies = status.latencies.into_iter().map(|(operation, latency)| LatencyObject {
        operation,
        buckets: latency.buckets.map(|count| count as f64).into(),
        microseconds: latency.total_us as f64,
        slow: latency.slow as f64,
    });
    let counts = status.rdma;
    let requests = [("moved", counts.moved), ("declined", counts.declined), ("failed", counts.failed)];
    let devices = status.rdma_devices.into_iter().map(|(device, endpoints)| RdmaDeviceObject {
        provider: device.provider,
        name: device.name,
        endpoints: endpoints as u32,
    });
    let reasons = counts
        .reasons
        .into_iter()
        .map(|(name, count)| CounterObject { name, value: count as f64 });
    let rdma = RdmaObject {
        loaded: status.rdma_loaded,
        reason: status.rdma_reason,
        devices: devices.collect(),
        requests: requests.map(counter_object).into(),
        written_bytes: counts.written_bytes as f64,
        read_bytes: counts.read_bytes as f64,
        reasons: reasons.collect(),
    };
    let memory = [("buffers", status.buffers.in_use.max(0) as u64), ("kept", status.buffers.kept)];
    StatusObject {
        engine_kind: status.engine_kind,
        engine_reason: status.engine_reason,
        rdma,
        cores: status.cores as u32,
        live_cores: status.live_cores as u32,
        boot: status.boot,
        loaded: status.loaded,
        connections: status.connections as f64,
        connections_total: status.connections_total as f64,
        control_waiting: status.control_waiting,
        control_refused: status.control_refused as f64,
        drives: status.drives.into_iter().map(drive_object).collect(),
        peers: status.peers.into_iter().map(peer_object).collect(),
        port: port_object(&status.port),
        operations: operations.collect(),
        latencies: LatenciesObject {
            bounds_us: LATENCY_BOUNDS_US.map(|bound| bound as f64).into(),
            operations: latencies.collect(),
        },
        memory: memory.map(counter_object).into(),
    }
}

fn port_object(port: &PortStatus) -> PortObject {
    let turns = Urgency::ALL.into_iter().zip(&port.grants).map(|(urgency, counts)| TurnsObject {
        urgency: format!("{urgency:?}").to_lowercase(),
        bytes: counts.bytes as f64,
        waited: counts.waited as f64,
        wait_seconds: counts.waited_ns as f64 / 1e9,
    });
    PortObject {
        window_bytes: port.window_bytes as f64,
        under_way_bytes: port.in_flight_bytes as f64,
        turns: turns.collect(),
    }
}

fn drive_object(report: DriveReport) -> DriveStatusObject {
    let (record, status, healing) = (report.record, report.status.as_ref(), report.healing.as_ref());
    let of_drive = status.map(drive_counters).into_iter().flatten();
    let of_healing = healing
        .map(|healing| heal_counters(healing, report.hints_held))
        .into_iter()
        .flatten();
    let lifecycle = report.lifecycle.unwrap_or_default();
    DriveStatusObject {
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
        heal_irreparable: healing.map(|healing| healing.unrecoverable.clone()).unwrap_or_default(),
        counters: of_drive.chain(of_healing).chain(lifecycle_counters(&lifecycle)).collect(),
        lifecycle_bucket: lifecycle.bucket,
        lifecycle_reason: lifecycle.reason,
    }
}

fn peer_object(peer: PeerStatus) -> PeerStatusObject {
    PeerStatusObject {
        node: peer.node,
        connected: peer.connected,
        encrypted: peer.encrypted,
        reason: peer.reason,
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
