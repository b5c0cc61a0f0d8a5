//! The ways in which a member is slow.

use crate::node::drive_path;
use openlake_io::SimSlowness;
use openlake_object::SlowCause;
use openlake_peer::SlotId;
use std::time::Duration;

/// A drive of 1 MiB/s, a link of 6 Mbit/s, or a process that runs for 10 ms in every 190. `slot` is one of the node's.
pub fn slowness(cause: SlowCause, slot: SlotId) -> SimSlowness {
    match cause {
        SlowCause::Drive => SimSlowness::Drives {
            paths: vec![drive_path(slot)],
            bytes_per_second: 1 << 20,
        },
        SlowCause::Link => SimSlowness::Link {
            bytes_per_second: 750_000,
            delay: Duration::ZERO,
        },
        SlowCause::Node => SimSlowness::Starved {
            runs: Duration::from_millis(10),
            period: Duration::from_millis(190),
        },
    }
}
