//! Records the cluster version, so that a node knows it while other nodes are unavailable (protocol.md, "Cluster version").
//!
//! The record `cluster-version` of the reserved bucket has no payload and the metadata `version`: a decimal number that only grows.

use crate::bucket::copies::read::read_head;
use crate::cluster::node_state::NodeState;
use crate::cluster::registration::write_record;
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::set::cluster_version::NEWEST_CLUSTER_VERSION;
use crate::set::coordinator::Coordinator;
use std::rc::Rc;
use std::time::Duration;

const RECORD: &str = "cluster-version";
const FIELD: &str = "version";
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Lets the node know the recorded version. Returns the condition for replacing the record.
async fn read(coordinator: &Rc<Coordinator>) -> Result<Condition, StoreError> {
    match read_head(coordinator, RECORD).await {
        Ok(head) => {
            let recorded = Metadata::decode(&head.metadata).get(FIELD).and_then(|text| text.parse().ok());
            coordinator.raise_cluster_version(recorded.unwrap_or(0));
            Ok(Condition::Matches { etag: head.etag, parts: 0 })
        }
        Err(StoreError::NoSuchKey) => Ok(Condition::Absent),
        Err(error) => Err(error),
    }
}

/// Reads the record, and raises it if all nodes speak the newest version.
pub(crate) async fn synchronize(coordinator: &Rc<Coordinator>, state: &NodeState) -> Result<(), StoreError> {
    if state.cluster_version.get() >= NEWEST_CLUSTER_VERSION {
        return Ok(());
    }
    let unchanged = read(coordinator).await?;
    if state.cluster_version.get() < NEWEST_CLUSTER_VERSION && coordinator.slots.all_speak(NEWEST_CLUSTER_VERSION) {
        write_record(coordinator, RECORD, &[(FIELD, NEWEST_CLUSTER_VERSION.to_string())], &unchanged).await?;
        state.cluster_version.raise(NEWEST_CLUSTER_VERSION);
    }
    Ok(())
}

/// Returns when the newest version is recorded.
pub(crate) async fn follow_upgrade(coordinator: &Rc<Coordinator>, state: &NodeState) {
    while state.cluster_version.get() < NEWEST_CLUSTER_VERSION {
        coordinator.runtime.sleep(POLL_INTERVAL).await;
        if state.fences.is_loaded() {
            // A failure is retried in the next round.
            let _ = synchronize(coordinator, state).await;
        }
    }
}
