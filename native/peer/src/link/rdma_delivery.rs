//! The coordinator's side of a direct delivery: it asks a peer for blocks, and issues leases until they are in the client's memory.

use super::{Line, PeerConnection};
use crate::codec::RequestEnvelope;
use crate::codec::frame::{FrameKind, VISIBLE_WRITES_SINCE};
use crate::link::pending::AnyAnswer;
use crate::rdma::client_region::ClientRegion;
use crate::rdma::delivery::{DeliveredBlock, Destination, LeaseGrant, PREPARE_TIMEOUT};
use openlake_drive::Request;
use std::rc::Rc;
use std::time::Duration;

/// The retry delay after the peer declined. It may lack RDMA, or be temporarily out of memory.
const DECLINED: Duration = Duration::from_millis(50);

/// A peer that takes longer to find that it can't deliver does not reach the client.
const HOPELESS: Duration = Duration::from_secs(1);

/// Cancels a delivery when dropped, so that the peer frees its blocks.
struct Unfinished<'line> {
    line: &'line Line,
    id: Option<u64>,
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            // If the connection is gone, the peer cancels on its own.
            let _ = self.line.outgoing.push(FrameKind::Lease, id, &LeaseGrant::CANCEL);
        }
    }
}

impl PeerConnection {
    /// Has the peer write the requested blocks into a client's memory. Returns them with the drive's generation if all have arrived.
    pub async fn deliver(
        &self,
        message: &(RequestEnvelope, Request),
        destination: &Destination,
        client: &Rc<ClientRegion>,
    ) -> Option<(Vec<DeliveredBlock>, u32)> {
        let runtime = &self.shared.runtime;
        if !self.deliveries.allows(runtime.now()) {
            return None;
        }
        let end = runtime.now().after(PREPARE_TIMEOUT);
        let line = self.line_with_room(end, false).await.ok()?;
        if line.outgoing.version() < VISIBLE_WRITES_SINCE {
            return None;
        }
        let id = line.pending.next_id();
        line.outgoing.push(FrameKind::Destination, id, destination).ok()?;
        let bytes = line.outgoing.push(FrameKind::Request, id, message).ok()?;
        let mut unfinished = Unfinished { line: &line, id: Some(id) };
        // Without a lease the peer writes nothing, so a slow one can be abandoned at no cost.
        let mut answer = self.outcome(&line, id, bytes, false, end).await.ok()?;
        let mut asked = runtime.now();
        while let AnyAnswer::LeaseRequest(request) = answer {
            let received = runtime.now();
            let blocks = client.blocks_per_lease(request.block_bytes.into()).min(request.blocks.into());
            if blocks == 0 {
                return None;
            }
            let lease = client.lease(blocks * u64::from(request.block_bytes)).await.ok()?;
            let grant = LeaseGrant {
                blocks: blocks as u32,
                duration_us: lease.expires.since(received).as_micros() as u64,
            };
            if line.outgoing.is_closed() || line.outgoing.push(FrameKind::Lease, id, &grant).is_err() {
                lease.release();
                return None;
            }
            asked = runtime.now();
            // A closed connection does not prove that the peer has stopped, so only a response releases the lease.
            let Ok(next) = self.outcome(&line, id, 0, false, lease.quiet_at()).await else {
                self.deliveries.failed(runtime.now());
                return None;
            };
            lease.release();
            answer = next;
        }
        let AnyAnswer::Delivered(delivered, generation) = answer else {
            return None;
        };
        unfinished.id = None;
        let now = runtime.now();
        match &delivered {
            Some(blocks) => self.deliveries.succeeded(blocks.iter().map(|block| block.length as usize).sum()),
            None if now.since(asked) > HOPELESS => self.deliveries.failed(now),
            None => self.deliveries.rest(now.after(DECLINED)),
        }
        delivered.map(|blocks| (blocks, generation))
    }
}
