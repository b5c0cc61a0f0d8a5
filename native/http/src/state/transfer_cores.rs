//! Spreads the connections of direct transfers evenly over the cores of a node. The kernel assigns connections by a hash, and a client has
//! too few of them for that to even out.

use openlake_io::{RemoteHandle, Runtime};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

#[derive(Default)]
struct Core {
    /// Set when it begins to serve.
    remote: OnceLock<RemoteHandle>,
    connections: AtomicUsize,
}

/// The cores of a node, with the number of their connections that have transferred shards.
#[derive(Clone)]
pub struct TransferCores(Arc<[Arc<Core>]>);

/// One of those connections.
pub(crate) struct Assignment(Arc<Core>);

impl Drop for Assignment {
    fn drop(&mut self) {
        self.0.connections.fetch_sub(1, Ordering::Relaxed);
    }
}

impl TransferCores {
    /// For a node with this many cores.
    pub fn new(cores: usize) -> TransferCores {
        TransferCores((0..cores).map(|_| Arc::default()).collect())
    }
    /// Makes the calling thread core `own`.
    pub(crate) fn join(&self, runtime: &Runtime, own: usize) {
        if let Some(core) = self.0.get(own) {
            core.remote.get_or_init(|| runtime.remote());
        }
    }
    /// Assigns a connection of core `own` to the core that has the fewest, and returns that core if it is another one.
    pub(crate) fn assign(&self, own: usize) -> Option<(Assignment, Option<RemoteHandle>)> {
        let serving = self.0.iter().enumerate().filter(|(_, core)| core.remote.get().is_some());
        let (index, core) = serving.min_by_key(|(index, core)| (core.connections.load(Ordering::Relaxed), *index != own))?;
        core.connections.fetch_add(1, Ordering::Relaxed);
        Some((Assignment(core.clone()), core.remote.get().filter(|_| index != own).cloned()))
    }
}
