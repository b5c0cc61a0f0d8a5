//! Windows of a session: those that the peer lends for answers, and those of ours that it writes requests' bulk into.

use super::session::{Asker, Offered, Session};
use crate::codec::frame::{FrameKind, REGIONS_SINCE};
use crate::codec::{DecodeError, NodeEnvelope};
use crate::home::Home;
use crate::rdma::remote_memory::{EXPOSE_TIMEOUT, RemoteMemory};
use crate::{NodeAnswer, Urgency};
use openlake_fabric::RemoteRegion;
use openlake_io::Instant;
use std::rc::Rc;
use std::time::Duration;

/// Windows that wait for their requests at most. Each comes right before its request, so there is hardly ever a second one.
const MAX_OFFERED: usize = 1024;

/// After this time whoever asked for a window will not use it any more.
const ABANDONED: Duration = Duration::from_secs(10);

impl Session {
    /// How bulk may go by windows beside this session, if at all.
    pub(super) fn remote_memory(&self, home: &Home) -> Option<RemoteMemory> {
        let memory = home.remote_memory.as_ref();
        memory
            .filter(|memory| self.peer.version >= REGIONS_SINCE && memory.is_allowed(self.stream.channel().is_some()))
            .cloned()
    }

    /// Notes where the answer to request `id` goes, which comes next.
    pub(super) fn take_offer(&self, id: u64, offer: Result<Offered, DecodeError>) -> Result<(), String> {
        let offer = offer.map_err(|error| format!("window of node {} cannot be read: {error}", self.peer.node))?;
        let mut offered = self.offered.borrow_mut();
        if offered.len() >= MAX_OFFERED {
            return Err(format!("node {} lends windows for requests that never come", self.peer.node));
        }
        offered.insert(id, offer);
        Ok(())
    }

    /// Who sent request `id`.
    pub(super) fn asker(self: &Rc<Self>, home: &Rc<Home>, id: u64) -> Asker {
        let offered = self.offered.borrow_mut().remove(&id);
        let (region, awaited) = match offered {
            Some(Offered::Region(region)) => (Some(region), None),
            Some(Offered::Destination(destination)) => (None, Some(self.await_blocks(home, id, destination))),
            None => (None, None),
        };
        Asker { id, region, awaited }
    }

    /// Lends the peer a window for the bulk of its request `id`, when it is its turn at this node's port.
    pub(super) fn expose(self: &Rc<Self>, home: &Rc<Home>, id: u64, bytes: u32) {
        let (session, home) = (self.clone(), home.clone());
        home.runtime.clone().spawn(async move {
            let answer = NodeAnswer::Region(session.find_region(&home, id, bytes).await);
            let envelope = NodeEnvelope {
                clock: home.clock_for_peers(),
            };
            // The description of a window always fits in a frame.
            let _ = session.outgoing.push(FrameKind::NodeAnswer, id, &(envelope, answer));
        });
    }

    async fn find_region(&self, home: &Home, id: u64, bytes: u32) -> Option<RemoteRegion> {
        let has_room = || self.exposed.bytes() + u64::from(bytes) <= home.credit_bytes();
        let memory = self.remote_memory(home).filter(|_| has_room())?;
        let (region, asked) = (memory.own.take(bytes as usize)?, home.runtime.now());
        let grant = home.port.request_grant(self.peer.node, Urgency::Upload, bytes.into()).await;
        let now = home.runtime.now();
        if now.since(asked) >= EXPOSE_TIMEOUT || !has_room() {
            region.give_back();
            return None;
        }
        let remote = region.remote().clone();
        self.exposed.insert(id, region, Some(grant), now);
        Some(remote)
    }

    /// Withdraws windows that nobody will use.
    pub(super) fn withdraw_abandoned(&self, now: Instant) {
        self.exposed.withdraw_before(now.before(ABANDONED));
    }
}
