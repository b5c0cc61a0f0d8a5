//! Records whether every node loads intents when it starts. A revocation has to know that of the nodes that are down, and the cluster
//! version does not tell: the previous release has the same.
//!
//! The record `cluster-revocations` of the reserved bucket has no payload and no metadata.

use crate::bucket::buckets::Buckets;
use crate::bucket::copies::read::read_head;
use crate::bucket::copies::write::update_copies;
use crate::bucket::reserved::at_home;
use crate::bucket::revocation::announce::announce;
use crate::commit::condition::Condition;
use crate::commit::label::Label;
use crate::error::StoreError;
use crate::set::coordinator::Coordinator;
use crate::write::put::{put_payload, put_tombstone};
use bytes::Bytes;
use std::rc::{Rc, Weak};
use std::sync::atomic::Ordering;
use std::time::Duration;

const RECORD: &str = "cluster-revocations";
const PROBE_INTERVAL: Duration = Duration::from_secs(3);

pub(super) async fn is_recorded(coordinator: &Rc<Coordinator>) -> Result<bool, StoreError> {
    match read_head(coordinator, RECORD).await {
        Err(StoreError::NoSuchKey) => Ok(false),
        found => found.map(|_| true),
    }
}

/// Keeps the record true from now on. Only the first call on a node has an effect.
pub(super) fn follow(buckets: &Rc<Buckets>) {
    if !buckets.revocations.is_following.swap(true, Ordering::AcqRel) {
        buckets.coordinator.runtime.spawn(probe(Rc::downgrade(&buckets.coordinator)));
    }
}

async fn probe(coordinator: Weak<Coordinator>) {
    let (mut confirmed, mut recorded) = (Vec::new(), None);
    while let Some(coordinator) = coordinator.upgrade() {
        let layout = coordinator.slots.layout();
        // With one set, no other could take an intent.
        if layout.sets_with_keys().count() > 1 {
            // One node is asked again each time, because it may have been rolled back.
            if !confirmed.is_empty() {
                confirmed.swap_remove(coordinator.runtime.random_u64() as usize % confirmed.len());
            }
            let answers = announce(&coordinator, None, &confirmed).await;
            confirmed.extend(answers.confirmed);
            let is_supported = layout.nodes.iter().all(|node| confirmed.contains(&node.id));
            let is_known = is_supported || !answers.older.is_empty();
            if is_known && recorded != Some(is_supported) {
                recorded = record(&coordinator, is_supported).await.ok().map(|()| is_supported);
            }
        }
        coordinator.runtime.sleep(PROBE_INTERVAL).await;
    }
}

async fn record(coordinator: &Rc<Coordinator>, is_supported: bool) -> Result<(), StoreError> {
    if is_recorded(coordinator).await? != is_supported {
        let written = at_home(coordinator, RECORD, async |record| {
            if !is_supported {
                return put_tombstone(record, &Condition::None).await.map(drop);
            }
            let label = Label::default();
            put_payload(record, coordinator.new_write_id(), &Bytes::new(), &label, &Condition::None)
                .await
                .map(drop)
        });
        written.await?;
    }
    update_copies(coordinator, RECORD).await
}
