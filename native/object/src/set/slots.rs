//! How a coordinator reaches the slots of a cluster. Tests and the simulation replace this.

use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Answer, Ballot, Drive, Request, Route};
use openlake_io::Instant;
use openlake_peer::{CallError, ClusterLayout, Fence, Grant, JobHandler, Mesh, NodeAnswer, NodeRequest, SetLayout, SlotId, Urgency};
use openlake_qos::User;
use std::sync::Arc;
use std::time::Duration;

/// The slot of one of the node's own drives.
pub(crate) fn slot_of(drive: &Drive) -> SlotId {
    let identity = drive.identity();
    SlotId {
        set: identity.set,
        slot: identity.slot as u8,
    }
}

/// Called for every bucket whose record changed: name, id, revision.
pub type TouchedListener = Box<dyn Fn(&str, u64, Ballot)>;

/// Reaches slots and nodes. A message arrives at most once; any failure means "no answer".
pub trait Slots {
    /// The current layout.
    fn layout(&self) -> Arc<ClusterLayout>;
    /// Asks one slot.
    fn call(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        route: Route,
        request: Request,
        deadline: Duration,
    ) -> LocalBoxFuture<'static, Result<Answer, CallError>>;
    /// Asks a slot if that can answer at once, without waiting. `None`: use `call`.
    fn call_in_memory(&self, _slot: SlotId, _fence: Option<Fence>, _route: Route, _request: &Request) -> Option<Answer> {
        None
    }
    /// Waits until the slot's node may send so many bytes to this one. `None`: it may at once.
    fn request_grant(&self, _user: User, _slot: SlotId, _urgency: Urgency, _bytes: u64) -> Option<LocalBoxFuture<'static, Grant>> {
        None
    }
    /// The mesh, which signs shard grants, serves their bearers, and delivers blocks. `None`: there is none of that.
    fn mesh(&self) -> Option<&Mesh> {
        None
    }
    /// Sends without waiting for an answer.
    fn send(&self, slot: SlotId, request: Request);
    /// The same for a request that blocks nobody, and may wait briefly for other traffic to the slot's node.
    fn piggyback(&self, slot: SlotId, request: Request) {
        self.send(slot, request);
    }
    /// Whether there is a connection to the slot's node. Costs no message. If it cannot be known: yes.
    fn is_reachable(&self, slot: SlotId) -> bool;
    /// Whether every other node speaks this version of the protocol, or a newer one. Nodes of which that is not known count as older.
    fn all_speak(&self, version: u8) -> bool;
    /// Up to which ballot the slot may have lost what it had, because its drive replaced another one. The drive itself reports that only
    /// while it is being backfilled.
    fn forgotten(&self, slot: SlotId) -> Option<Ballot>;
    /// The incarnation of this node's machine.
    fn incarnation(&self) -> u32 {
        0
    }
    /// As [`Mesh::heard_replaced_machine`].
    fn heard_replaced_machine(&self, _set: &SetLayout, _since: Instant) -> bool {
        false
    }
    /// As [`Mesh::check_predecessor_fenced`].
    fn check_predecessor_fenced(&self, _set: &SetLayout, _write_quorum: usize) -> Result<(), String> {
        Ok(())
    }
    /// After this time without an answer, another slot is worth asking.
    fn hedge_after(&self, slot: SlotId) -> Duration;
    /// Asks a node.
    fn call_node(&self, node: u32, request: NodeRequest, deadline: Duration) -> LocalBoxFuture<'static, Result<NodeAnswer, CallError>>;
    /// Sets the listener for changed buckets.
    fn on_touched(&self, listener: TouchedListener);
    /// Sets the source of this node's responses to `NodeRequest::Latency`.
    fn report_latency(&self, _source: Box<dyn Fn() -> Vec<u64>>) {}
    /// Sets what carries out `NodeRequest::Job`.
    fn on_job(&self, handler: JobHandler) {
        if let Some(mesh) = self.mesh() {
            mesh.on_job(handler);
        }
    }
}

impl Slots for Mesh {
    fn layout(&self) -> Arc<ClusterLayout> {
        Mesh::layout(self)
    }
    fn call(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        route: Route,
        request: Request,
        deadline: Duration,
    ) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let mesh = self.clone();
        async move { mesh.call_routed(slot, fence, route, request, deadline).await }.boxed_local()
    }
    fn call_in_memory(&self, slot: SlotId, fence: Option<Fence>, route: Route, request: &Request) -> Option<Answer> {
        Mesh::call_in_memory(self, slot, fence, route, request)
    }
    fn request_grant(&self, user: User, slot: SlotId, urgency: Urgency, bytes: u64) -> Option<LocalBoxFuture<'static, Grant>> {
        Some(Mesh::request_grant(self, user, slot, urgency, bytes)?.boxed_local())
    }
    fn mesh(&self) -> Option<&Mesh> {
        Some(self)
    }
    fn send(&self, slot: SlotId, request: Request) {
        Mesh::send(self, slot, request);
    }
    fn piggyback(&self, slot: SlotId, request: Request) {
        Mesh::piggyback(self, slot, request);
    }
    fn is_reachable(&self, slot: SlotId) -> bool {
        Mesh::is_reachable(self, slot)
    }
    fn all_speak(&self, version: u8) -> bool {
        Mesh::all_speak(self, version)
    }
    fn forgotten(&self, slot: SlotId) -> Option<Ballot> {
        Mesh::forgotten(self, slot)
    }
    fn incarnation(&self) -> u32 {
        Mesh::incarnation(self)
    }
    fn heard_replaced_machine(&self, set: &SetLayout, since: Instant) -> bool {
        Mesh::heard_replaced_machine(self, set, since)
    }
    fn check_predecessor_fenced(&self, set: &SetLayout, write_quorum: usize) -> Result<(), String> {
        Mesh::check_predecessor_fenced(self, set, write_quorum)
    }
    fn hedge_after(&self, slot: SlotId) -> Duration {
        Mesh::hedge_after(self, slot)
    }
    fn call_node(&self, node: u32, request: NodeRequest, deadline: Duration) -> LocalBoxFuture<'static, Result<NodeAnswer, CallError>> {
        let mesh = self.clone();
        async move { mesh.call_node(node, request, deadline).await }.boxed_local()
    }
    fn on_touched(&self, listener: TouchedListener) {
        Mesh::on_touched(self, listener);
    }
    fn report_latency(&self, source: Box<dyn Fn() -> Vec<u64>>) {
        Mesh::report_latency(self, source);
    }
}
