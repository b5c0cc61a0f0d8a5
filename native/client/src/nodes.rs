//! The servers that a client can send a request to: their health, their idle connections, and the choice among them.
//!
//! A node gets requests only after a probe has reached it, and again only after a probe once it has failed. So a node that hangs, or that
//! the client's network cannot reach, does not delay requests repeatedly.

use crate::call::lock;
use crate::cluster::{Cluster, ClusterIdentity};
use crate::config::Endpoint;
use crate::error::Error;
use crate::holders::Holders;
use crate::pool::Pool;
use crate::stats::{Counter, NodeStats};
use openlake_direct::Holder;
use openlake_io::{Instant, blocking};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Bounds the connections and probes of a large job on a large cluster. Each client selects its own random subset.
const MAX_NODES: usize = 64;
/// How long a transfer that could be direct waits for the first probe of a node to connect.
const FIRST_CONNECT: Duration = Duration::from_millis(600);

#[derive(Default)]
struct Health {
    was_up: bool,
    failed_at: Option<Instant>,
    failures: u32,
    is_probing: bool,
    probed_at: Instant,
    last_error: Option<String>,
}

/// A node, or the configured endpoint.
#[derive(Default)]
pub(crate) struct Target {
    name: String,
    /// `None`: the configured endpoint, whose host name depends on the bucket.
    pub(crate) address: Option<Endpoint>,
    /// The cluster that a node must belong to.
    pub(crate) cluster: ClusterIdentity,
    pub(crate) in_flight: AtomicUsize,
    pub(crate) requests: Counter,
    /// A connection to it was opened at some time.
    pub(crate) is_reached: AtomicBool,
    is_up: AtomicBool,
    health: Mutex<Health>,
    pub(crate) pool: Arc<Pool>,
}

impl Target {
    fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Whether a probe has at least connected to it, and the last one has not failed.
    fn is_reachable(&self) -> bool {
        self.is_up() || self.is_reached.load(Ordering::Relaxed) && lock(&self.health).failures == 0
    }

    pub(crate) fn record_failure(&self, error: &Error) {
        self.pool.close();
        let mut health = lock(&self.health);
        health.failed_at = Some(blocking::now());
        health.last_error = Some(error.to_string());
        health.was_up &= !error.is_wrong_cluster();
        self.is_up.store(false, Ordering::Relaxed);
    }

    /// Whether the caller should probe this node now. Failed probes back off from 1 to 32 seconds.
    fn start_probe(&self) -> bool {
        let mut health = lock(&self.health);
        let pause = Duration::from_secs(1 << health.failures.min(5));
        let is_due = !health.is_probing && health.failed_at.is_none_or(|at| blocking::now().since(at) >= pause);
        if is_due {
            (health.is_probing, health.probed_at) = (true, blocking::now());
        }
        is_due
    }

    pub(crate) fn finish_probe(&self, failure: Option<&Error>) {
        if failure.is_some_and(Error::is_shortage) {
            let mut health = lock(&self.health);
            (health.is_probing, health.failed_at) = (false, Some(blocking::now()));
            return;
        }
        if let Some(error) = failure {
            self.record_failure(error);
        }
        let mut health = lock(&self.health);
        health.is_probing = false;
        health.was_up |= failure.is_none();
        health.failures = if failure.is_some() { health.failures.saturating_add(1) } else { 0 };
        self.is_up.store(failure.is_none(), Ordering::Relaxed);
    }
}

#[derive(Default)]
pub(crate) struct Nodes {
    pub(crate) endpoint: Arc<Target>,
    pub(crate) holders: Holders,
    nodes: Mutex<Vec<Arc<Target>>>,
    /// All members, including those outside the subset. Requests never lock it, so a forked child hardly ever inherits it locked.
    listed: Mutex<Cluster>,
    turn: AtomicUsize,
}

