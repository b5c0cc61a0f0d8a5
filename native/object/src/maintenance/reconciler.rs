//! Finishes or removes what interrupted requests and deleted buckets left behind, and keeps this core's view of the cluster current.

use crate::bucket::buckets::Buckets;
use crate::bucket::{cache_limits, deleted, settings};
use crate::cluster::handoff_record::refreshed_routing;
use crate::cluster::node_state::NodeState;
use crate::cluster::reload::reload_loop;
use crate::cluster::version_record::follow_upgrade;
use crate::error::{Pending, StoreError};
use crate::heal::healing::Healing;
use crate::maintenance::copy_loop::copy_loop;
use crate::maintenance::resolve_loop::resolve_loop;
use crate::maintenance::sweep_loop::sweep_loop;
use crate::multipart::sweep::{ReplacedUploads, Sweep};
use crate::read::resolve;
use crate::set::bucket_view::BucketView;
use crate::set::operation::Operation;
use crate::set::redirect::following;
use crate::slowness::service::suspect_by_round_trips;
use futures_util::future::{self, LocalBoxFuture};
use openlake_drive::Key;
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// Between two deliveries of the limits of cache buckets, and two looks at the round trips of links.
const REFRESH_INTERVAL: Duration = Duration::from_secs(10);

pub struct Reconciler {
    pub(crate) healing: Rc<Healing>,
    pub(crate) buckets: Rc<Buckets>,
    pub(crate) state: Arc<NodeState>,
    pub(crate) replaced_uploads: ReplacedUploads,
}

impl Reconciler {
    /// Resolves what local drives hold without a commit mark for over a second (protocol.md, "Commit marks"), and sweeps uploads. Runs as
    /// long as the node.
    pub fn resolve_loop(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            // Side by side: keys must be resolved while a sweep takes its time.
            let sweeping = sweep_loop(&self.healing, &self.buckets, &self.replaced_uploads);
            future::join5(
                future::join(resolve_loop(&self.healing), self.round_trip_loop()),
                sweeping,
                copy_loop(&self.healing, &self.state),
                follow_upgrade(&self.healing.coordinator, &self.state),
                reload_loop(&self.buckets, &self.state, &self.healing.are_buckets_stale),
            )
            .await;
        })
    }
    async fn round_trip_loop(&self) {
        loop {
            self.healing.coordinator.runtime.sleep(REFRESH_INTERVAL).await;
            for (_, slot) in self.healing.with_slots() {
                suspect_by_round_trips(&self.healing.coordinator, slot.set);
            }
        }
    }
    /// Keeps the limits on this core's drives current, and frees what they hold of deleted cache buckets. Runs as long as the node.
    pub fn cache_limits_loop(&self) -> LocalBoxFuture<'_, ()> {
        Box::pin(async move {
            loop {
                self.healing.coordinator.runtime.sleep(REFRESH_INTERVAL).await;
                for (drive, slot) in self.healing.with_slots() {
                    cache_limits::refresh(&self.buckets, &drive, slot).await;
                }
            }
        })
    }
    /// Resolves a key in its home (protocol.md, "Resolving a key").
    pub fn resolve(&self, key: Key) -> Pending<'_, ()> {
        Box::pin(following(async move || {
            resolve::resolve(&Operation::new(&self.healing.coordinator, key.clone(), None)?)
                .await
                .map(drop)
        }))
    }
    /// Removes what uploads left behind in a bucket, in all sets. Returns from how many. `resolve_loop` does it for all buckets now and
    /// then.
    pub fn sweep_uploads(&self, bucket: BucketView, least_age: Duration) -> Pending<'_, usize> {
        Box::pin(async move { self.sweep(bucket.id, false, least_age).await })
    }
    async fn sweep(&self, bucket: u64, is_deleted: bool, least_age: Duration) -> Result<usize, StoreError> {
        let routing = refreshed_routing(&self.healing.coordinator).await;
        let sweep = Sweep {
            routing: &routing,
            coordinator: &self.healing.coordinator,
            replaced: &self.replaced_uploads,
            is_ours: &|_| true,
            passes: &HashMap::new(),
            least_age,
            may_go: &|_, _, replaced_for| replaced_for >= least_age,
        };
        sweep.run(bucket, is_deleted).await
    }
    /// The same for buckets that were deleted, of which everything can go.
    pub fn sweep_deleted_buckets(&self, least_age: Duration) -> Pending<'_, usize> {
        Box::pin(async move {
            settings::sweep(&self.buckets, &|_| true).await?;
            let mut removed = 0;
            for bucket in deleted::list(&self.buckets).await? {
                removed += self.sweep(bucket.id, true, least_age).await?;
            }
            Ok(removed)
        })
    }
}
