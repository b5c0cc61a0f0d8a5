//! Calls slots and nodes. A local slot is called directly and a remote one over its link, with the same admission rules.

use super::{Mesh, Newest};
use crate::codec::RequestEnvelope;
use crate::codec::frame::{FrameKind, SLICES_VERSION};
use crate::link::cancel::OnDrop;
use crate::link::pending::AnyAnswer;
use crate::link::{Asking, PeerConnection};
use crate::local::{self, Reply};
use crate::{CallError, Fence, MAX_SKEW_MS, NodeAnswer, NodeRequest, SlotId};
use futures_channel::oneshot;
use openlake_drive::{Answer, Ballot, ReadCall, Request, Route};
use std::rc::Rc;
use std::time::Duration;

/// The generation of a cluster's initial drives.
const FIRST_GENERATION: u32 = 1;
/// A drive of this node is late after this: longer than a cache miss on any NVMe drive.
const LOCAL_HEDGE: Duration = Duration::from_millis(20);

impl Mesh {
    /// As [`Mesh::call_routed`], under the current layout's placement epoch.
    pub async fn call(&self, slot: SlotId, fence: Option<Fence>, request: Request, deadline: Duration) -> Result<Answer, CallError> {
        self.call_routed(slot, fence, self.current_route(), request, deadline).await
    }

    /// Calls one slot. Returns the drive's response, or the reason why there is none.
    pub async fn call_routed(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        route: Route,
        request: Request,
        deadline: Duration,
    ) -> Result<Answer, CallError> {
        let node = self.node_of(slot)?;
        let envelope = self.envelope(slot, fence, route, deadline);
        if node == self.shared.node {
            let call = (request.blocks_to_read() > 0).then(|| self.new_read_call(deadline));
            let canceling = call.as_ref().map(|call| call.id);
            let canceling = OnDrop(canceling.map(|id| move || self.shared.cancellations.cancel(id)));
            let result = match self.start_here(&envelope, request, call) {
                Ok(receiver) => self.await_here(slot, receiver, deadline).await,
                Err(answer) => Ok(*answer),
            };
            canceling.disarm();
            return result;
        }
        let timed = matches!(
            request,
            Request::Read { .. } | Request::ReadMany { .. } | Request::Blocks { .. } | Request::Scan { .. } | Request::List { .. }
        );
        let link = self.link(node)?;
        if let Request::Slices { shards } = &request
            && link.version() < SLICES_VERSION
        {
            return Ok(Answer::Slices(vec![None; shards.len()]));
        }
        match link.ask_slot(slot, &(envelope, request), timed, deadline).await? {
            AnyAnswer::Slot(answer, generation) => self.of_newest(slot, generation, answer),
            _ => Err(CallError::Unreachable(format!("node {node} sent a response of the wrong type"))),
        }
    }

    /// Calls a slot synchronously if its drive belongs to this core and has the response in memory. On `None`, use `call`.
    pub fn call_in_memory(&self, slot: SlotId, fence: Option<Fence>, route: Route, request: &Request) -> Option<Answer> {
        if self.node_of(slot).ok()? != self.shared.node {
            return None;
        }
        let envelope = self.envelope(slot, fence, route, Duration::ZERO);
        let (drive, _) = self.shared.admit(&envelope, request).ok()?;
        let reply = local::reply_in_memory(&drive, &envelope, request)?;
        self.of_newest(slot, reply.generation, reply.answer).ok()
    }

    /// An answer of a drive that was replaced since is no answer (protocol.md, "Messages").
    pub(super) fn of_newest(&self, slot: SlotId, generation: u32, answer: Answer) -> Result<Answer, CallError> {
        if generation == 0 {
            return Ok(answer);
        }
        let mut drives = self.newest.borrow_mut();
        let known = drives.get(&slot).map_or(0, |newest| newest.generation);
        if generation < known {
            return Err(CallError::Unreachable(format!(
                "the drive of generation {generation} answered for {slot}, but it was replaced by generation {known}"
            )));
        }
        if generation > known {
            let forgotten = (generation > FIRST_GENERATION).then(|| self.above_all_clocks());
            drives.insert(slot, Newest { generation, forgotten });
        }
        Ok(answer)
    }

    /// The ballot up to which the slot may have lost state because its drive was replaced.
    pub fn forgotten(&self, slot: SlotId) -> Option<Ballot> {
        self.newest.borrow().get(&slot)?.forgotten
    }

    /// An upper bound for the minimum ballot of any drive adopted so far. That ballot is ahead of a clock which may itself be ahead of this
    /// one.
    fn above_all_clocks(&self) -> Ballot {
        let shared = &self.shared;
        let now_ms = shared.clock.sound_wall_ms(shared.runtime.wall_ms(), shared.runtime.now());
        Ballot {
            clock: (now_ms + 2 * MAX_SKEW_MS) << 16,
            ..Ballot::MAX
        }
    }

    /// Sends without waiting for an answer (committed marks); batched with other traffic, lost if the link is down.
    pub fn send(&self, slot: SlotId, request: Request) {
        self.send_by(slot, request, PeerConnection::notice);
    }

    /// Like `send`, for a request that blocks nobody: on a busy link it waits briefly for the next call, and shares its send.
    pub fn piggyback(&self, slot: SlotId, request: Request) {
        self.send_by(slot, request, PeerConnection::piggyback);
    }

