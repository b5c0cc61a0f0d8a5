//! The progress of rebalancing, for JavaScript.

use napi_derive::napi;
use openlake_checksum::hex;
use openlake_drive::{Key, Space};
use openlake_object::RebalanceStatus;

/// The rebalancing of one erasure set.
#[napi(object)]
pub struct SetRebalance {
    pub set: u32,
    /// Of its committed handoff record.
    pub sequence: f64,
    pub placement_epoch: u32,
    /// It has handed off all that leaves it in that placement epoch.
    pub is_complete: bool,
    pub needs_purge: bool,
    /// Why its mover waits. Absent while it moves or is done.
    pub waiting: Option<String>,
    pub message: String,
    pub moved_keys: f64,
    pub moved_bytes: f64,
    pub planned_bytes: f64,
    pub bytes_per_second: f64,
    /// Counters of this process.
    pub seals: f64,
    pub lifted_seals: f64,
    pub sealed_ms: f64,
    pub stuck: Vec<StuckKey>,
}

/// A key that cannot be moved.
#[napi(object)]
pub struct StuckKey {
    /// The bucket id: 16 hex digits.
    pub bucket: String,
    /// The stored name in hex. Except for objects, a zero byte and a suffix follow the object's key.
    pub name: String,
    #[napi(ts_type = "'object' | 'upload' | 'part' | 'version'")]
    pub kind: String,
    pub reason: String,
}

/// Converts the status of a set.
pub fn rebalance_object(status: RebalanceStatus) -> SetRebalance {
    SetRebalance {
        set: status.set,
        sequence: status.sequence as f64,
        placement_epoch: status.placement_epoch,
        is_complete: status.is_complete,
        needs_purge: status.needs_purge,
        waiting: status.waiting.map(str::to_owned),
        message: status.message,
        moved_keys: status.moved_keys as f64,
        moved_bytes: status.moved_bytes as f64,
        planned_bytes: status.planned_bytes as f64,
        bytes_per_second: status.bytes_per_second as f64,
        seals: status.seals as f64,
        lifted_seals: status.lifted_seals as f64,
        sealed_ms: status.sealed_ms as f64,
        stuck: status.stuck.into_iter().map(stuck_object).collect(),
    }
}

fn stuck_object((key, reason): (Key, String)) -> StuckKey {
    let kind = match key.space {
        Space::Object => "object",
        Space::Upload => "upload",
        Space::Part => "part",
        Space::Version => "version",
    };
    StuckKey {
        bucket: format!("{:016x}", key.bucket),
        name: hex(&key.name),
        kind: kind.to_owned(),
        reason,
    }
}
