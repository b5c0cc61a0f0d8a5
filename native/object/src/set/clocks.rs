//! The clocks of a set's nodes. Ages are measured by the slowest, so that a fast clock expires nothing early.

use crate::set::operation::Operation;
use futures_util::future::join_all;
use openlake_peer::{NodeAnswer, NodeRequest};
use std::collections::BTreeSet;

/// The time of the slowest clock among the nodes of the operation's set, in milliseconds since 1970. `None`: the nodes of fewer than
/// `least` slots answer.
pub(crate) async fn earliest_clock(operation: &Operation, least: usize) -> Option<u64> {
    let coordinator = &operation.coordinator;
    let places = &operation.set().slots;
    let nodes: BTreeSet<u32> = places.iter().map(|place| place.node).collect();
    let pings = nodes.into_iter().map(|node| async move {
        let answer = coordinator.slots.call_node(node, NodeRequest::Ping, coordinator.deadline / 4).await;
        match answer {
            Ok(NodeAnswer::Pong { wall_ms, .. }) => Some((node, wall_ms)),
            _ => None,
        }
    });
    let clocks: Vec<(u32, u64)> = join_all(pings).await.into_iter().flatten().collect();
    let answering = places.iter().filter(|place| clocks.iter().any(|(node, _)| *node == place.node));
    let all = clocks.iter().map(|(_, wall_ms)| *wall_ms).chain([coordinator.wall_ms()]);
    (answering.count() >= least).then(|| all.min()).flatten()
}
