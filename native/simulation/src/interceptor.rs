//! Holds or loses chosen requests of coordinators, so that a test can script an order of events that seeds seldom produce.

use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_drive::{Answer, Ballot, Request, Route};
use openlake_io::Runtime;
use openlake_object::{Slots, TouchedListener};
use openlake_peer::{CallError, ClusterLayout, Fence, Grant, Mesh, NodeAnswer, NodeRequest, SlotId, Urgency, User};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How often a held request looks at the rules again.
const POLL_INTERVAL: Duration = Duration::from_millis(1);

/// A request that a node is about to send to a drive.
pub struct Call<'call> {
    pub from: u32,
    pub to: SlotId,
    pub route: Route,
    pub request: &'call Request,
}

/// If several rules select a request, the last of these applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    Pass,
    /// It is sent once no rule holds it.
    Hold,
    Lose,
}

/// What happens to some requests.
pub struct Rule {
    action: Cell<Action>,
    selects: Box<dyn Fn(&Call) -> bool>,
    has_matched: Cell<bool>,
}

impl Rule {
    pub fn has_matched(&self) -> bool {
        self.has_matched.get()
    }
    /// Its requests pass from now on, including those that it holds.
    pub fn end(&self) {
        self.action.set(Action::Pass);
    }
}

/// The rules of one cluster.
#[derive(Default)]
pub struct Interceptor {
    rules: RefCell<Vec<Rc<Rule>>>,
    stale_layouts: RefCell<BTreeMap<u32, Arc<ClusterLayout>>>,
    unreached_nodes: RefCell<Vec<u32>>,
    grant_delay: Cell<Option<Duration>>,
    rewrite: Cell<Option<fn(&mut Request)>>,
}

impl Interceptor {
    /// Rules are evaluated in the order of their addition, so a rule may depend on an earlier one that matches the same request.
    pub fn add(&self, action: Action, selects: impl Fn(&Call) -> bool + 'static) -> Rc<Rule> {
        let rule = Rc::new(Rule {
            action: Cell::new(action),
            selects: Box::new(selects),
            has_matched: Cell::new(false),
        });
        self.rules.borrow_mut().push(rule.clone());
        rule
    }
    /// The node's coordinators keep this layout, whatever the node receives.
    pub fn keep_layout(&self, node: u32, layout: Arc<ClusterLayout>) {
        self.stale_layouts.borrow_mut().insert(node, layout);
    }
    /// Requests to these nodes, as opposed to their drives, are lost from now on.
    pub fn set_unreached_nodes(&self, nodes: &[u32]) {
        self.unreached_nodes.replace(nodes.to_vec());
    }
    /// Reads wait this much longer for each grant from now on. `None`: they need no grants.
    pub fn set_grant_delay(&self, delay: Option<Duration>) {
        self.grant_delay.set(delay);
    }
    /// Changes every request from now on, so that drives store what this release does not write.
    pub fn set_rewrite(&self, rewrite: Option<fn(&mut Request)>) {
        self.rewrite.set(rewrite);
    }

    fn action(&self, call: &Call) -> Action {
        let mut action = Action::Pass;
        for rule in self.rules.borrow().iter().filter(|rule| (rule.selects)(call)) {
            rule.has_matched.set(true);
            action = action.max(rule.action.get());
        }
        action
    }
}

/// One node's mesh behind an interceptor.
#[derive(Clone)]
pub(crate) struct InterceptedSlots {
    pub interceptor: Rc<Interceptor>,
    pub runtime: Runtime,
    pub mesh: Mesh,
    pub node: u32,
}

impl Slots for InterceptedSlots {
    fn layout(&self) -> Arc<ClusterLayout> {
        let stale = self.interceptor.stale_layouts.borrow().get(&self.node).cloned();
        stale.unwrap_or_else(|| self.mesh.layout())
    }
    fn call(
        &self,
        slot: SlotId,
        fence: Option<Fence>,
        route: Route,
        mut request: Request,
        deadline: Duration,
    ) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let slots = self.clone();
        self.interceptor.rewrite.get().inspect(|rewrite| rewrite(&mut request));
        Box::pin(async move {
            loop {
                let call = Call {
                    from: slots.node,
                    to: slot,
                    route,
                    request: &request,
                };
                match slots.interceptor.action(&call) {
                    Action::Pass => return slots.mesh.call_routed(slot, fence, route, request, deadline).await,
                    Action::Hold => slots.runtime.sleep(POLL_INTERVAL).await,
                    Action::Lose => return Err(CallError::Lost),
                }
            }
        })
    }
    fn request_grant(&self, user: User, slot: SlotId, urgency: Urgency, bytes: u64) -> Option<LocalBoxFuture<'static, Grant>> {
        let (delay, runtime) = (self.interceptor.grant_delay.get()?, self.runtime.clone());
        let grant = self.mesh.request_grant(user, slot, urgency, bytes)?;
        Some(Box::pin(async move {
            runtime.sleep(delay).await;
            grant.await
        }))
    }
    fn mesh(&self) -> Option<&Mesh> {
        Some(&self.mesh)
    }
    fn send(&self, slot: SlotId, request: Request) {
        self.mesh.send(slot, request);
    }
    fn is_reachable(&self, slot: SlotId) -> bool {
        self.mesh.is_reachable(slot)
    }
    fn all_speak(&self, version: u8) -> bool {
        self.mesh.all_speak(version)
    }
    fn forgotten(&self, slot: SlotId) -> Option<Ballot> {
        self.mesh.forgotten(slot)
    }
    fn hedge_after(&self, slot: SlotId) -> Duration {
        self.mesh.hedge_after(slot)
    }
    fn call_node(&self, node: u32, request: NodeRequest, deadline: Duration) -> LocalBoxFuture<'static, Result<NodeAnswer, CallError>> {
        if self.interceptor.unreached_nodes.borrow().contains(&node) {
            return ready(Err(CallError::Lost)).boxed_local();
        }
        Slots::call_node(&self.mesh, node, request, deadline)
    }
    fn on_touched(&self, listener: TouchedListener) {
        Slots::on_touched(&self.mesh, listener);
    }
}
