//! Joining the cluster, its version, and what is left of a lost set.

use crate::cluster::{join, version_record};
use crate::list::page::ListPage;
use crate::list::remains::list_remains;
use crate::set::bucket_view::BucketView;
use crate::store::{Pending, Store};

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
    /// A page of the objects that the remaining drives of a set know of, without a quorum.
    pub fn list_remains<'a>(&'a self, set: u32, bucket: BucketView, after: &'a [u8], limit: u32) -> Pending<'a, ListPage> {
        Box::pin(async move { list_remains(&self.coordinator, (set, bucket.id), after, limit).await })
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
