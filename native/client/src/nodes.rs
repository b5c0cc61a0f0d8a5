//! The servers that a client can send a request to, and the choice among them.
//!
//! A node gets requests only after a probe has reached it, and again only after a probe once it has failed. So a node that hangs, or that
//! the client's network cannot reach, does not delay requests repeatedly. A node's address on the storage network is used instead of the
//! member's own from the time that it answers a probe until a probe fails.

mod target;
#[cfg(test)]
mod tests;

use crate::call::lock;
use crate::cluster::{Cluster, node_id};
use crate::config::Endpoint;
use crate::holders::Holders;
use crate::stats::NodeStats;
use openlake_direct::Holder;
use openlake_io::blocking;
use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
pub(crate) use target::Target;

/// Bounds the connections and probes of a large job on a large cluster. Each client selects its own random subset.
const MAX_NODES: usize = 64;
/// The storage addresses that are probed until one answers. Outside that network probes hang, and hold connections that transfers need.
const FIRST_STORAGE_PROBES: usize = 3;

struct Node {
    name: String,
    member: Arc<Target>,
    storage: Option<Arc<Target>>,
}

impl Node {
    /// The address in use.
    fn target(&self) -> &Arc<Target> {
        self.storage
            .as_ref()
            .filter(|storage| storage.has_answered())
            .unwrap_or(&self.member)
    }

    fn targets(&self) -> impl Iterator<Item = &Arc<Target>> {
        self.storage.iter().chain([&self.member])
    }

    fn has(&self, target: &Arc<Target>) -> bool {
        self.targets().any(|own| Arc::ptr_eq(own, target))
    }

    fn is_at(&self, address: &Endpoint) -> bool {
        self.member.address.as_ref() == Some(address)
    }

    fn is_on_storage_network(&self) -> bool {
        self.storage.as_ref().is_some_and(|storage| storage.is_up())
    }

    /// True once after the node has stopped answering on the storage network only.
    fn take_storage_loss(&self) -> bool {
        let Some(storage) = &self.storage else { return false };
        let member_failed_at = lock(&self.member.health).failed_at;
        let mut health = lock(&storage.health);
        // A node that restarts fails at both addresses, and either may be the first to answer again.
        let is_alone = self.member.is_up() && member_failed_at < health.answered_at;
        health.failures > 0 && is_alone && std::mem::take(&mut health.was_up)
    }
}

#[derive(Default)]
pub(crate) struct Nodes {
    pub(crate) endpoint: Arc<Target>,
    pub(crate) holders: Holders,
    nodes: Mutex<Vec<Node>>,
    /// The storage addresses of the members outside the subset, by their own addresses. They are probed only after a failure.
    other_storage: Mutex<HashMap<Endpoint, Arc<Target>>>,
    /// All members, including those outside the subset. Requests never lock it, so a forked child hardly ever inherits it locked.
    listed: Mutex<Cluster>,
    /// The IDs of the nodes that the last response has named as slow.
    slow: Mutex<Vec<u32>>,
    turn: AtomicUsize,
}

impl Nodes {
    /// The healthy node with the fewest requests in flight, other than `avoided`, and slow only if all are. Without one: the configured
    /// endpoint or a node that once worked, whichever failed longest ago.
    pub(crate) fn select(&self, avoided: Option<&Arc<Target>>, is_last_resort: &dyn Fn(&Target) -> bool) -> Arc<Target> {
        let nodes = lock(&self.nodes);
        let is_avoided = |target: &Arc<Target>| avoided.is_some_and(|avoided| Arc::ptr_eq(avoided, target));
        // If this client has lost the storage network, a retry there would fail too.
        let has_failed = |storage: &Arc<Target>| is_avoided(storage) && !storage.is_up();
        let avoids_storage = avoided.is_some() && nodes.iter().any(|node| node.storage.as_ref().is_some_and(has_failed));
        let first = self.turn.fetch_add(1, Ordering::Relaxed) % nodes.len().max(1);
        let in_turn = nodes[first..].iter().chain(&nodes[..first]);
        let others = in_turn.filter(|node| node.target().is_up() && !avoided.is_some_and(|avoided| node.has(avoided)));
        let slow = lock(&self.slow).clone();
        let is_slow = |node: &Node| slow.iter().any(|id| node_id(&node.name) == Some(*id));
        let healthy = others.map(|node| match avoids_storage && node.member.is_up() {
            true => (is_slow(node), &node.member),
            false => (is_slow(node), node.target()),
        });
        let best = healthy.min_by_key(|(is_slow, target)| (*is_slow, is_last_resort(target), target.in_flight.load(Ordering::Relaxed)));
        let selected = best.map(|(_, target)| target).or_else(|| {
            let once_up = nodes.iter().flat_map(Node::targets).filter(|target| lock(&target.health).was_up);
            let candidates = std::iter::once(&self.endpoint).chain(once_up);
            candidates.min_by_key(|target| (is_avoided(target), lock(&target.health).failed_at.map(|at| at.0)))
        });
        Arc::clone(selected.unwrap_or(&self.endpoint))
    }

