//! RDMA on a link: responses arrive in local memory regions, and the bulk of requests is written to the peer's.

use super::{Asking, Line, PeerConnection};
use crate::codec::Wire;
use crate::codec::frame::{BulkPlace, FrameKind, Header};
use crate::core_state::CoreState;
use crate::data_path::DataPath;
use crate::link::pending::AnyAnswer;
use crate::rdma::remote_memory::{EXPOSE_TIMEOUT, MIN_REGION_BYTES, RemoteMemory, Written};
use crate::{CallError, NodeAnswer, NodeRequest, RdmaCounts};
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_fabric::{NoRegion, PooledRegion, RegionPath, RemoteRegion};
use openlake_io::Instant;
use std::rc::Rc;
use std::time::Duration;

/// The retry delay after the peer had no memory region. It may lack RDMA, or be temporarily out of memory.
const NO_REGION: Duration = Duration::from_millis(50);

/// How long after its deadline a response keeps its region. Until then, the region counts against the peer and not against all peers.
const LATE_ANSWER: Duration = Duration::from_secs(30);

/// A response that nobody waits for is overdue after this time. Sooner ones are usual: a read of a missing key needs only a few of them.
const OVERDUE: Duration = Duration::from_millis(50);
/// The overdue responses of one peer may occupy this part of the pool: an eighth.
const OVERDUE_SHARE: u64 = 8;

/// Releases the region that the peer exposes for a request, if that request is dropped before its frame is sent.
struct Unused {
    shared: Rc<CoreState>,
    line: Rc<Line>,
    id: Option<u64>,
}

impl Unused {
    /// Writes in a task of its own, because the region can be released only when no write is in flight.
    fn write(mut self, memory: &RemoteMemory, region: RemoteRegion, bulk: Vec<Bytes>) -> oneshot::Receiver<(Written, Unused)> {
        let (sender, receiver) = oneshot::channel();
        let (runtime, memory) = (self.shared.runtime.clone(), memory.clone());
        runtime.spawn(async move {
            let cipher = self.line.stream.cipher();
            let written = memory.write(&self.shared.runtime, &region, &bulk, cipher).await;
            self.id.take_if(|_| written.place == BulkPlace::HereAfterAll);
            let _ = sender.send((written, self));
        });
        receiver
    }
}

impl Drop for Unused {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            let ping = (self.shared.node_envelope(), NodeRequest::Ping);
            // If the connection is gone, so is the region.
            let _ = self.line.outgoing.push(FrameKind::NodeRequest, id, &ping);
        }
    }
}

impl PeerConnection {
    /// The RDMA settings if this much bulk is to use RDMA, or else why not.
    pub(super) fn memory_for(&self, bulk_bytes: usize) -> Result<&RemoteMemory, DataPath> {
        let memory = self.shared.remote_memory.as_ref();
        if bulk_bytes < memory.map_or(MIN_REGION_BYTES, |memory| memory.least_bytes) {
            return Err(DataPath::SmallMessage);
        }
        memory.ok_or(DataPath::NoDevice)
    }

    pub(super) fn rdma_counts(&self) -> RdmaCounts {
        let (received_bytes, answers) = self.answers_by_region.counts();
        let (sent_bytes, requests) = self.requests_by_region.counts();
        RdmaCounts {
            received_bytes,
            sent_bytes,
            delivered_bytes: self.delivered_bytes.get(),
            failures: answers + requests,
        }
    }

    /// Exposes a memory region for the response to request `id`, which has at most `bytes` of bulk and is due at `end`.
    pub(super) fn expose(&self, line: &Line, id: u64, bytes: usize, end: Instant) {
        let Ok(memory) = self.memory_for(bytes) else { return };
        let now = self.shared.runtime.now();
        let region = self.take_region(line, memory, bytes, now);
        if let Ok(region) = &region {
            self.answers_by_region.note_region(region.remote());
            // A region descriptor always fits in a frame.
            let _ = line.outgoing.push(FrameKind::Region, id, region.remote());
        }
        line.exposed.expect(id, region, now, end.after(LATE_ANSWER));
    }

    fn take_region(&self, line: &Line, memory: &RemoteMemory, bytes: usize, now: Instant) -> Result<PooledRegion, DataPath> {
        self.answers_by_region.check(now)?;
        if line.exposed.bytes_before(now.before(OVERDUE), |id| !line.pending.is_waiting(id)) > memory.pool_bytes / OVERDUE_SHARE {
            return Err(DataPath::SlowPeer);
        }
        memory.own.take(self.node, bytes).map_err(|refusal| match refusal {
            NoRegion::Full => DataPath::NoMemory,
            NoRegion::Unregistered => DataPath::NoEndpoint,
        })
    }

