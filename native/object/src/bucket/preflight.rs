//! Refuses a change that could not be completed, before anything of it is stored (protocol.md, "Copies of records").

use crate::bucket::copies::earlier::await_earlier_unreadable;
use crate::bucket::copies::place::{COPIES_PREFIX, copy_sets, home_of};
use crate::bucket::reserved::at_home;
use crate::error::StoreError;
use crate::read::gather::Gather;
use crate::set::bucket_view::reserved_key;
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use crate::set::quorum::Quorum;
use futures_util::future::{select_ok, try_join, try_join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openlake_peer::{ClusterLayout, NodeRequest};
use std::rc::Rc;
use std::sync::Arc;

/// Checks that these records can be written, and that a new revision can be brought into force.
pub(crate) async fn check_change(coordinator: &Rc<Coordinator>, records: &[&str]) -> Result<(), StoreError> {
    let checks = try_join(check_nodes(coordinator), check_records(coordinator, records));
    checks.await.map(drop)
}

/// Checks that the home set of each record accepts writes, and one of the sets with its copies, and that no copies remain
/// readable which a change would miss.
pub(crate) async fn check_records(coordinator: &Rc<Coordinator>, records: &[&str]) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    // In a cluster of one set, the first write of the change is the check.
    if layout.sets_with_keys().count() < 2 {
        return Ok(());
    }
    let checks = records.iter().map(|name| {
        let any_copy = check_copies(coordinator, &layout, name);
        try_join(at_home(coordinator, name, check_set), any_copy)
    });
    try_join_all(checks).await?;
    await_earlier_unreadable(coordinator).await
}

async fn check_copies(coordinator: &Rc<Coordinator>, layout: &Arc<ClusterLayout>, name: &str) -> Result<(), StoreError> {
    let sets = copy_sets(layout, home_of(layout, name));
    // A decommission may leave only one set.
    if sets.is_empty() {
        return Ok(());
    }
    // The record itself is not in these sets, so their drives would redirect a read of it.
    let check = async |position: usize| {
        let key = reserved_key(COPIES_PREFIX.to_owned());
        check_set(&Operation::in_set(coordinator, key, None, layout.clone(), position)?).await
    };
    select_ok(sets.into_iter().map(|position| check(position).boxed_local()))
        .await
        .map(drop)
}

/// Checks that the set of an operation accepts writes.
pub(crate) async fn check_set(operation: &Rc<Operation>) -> Result<(), StoreError> {
    let (answered, needed) = (Gather::all(operation).await.answers.len(), operation.quorum.write());
    if answered >= needed {
        return Ok(());
    }
    Err(operation.unavailable(&format!("the change was not stored: {answered} slots answered, {needed} needed")))
}

async fn check_nodes(coordinator: &Rc<Coordinator>) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    if layout.sets_with_keys().count() < 2 {
        return Ok(());
    }
    let ping = async |node: u32| {
        let answer = coordinator.slots.call_node(node, NodeRequest::Ping, coordinator.deadline / 2);
        answer.await.ok().map(|_| node)
    };
    let mut pings: FuturesUnordered<_> = layout.nodes.iter().map(|node| ping(node.id)).collect();
    let mut reached = Vec::new();
    while let Some(shortfall) = fence_shortfall(&layout, &reached) {
        match pings.next().await {
            Some(node) => reached.extend(node),
            None => return Err(StoreError::Unavailable(format!("the change was not stored: {shortfall}"))),
        }
    }
    Ok(())
}

/// Describes the first set that could still serve requests without one of the `reached` nodes. `None`: they hold W slots of every set
/// that has keys.
pub(crate) fn fence_shortfall(layout: &ClusterLayout, reached: &[u32]) -> Option<String> {
    shortfalls(layout, reached).next()
}

/// Describes all such sets.
pub(crate) fn shortfalls(layout: &ClusterLayout, reached: &[u32]) -> impl Iterator<Item = String> {
    let sets = layout.sets_with_keys().map(move |position| &layout.sets[position]);
    sets.filter(move |set| !layout.is_written_off(set.id)).filter_map(move |set| {
        let needed = Quorum::of(set).write();
        let silent: Vec<u32> = set
            .slots
            .iter()
            .map(|slot| slot.node)
            .filter(|node| !reached.contains(node))
            .collect();
        let (slots, count) = (set.slots.len(), set.slots.len() - silent.len());
        (count < needed).then(|| {
            format!(
                "{count} of {slots} slots of set {} reached, {needed} needed; no answer from nodes {silent:?}",
                set.id
            )
        })
    })
}
