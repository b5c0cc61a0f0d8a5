//! Keeps the copies of the cluster's records up to date (protocol.md, "Copies of records").

use crate::bucket::copies::repair::repair_copies;
use crate::cluster::node_state::NodeState;
use crate::heal::healing::Healing;
use crate::heal::replaced_parts::leads;
use openlake_io::Instant;
use std::collections::HashMap;
use std::time::Duration;

/// Nodes of older releases change records without their copies.
const COPIED_SINCE: u8 = 3;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const REPAIR_INTERVAL: Duration = Duration::from_secs(600);
/// After a failure the pause doubles, up to this.
const LONGEST_RETRY_INTERVAL: Duration = Duration::from_secs(32);

/// Repairs the copies for each set that a drive of this core leads. Runs as long as its node.
pub(crate) async fn copy_loop(healing: &Healing, state: &NodeState) {
    let coordinator = &healing.coordinator;
    let mut due: HashMap<u32, Instant> = HashMap::new();
    let mut retry_interval = POLL_INTERVAL;
    while coordinator.slots.layout().sets.len() > 1 {
        coordinator.runtime.sleep(POLL_INTERVAL).await;
        if state.cluster_version.get() < COPIED_SINCE {
            continue;
        }
        let drives = healing.drives.borrow().clone();
        for drive in drives.iter().filter(|drive| leads(coordinator, drive)) {
            let set = drive.identity().set;
            let layout = coordinator.slots.layout();
            let position = layout.sets_with_keys().find(|position| layout.sets[*position].id == set);
            let Some(home) = position.filter(|_| due.get(&set).is_none_or(|due| *due <= coordinator.runtime.now())) else {
                continue;
            };
            let pause = match repair_copies(coordinator, home).await {
                Ok(()) => REPAIR_INTERVAL,
                Err(_) => {
                    retry_interval = (retry_interval * 2).min(LONGEST_RETRY_INTERVAL);
                    retry_interval
                }
            };
            due.insert(set, coordinator.after(pause));
        }
    }
}
