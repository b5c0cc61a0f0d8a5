//! Which machine holds each member (protocol.md, "Replaced machines"). A member's incarnation rises each time it is given to another
//! machine. A node learns incarnations from its configuration and from handshakes, and never lowers one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// Incarnations by node id. Those that are 0 are omitted.
pub type IncarnationMap = BTreeMap<u32, u32>;

/// The sum of all incarnations. Of two maps of which one includes the other, the smaller sum lacks a replacement.
pub fn revision_of(map: &IncarnationMap) -> u64 {
    map.values().map(|incarnation| u64::from(*incarnation)).sum()
}

/// What one node knows. Shared by its cores, whose requests only load the two atomics.
#[derive(Debug, Default)]
pub struct Incarnations {
    revision: AtomicU64,
    enforced_revision: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    own: u32,
    /// The part of `known` that survives a restart.
    configured: IncarnationMap,
    known: IncarnationMap,
    /// The part of `known` that a peer must know to be served.
    enforced: IncarnationMap,
    /// The nodes that have confirmed this machine.
    confirmed_by: BTreeSet<u32>,
}

fn of(map: &IncarnationMap, node: u32) -> u32 {
    map.get(&node).copied().unwrap_or(0)
}

fn raise(map: &mut IncarnationMap, others: &IncarnationMap) {
    for (node, incarnation) in others {
        if *incarnation > of(map, *node) {
            map.insert(*node, *incarnation);
        }
    }
}

impl Incarnations {
    /// Sets the configuration before the first mesh starts. `own` is this machine's incarnation for the life of the process.
    pub fn start(&self, own: u32, configured: &IncarnationMap) {
        self.state().own = own;
        self.configure(configured);
        self.enforce();
    }
    /// Applies a reloaded configuration.
    pub fn configure(&self, configured: &IncarnationMap) {
        self.learn(configured);
        raise(&mut self.state().configured, configured);
    }
    /// The incarnation of this machine.
    pub fn own(&self) -> u32 {
        self.state().own
    }
    /// Merges what an authenticated peer knows, and returns all that this node then knows.
    pub(crate) fn learn(&self, others: &IncarnationMap) -> IncarnationMap {
        let mut state = self.state();
        raise(&mut state.known, others);
        self.revision.store(revision_of(&state.known), Ordering::Release);
        state.known.clone()
    }
    pub(crate) fn known(&self) -> IncarnationMap {
        self.state().known.clone()
    }
    /// The incarnation of a node's current machine.
    pub(crate) fn current(&self, node: u32) -> u32 {
        of(&self.state().known, node)
    }
    /// 0 in a cluster that has never replaced a machine.
    pub(crate) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Acquire)
    }
    /// From now on, no core serves a session whose peer lacks what this node knows now.
    pub(crate) fn enforce(&self) {
        let mut state = self.state();
        state.enforced = state.known.clone();
        self.enforced_revision.store(revision_of(&state.enforced), Ordering::Release);
    }
    /// The lowest revision that a session may have.
    pub(crate) fn enforced_revision(&self) -> u64 {
        self.enforced_revision.load(Ordering::Acquire)
    }
    /// The incarnation of `node` whose predecessors this node has fenced, also across its own restarts.
    pub(crate) fn confirmation(&self, node: u32) -> u32 {
        let state = self.state();
        of(&state.configured, node).min(of(&state.enforced, node))
    }
    /// Records that `node` has fenced this machine's predecessors.
    pub(crate) fn note_confirmed_by(&self, node: u32) {
        self.state().confirmed_by.insert(node);
    }
    pub(crate) fn is_confirmed_by(&self, node: u32) -> bool {
        self.state().confirmed_by.contains(&node)
    }
    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_incarnation_never_decreases() {
        let incarnations = Incarnations::default();
        incarnations.start(0, &IncarnationMap::from([(1, 2), (2, 0)]));
        incarnations.configure(&IncarnationMap::from([(1, 1)]));
        let known = incarnations.learn(&IncarnationMap::from([(1, 1), (3, 1)]));
        assert_eq!(known, IncarnationMap::from([(1, 2), (3, 1)]));
        assert_eq!((incarnations.revision(), incarnations.enforced_revision()), (3, 2));
    }

    #[test]
    fn only_a_configured_and_enforced_incarnation_is_confirmed() {
        let incarnations = Incarnations::default();
        incarnations.learn(&IncarnationMap::from([(1, 1)]));
        incarnations.enforce();
        assert_eq!(incarnations.confirmation(1), 0, "a restart would forget it");
        incarnations.configure(&IncarnationMap::from([(1, 1), (2, 1)]));
        assert_eq!((incarnations.confirmation(1), incarnations.confirmation(2)), (1, 0));
        incarnations.enforce();
        assert_eq!(incarnations.confirmation(2), 1);
    }
}
