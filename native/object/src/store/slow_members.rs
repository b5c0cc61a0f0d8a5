//! The members that the cluster takes for slow.

use crate::set::slow_members::SlowMember;
use crate::store::Store;
use openlake_peer::{SlotId, SlotPlace};
use std::time::Duration;

impl Store {
    /// Each with the time for which this node has known it.
    pub fn slow_members(&self) -> Vec<(SlowMember, Duration)> {
        let now = self.coordinator.runtime.now();
        let with_age = |member: SlowMember| (member.clone(), now.since(member.since));
        self.state.slowness.members.list(now).into_iter().map(with_age).collect()
    }
    /// The nodes that are slow as a whole. It costs nothing while there is none.
    pub fn slow_nodes(&self) -> Vec<u32> {
        let mut nodes: Vec<u32> = self.coordinator.slot_health.with_slow_members(|members| {
            members
                .filter(|member| member.is_whole_node())
                .map(|member| member.place.node)
                .collect()
        });
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }
    /// Has a drive probed that a client has found late.
    pub fn suspect(&self, node: u32, drive: u32) {
        for set in &self.coordinator.slots.layout().sets {
            if let Some(slot) = set.slots.iter().position(|place| *place == SlotPlace { node, drive }) {
                let (set, slot) = (set.id, slot as u8);
                self.coordinator.suspect(SlotId { set, slot });
            }
        }
    }
}
