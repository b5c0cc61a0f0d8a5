//! Asks other nodes to write blocks directly into a client's memory.

use super::Mesh;
use crate::rdma::client_region::ClientRegion;
use crate::rdma::delivery::{BlockOffsets, Delivered, Destination, PREPARE_TIMEOUT};
use crate::{Fence, SlotId};
use openlake_drive::{Answer, Request};
use openlake_fabric::Wire;
use std::rc::Rc;

impl Mesh {
    /// Has the slot's node write blocks into a client's region, at offset `first` and then `stride` apart. On `None` the caller must write
    /// them, as it must for a slot of this node. [`ClientRegion::close`] waits for any write that may still arrive.
    pub async fn deliver(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        request: Request,
        client: &Rc<ClientRegion>,
        BlockOffsets { first, stride }: BlockOffsets,
    ) -> Delivered {
        let node = self.node_of(slot).ok().filter(|node| *node != self.shared.node)?;
        let link = self.link(node).ok()?;
        let region = client.remote().clone();
        let is_here = region.wire == Wire::Shm || region.host().is_some_and(|host| host.is_loopback() || host.is_unspecified());
        // On another host, a local address would refer to the memory of an unrelated process.
        if is_here && !link.address.ip().is_loopback() {
            return None;
        }
        let message = (self.envelope(slot, fence, self.current_route(), PREPARE_TIMEOUT), request);
        let destination = Destination { region, first, stride };
        let (blocks, generation) = link.deliver(&message, &destination, client).await?;
        self.of_newest(slot, generation, Answer::Ack).is_ok().then_some(blocks)
    }
}
