//! Runs the lifecycle rules of buckets.

use crate::lifecycle::daily::{operation_in, ruled_bucket, run_pass};
use crate::lifecycle::rules::Rules;
use crate::lifecycle::status::{Expired, LifecycleStatus};
use crate::set::clocks::earliest_clock;
use crate::store::{Pending, Store};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_peer::SlotId;
use std::collections::BTreeMap;

impl Store {
    /// Carries out the rules of all buckets in the sets that drives of this core lead. Runs as long as the node. `log` gets a line for each
    /// set in which there was something to do.
    pub fn lifecycle_loop<'a>(&'a self, log: &'a dyn Fn(String)) -> LocalBoxFuture<'a, ()> {
        self.lifecycle.run(log).boxed_local()
    }
    /// How that went, by the drive that led its set.
    pub fn lifecycle_status(&self) -> BTreeMap<SlotId, LifecycleStatus> {
        self.lifecycle.statuses.all()
    }
    /// Carries out the rules of one bucket now, in all sets.
    pub fn expire<'a>(&'a self, bucket: &'a str) -> Pending<'a, Expired> {
        Box::pin(async move {
            let mut all = Expired::default();
            let Some((view, text)) = self.lifecycle.rules_of(bucket).await? else {
                return Ok(all);
            };
            let rules = Rules::parse(&text);
            let layout = self.coordinator.slots.layout();
            for position in layout.sets_with_keys() {
                let set = operation_in(&self.buckets, layout.sets[position].id, view)?;
                let now_ms = earliest_clock(&set, set.quorum.write()).await;
                let now_ms = now_ms.ok_or_else(|| set.unavailable("expire: too few nodes reported their time"))?;
                let ruled = ruled_bucket(&self.buckets, bucket, view);
                let (expired, _) = run_pass(&ruled, &rules, &set, now_ms, None, &|_| ()).await;
                all += expired;
            }
            Ok(all)
        })
    }
}
