//! Keeps a link away from a replaced machine, and renews it when it has news of a replacement for its peer.

use super::{Line, PeerConnection};
use openlake_io::Instant;

impl PeerConnection {
    /// Whether a new handshake would tell the peer more than the one of `line` did.
    pub(super) fn predates_replacement(&self, line: &Line) -> bool {
        let incarnations = self.shared.incarnations();
        let revision = incarnations.revision();
        revision > 0 && (line.revision < revision || line.confirmed < incarnations.confirmation(self.node))
    }

    /// Closes the connection if its machine was replaced. Requests that wait end as `Lost`.
    pub fn leave_replaced_machine(&self) {
        let current = self.shared.incarnations().current(self.node);
        let replaced = self.machine.borrow_mut().take_if(|(incarnation, _)| *incarnation < current);
        let Some((incarnation, heard)) = replaced else { return };
        self.shared.replaced_heard.borrow_mut().insert(self.node, Instant(heard.get()));
        let Some(line) = self.line.borrow().clone() else { return };
        line.outgoing.close();
        line.stream.shutdown();
        line.pending.end_all();
        self.disconnected(format!("its machine of incarnation {incarnation} was replaced"));
        self.change.notify();
        self.reconnect.notify();
    }
}
