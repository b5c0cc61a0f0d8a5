//! Carries a node's messages through the faults of its world.

use super::World;
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Answer, Ballot, Request, Route};
use openlake_object::{Slots, TouchedListener};
use openlake_peer::{CallError, ClusterLayout, Fence, Grant, NodeAnswer, NodeRequest, SlotId, Urgency, User};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// One node's way to the others.
pub struct NodeSlots {
    pub world: Rc<World>,
    pub node: u32,
}

impl NodeSlots {
    /// Queues a call at its drive, and returns how long it takes until that has served it.
    fn time_in_queue(&self, slot: SlotId) -> Duration {
        let (now, mut drives) = (self.world.runtime.now(), self.world.busy_until.borrow_mut());
        let busy_until = drives.entry(slot).or_default();
        *busy_until = now.max(*busy_until).after(self.world.service_time.get());
        busy_until.since(now)
    }
}

impl Slots for NodeSlots {
    fn layout(&self) -> Arc<ClusterLayout> {
        self.world.layout.clone()
    }
    fn call(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        _: Route,
        request: Request,
        deadline: Duration,
    ) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let world = self.world.clone();
        world.calls.set(world.calls.get() + 1);
        *world.calls_by_slot.borrow_mut().entry(slot).or_default() += 1;
        let (after, slots) = world.outage.borrow().clone();
        if world.calls.get() > after {
            slots.iter().for_each(|slot| world.set_down(*slot, true));
        }
        let (sender, receiver) = oneshot::channel();
        let faults = world.faults.get();
        let slow = world.slow.borrow().get(&slot.slot).copied().unwrap_or_default();
        let answer_delay = world.answer_delay.borrow().get(&self.node).copied().unwrap_or_default();
        let (there, back) = (world.delay() + slow + self.time_in_queue(slot), world.delay() + answer_delay);
        let (lose_request, lose_answer) = (world.happens(faults.lose_request), world.happens(faults.lose_answer));
        let far = world.clone();
        // Delivery does not depend on the caller: it may have given up long before.
        self.world.runtime.spawn(async move {
            if !there.is_zero() {
                far.runtime.sleep(there).await;
            }
            if far.is_down(slot) {
                let _ = sender.send(Err(CallError::Unreachable("connection refused".to_owned())));
                return;
            }
            // It answers so late that nobody listens any more.
            if matches!(request, Request::Prepare { .. }) && far.drives[&slot].borrow().is_leased {
                far.runtime.sleep(far.deadline.get() * 2).await;
            }
            let answer = if lose_request {
                Err(CallError::Lost)
            } else {
                Ok(far.handle(slot, fence, request))
            };
            if !back.is_zero() {
                far.runtime.sleep(back).await;
            }
            let _ = sender.send(if lose_answer { Err(CallError::Lost) } else { answer });
        });
        async move {
            match world.runtime.timeout(deadline, receiver).await {
                Ok(Ok(result)) => result,
                Ok(Err(_)) => Err(CallError::Lost),
                Err(_) => Err(CallError::Timeout),
            }
        }
        .boxed_local()
    }
    fn send(&self, slot: SlotId, request: Request) {
        let world = self.world.clone();
        let lost = world.happens(world.faults.get().lose_mark);
        let delay = world.delay();
        self.world.runtime.spawn(async move {
            world.runtime.sleep(delay).await;
            if !lost && !world.is_down(slot) {
                let _ = world.handle(slot, None, request);
            }
        });
    }
    fn request_grant(&self, user: User, slot: SlotId, urgency: Urgency, bytes: u64) -> Option<LocalBoxFuture<'static, Grant>> {
        let port = self.world.port.borrow().clone().filter(|_| bytes > 64 << 10)?;
        Some(async move { port.request_grant_for(user, slot.slot.into(), urgency, bytes).await }.boxed_local())
    }
    fn is_reachable(&self, slot: SlotId) -> bool {
        !(self.world.links_report_down.get() && self.world.is_down(slot))
    }
    fn all_speak(&self, version: u8) -> bool {
        self.world.oldest_version.get() >= version
    }
    fn forgotten(&self, slot: SlotId) -> Option<Ballot> {
        self.world.drives[&slot].borrow().adopted_at
    }
    fn hedge_after(&self, _: SlotId) -> Duration {
        Duration::from_millis(10)
    }
    fn call_node(&self, node: u32, request: NodeRequest, _: Duration) -> LocalBoxFuture<'static, Result<NodeAnswer, CallError>> {
        let world = self.world.clone();
        async move {
            if world.deaf.borrow().contains(&node) || world.is_down(SlotId { set: 0, slot: node as u8 }) {
                return Err(CallError::Unreachable("connection refused".to_owned()));
            }
            if matches!(request, NodeRequest::Ping) {
                let behind = world.behind.borrow().get(&node).map_or(0, Duration::as_millis);
                let wall_ms = world.runtime.wall_ms() - behind as u64;
                return Ok(NodeAnswer::Pong { wall_ms, loaded: true });
            }
            if let NodeRequest::Touched { bucket, revision, name } = request {
                let node = &world.nodes[node as usize];
                node.fences.learn(bucket, revision);
                node.listeners
                    .borrow()
                    .iter()
                    .for_each(|listener| listener(&name, bucket, revision));
            }
            Ok(NodeAnswer::Done)
        }
        .boxed_local()
    }
    fn on_touched(&self, listener: TouchedListener) {
        self.world.nodes[self.node as usize].listeners.borrow_mut().push(listener);
    }
}
