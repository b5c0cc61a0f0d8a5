//! Paces responses. They arrive through this node's port, so the requester obtains a grant before it sends a request with a large response.
//! This needs no message and no support from the peer.

use super::Mesh;
use crate::port::UNSCHEDULED_BYTES;
use crate::{Grant, Port, SlotId, Urgency};
use openlake_qos::User;

impl Mesh {
    /// Waits until the slot's node may send `bytes` to this node. Returns `None` if no grant is needed, for a small size or a local slot.
    pub fn request_grant(&self, user: User, slot: SlotId, urgency: Urgency, bytes: u64) -> Option<impl Future<Output = Grant> + use<>> {
        if bytes <= UNSCHEDULED_BYTES {
            return None;
        }
        let node = self.node_of(slot).ok().filter(|node| *node != self.shared.node)?;
        let port = self.shared.port.clone();
        Some(async move { port.request_grant_for(user, node, urgency, bytes).await })
    }

    /// This node's port, for bytes that come by other ways than links.
    pub fn port(&self) -> &Port {
        &self.shared.port
    }
}