impl Nodes {
    /// The healthy node with the fewest requests in flight, other than `avoided`. Without one: the configured endpoint or a node that once
    /// worked, whichever failed longest ago.
    pub(crate) fn select(&self, avoided: Option<&Arc<Target>>) -> Arc<Target> {
        let nodes = lock(&self.nodes);
        let is_avoided = |target: &Arc<Target>| avoided.is_some_and(|avoided| Arc::ptr_eq(avoided, target));
        let first = self.turn.fetch_add(1, Ordering::Relaxed) % nodes.len().max(1);
        let in_turn = nodes[first..].iter().chain(&nodes[..first]);
        let healthy = in_turn.filter(|node| node.is_up() && !is_avoided(node));
        let selected = healthy.min_by_key(|node| node.in_flight.load(Ordering::Relaxed)).or_else(|| {
            let candidates = std::iter::once(&self.endpoint).chain(nodes.iter().filter(|node| lock(&node.health).was_up));
            candidates.min_by_key(|target| (is_avoided(target), lock(&target.health).failed_at.map(|at| at.0)))
        });
        Arc::clone(selected.unwrap_or(&self.endpoint))
    }

    /// Replaces the list of nodes. Those that stay, in the same cluster, keep their health and connections.
    pub(crate) fn update(&self, cluster: Cluster) {
        lock(&self.listed).clone_from(&cluster);
        self.holders.update(&cluster);
        let (identity, mut listed) = (cluster.identity, cluster.nodes);
        let mut nodes = lock(&self.nodes);
        nodes.retain(|node| node.cluster == identity && listed.iter().any(|(_, address)| node.address.as_ref() == Some(address)));
        listed.retain(|(_, address)| nodes.iter().all(|node| node.address.as_ref() != Some(address)));
        while nodes.len() < MAX_NODES && !listed.is_empty() {
            let (name, address) = listed.swap_remove(blocking::random_u64() as usize % listed.len());
            nodes.push(Arc::new(Target {
                name,
                pool: self.holders.pool_at(&address).unwrap_or_default(),
                address: Some(address),
                cluster: identity.clone(),
                ..Target::default()
            }));
        }
    }

    /// The argument of the last `update`. It never waits, because the thread that holds the lock does not exist in a forked child.
    pub(crate) fn listed(&self) -> Cluster {
        self.listed.try_lock().map(|listed| listed.clone()).unwrap_or_default()
    }

    /// The nodes for which the caller must call `finish_probe`.
    pub(crate) fn start_probes(&self) -> Vec<Arc<Target>> {
        let nodes = lock(&self.nodes);
        nodes.iter().filter(|node| !node.is_up() && node.start_probe()).cloned().collect()
    }

    /// The address of a healthy node.
    pub(crate) fn any_address(&self) -> Option<Endpoint> {
        lock(&self.nodes).iter().find(|node| node.is_up())?.address.clone()
    }

    /// Whether a holder's address is known, its node has not failed recently, and no probe is still trying to reach it.
    pub(crate) fn is_usable(&self, holder: Holder) -> bool {
        let Some(address) = self.holders.usable_address(holder) else {
            return false;
        };
        let is_unreachable = |node: &Arc<Target>| !node.is_reachable() && node.address.as_ref() == Some(&address);
        !lock(&self.nodes).iter().any(is_unreachable)
    }

    /// How many nodes are not known to be reachable, and how many there are.
    pub(crate) fn count_unreachable(&self) -> (usize, usize) {
        let nodes = lock(&self.nodes);
        (nodes.iter().filter(|node| !node.is_reachable()).count(), nodes.len())
    }

    /// Whether a first probe may be about to connect, as others have.
    pub(crate) fn is_connecting(&self) -> bool {
        let is_reached = |node: &Arc<Target>| node.is_reached.load(Ordering::Relaxed);
        let is_connecting = |node: &Arc<Target>| {
            let health = lock(&node.health);
            health.is_probing && health.failures == 0 && blocking::now().since(health.probed_at) < FIRST_CONNECT
        };
        let nodes = lock(&self.nodes);
        nodes.iter().any(is_reached) && nodes.iter().any(|node| !is_reached(node) && is_connecting(node))
    }

    pub(crate) fn is_probing(&self) -> bool {
        lock(&self.nodes).iter().any(|node| lock(&node.health).is_probing)
    }

    pub(crate) fn close_connections(&self) {
        self.endpoint.pool.close();
        self.holders.close_connections();
        for node in lock(&self.nodes).iter() {
            node.pool.close();
        }
    }

    pub(crate) fn stats(&self) -> Vec<NodeStats> {
        let describe = |node: &Arc<Target>| NodeStats {
            name: node.name.clone(),
            address: node.address.as_ref().map(Endpoint::host).unwrap_or_default(),
            is_up: node.is_up(),
            requests: node.requests.get(),
            last_error: lock(&node.health).last_error.clone(),
        };
        lock(&self.nodes).iter().map(describe).collect()
    }
}
