//! Blocks the id of a signer record on this node, and tells the others.
//!
//! The announcement is a job (wire-protocol.md, "Jobs") instead of `Touched`, because its answer must show that the node's control plane
//! refuses the signer too.

use crate::bucket::buckets::Buckets;
use crate::set::coordinator::Coordinator;
use bytes::Bytes;
use futures_util::future::join_all;
use openlake_drive::Ballot;
use openlake_peer::{NodeAnswer, NodeRequest};
use std::rc::{Rc, Weak};
use std::time::Duration;

/// As the start of a link's job, it would be a bucket name longer than the message. The id follows, except in the probes that nodes
/// of 0.6.0 send: they revoke keys in this way only once every node has confirmed one.
const TAG: &[u8] = b"\xff\xff\xff\xffrevoked";
const CONFIRMED: &[u8] = &[1];
const RETRY_INTERVAL: Duration = Duration::from_millis(500);
/// After this many retries all nodes are told again: one may have restarted while the sets with the intent were down.
const RETRIES_PER_ROUND: u32 = 20;

/// The nodes that answered.
pub(super) struct Answers {
    pub confirmed: Vec<u32>,
    /// Those that take no jobs, as while they start.
    pub unready: Vec<u32>,
}

/// From now on, neither the drives nor the coordinators of this node serve the signer. Its intent is stored.
pub(super) fn block(buckets: &Rc<Buckets>, id: u64) {
    buckets.fences.learn(id, Ballot::MAX);
    // Only the first time, or nodes would keep telling each other of a revocation that is complete.
    if buckets.table.revoke(id) {
        buckets.revocations.add(id);
        buckets.coordinator.runtime.spawn(spread(Rc::downgrade(buckets), id));
    }
    buckets.revocations.suspect();
}

/// The outcome of a job; `None`: it is no announcement.
pub(crate) fn answer(buckets: &Rc<Buckets>, job: &[u8]) -> Option<Bytes> {
    let id = job.strip_prefix(TAG)?;
    if !id.is_empty() {
        block(buckets, u64::from_le_bytes(id.try_into().ok()?));
    }
    Some(Bytes::from_static(CONFIRMED))
}

/// Tells all nodes but the `skipped` ones of a blocked id. This node counts as confirmed.
pub(super) async fn announce(coordinator: &Rc<Coordinator>, id: u64, skipped: &[u32]) -> Answers {
    let job: Bytes = TAG.iter().copied().chain(id.to_le_bytes()).collect();
    let layout = coordinator.slots.layout();
    let nodes = layout.nodes.iter().map(|node| node.id);
    let (own, others): (Vec<u32>, Vec<u32>) = nodes
        .filter(|node| !skipped.contains(node))
        .partition(|node| *node == coordinator.node);
    let call = |node: &u32| {
        coordinator
            .slots
            .call_node(*node, NodeRequest::Job(job.clone()), coordinator.deadline / 2)
    };
    let results = join_all(others.iter().map(call)).await;
    let (mut confirmed, mut unready) = (own, Vec::new());
    for (node, result) in others.into_iter().zip(results) {
        match result {
            Ok(NodeAnswer::Job(outcome)) if outcome == CONFIRMED => confirmed.push(node),
            Ok(_) => unready.push(node),
            Err(_) => {}
        }
    }
    Answers { confirmed, unready }
}

/// Every node that knows of an intent does this, so a node that missed it learns of it from the first one that reaches it.
async fn spread(buckets: Weak<Buckets>, id: u64) {
    let mut told = Vec::new();
    for retry in (0..RETRIES_PER_ROUND).cycle() {
        let Some(buckets) = buckets.upgrade().filter(|buckets| buckets.revocations.is_pending(id)) else {
            return;
        };
        if retry == 0 {
            told.clear();
        }
        buckets.coordinator.runtime.sleep(RETRY_INTERVAL).await;
        let answers = announce(&buckets.coordinator, id, &told).await;
        told.extend(answers.confirmed);
    }
}
