//! Checks that the targets of a move can take more.

use crate::body::stripe::geometry_of;
use crate::rebalance::mover::Mover;
use crate::rebalance::running_move::RunningMove;
use crate::rebalance::status::{Halt, TARGET_DEGRADED, TARGET_FULL};
use crate::set::handoff_status::ask_drives;
use crate::set::operation::Operation;
use futures_util::future::try_join_all;
use openlake_drive::{Head, Key};
use openlake_peer::SlotId;

/// The rest of a drive is left to clients.
const FULL_PERCENT: u128 = 90;
/// An estimate of what a key takes on a drive besides its payload.
const RECORD_BYTES: u64 = 512;

/// What a copy of a version takes on each drive of a set.
fn shard_bytes(set: &Operation, key: &Key, head: &Head) -> u64 {
    geometry_of(set.coding_of_copy(key, head), head.payload_size).shard_length(0)
}

impl Mover {
    /// Checks that no target is down to its last reserve.
    pub async fn check_targets(&self, running: &RunningMove) -> Result<(), Halt> {
        let checks = running.targets.iter().map(|target| self.check_target(running, *target, &[]));
        try_join_all(checks).await.map(drop)
    }

    /// The same for one target, which must also have room for these records. One without a head adds no payload.
    pub async fn check_target(&self, running: &RunningMove, target: u32, added: &[(&Key, Option<&Head>)]) -> Result<(), Halt> {
        let set = self.set_operation(&running.layout, target)?;
        let needed = set.quorum.handoff();
        let statuses = ask_drives(&set, None, needed, |_| true).await;
        if statuses.len() < needed {
            let message = format!("set {target} has {} available slots, {needed} needed", statuses.len());
            return Err(Halt::Waiting(TARGET_DEGRADED, message));
        }
        let added_bytes: u64 = added
            .iter()
            .map(|(key, head)| RECORD_BYTES + head.map_or(0, |head| shard_bytes(&set, key, head)))
            .sum();
        for (slot, status) in statuses.iter().filter(|_| !added.is_empty()) {
            let percent = (u128::from(status.used_bytes + added_bytes) * 100).div_ceil(u128::from(status.capacity_bytes.max(1)));
            if percent > FULL_PERCENT {
                let message = format!("set {target} slot {slot} would be {percent}% full, at most {FULL_PERCENT}% allowed");
                return Err(Halt::Waiting(TARGET_FULL, message));
            }
        }
        Ok(())
    }

    /// Whether the source or a target is being backfilled, which is more urgent than a move.
    pub fn is_any_backfilling(&self, running: &RunningMove) -> bool {
        let mut sets = running.layout.sets.iter();
        sets.any(|set| {
            let is_backfilling = |slot: u8| {
                let (health, id) = (&self.coordinator.slot_health, SlotId { set: set.id, slot });
                health.is_backfilling(id) && !health.is_down(id)
            };
            (set.id == running.source || running.targets.contains(&set.id)) && (0..set.slots.len() as u8).any(is_backfilling)
        })
    }
}
