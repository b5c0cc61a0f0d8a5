//! RDMA in a session: the peer exposes memory regions for responses, and this node exposes regions for the bulk of requests.

use super::session::{Offered, Session};
use crate::codec::DecodeError;
use crate::codec::frame::{FrameKind, Header};
use crate::data_path::DataPath;
use crate::rdma::budget::{Consumer, Permit};
use crate::rdma::remote_memory::EXPOSE_TIMEOUT;
use crate::{NodeAnswer, SlotId, Urgency};
use openlake_fabric::{RegionPool, RemoteRegion};
use std::rc::Rc;
use std::time::Duration;

/// The maximum number of regions that await their requests. Each immediately precedes its request, so there is rarely more than one.
const MAX_OFFERED: usize = 1024;

/// After this time, the peer no longer uses a region that it requested.
const ABANDONED: Duration = Duration::from_secs(10);

impl Session {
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

    /// Waits for memory and a grant, then exposes a region for the bulk of request `id`.
    pub(super) fn expose(self: &Rc<Self>, id: u64, bytes: u32, slot: Option<SlotId>) {
        let (session, now) = (self.clone(), self.shared.runtime.now());
        self.exposed.expect(id, Err(DataPath::NoMemory), now, now.after(ABANDONED));
        self.shared.runtime.spawn(async move {
            let region = session.find_region(id, bytes, slot).await;
            if region.is_none() {
                session.exposed.arrive(id);
            }
            let answer = (session.shared.node_envelope(), NodeAnswer::Region(region));
            // A region descriptor always fits in a frame.
            let _ = session.outgoing.push(FrameKind::NodeAnswer, id, &answer);
        });
    }

    /// Releases the region of a request that has arrived. A peer that asked for it and did not use it could not connect.
    pub(super) fn note_request(&self, header: &Header) -> Option<Permit> {
        let arrival = self.exposed.arrive(header.request)?;
        if let Some(path) = arrival.unused.ok().and_then(|unused| unused.path_if_fitting(header.bulk_bytes)) {
            path.note_failure();
        }
        arrival.permit
    }

    async fn find_region(&self, id: u64, bytes: u32, slot: Option<SlotId>) -> Option<RemoteRegion> {
        let (memory, shared) = (self.shared.remote_memory.as_ref()?, &self.shared);
        let (asked, size) = (shared.runtime.now(), RegionPool::size_for(bytes as usize));
        let consumer = slot.map_or(Consumer::Peer(self.peer.node), Consumer::Drive);
        // The peer must hear of a refusal before it takes the silence for a failure.
        let permit = memory
            .requests
            .acquire(size as u64, vec![consumer], asked.after(EXPOSE_TIMEOUT / 2))
            .await?;
        let grant = shared.port.request_grant(self.peer.node, Urgency::Upload, bytes.into()).await;
        if shared.runtime.now().since(asked) >= EXPOSE_TIMEOUT || self.outgoing.is_closed() {
            return None;
        }
        let region = memory.own.take(self.peer.node, size).ok()?;
        let remote = region.remote().clone();
        self.exposed.attach(id, region, grant, permit).then_some(remote)
    }
}
