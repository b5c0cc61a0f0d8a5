//! Makes members slow, and shows which ones the cluster takes for slow.

use crate::cluster::Cluster;
use crate::node::drive_path;
use crate::slowness::slowness;
use openlake_io::SimSlowness;
use openlake_object::{SlowCause, SlowMember};
use std::time::Duration;

/// A member that has recovered is used again within this time.
const RECOVERY_LIMIT: Duration = Duration::from_secs(120);
const STEP: Duration = Duration::from_secs(1);

impl Cluster {
    /// Makes a node, its link or its first drive slow, or no longer.
    pub fn set_slow(&mut self, node: usize, cause: Option<SlowCause>) {
        self.event(&format!("the slow part of node {node} is {cause:?}"));
        let kind = cause.zip(self.slots_of(node).first().copied());
        self.world
            .set_slowness(self.host(node), kind.map(|(cause, slot)| slowness(cause, slot)));
    }
    /// Limits the rate of every drive.
    pub fn throttle_drives(&mut self, bytes_per_second: u64) {
        for node in 0..self.nodes() {
            let paths = self.slots_of(node).into_iter().map(drive_path).collect();
            let throttled = SimSlowness::Drives { paths, bytes_per_second };
            self.world.set_slowness(self.host(node), Some(throttled));
        }
    }
    /// What each serving node lists.
    pub fn slow_members(&self) -> Vec<Vec<SlowMember>> {
        let serving = (0..self.nodes()).filter_map(|node| self.serving(node));
        let listed = serving.map(|serving| serving.store.slow_members().into_iter().map(|(member, _)| member).collect());
        listed.collect()
    }
    /// Lets time pass until no node lists a slow member. False: that took too long.
    pub fn wait_until_none_is_slow(&mut self) -> bool {
        let began = self.now();
        while self.slow_members().iter().any(|listed| !listed.is_empty()) {
            if self.now().since(began) >= RECOVERY_LIMIT {
                return false;
            }
            self.run_for(STEP);
        }
        true
    }
}
