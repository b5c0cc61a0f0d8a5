//! Fences replaced machines on one core (protocol.md, "Replaced machines").

use super::Mesh;
use crate::link::PeerConnection;
use crate::{PeerEvent, SetLayout};
use openlake_io::Instant;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

/// The time that peers get to renew their links without losing requests, before sessions that predate a replacement are closed.
const GRACE_PERIOD: Duration = Duration::from_secs(3);

impl Mesh {
    /// The incarnation of this machine.
    pub fn incarnation(&self) -> u32 {
        self.shared.incarnations().own()
    }

    /// Whether a machine with slots of `set` that is now known to be replaced has responded since `since`. An operation of that age may
    /// have counted its drives.
    pub fn heard_replaced_machine(&self, set: &SetLayout, since: Instant) -> bool {
        self.follow_incarnations();
        let heard = self.shared.replaced_heard.borrow();
        heard
            .iter()
            .any(|(node, at)| *at >= since && set.slots.iter().any(|place| place.node == *node))
    }

    /// Checks that no quorum of `set` can include a predecessor of this machine. The error names the nodes that must confirm it first.
    pub fn check_predecessor_fenced(&self, set: &SetLayout, write_quorum: usize) -> Result<(), String> {
        let (own, incarnations) = (self.shared.node, self.shared.incarnations());
        let others: Vec<u32> = set.slots.iter().map(|place| place.node).filter(|node| *node != own).collect();
        let confirmed = others.iter().filter(|node| incarnations.is_confirmed_by(**node)).count();
        let mut awaited = BTreeSet::new();
        if confirmed < write_quorum.min(others.len()) {
            awaited.extend(others);
        }
        awaited.retain(|node| !incarnations.is_confirmed_by(*node));
        if awaited.is_empty() {
            return Ok(());
        }
        let nodes: Vec<String> = awaited.iter().map(|node| format!("node {node}")).collect();
        Err(format!(
            "the previous machine of node {own} is not fenced in set {}: waiting for {} to connect with incarnation {} of node {own} \
             configured, or to be replaced too",
            set.id,
            nodes.join(", "),
            incarnations.own()
        ))
    }

    /// Applies what the node has learned since the last call. Otherwise it costs one atomic load.
    pub(super) fn follow_incarnations(&self) {
        let revision = self.shared.incarnations().revision();
        if self.shared.applied_revision.replace(revision) != revision {
            self.shared.enforce_at.set(Some(self.shared.runtime.now().after(GRACE_PERIOD)));
            self.fence_replaced();
        }
    }

    /// Called a few times per second, which also catches handshakes that were in flight during a change.
    pub(super) fn watch_incarnations(&self, now: Instant) {
        if self.shared.incarnations().revision() == 0 {
            return;
        }
        self.follow_incarnations();
        if self.shared.enforce_at.get().is_some_and(|at| at <= now) {
            self.shared.enforce_at.set(None);
            self.shared.incarnations().enforce();
        }
        self.fence_replaced();
    }

    fn fence_replaced(&self) {
        if self.shared.closed.get() {
            return;
        }
        let (node, incarnations) = (self.shared.node, self.shared.incarnations());
        let (own, current) = (incarnations.own(), incarnations.current(node));
        if own < current {
            self.shutdown();
            let reason = format!("node {node} was given to another machine with incarnation {current}; this one has incarnation {own}");
            return self.shared.emit(&PeerEvent::Replaced { reason });
        }
        self.sessions
            .close(|session| session.peer.incarnation < incarnations.current(session.peer.node));
        // Taken out first: listeners that hear of it may change the links.
        let links: Vec<Rc<PeerConnection>> = self.links.borrow().values().cloned().collect();
        for link in links {
            link.leave_replaced_machine();
            link.renew();
        }
    }
}
