//! Refuses a change that could not be completed, before anything of it is stored (protocol.md, "Copies of records").

use crate::bucket::copies::place::{copy_sets, home_of};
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

/// Checks that these records can be written, and that a new revision can be brought into force.
pub(crate) async fn check_change(coordinator: &Rc<Coordinator>, records: &[&str]) -> Result<(), StoreError> {
    let checks = try_join(check_nodes(coordinator), check_records(coordinator, records));
    checks.await.map(drop)
}

/// Checks that the home set of each record accepts writes, and one of the sets with its copies.
pub(crate) async fn check_records(coordinator: &Rc<Coordinator>, records: &[&str]) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    // In a cluster of one set, the first write of the change is the check.
    if layout.sets_with_keys().count() < 2 {
        return Ok(());
    }
    let checks = records.iter().map(|name| {
        let home = home_of(&layout, name);
        let copies = copy_sets(&layout, home).into_iter();
        let any_copy = select_ok(copies.map(|set| check_set(coordinator, set, name).boxed_local()));
        try_join(check_set(coordinator, home, name), any_copy)
    });
    try_join_all(checks).await.map(drop)
}

async fn check_set(coordinator: &Rc<Coordinator>, position: usize, name: &str) -> Result<(), StoreError> {
    let key = reserved_key(name.to_owned());
    let operation = Operation::in_set(coordinator, key, None, coordinator.slots.layout(), position)?;
    let (answered, needed) = (Gather::all(&operation).await.answers.len(), operation.quorum.write());
    if answered >= needed {
        return Ok(());
    }
    Err(operation.unavailable(&format!("the change was not stored: {answered} slots answered, {needed} needed")))
}

async fn check_nodes(coordinator: &Rc<Coordinator>) -> Result<(), StoreError> {
    let layout = coordinator.slots.layout();
    if layout.sets.len() < 2 {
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

/// Describes the first set that could still serve requests without one of the `reached` nodes. `None`: they hold W slots of every set.
pub(crate) fn fence_shortfall(layout: &ClusterLayout, reached: &[u32]) -> Option<String> {
    layout.sets.iter().filter(|set| !layout.is_written_off(set.id)).find_map(|set| {
        let needed = Quorum::new(set.data, set.parity).write();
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
