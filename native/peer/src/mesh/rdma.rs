//! Asks other nodes to write blocks directly into a client's memory.

use super::Mesh;
use crate::rdma::delivery::{Delivered, Destination};
use crate::{CallError, Fence, SlotId};
use openlake_drive::{Answer, Request};
use openlake_fabric::Wire;
use std::time::Duration;

impl Mesh {
    /// Has the slot's node write blocks to `destination`. `None` means that nothing was or will be written. After an error, writes may
    /// still arrive for a while.
    pub async fn deliver(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        request: Request,
        destination: Destination,
        deadline: Duration,
    ) -> Result<Delivered, CallError> {
        let Ok(node) = self.node_of(slot) else { return Ok(None) };
        if node == self.home.node {
            return Ok(None);
        }
        let Ok(link) = self.link(node) else { return Ok(None) };
        if fence.is_some_and(|fence| fence.signer.is_some()) && link.version() == 1 {
            return Ok(None);
        }
        let host = destination.region.host();
        let is_here = destination.region.wire == Wire::Shm || host.is_some_and(|host| host.is_loopback() || host.is_unspecified());
        // On another host, a local address would refer to the memory of an unrelated process.
        if is_here && !link.address.ip().is_loopback() {
            return Ok(None);
        }
        let envelope = self.envelope(slot, fence, deadline);
        match link.deliver(&(envelope, request), &destination, deadline).await {
            Ok((delivered, generation)) => Ok(delivered.filter(|_| self.of_newest(slot, generation, Answer::Ack).is_ok())),
            // Nothing was sent.
            Err(CallError::Unreachable(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}