    /// `ids` are separated by spaces. Only the cluster decides that a node is slow.
    pub(crate) fn set_slow(&self, ids: &str) {
        *lock(&self.slow) = ids.split(' ').filter_map(|id| id.parse().ok()).collect();
    }

    /// Replaces the list of nodes. Addresses that stay, in the same cluster, keep their health and connections.
    pub(crate) fn update(&self, cluster: Cluster) {
        lock(&self.listed).clone_from(&cluster);
        self.holders.update(&cluster);
        let (identity, mut listed, mut storage) = (cluster.identity, cluster.nodes, cluster.storage_addresses);
        let mut nodes = lock(&self.nodes);
        nodes.retain(|node| node.member.cluster == identity && listed.iter().any(|(_, address)| node.is_at(address)));
        listed.retain(|(_, address)| !nodes.iter().any(|node| node.is_at(address)));
        while nodes.len() < MAX_NODES && !listed.is_empty() {
            let (name, address) = listed.swap_remove(blocking::random_u64() as usize % listed.len());
            let pool = self.holders.pool_at(&address).unwrap_or_default();
            let member = Target::at(address, &identity, pool);
            nodes.push(Node {
                name,
                member,
                storage: None,
            });
        }
        let mut storage_of = |member: &Endpoint, known: Option<Arc<Target>>| {
            let address = storage.remove(member)?;
            let kept = known.filter(|known| known.cluster == identity && known.address.as_ref() == Some(&address));
            kept.or_else(|| Some(Target::on_storage_network(address, &identity)))
        };
        for node in nodes.iter_mut() {
            let known = node.storage.take();
            node.storage = node.member.address.as_ref().and_then(|member| storage_of(member, known));
        }
        let mut others = lock(&self.other_storage);
        let mut known = std::mem::take(&mut *others);
        for (_, member) in listed {
            others.extend(storage_of(&member, known.remove(&member)).map(|target| (member, target)));
        }
    }

    /// The argument of the last `update`. It never waits, because the thread that holds the lock does not exist in a forked child.
    pub(crate) fn listed(&self) -> Cluster {
        self.listed.try_lock().map(|listed| listed.clone()).unwrap_or_default()
    }

    /// The addresses for which the caller must call `finish_probe`.
    pub(crate) fn start_probes(&self) -> Vec<Arc<Target>> {
        let nodes = lock(&self.nodes);
        // The cause may be this client's interface, and each other node would cost a request its timeout.
        if nodes.iter().any(Node::take_storage_loss) {
            nodes.iter().flat_map(|node| &node.storage).for_each(|storage| storage.doubt());
        }
        let has_storage_network = nodes.iter().any(Node::is_on_storage_network);
        let start = |target: &Arc<Target>| (!target.is_up() && target.start_probe()).then(|| Arc::clone(target));
        let (mut started, mut storage_probes) = (Vec::new(), 0);
        for node in nodes.iter().filter(|node| !node.is_on_storage_network()) {
            if let Some(storage) = &node.storage {
                let is_in_use = storage.has_answered();
                if (has_storage_network || is_in_use || storage_probes < FIRST_STORAGE_PROBES)
                    && let Some(storage) = start(storage)
                {
                    started.push(storage);
                    if is_in_use {
                        node.member.doubt();
                    }
                }
                // A node that is down says nothing about the network.
                storage_probes += usize::from(lock(&node.member.health).failures == 0);
            }
            started.extend(start(&node.member));
        }
        if has_storage_network {
            let has_failed = |storage: &&Arc<Target>| lock(&storage.health).failed_at.is_some();
            started.extend(lock(&self.other_storage).values().filter(has_failed).filter_map(start));
        }
        started
    }

