//! Applies a bucket's revision on all nodes (protocol.md, "Buckets").

use crate::bucket::access;
use crate::bucket::buckets::{Buckets, MAX_RACES, record_name, replace_as};
use crate::bucket::copies::write::update_copies;
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::fence_shortfall;
use crate::bucket::record::BucketState;
use crate::bucket::reserved::at_home;
use crate::error::StoreError;
use crate::read::locate::head;
use crate::set::bucket_view::BucketView;
use openlake_drive::Ballot;
use openlake_peer::{NodeAnswer, NodeRequest};
use std::rc::Rc;
use std::time::Duration;

/// Pause between checks whether a node still has writes under an older revision.
const PASSING_POLL: Duration = Duration::from_millis(2);

/// Has every node read the live bucket's record again before it serves another request of the bucket: gives it a new revision, and brings
/// that into force. `changes_access`: what others than the owner may do has changed.
pub(crate) async fn renew(buckets: &Rc<Buckets>, name: &str, id: u64, changes_access: bool) -> Result<(), StoreError> {
    let earlier = revision_in_home_set(buckets, name).await?;
    let mut old = live_record(buckets, name).await?;
    for _ in 0..MAX_RACES {
        if old.view.id != id {
            return Err(StoreError::NoSuchBucket);
        }
        let view = match changes_access {
            true => access::renewed(buckets, old.view),
            false => old.view,
        };
        let new = match replace_as(buckets, name, &old, view, BucketState::Live).await {
            Err(StoreError::ConditionalConflict) => {
                let theirs = live_record(buckets, name).await?;
                update_copies(&buckets.coordinator, &record_name(name)).await?;
                theirs
            }
            result => result?,
        };
        // A revision that another one wrote after this call began serves as well.
        let is_marked = !changes_access || new.view.access != old.view.access;
        let is_later = old.view.revision >= earlier && new.view.revision > old.view.revision;
        if new.view.id == id && is_later && is_marked {
            return bring_into_force(buckets, name, new.view).await;
        }
        old = new;
    }
    Err(StoreError::ConditionalConflict)
}

/// A copy of the record may lack a revision under which nodes have already cached the previous setting. Zero in a cluster without copies.
async fn revision_in_home_set(buckets: &Rc<Buckets>, name: &str) -> Result<Ballot, StoreError> {
    if buckets.coordinator.slots.layout().sets_with_keys().count() < 2 {
        return Ok(Ballot::ZERO);
    }
    match at_home(&buckets.coordinator, &record_name(name), head).await {
        Ok(found) => Ok(found.origin),
        Err(StoreError::NoSuchKey) => Err(StoreError::NoSuchBucket),
        Err(error) => Err(error),
    }
}

/// Announces a revision to all nodes. It is applied once nodes that hold W drives of every set know it: every later request then meets one
/// of them.
pub(crate) async fn bring_into_force(buckets: &Rc<Buckets>, name: &str, view: BucketView) -> Result<(), StoreError> {
    let layout = buckets.coordinator.slots.layout();
    let calls = layout.nodes.iter().map(|node| {
        let request = NodeRequest::Touched {
            bucket: view.id,
            revision: view.revision,
            name: name.to_owned(),
        };
        async move { touch(buckets, node.id, request).await.then_some(node.id) }
    });
    let reached: Vec<u32> = futures_util::future::join_all(calls).await.into_iter().flatten().collect();
    match fence_shortfall(&layout, &reached) {
        Some(shortfall) => Err(StoreError::Unavailable(format!(
            "bucket {name}: recorded, but not yet applied on all nodes: {shortfall}"
        ))),
        None => Ok(()),
    }
}

/// Notifies one node, and waits until it has no write under an older revision. False: it did not answer.
async fn touch(buckets: &Rc<Buckets>, node: u32, request: NodeRequest) -> bool {
    let until = buckets.coordinator.after(buckets.coordinator.deadline / 2);
    loop {
        match buckets
            .coordinator
            .slots
            .call_node(node, request.clone(), buckets.coordinator.deadline / 2)
            .await
        {
            Ok(NodeAnswer::Done) => return true,
            Ok(NodeAnswer::Passing) if buckets.coordinator.runtime.now() < until => buckets.coordinator.runtime.sleep(PASSING_POLL).await,
            _ => return false,
        }
    }
}
