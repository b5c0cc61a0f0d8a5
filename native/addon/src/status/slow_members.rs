//! The members that the cluster takes for slow, for JavaScript.

use napi_derive::napi;
use std::time::Duration;

/// A node, link or drive that is much slower than the others of its erasure set.
#[napi(object)]
pub struct SlowMember {
    pub node: u32,
    #[napi(ts_type = "'Node' | 'Link' | 'Drive'")]
    pub cause: String,
    /// The drive that was probed. Unless it is the cause, all drives of the node are avoided.
    pub drive: u32,
    /// The time of its last slow probe, and that of other drives at the same moment.
    pub probe_ms: f64,
    pub usual_ms: f64,
    /// The nodes that have measured this.
    pub witnesses: Vec<u32>,
    /// Since when this node has known it.
    pub seconds: f64,
}

pub fn slow_member_object((member, age): (openlake_object::SlowMember, Duration)) -> SlowMember {
    SlowMember {
        node: member.place.node,
        cause: format!("{:?}", member.evidence.cause),
        drive: member.place.drive,
        probe_ms: member.evidence.probe_us as f64 / 1000.0,
        usual_ms: member.evidence.usual_us as f64 / 1000.0,
        witnesses: member.witnesses,
        seconds: age.as_secs() as f64,
    }
}