    fn send_by(&self, slot: SlotId, request: Request, queue: fn(&PeerConnection, &(RequestEnvelope, Request)) -> bool) {
        let Ok(node) = self.node_of(slot) else { return };
        let envelope = self.envelope(slot, None, self.current_route(), Duration::MAX);
        if node != self.shared.node {
            if let Ok(link) = self.link(node) {
                queue(&link, &(envelope, request));
            }
            return;
        }
        if let Ok((drive, _)) = self.shared.admit(&envelope, &request)
            && local::reply_in_memory(&drive, &envelope, &request).is_none()
        {
            let shared = self.shared.clone();
            self.shared.runtime.spawn(async move {
                local::start(&shared.runtime, &drive, shared.address(slot), &envelope, (request, None), |_| ());
            });
        }
    }

    /// Calls a node, which may be this one.
    pub async fn call_node(&self, node: u32, request: NodeRequest, deadline: Duration) -> Result<NodeAnswer, CallError> {
        if node == self.shared.node {
            return Ok(self.shared.answer(&request));
        }
        let envelope = self.shared.node_envelope();
        let link = self.link(node)?;
        let end = self.shared.runtime.now().after(deadline);
        match link
            .ask(FrameKind::NodeRequest, &(envelope, request), Asking::default(), end)
            .await?
        {
            AnyAnswer::Node(answer) => Ok(answer),
            _ => Err(CallError::Unreachable(format!("node {node} sent a response of the wrong type"))),
        }
    }

    /// Whether a request to the slot would be sent now: the slot is here, or the link to its node is up and its peer not silent.
    pub fn is_reachable(&self, slot: SlotId) -> bool {
        let Ok(node) = self.node_of(slot) else { return false };
        if node == self.shared.node {
            return self.shared.has_drive(slot);
        }
        self.links.borrow().get(&node).is_some_and(|link| link.is_up())
    }

    /// After a call to the slot has failed, waits while its link may be leaving the storage network. Returns whether it has just done so.
    pub async fn await_reroute(&self, slot: SlotId) -> bool {
        match self.node_of(slot).ok().and_then(|node| self.links.borrow().get(&node).cloned()) {
            Some(link) => link.await_reroute().await,
            None => false,
        }
    }

    /// Whether all other nodes support at least this protocol version. A node that has never connected counts as older.
    pub fn all_speak(&self, version: u8) -> bool {
        let (layout, links) = (self.layout(), self.links.borrow());
        let mut others = layout.nodes.iter().filter(|node| node.id != self.shared.node);
        others.all(|node| links.get(&node.id).is_some_and(|link| link.version() >= version))
    }

    /// Expected answer time of a slot (p95), to hedge by.
    pub fn hedge_after(&self, slot: SlotId) -> Duration {
        let link = self
            .node_of(slot)
            .ok()
            .filter(|node| *node != self.shared.node)
            .and_then(|node| self.link(node).ok());
        link.map_or(LOCAL_HEDGE, |link| link.hedge_after())
    }

    fn new_read_call(&self, deadline: Duration) -> ReadCall {
        let shared = &self.shared;
        shared.local_reads.update(|count| count + 1);
        ReadCall {
            cancellations: shared.cancellations.clone(),
            id: shared.local_reads.get(),
            deadline: shared.runtime.now().after(deadline),
        }
    }

    /// Passes a request to a drive of this node. The error is the node's rejection.
    fn start_here(
        &self,
        envelope: &RequestEnvelope,
        request: Request,
        call: Option<ReadCall>,
    ) -> Result<oneshot::Receiver<Reply>, Box<Answer>> {
        let shared = &self.shared;
        let (drive, passage) = shared.admit(envelope, &request)?;
        let (sender, receiver) = oneshot::channel();
        let done = move |reply: Reply| {
            drop(passage);
            // The caller may have stopped waiting.
            let _ = sender.send(reply);
        };
        local::start(
            &shared.runtime,
            &drive,
            shared.address(envelope.slot),
            envelope,
            (request, call),
            done,
        );
        Ok(receiver)
    }

    async fn await_here(&self, slot: SlotId, mut receiver: oneshot::Receiver<Reply>, deadline: Duration) -> Result<Answer, CallError> {
        if let Ok(Some(reply)) = receiver.try_recv() {
            return self.of_newest(slot, reply.generation, reply.answer);
        }
        match self.shared.runtime.timeout(deadline, receiver).await {
            Ok(Ok(reply)) => self.of_newest(slot, reply.generation, reply.answer),
            Ok(Err(_)) => Err(CallError::Lost),
            Err(_) => Err(CallError::Timeout),
        }
    }

    pub(super) fn current_route(&self) -> Route {
        let epoch = self.shared.layout.borrow().placements.epoch;
        Route { epoch, ..Route::default() }
    }

    pub(super) fn envelope(&self, slot: SlotId, fence: Option<Fence>, route: Route, deadline: Duration) -> RequestEnvelope {
        let deadline_ms = u32::try_from(deadline.as_millis()).unwrap_or(u32::MAX);
        let epoch = self.shared.layout.borrow().epoch;
        RequestEnvelope {
            slot,
            epoch,
            generation: 0,
            fence,
            route,
            deadline_ms,
            clock: self.shared.clock_for_peers(),
        }
    }

    pub(super) fn node_of(&self, slot: SlotId) -> Result<u32, CallError> {
        // Every request starts here, so none reaches a machine that another core already knows to be replaced.
        self.follow_incarnations();
        let layout = self.shared.layout.borrow();
        let unknown = || CallError::Unreachable(format!("the layout of epoch {} has no {slot}", layout.epoch));
        layout.place(slot).map(|place| place.node).ok_or_else(unknown)
    }

    pub(super) fn link(&self, node: u32) -> Result<Rc<PeerConnection>, CallError> {
        let unknown = || {
            CallError::Unreachable(format!(
                "the layout of epoch {} has no node {node}",
                self.shared.layout.borrow().epoch
            ))
        };
        self.links.borrow().get(&node).cloned().ok_or_else(unknown)
    }
}