    /// Releases the region of a response that has arrived, and learns from the path of its bulk, whether or not anybody waits for it.
    pub(super) fn note_answer(self: &Rc<Self>, line: &Rc<Line>, header: &Header) {
        let arrival = line.exposed.arrive(header.request);
        if header.bulk_bytes == 0 {
            return;
        }
        let fail = |reason| self.answers_by_region.failed(self.shared.runtime.now(), reason);
        let path = match (header.place, self.memory_for(header.bulk_bytes), arrival) {
            (BulkPlace::Region, ..) => {
                self.answers_by_region.count(header.bulk_bytes);
                self.answers_by_region.succeeded();
                line.rdma_path()
            }
            (BulkPlace::HereAfterAll, ..) => fail(DataPath::TransferFailed),
            (BulkPlace::Here, Err(reason), _) => reason,
            // It has the shards of small objects, which come unasked.
            (BulkPlace::Here, Ok(_), None) => DataPath::SmallMessage,
            (BulkPlace::Here, Ok(_), Some(arrival)) => match arrival.unused {
                Ok(unused) => {
                    // Of the responses that were in flight together, only the first is looked into.
                    if self.answers_by_region.check(self.shared.runtime.now()).is_ok()
                        && let Some(path) = unused.path_if_fitting(header.bulk_bytes)
                    {
                        self.shared.runtime.spawn(self.clone().blame_if_peer_has_rdma(line.clone(), path));
                    }
                    fail(DataPath::PeerDeclined)
                }
                Err(reason) => reason,
            },
        };
        self.shared.paths.add(path, header.bulk_bytes as u64);
    }

    /// A response looks the same whether its sender could not connect or has no RDMA. Only one with RDMA exposes a region.
    async fn blame_if_peer_has_rdma(self: Rc<Self>, line: Rc<Line>, path: RegionPath) {
        let wanted = NodeRequest::Region {
            bytes: MIN_REGION_BYTES as u32,
            slot: None,
        };
        let end = self.shared.runtime.now().after(EXPOSE_TIMEOUT);
        if self.request_region(&line, line.pending.next_id(), wanted, end).await.is_ok() {
            path.note_failure();
        }
    }

    /// Sends a request with its bulk in a memory region of the peer. An outer error means that nothing was sent, and the caller uses the
    /// connection.
    pub(super) async fn ask_by_region(
        &self,
        line: &Rc<Line>,
        memory: &RemoteMemory,
        kind: FrameKind,
        message: &impl Wire,
        asking: Asking,
        end: Instant,
    ) -> Result<Result<AnyAnswer, CallError>, DataPath> {
        let (runtime, breaker) = (&self.shared.runtime, &self.requests_by_region);
        breaker.check(runtime.now())?;
        let frame = match line.outgoing.prepare(kind, message) {
            Ok(frame) => frame,
            Err(error) => return Ok(Err(CallError::Unreachable(error.to_string()))),
        };
        let (bytes, id) = (frame.bytes(), line.pending.next_id());
        let held = line.outgoing.hold(bytes);
        let wanted = NodeRequest::Region {
            bytes: frame.bulk_bytes as u32,
            slot: asking.slot,
        };
        let (region, unused) = self.request_region(line, id, wanted, end).await?;
        breaker.note_region(&region);
        let (written, mut unused) = unused
            .write(memory, region, frame.bulk.clone())
            .await
            .or(Err(DataPath::TransferFailed))?;
        unused.id = None;
        let path = if written.place == BulkPlace::Region {
            breaker.count(frame.bulk_bytes);
            line.rdma_path()
        } else {
            breaker.failed(runtime.now(), DataPath::TransferFailed)
        };
        if line.outgoing.is_closed() {
            return Ok(Err(CallError::Unreachable(self.reason.borrow().clone())));
        }
        self.shared.paths.add(path, frame.bulk_bytes as u64);
        self.expose(line, id, asking.answer_bytes, end);
        line.outgoing.send(frame, id, written);
        drop(held);
        let outcome = self.outcome(line, id, bytes, asking.timed, end).await;
        match (&outcome, path) {
            // The peer closes the connection if the bulk fails authentication, so a NIC that damages data must not be used again at once.
            (Err(CallError::Lost), DataPath::EncryptedRdma) => breaker.back_off(runtime.now(), DataPath::TransferFailed),
            (Ok(_), DataPath::Rdma | DataPath::EncryptedRdma) => breaker.succeeded(),
            _ => {}
        }
        Ok(outcome)
    }

    /// Requests a memory region from the peer, for the bulk of the request with the same id.
    async fn request_region(
        &self,
        line: &Rc<Line>,
        id: u64,
        wanted: NodeRequest,
        end: Instant,
    ) -> Result<(RemoteRegion, Unused), DataPath> {
        let (runtime, breaker) = (&self.shared.runtime, &self.requests_by_region);
        let request = (self.shared.node_envelope(), wanted);
        // After a timeout, the peer may still expose one.
        let mut unused = Unused {
            shared: self.shared.clone(),
            line: line.clone(),
            id: Some(id),
        };
        // A few bytes always fit in a frame.
        let _ = line.outgoing.push(FrameKind::NodeRequest, id, &request);
        match self.outcome(line, id, 0, false, end.min(runtime.now().after(EXPOSE_TIMEOUT))).await {
            Ok(AnyAnswer::Node(NodeAnswer::Region(Some(region)))) => Ok((region, unused)),
            Ok(_) => {
                unused.id = None;
                breaker.suspend(runtime.now().after(NO_REGION), DataPath::PeerDeclined);
                Err(DataPath::PeerDeclined)
            }
            Err(_) => Err(breaker.failed(runtime.now(), DataPath::TransferFailed)),
        }
    }
}

impl Line {
    fn rdma_path(&self) -> DataPath {
        match self.stream.cipher() {
            Some(_) => DataPath::EncryptedRdma,
            None => DataPath::Rdma,
        }
    }
}
