//! Sends a session's responses, on the connection or by RDMA.

use super::session::{Asker, Session};
use crate::codec::AnswerEnvelope;
use crate::codec::frame::{FrameError, FrameKind};
use crate::core_state::CoreState;
use crate::local::Reply;
use crate::rdma::remote_memory::RemoteMemory;
use crate::serve::page;
use crate::transport::outgoing::Prepared;
use openlake_drive::Answer;
use openlake_fabric::RemoteRegion;
use std::rc::Rc;

impl Session {
    /// Sends the response, unless the request was a notice.
    pub(super) fn answer(self: &Rc<Self>, shared: &Rc<CoreState>, asker: Option<Asker>, reply: Reply) {
        let Some(Asker { id, region, delivery }) = asker else { return };
        if let Some(delivery) = delivery {
            return drop(delivery.send(reply));
        }
        let envelope = AnswerEnvelope {
            generation: reply.generation,
            clock: shared.clock_for_peers(),
        };
        let mut message = (envelope, reply.answer);
        if let Some(region) = region
            && self.answer_by_region(shared, id, &message, region)
        {
            return;
        }
        while let Err(error) = self.outgoing.push(FrameKind::Answer, id, &message) {
            let shorter = page::first_half(message.1).filter(|_| matches!(error, FrameError::Size { .. }));
            message.1 = shorter.unwrap_or_else(|| Answer::Failed(format!("the response does not fit in a frame: {error}")));
        }
    }

    /// Sends a response with its blocks in the peer's region. Returns false, having sent nothing, if they are too small or RDMA is
    /// unavailable.
    fn answer_by_region(
        self: &Rc<Self>,
        shared: &Rc<CoreState>,
        id: u64,
        message: &(AnswerEnvelope, Answer),
        region: RemoteRegion,
    ) -> bool {
        if !message.1.has_bulk() {
            return false;
        }
        let Some(memory) = shared.remote_memory.clone() else {
            return false;
        };
        match self.outgoing.prepare(FrameKind::Answer, message) {
            Ok(frame) if frame.bulk_bytes >= memory.least_bytes => {
                let delivery = self.clone().deliver(shared.clone(), memory, region, id, frame);
                shared.runtime.spawn(delivery);
                true
            }
            _ => false,
        }
    }

    async fn deliver(self: Rc<Self>, shared: Rc<CoreState>, memory: RemoteMemory, region: RemoteRegion, id: u64, frame: Prepared) {
        let _held = self.outgoing.hold(frame.bytes());
        let cipher = self.stream.cipher();
        let written = memory.write(&shared.runtime, &region, &frame.bulk, cipher).await;
        self.outgoing.send(frame, id, written);
    }
}
