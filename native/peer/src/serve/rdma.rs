//! RDMA in a session: the peer exposes memory regions for responses, and this node exposes regions for the bulk of requests.

use super::session::{Asker, Offered, Session};
use crate::codec::DecodeError;
use crate::codec::frame::{FrameKind, VISIBLE_WRITES_SINCE};
use crate::core_state::CoreState;
use crate::rdma::remote_memory::{EXPOSE_TIMEOUT, RemoteMemory};
use crate::{NodeAnswer, Urgency};
use openlake_fabric::RemoteRegion;
use openlake_io::Instant;
use std::rc::Rc;
use std::time::Duration;

/// The maximum number of regions that await their requests. Each immediately precedes its request, so there is rarely more than one.
const MAX_OFFERED: usize = 1024;

/// After this time, the peer no longer uses a region that it requested.
const ABANDONED: Duration = Duration::from_secs(10);

impl Session {
    /// The RDMA settings, if RDMA is allowed for this session.
    pub(super) fn remote_memory(&self, shared: &CoreState) -> Option<RemoteMemory> {
        let memory = shared.remote_memory.as_ref();
        memory
            .filter(|memory| self.peer.version >= VISIBLE_WRITES_SINCE && memory.is_allowed(self.stream.channel().is_some()))
            .cloned()
    }

    /// Records the destination of the response to request `id`, which follows.
    pub(super) fn take_offer(&self, id: u64, offer: Result<Offered, DecodeError>) -> Result<(), String> {
        let offer = offer.map_err(|error| format!("cannot decode the memory region from node {}: {error}", self.peer.node))?;
        let mut offered = self.offered.borrow_mut();
        if offered.len() >= MAX_OFFERED {
            return Err(format!(
                "node {} exposed too many memory regions without sending their requests",
                self.peer.node
            ));
        }
        offered.insert(id, offer);
        Ok(())
    }

    /// The response target of request `id`.
    pub(super) fn asker(&self, id: u64) -> Asker {
        let offered = self.offered.borrow_mut().remove(&id);
        let (region, destination) = match offered {
            Some(Offered::Region(region)) => (Some(region), None),
            Some(Offered::Destination(destination)) => {
                self.expect_delivery(id);
                (None, Some(destination))
            }
            None => (None, None),
        };
        Asker { id, region, destination }
    }

    /// Obtains a grant, then exposes a region for the bulk of request `id`.
    pub(super) fn expose(self: &Rc<Self>, shared: &Rc<CoreState>, id: u64, bytes: u32) {
        let (session, shared) = (self.clone(), shared.clone());
        shared.runtime.clone().spawn(async move {
            let answer = NodeAnswer::Region(session.find_region(&shared, id, bytes).await);
            let envelope = shared.node_envelope();
            // A region descriptor always fits in a frame.
            let _ = session.outgoing.push(FrameKind::NodeAnswer, id, &(envelope, answer));
        });
    }

    async fn find_region(&self, shared: &CoreState, id: u64, bytes: u32) -> Option<RemoteRegion> {
        let has_room = || self.exposed.bytes() + u64::from(bytes) <= shared.credit_bytes();
        let memory = self.remote_memory(shared).filter(|_| has_room())?;
        let (region, asked) = (memory.own.take(bytes as usize)?, shared.runtime.now());
        let grant = shared.port.request_grant(self.peer.node, Urgency::Upload, bytes.into()).await;
        let now = shared.runtime.now();
        if now.since(asked) >= EXPOSE_TIMEOUT || !has_room() {
            region.give_back();
            return None;
        }
        let remote = region.remote().clone();
        self.exposed.insert(id, region, Some(grant), now);
        Some(remote)
    }

    /// Withdraws the regions that the peer has abandoned.
    pub(super) fn withdraw_abandoned(&self, now: Instant) {
        self.exposed.withdraw_before(now.before(ABANDONED));
    }
}
