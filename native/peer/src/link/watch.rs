//! Failure detection for a peer that has stopped, crashed or is partitioned.
//!
//! An idle link is pinged. After a ping timeout the peer counts as disconnected: requests fail immediately while pings continue. After a
//! longer timeout the connection is replaced.

use super::{Line, PeerConnection};
use crate::codec::frame::FrameKind;
use crate::{NodeRequest, PeerEvent};
use openlake_io::Instant;
use std::time::Duration;

/// Silence after which the peer is pinged: while requests wait, and otherwise.
const PING_AFTER: (Duration, Duration) = (Duration::from_millis(250), Duration::from_secs(1));
/// Silence after a ping that makes the peer count as unreachable. A node that is only busy answers pings within this.
const PING_TIMEOUT: Duration = Duration::from_millis(750);
/// Silence after which the connection is given up.
pub(super) const CLOSE_AFTER: Duration = Duration::from_secs(5);

impl PeerConnection {
    /// Checks the peer's liveness; called a few times per second. With `stalled` this core itself was paused, so silence is ignored.
    pub fn watch(&self, stalled: bool) {
        let Some(line) = self.line.borrow().clone() else { return };
        let now = self.shared.runtime.now();
        if stalled {
            line.heard.set(now.0);
            line.pinged.set(None);
            return;
        }
        if self.is_misrouted() {
            self.reconnect.notify();
        }
        self.probe_if_due(&line);
        line.outgoing.give_back();
        line.exposed.expire(now);
        let silence = Duration::from_nanos(now.0.saturating_sub(line.heard.get()));
        if silence >= CLOSE_AFTER {
            line.close_reason
                .replace(Some(format!("closed after {} ms without a response", silence.as_millis())));
            line.stream.shutdown();
            return;
        }
        match line.pinged.get() {
            Some(pinged) if line.heard.get() >= pinged.0 => line.pinged.set(None),
            Some(pinged) => {
                if now.0 - pinged.0 >= PING_TIMEOUT.as_nanos() as u64 && !self.silent.replace(true) {
                    let reason = format!("no answer to a ping, silent for {} ms", silence.as_millis());
                    self.reason.replace(reason.clone());
                    self.change.notify();
                    self.shared.linked_boots.borrow_mut().remove(&self.node);
                    self.storage_lost_at.set((line.route != self.member_route()).then_some(now));
                    self.avoid(line.route, &reason);
                    self.renew();
                    self.shared.emit(&PeerEvent::Disconnected { node: self.node, reason });
                }
            }
            None => {
                let ping_after = if line.pending.is_empty() { PING_AFTER.1 } else { PING_AFTER.0 };
                if silence >= ping_after {
                    self.ping(&line, now);
                }
            }
        }
    }

    fn ping(&self, line: &Line, now: Instant) {
        let id = line.pending.next_id();
        let envelope = self.shared.node_envelope();
        if line
            .outgoing
            .push(FrameKind::NodeRequest, id, &(envelope, NodeRequest::Ping))
            .is_ok()
        {
            line.pending.enter_ping(id, now);
            line.pinged.set(Some(now));
        }
    }
}
