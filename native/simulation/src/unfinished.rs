//! All work finishes: once nothing is broken, no node has anything left to fill, repair, deliver, move or purge.

use crate::archive::Archive;
use crate::cluster::Cluster;

/// Returns the first piece of work that is left.
pub(crate) fn check(cluster: &Cluster, archive: &Archive) -> Result<(), String> {
    for node in cluster.members() {
        let serving = cluster.serving(node).filter(|_| cluster.is_filled(node));
        let serving = serving.ok_or_else(|| format!("node {node} is not filled: {}", cluster.healing(node)))?;
        for (slot, status) in serving.store.drives.heal_status() {
            if status.state() != "whole" {
                return Err(format!("{slot} is not healed: {status:?}"));
            }
            if let Some(object) = status.unrecoverable.iter().find(|object| !archive.is_damaged(object)) {
                return Err(format!("{slot} has given up {object}, which was not damaged"));
            }
        }
        let hints: usize = serving.stores.iter().map(|store| store.drives.hints_held()).sum();
        if hints > 0 {
            return Err(format!("node {node} holds {hints} hints"));
        }
    }
    let mut movers = cluster.rebalance_statuses().into_iter();
    match movers.find(|(_, status)| status.waiting.is_some() || status.needs_purge) {
        Some((node, status)) => Err(format!("the mover on node {node} is not done: {status:?}")),
        None => Ok(()),
    }
}
