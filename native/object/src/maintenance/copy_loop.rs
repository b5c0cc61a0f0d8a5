//! Keeps the copies of the cluster's records up to date (protocol.md, "Copies of records").

use crate::bucket::copies::place::copy_epoch;
use crate::bucket::copies::read::are_complete;
use crate::bucket::copies::repair::repair_copies;
use crate::cluster::node_state::NodeState;
use crate::cluster::settled::check_settled;
use crate::error::StoreError;
use crate::heal::healing::{Healing, leads};
use crate::set::coordinator::Coordinator;
use openlake_io::Instant;
use openlake_peer::ClusterLayout;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const REPAIR_INTERVAL: Duration = Duration::from_secs(600);
/// After a failure the pause doubles, up to this.
const LONGEST_RETRY_INTERVAL: Duration = Duration::from_secs(32);

async fn reconcile(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>, home: usize) -> Result<(), StoreError> {
    // Complete copies prove that the check has passed before. It needs every set.
    if layout.placements.epoch != 0 && !are_complete(coordinator, (layout, home)).await {
        check_settled(coordinator, layout).await?;
    }
    repair_copies(coordinator, (layout, home)).await
}

/// Repairs the copies for each set that a drive of this core leads. Runs as long as its node.
pub(crate) async fn copy_loop(healing: &Healing, state: &NodeState) {
    let coordinator = &healing.coordinator;
    let mut due: HashMap<u32, Instant> = HashMap::new();
    let mut retry_interval = POLL_INTERVAL;
    let mut epoch = 0;
    loop {
        coordinator.runtime.sleep(POLL_INTERVAL).await;
        let layout = coordinator.slots.layout();
        if !state.fences.is_loaded() || layout.sets.len() < 2 && layout.placements.epoch == 0 {
            continue;
        }
        // A new epoch has no copies yet.
        if std::mem::replace(&mut epoch, copy_epoch(&layout)) != epoch {
            due.clear();
            retry_interval = POLL_INTERVAL;
        }
        let drives = healing.drives.borrow().clone();
        for drive in drives.iter().filter(|drive| leads(coordinator, drive)) {
            let set = drive.identity().set;
            // Also a set that is being decommissioned: its mark proves that it has no record left, should it be lost.
            let position = layout.sets_with_keys().find(|position| layout.sets[*position].id == set);
            let Some(home) = position.filter(|_| due.get(&set).is_none_or(|due| *due <= coordinator.runtime.now())) else {
                continue;
            };
            let pause = match reconcile(coordinator, &layout, home).await {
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
