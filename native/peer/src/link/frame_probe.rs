//! Tests that a route carries full-sized packets in both directions. With a wrong MTU, a network passes handshakes and pings, and silently
//! drops the rest.
//!
//! The probe is a burst of pings in one send. The peer responds to those of one receive in one send too, and a pong is longer than a ping.

use super::{Line, PeerConnection};
use crate::NodeRequest;
use crate::codec::frame::FrameKind;
use crate::flow::credit::Allowance;
use crate::flow::schedule::Schedule;
use crate::transport::incoming::Incoming;
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use std::rc::Rc;
use std::time::Duration;

/// They have 16 KiB, more than any jumbo frame.
const PINGS: usize = 400;
/// No request has this ID, so a link ignores the pongs.
const PROBE_ID: u64 = 0;
/// A link in use is probed at this interval, so that it leaves a faulty network before a large request finds the fault.
const INTERVAL: Duration = Duration::from_secs(5);
/// In a large cluster, this bounds the probes of a core instead.
const INTERVAL_PER_NODE: Duration = Duration::from_millis(250);

impl PeerConnection {
    /// Probes a connection that has just finished its handshake. The caller applies the timeout.
    pub(super) async fn probe_new(&self, stream: &Stream, incoming: &mut Incoming, version: u8) -> Result<(), String> {
        let outgoing = Outgoing::new(version, Allowance::unbounded(), Schedule::of_answers(), Rc::default());
        self.push_probe(&outgoing);
        outgoing.close();
        let sent = outgoing.run(&self.shared.runtime, stream).await;
        sent.map_err(|error| error.to_string())?;
        for _ in 0..PINGS {
            let received = incoming.next().await.map_err(|error| error.to_string())?;
            let kind = received.ok_or("the peer closed the connection")?.header.kind;
            if kind != FrameKind::NodeAnswer {
                return Err(format!("node {} sent {kind:?} instead of a response to a ping", self.node));
            }
        }
        Ok(())
    }

    /// If the probe is dropped, the pings behind it get no answer either, and the link leaves its route.
    pub(super) fn probe_if_due(&self, line: &Line) {
        let runtime = &self.shared.runtime;
        if line.route == self.member_route() || line.probe_due.get().is_some_and(|due| runtime.now() < due) {
            return;
        }
        if line.probe_due.get().is_some() {
            self.push_probe(&line.outgoing);
        }
        let nodes = self.shared.storage_addresses.borrow().len() as u32;
        // With jitter, the links of a core do not all stall at once, which would cost every request its quorum.
        let jitter = 0.5 + (runtime.random_u64() % 1024) as f64 / 1024.0;
        let interval = INTERVAL.max(INTERVAL_PER_NODE * nodes).mul_f64(jitter);
        line.probe_due.set(Some(runtime.now().after(interval)));
    }

    fn push_probe(&self, outgoing: &Outgoing) {
        let ping = (self.shared.node_envelope(), NodeRequest::Ping);
        for _ in 0..PINGS {
            // A ping always fits in a frame.
            let _ = outgoing.push(FrameKind::NodeRequest, PROBE_ID, &ping);
        }
    }
}
