//! Grants a peer its large frames through this node's port (see `flow::schedule`).
//!
//! While the port has no queue, an active sender gets speculative grants, so that it never stalls to request one.

use super::granting::{MAX_BYTES, PIECE_BYTES};
use super::session::Session;
use crate::Urgency;
use crate::codec::frame::FrameKind;
use crate::port::{Grant, UNSCHEDULED_BYTES};
use openlake_drive::mutation::{Mutation, is_on};
use std::rc::Rc;

/// With less than this left, a peer gets more ahead of need.
const LOW_BYTES: u64 = 512 << 10;

impl Session {
    /// Records the arrival of a frame's bulk.
    pub(super) fn take_bulk(&self, bulk_bytes: usize) {
        if bulk_bytes as u64 <= UNSCHEDULED_BYTES {
            return;
        }
        self.granting.arrive(bulk_bytes as u64);
        if self.granting.left() < LOW_BYTES {
            let port = &self.shared.port;
            let ahead = [MAX_BYTES - LOW_BYTES, PIECE_BYTES].into_iter();
            let mut grants = ahead.filter_map(|bytes| Some((port.grant_ahead(self.peer.node, Urgency::Upload, bytes)?, bytes)));
            if let Some((grant, bytes)) = grants.next() {
                self.grant(grant, bytes);
            }
        }
    }

    /// Issues grants for the bytes that the peer has queued, until the session ends.
    pub(super) async fn send_grants(self: Rc<Self>) {
        while !self.outgoing.is_closed() {
            let news = self.granting.news.wait();
            let bytes = self.granting.missing();
            if bytes == 0 {
                news.await;
                continue;
            }
            let grant = self.shared.port.request_grant(self.peer.node, Urgency::Upload, bytes).await;
            // Meanwhile the session may have ended, or the peer got some ahead of need.
            if self.granting.missing() > 0 && !self.outgoing.is_closed() {
                self.grant(grant, bytes);
            }
        }
    }

    fn grant(&self, grant: Grant, bytes: u64) {
        let grant = self.granting.grant(grant, bytes);
        if is_on(Mutation::LostGrant) {
            self.granting.queued.set(grant.bytes);
        }
        // A few bytes always fit in a frame.
        let _ = self.outgoing.push(FrameKind::Grant, 0, &grant);
    }
}
