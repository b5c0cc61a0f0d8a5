//! What nodes tell each other about slow members, inside `NodeRequest::Health`.

use crate::set::coordinator::Coordinator;
use crate::set::slow_members::{SlowCause, SlowEvidence};
use crate::slowness::judgement::Load;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_peer::{CallError, NodeAnswer, NodeRequest, SlotId, encode_all, wire_enum, wire_struct};
use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub(super) enum Message {
    /// Asks the node to investigate a slot.
    Suspect { slot: SlotId },
    /// Asks for the [`Load`] of one of the node's slots.
    Load { slot: SlotId },
    /// Without evidence, the prober withdraws its verdict.
    Verdict {
        slot: SlotId,
        prober: u32,
        evidence: Option<SlowEvidence>,
    },
}

wire_enum!(Message { 1 => Suspect { slot }, 2 => Load { slot }, 3 => Verdict { slot, prober, evidence } });
wire_enum!(SlowCause { 1 => Drive {}, 2 => Node {}, 3 => Link {} });
wire_struct!(SlowEvidence { cause, probe_us, usual_us });
wire_struct!(Load {
    node_work,
    drive_work,
    starved_percent,
    drive_probe_us
});

/// Sends a message to another node, and returns its reply.
pub(super) fn send(coordinator: &Coordinator, node: u32, message: Message, timeout: Duration) -> LocalBoxFuture<'static, Option<Bytes>> {
    let call = coordinator
        .slots
        .call_node(node, NodeRequest::Health(encode_all(&message)), timeout);
    Box::pin(async move {
        let answer: Result<NodeAnswer, CallError> = call.await;
        match answer {
            Ok(NodeAnswer::Job(reply)) => Some(reply),
            _ => None,
        }
    })
}
