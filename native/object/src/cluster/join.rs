//! What a node does before it serves: agree on the cluster, register its slots, and load all buckets.
//!
//! The record `cluster` of the reserved bucket has no payload and the metadata `cluster`: 32 hex digits. The first node writes it, if it
//! does not exist yet; all others compare.

use crate::bucket::buckets::Buckets;
use crate::bucket::copies::read::read_head;
use crate::bucket::copies::restore::restore_records;
use crate::bucket::listing::load_all;
use crate::bucket::{deleted, revocation};
use crate::cluster::node_state::NodeState;
use crate::cluster::registration::{LocalSlot, register, write_record};
use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::metadata::Metadata;
use crate::set::coordinator::Coordinator;
use openlake_checksum::hex;
use openlake_drive::Ballot;
use openlake_drive::mutation::{Mutation, is_on};
use std::collections::HashSet;
use std::rc::Rc;

/// The name of the record, and of its pair.
const CLUSTER: &str = "cluster";
/// Longest pause between tries, in which it doubles.
const LONGEST_PAUSE_MS: u64 = 2_000;

/// Tries until the cluster answers. Fails only if waiting can't help: the record of another cluster, or a slot that is registered for
/// another drive.
pub(crate) async fn join(
    buckets: &Rc<Buckets>,
    state: &NodeState,
    slots: &[LocalSlot],
    cluster: [u8; 16],
    bootstrap: bool,
) -> Result<(), StoreError> {
    let coordinator = &buckets.coordinator;
    let mut pause_ms = 50;
    loop {
        let error = match attempt(buckets, state, slots, cluster, bootstrap).await {
            Ok(()) => {
                state.fences.set_loaded();
                state.set_join_status("joined".to_owned());
                return Ok(());
            }
            Err(error) => error,
        };
        match &error {
            StoreError::Unavailable(text) | StoreError::Unknown(text) => state.set_join_status(format!("waiting: {text}")),
            StoreError::Moved => state.set_join_status("waiting: records are moving to another set".to_owned()),
            StoreError::ConditionalConflict | StoreError::PreconditionFailed => {
                state.set_join_status("waiting: raced by another node".to_owned())
            }
            other => {
                state.set_join_status(format!("failed: {other}"));
                return Err(error);
            }
        }
        coordinator
            .runtime
            .sleep(std::time::Duration::from_millis(
                pause_ms + coordinator.runtime.random_u64() % pause_ms,
            ))
            .await;
        pause_ms = (pause_ms * 2).min(LONGEST_PAUSE_MS);
    }
}

async fn attempt(
    buckets: &Rc<Buckets>,
    state: &NodeState,
    slots: &[LocalSlot],
    cluster: [u8; 16],
    bootstrap: bool,
) -> Result<(), StoreError> {
    let coordinator = &buckets.coordinator;
    state.set_join_status("reading the cluster record".to_owned());
    restore_records(coordinator).await?;
    agree(coordinator, hex(&cluster), bootstrap).await?;
    for local in slots {
        register(coordinator, state, local).await?;
    }
    state.set_join_status("reading the bucket records".to_owned());
    load_buckets(buckets, state).await?;
    Box::pin(revocation::load(buckets)).await;
    Ok(())
}

/// Fills the table and the fences with all buckets, including the deleted ones.
pub(super) async fn load_buckets(buckets: &Rc<Buckets>, state: &NodeState) -> Result<(), StoreError> {
    let coordinator = &buckets.coordinator;
    let noted_before: HashSet<u64> = deleted::noted_ids(coordinator).await?.into_iter().collect();
    // Read after the notes: a bucket that has no record by now never gets one again.
    let mut live = load_all(buckets).await?;
    // A bucket whose deletion ended between these two reads is in neither result.
    let noted = deleted::noted_ids(coordinator).await?;
    if noted.iter().any(|id| !noted_before.contains(id) && !live.contains(id)) {
        live = load_all(buckets).await?;
    }
    // Late requests may still name a deleted bucket.
    if !is_on(Mutation::DeletedForgotten) {
        for id in noted.into_iter().filter(|id| !live.contains(id)) {
            state.fences.learn(id, Ballot::MAX);
        }
    }
    Ok(())
}

/// Compares the cluster's record with the id `cluster`. Creates a missing one if that is allowed.
async fn agree(coordinator: &Rc<Coordinator>, cluster: String, create: bool) -> Result<(), StoreError> {
    match read_head(coordinator, CLUSTER).await {
        Ok(head) => match Metadata::decode(&head.metadata).get(CLUSTER).unwrap_or("?") {
            found if found == cluster => Ok(()),
            found => Err(StoreError::Invalid(format!(
                "cluster: the drives belong to cluster {found}, this node is configured for {cluster}"
            ))),
        },
        Err(StoreError::NoSuchKey) if create => write_record(coordinator, CLUSTER, &[(CLUSTER, cluster)], &Condition::Absent).await,
        Err(StoreError::NoSuchKey) => Err(StoreError::Invalid(format!(
            "there is no record `{CLUSTER}`: the cluster was never bootstrapped, or these drives belong to another cluster"
        ))),
        Err(error) => Err(error),
    }
}
