//! Joining the cluster, and its version.

use crate::cluster::{join, version_record};
use crate::error::Pending;
use crate::store::Store;

impl Store {
    /// Joins the cluster: checks or creates its record, registers this node's slots, and loads all buckets. Tries until that is done.
    pub fn join(&self, cluster: [u8; 16], bootstrap: bool) -> Pending<'_, ()> {
        Box::pin(async move {
            join::join(&self.buckets, &self.state, &self.slots, cluster, bootstrap).await?;
            // A node serves without it, and `resolve_loop` retries.
            let _ = version_record::synchronize(&self.coordinator, &self.state).await;
            Ok(())
        })
    }
    /// How far `join` has come, and what it waits for.
    pub fn join_status(&self) -> String {
        self.state.join_status()
    }
    /// The newest protocol version that every node understands.
    pub fn cluster_version(&self) -> u8 {
        self.coordinator.cluster_version()
    }
}
