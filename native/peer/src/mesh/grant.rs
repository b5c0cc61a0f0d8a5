//! Answers come through this node's port. So whoever asks for many bytes waits for a turn there, before the request is sent: that needs no
//! message, and nothing of the other node.

use super::Mesh;
use crate::port::UNSCHEDULED_BYTES;
use crate::{Grant, Port, SlotId, Urgency};

impl Mesh {
    /// Waits until the slot's node may send so many bytes to this one. `None`: it may at once, as they are few, or the slot is here.
    pub fn request_grant(&self, slot: SlotId, urgency: Urgency, bytes: u64) -> Option<impl Future<Output = Grant> + use<>> {
        if bytes <= UNSCHEDULED_BYTES {
            return None;
        }
        let node = self.node_of(slot).ok().filter(|node| *node != self.home.node)?;
        let port = self.home.port.clone();
        Some(async move { port.request_grant(node, urgency, bytes).await })
    }

    /// This node's port, for bytes that come by other ways than links.
    pub fn port(&self) -> &Port {
        &self.home.port
    }
}
