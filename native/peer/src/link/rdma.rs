//! RDMA on a link: responses arrive in local memory regions, and the bulk of requests is written to the peer's.

use super::{Asking, Line, PeerConnection};
use crate::codec::Wire;
use crate::codec::frame::{BulkPlace, FrameKind, VISIBLE_WRITES_SINCE};
use crate::link::pending::AnyAnswer;
use crate::rdma::exposed_regions::{Ending, Exposure};
use crate::rdma::remote_memory::{EXPOSE_TIMEOUT, RemoteMemory};
use crate::{CallError, NodeAnswer, NodeRequest, RdmaCounts};
use openlake_drive::{Answer, ShardBytes};
use openlake_fabric::RemoteRegion;
use openlake_io::Instant;
use std::rc::Rc;
use std::time::Duration;

/// The retry delay after the peer had no memory region. It may lack RDMA, or be temporarily out of memory.
const NO_REGION: Duration = Duration::from_millis(50);

impl PeerConnection {
    /// The RDMA settings, if RDMA is allowed for this connection.
    fn remote_memory(&self, line: &Line) -> Option<RemoteMemory> {
        let memory = self.shared.remote_memory.as_ref();
        let memory = memory.filter(|memory| line.outgoing.version() >= VISIBLE_WRITES_SINCE && memory.is_allowed(line.tls_id.is_some()));
        memory.cloned()
    }

    pub(super) fn rdma_counts(&self) -> RdmaCounts {
        let (received_bytes, answers) = self.answers_by_region.counts();
        let (sent_bytes, requests) = self.requests_by_region.counts();
        let (delivered_bytes, _) = self.deliveries.counts();
        RdmaCounts {
            received_bytes,
            sent_bytes,
            delivered_bytes,
            failures: answers + requests,
        }
    }

    /// Exposes a memory region for the response to request `id`, which has at most `bytes` of bulk.
    pub(super) fn expose(&self, line: &Line, id: u64, bytes: usize) -> Option<Exposure> {
        let memory = self.remote_memory(line)?;
        let now = self.shared.runtime.now();
        if bytes < memory.least_bytes || !self.answers_by_region.allows(now) {
            return None;
        }
        let region = memory.own.take(bytes)?;
        line.outgoing.push(FrameKind::Region, id, region.remote()).ok()?;
        Some(line.exposed.expose(id, region, now))
    }

    /// Updates the circuit breaker from how the response used the exposed region.
    pub(super) fn learn_from(&self, exposure: &Exposure, answer: &AnyAnswer) {
        let now = self.shared.runtime.now();
        let least = self.shared.remote_memory.as_ref().map_or(usize::MAX, |memory| memory.least_bytes);
        match exposure.ending() {
            Ending::Filled(bytes) => self.answers_by_region.succeeded(bytes),
            Ending::Lost => self.answers_by_region.failed(now),
            // The peer has no RDMA, or does not get here by it.
            Ending::Open if blocks_bytes(answer) >= least => self.answers_by_region.failed(now),
            Ending::Open => {}
        }
    }

    /// The RDMA settings, if a request with this much bulk is to use RDMA.
    pub(super) fn memory_for_request(&self, line: &Line, bulk_bytes: usize) -> Option<RemoteMemory> {
        let memory = self.remote_memory(line)?;
        (bulk_bytes >= memory.least_bytes && self.requests_by_region.allows(self.shared.runtime.now())).then_some(memory)
    }

    /// Sends a request with its bulk in a memory region of the peer. `None` means that nothing was sent, and the caller uses the
    /// connection.
    pub(super) async fn ask_by_region(
        &self,
        line: &Rc<Line>,
        memory: RemoteMemory,
        kind: FrameKind,
        message: &impl Wire,
        asking: Asking,
        end: Instant,
    ) -> Option<Result<AnyAnswer, CallError>> {
        let runtime = &self.shared.runtime;
        let frame = line.outgoing.prepare(kind, message).ok()?;
        let bytes = frame.bytes();
        let held = line.outgoing.hold(bytes);
        let (id, region) = self.request_region(line, frame.bulk_bytes, end).await?;
        let place = memory.deliver(runtime, &region, &frame.bulk).await;
        match place {
            BulkPlace::Region => self.requests_by_region.succeeded(frame.bulk_bytes),
            _ => self.requests_by_region.failed(runtime.now()),
        }
        if line.outgoing.is_closed() {
            return Some(Err(CallError::Unreachable(self.reason.borrow().clone())));
        }
        line.outgoing.send(frame, id, place);
        drop(held);
        Some(self.outcome(line, id, bytes, asking.timed, end).await)
    }

    /// Requests a memory region from the peer. The request that uses the region must have the returned id.
    async fn request_region(&self, line: &Rc<Line>, bytes: usize, end: Instant) -> Option<(u64, RemoteRegion)> {
        let runtime = &self.shared.runtime;
        let id = line.pending.next_id();
        let envelope = self.shared.node_envelope();
        let request = NodeRequest::Region {
            bytes: u32::try_from(bytes).ok()?,
        };
        line.outgoing.push(FrameKind::NodeRequest, id, &(envelope, request)).ok()?;
        let limit = end.min(runtime.now().after(EXPOSE_TIMEOUT));
        match self.outcome(line, id, 0, false, limit).await {
            Ok(AnyAnswer::Node(NodeAnswer::Region(Some(region)))) => return Some((id, region)),
            Ok(_) => self.requests_by_region.rest(runtime.now().after(NO_REGION)),
            Err(_) => self.requests_by_region.failed(runtime.now()),
        }
        None
    }
}

/// Bytes of blocks in an answer.
fn blocks_bytes(answer: &AnyAnswer) -> usize {
    let bytes = |shard: &ShardBytes| shard.blocks.iter().flatten().map(|block| block.bytes.len()).sum();
    match answer {
        AnyAnswer::Slot(Answer::Blocks(shard) | Answer::State { shard: Some(shard), .. }, _) => bytes(shard),
        _ => 0,
    }
}
