//! The coordinator's side of a direct delivery: it asks a peer for blocks, and issues leases until they are in the client's memory.

use super::{Line, PeerConnection};
use crate::codec::RequestEnvelope;
use crate::codec::frame::FrameKind;
use crate::link::pending::AnyAnswer;
use crate::rdma::client_region::ClientRegion;
use crate::rdma::delivery::{DeliveredBlock, Holders, LeaseGrant, Placement};
use openlake_drive::Request;
use std::rc::Rc;

/// Cancels a delivery when dropped, so that the peer frees its blocks.
pub struct Unfinished {
    line: Rc<Line>,
    id: u64,
    has_ended: bool,
}

impl Drop for Unfinished {
    fn drop(&mut self) {
        if !self.has_ended {
            // If the connection is gone, the peer cancels on its own.
            let _ = self.line.outgoing.push(FrameKind::Lease, self.id, &LeaseGrant::CANCEL);
        }
    }
}

impl PeerConnection {
    /// Has the peer read the requested blocks, and returns its first response.
    pub async fn prepare_delivery(
        &self,
        message: &(RequestEnvelope, Request),
        placement: &Placement,
        holders: &Holders,
    ) -> Option<(Unfinished, AnyAnswer)> {
        let runtime = &self.shared.runtime;
        let end = runtime.now().after(holders.wait(runtime.now())?);
        let line = self.line_with_room(end, false).await.ok()?;
        let id = line.pending.next_id();
        line.outgoing.push(FrameKind::Placement, id, placement).ok()?;
        let bytes = line.outgoing.push(FrameKind::Request, id, message).ok()?;
        let mut ticket = line.pending.enter(id, bytes, runtime.now(), false);
        let has_ended = false;
        let delivery = Unfinished { line, id, has_ended };
        // Without a lease the peer writes nothing, so a slow one can be abandoned at no cost.
        loop {
            if let Ok(answer) = runtime.timeout(holders.wait(runtime.now())?, &mut ticket).await {
                return Some((delivery, answer.ok()?));
            }
        }
    }

    /// Issues the leases that the peer asks for. Returns the blocks with the drive's generation if all have arrived.
    pub async fn lease_until_delivered(
        &self,
        (mut delivery, mut answer): (Unfinished, AnyAnswer),
        client: &Rc<ClientRegion>,
    ) -> Option<(Vec<DeliveredBlock>, u32)> {
        let (line, id) = (&delivery.line, delivery.id);
        while let AnyAnswer::LeaseRequest(request) = answer {
            let received = self.shared.runtime.now();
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
            // A closed connection does not prove that the peer has stopped, so only a response releases the lease.
            answer = self.outcome(line, id, 0, false, lease.quiet_at()).await.ok()?;
            lease.release();
        }
        let AnyAnswer::Delivered(delivered, generation) = answer else {
            return None;
        };
        delivery.has_ended = true;
        let blocks = delivered?;
        let bytes: u64 = blocks.iter().map(|block| u64::from(block.length)).sum();
        self.delivered_bytes.update(|sum| sum + bytes);
        Some((blocks, generation))
    }
}