    /// The address of a healthy node.
    pub(crate) fn any_address(&self) -> Option<Endpoint> {
        lock(&self.nodes)
            .iter()
            .map(Node::target)
            .find(|target| target.is_up())?
            .address
            .clone()
    }

    /// Whether a holder's address is known, its node has not failed recently, and no probe is still trying to reach it.
    pub(crate) fn is_usable(&self, holder: Holder) -> bool {
        let Some(address) = self.holders.usable_address(holder) else {
            return false;
        };
        !lock(&self.nodes)
            .iter()
            .any(|node| !node.target().is_reachable() && node.is_at(&address))
    }

    /// A holder's address on the storage network, if this client uses it.
    pub(crate) fn storage_of(&self, holder: Holder) -> Option<Arc<Target>> {
        let (address, _) = self.holders.address(holder)?;
        let nodes = lock(&self.nodes);
        if let Some(node) = nodes.iter().find(|node| node.is_at(&address)) {
            return node.storage.clone().filter(|storage| storage.has_answered());
        }
        let other = lock(&self.other_storage).get(&address).cloned();
        other.filter(|storage| lock(&storage.health).failures == 0 && nodes.iter().any(Node::is_on_storage_network))
    }

    /// How many nodes are not known to be reachable, and how many there are.
    pub(crate) fn count_unreachable(&self) -> (usize, usize) {
        let nodes = lock(&self.nodes);
        (nodes.iter().filter(|node| !node.target().is_reachable()).count(), nodes.len())
    }

    /// Whether a first probe may be about to make an address usable, because others have connected.
    pub(crate) fn is_connecting(&self) -> bool {
        let nodes = lock(&self.nodes);
        let is_reached = |target: &Arc<Target>| target.is_reached.load(Ordering::Relaxed);
        let storage = || nodes.iter().flat_map(|node| &node.storage);
        let targets = || nodes.iter().map(Node::target);
        storage().any(is_reached) && storage().any(|storage| storage.is_new())
            || targets().any(is_reached) && targets().any(|target| target.is_connecting())
    }

    /// Whether a probe may still change the address that is used for a node, or its health.
    pub(crate) fn is_probing(&self) -> bool {
        let nodes = lock(&self.nodes);
        let mut undecided = nodes.iter().filter(|node| !node.is_on_storage_network()).flat_map(Node::targets);
        undecided.any(|target| lock(&target.health).is_probing)
    }

    pub(crate) fn close_connections(&self) {
        self.endpoint.pool.close();
        self.holders.close_connections();
        let (nodes, others) = (lock(&self.nodes), lock(&self.other_storage));
        for target in nodes.iter().flat_map(Node::targets).chain(others.values()) {
            target.pool.close();
        }
    }

    pub(crate) fn stats(&self) -> Vec<NodeStats> {
        let describe = |node: &Node| {
            let target = node.target();
            // A client outside the storage network is no fault, but one that connects there and gets no answer is.
            let reached = node.storage.iter().filter(|storage| storage.is_reached.load(Ordering::Relaxed));
            let mut explaining = [target].into_iter().chain(reached);
            NodeStats {
                name: node.name.clone(),
                address: target.address.as_ref().map(Endpoint::host).unwrap_or_default(),
                is_up: target.is_up(),
                requests: node.targets().map(|target| target.requests.get()).sum(),
                last_error: explaining.find_map(|target| lock(&target.health).last_error.clone()),
            }
        };
        lock(&self.nodes).iter().map(describe).collect()
    }
}
