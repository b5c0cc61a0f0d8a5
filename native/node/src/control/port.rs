//! One core's channel to the control plane, with backpressure and timeouts.
//!
//! 256 requests for each core, and at most 1,024, may await a reply, but only a few large listings. Up to 3,840 more per core queue by user
//! while replies keep coming. They get 503 SlowDown after 3 s without any reply, or after 30 s. Further requests are rejected immediately.
//!
//! The control plane sends four heartbeats a second. Under load its timer is delayed, so replies count as heartbeats too. After 2 s without
//! either, new requests are rejected immediately and waiting ones at their deadline, so that clients move to another node. Data plane
//! operations are not affected.

use crate::control::ControlPlane;
use crate::control::listings::{PageSizes, listing_capacity};
use crate::control::log_limit::LogLimit;
use crate::control::message::ControlMessage;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use openlake_http::{AbortedResponse, Control, ControlReply, ControlRequest, KeyUse, NoReply, SlowRequest};
use openlake_io::{Instant, LineOutput, Runtime};
use openlake_object::{Requester, Stalls, current_user, has_client_gone};
use openlake_qos::{FairSemaphore, Gate, GatePolicy, Passage, Permit};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::pin::pin;
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

/// Requests that wait for a reply, for each core and in all. The control plane answers that many in well under a second.
const WAITING_PER_CORE: usize = 256;
const WAITING_PER_NODE: usize = 1024;
/// Requests of a core that queue beyond that. Together, one for each connection that a node accepts by default: the pods of a large job
/// all assume their role at once.
const QUEUED_PER_CORE: usize = 3840;
/// Queue timeouts without any reply and with replies.
const QUEUED_WITHOUT_REPLY: Duration = Duration::from_secs(3);
const QUEUED: Duration = Duration::from_secs(30);
/// A request that takes longer waits for a slow drive or a remote. It keeps only its place, so that others can run.
const COUNTED_FOR: Duration = Duration::from_millis(500);
/// The control plane is one thread for all users of a node, so it is shared even if that costs throughput.
const GATE_POLICY: GatePolicy = GatePolicy {
    congested: Duration::from_millis(1),
    keeps_total: false,
};
/// A long garbage collection takes less.
const SILENCE: Duration = Duration::from_secs(2);
/// How long a request waits for a control plane that hangs.
const DEADLINE: Duration = Duration::from_secs(5);
/// How many such deadlines may pass while the control plane is alive. It answers CompleteMultipartUpload within ten minutes.
const DEADLINES: u32 = 120;
/// How often the heartbeat is checked, and the core sends its own.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// What the ports of all cores share.
pub(crate) struct ControlShared {
    /// Heartbeats and other signs of life so far.
    pub heartbeat: AtomicU64,
    /// Requests that wait for a reply.
    pub waiting: AtomicU32,
    /// Requests that were answered.
    pub answered: AtomicU64,
    /// Requests that were refused.
    pub refused: AtomicU64,
    /// Its threads are the cores, and then the control plane.
    pub stalls: Arc<Stalls>,
    places: Arc<FairSemaphore>,
    listings: Arc<FairSemaphore>,
    gate: Mutex<Gate<()>>,
    slow_requests: LogLimit,
    /// Separate, so that clients that hang up cannot hide a failure of the node.
    aborted_by_clients: LogLimit,
    aborted_by_node: LogLimit,
    /// The access log; made when its first line comes.
    access_log: OnceLock<Option<LineOutput>>,
}

impl ControlShared {
    pub(crate) fn new(cores: usize) -> ControlShared {
        ControlShared {
            heartbeat: AtomicU64::new(0),
            waiting: AtomicU32::new(0),
            answered: AtomicU64::new(0),
            refused: AtomicU64::new(0),
            stalls: Arc::new(Stalls::new(cores + 1)),
            places: FairSemaphore::new(WAITING_PER_NODE.min(cores * WAITING_PER_CORE) as u64),
            listings: FairSemaphore::new(listing_capacity(cores)),
            gate: Mutex::new(Gate::new(GATE_POLICY)),
            slow_requests: LogLimit::default(),
            aborted_by_clients: LogLimit::default(),
            aborted_by_node: LogLimit::default(),
            access_log: OnceLock::new(),
        }
    }
    fn gate(&self) -> MutexGuard<'_, Gate<()>> {
        self.gate.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A message that waits for its reply.
pub(super) struct Waiting {
    sender: oneshot::Sender<ControlReply>,
    pub requester: Option<Rc<Requester>>,
}

/// One core's channel to the control plane.
pub(crate) struct ControlPort {
    core: u64,
    pub(super) runtime: Runtime,
    control_plane: Arc<dyn ControlPlane>,
    pub(super) shared: Arc<ControlShared>,
    pub(super) waiting: RefCell<HashMap<u64, Waiting>>,
    queued: Cell<usize>,
    page_sizes: PageSizes,
    next: Cell<u64>,
    /// The last heartbeat that was seen, and when.
    seen: Cell<(u64, Instant)>,
    checked: Cell<Instant>,
}

impl ControlPort {
    /// The port of `core`. It also begins to check the heartbeat.
    pub(crate) fn start(
        runtime: &Runtime,
        core: usize,
        control_plane: Arc<dyn ControlPlane>,
        shared: Arc<ControlShared>,
    ) -> Rc<ControlPort> {
        let port = Rc::new(ControlPort {
            core: core as u64,
            runtime: runtime.clone(),
            control_plane,
            waiting: RefCell::default(),
            queued: Cell::new(0),
            page_sizes: PageSizes::default(),
            next: Cell::new(0),
            seen: Cell::new((shared.heartbeat.load(Ordering::Relaxed), runtime.now())),
            checked: Cell::new(runtime.now()),
            shared,
        });
        let watched = Rc::downgrade(&port);
        let (sleeper, stalls) = (runtime.clone(), port.shared.stalls.clone());
        let heartbeat = Heartbeat { stalls, core };
        runtime.spawn(async move {
            while let Some(port) = watched.upgrade() {
                heartbeat.send(sleeper.now());
                port.check_heartbeat();
                drop(port);
                sleeper.sleep(CHECK_EVERY).await;
            }
        });
        port
    }
    /// Hands a reply to the request that waits for it, if it still does.
    pub(crate) fn reply(&self, id: u64, reply: ControlReply) {
        self.shared.heartbeat.fetch_add(1, Ordering::Relaxed);
        if let Some(Waiting { sender, .. }) = self.waiting.borrow_mut().remove(&id) {
            self.shared.answered.fetch_add(1, Ordering::Relaxed);
            let _ = sender.send(reply);
        }
    }
    fn check_heartbeat(&self) {
        let (count, now) = (self.shared.heartbeat.load(Ordering::Relaxed), self.runtime.now());
        // If the whole process was stopped, the control plane has had no chance to send one.
        let has_stalled = now.since(self.checked.replace(now)) >= Stalls::THRESHOLD;
        if count != self.seen.get().0 || has_stalled {
            self.seen.set((count, now));
        }
    }
    fn is_alive(&self) -> bool {
        self.check_heartbeat();
        self.runtime.now().since(self.seen.get().1) < SILENCE
    }
    /// Returns a permit, after queueing for it if necessary. `began`: when the request first queued.
    async fn await_permit(&self, acquired: Result<Permit, oneshot::Receiver<Permit>>, began: Instant) -> Result<Permit, NoReply> {
        let mut waiter = match acquired {
            Ok(permit) => return Ok(permit),
            Err(_) if self.queued.get() >= QUEUED_PER_CORE => return Err(NoReply::Busy),
            Err(waiter) => waiter,
        };
        let _queued = Queued::count(&self.queued);
        let mut last_reply = (self.shared.answered.load(Ordering::Relaxed), self.runtime.now());
        loop {
            let permit = self.runtime.timeout(QUEUED_WITHOUT_REPLY / 3, &mut waiter).await;
            let (answered, now) = (self.shared.answered.load(Ordering::Relaxed), self.runtime.now());
            if !self.is_alive() || has_client_gone(now.since(began)) {
                return Err(NoReply::Busy);
            }
            if let Ok(permit) = permit {
                return permit.map_err(|_| NoReply::Busy);
            }
            if answered != last_reply.0 {
                last_reply = (answered, now);
            }
            if now.since(began) >= QUEUED || now.since(last_reply.1) >= QUEUED_WITHOUT_REPLY {
                return Err(NoReply::Busy);
            }
        }
    }
    /// The upper half names the core that waits for the reply. An id may return after 2^32 requests.
    fn next_id(&self) -> u64 {
        let sequence = self.next.get();
        self.next.set((sequence + 1) & 0xffff_ffff);
        (self.core << 32) | sequence
    }
    async fn ask_within_limits(&self, message: ControlMessage) -> Result<ControlReply, NoReply> {
        if !self.is_alive() {
            return Err(NoReply::Busy);
        }
        let (user, began) = (current_user(), self.runtime.now());
        let ControlMessage::Request(request, _) = &message else {
            let _place = self.await_permit(self.shared.places.acquire(user, 1), began).await?;
            return self.ask_now(message).await;
        };
        let listing_weight = request.max_listed_keys().map(|max_keys| self.page_sizes.weight(user, max_keys));
        let listing = match listing_weight {
            Some(weight) => Some(self.await_permit(self.shared.listings.acquire(user, weight), began).await?),
            None => None,
        };
        let passage = self.shared.gate().enter(user, (), self.runtime.now());
        let turn = self.await_turn(&passage, began).await?;
        let _place = self.await_permit(self.shared.places.acquire(user, 1), began).await?;
        let sent = self.runtime.now();
        let reply = self.ask_with_permits(message, [listing, turn]).await?;
        if !matches!(passage, Passage::Free) {
            self.shared.gate().note_answer(user, sent, self.runtime.now());
        }
        if listing_weight.is_some() {
            self.page_sizes.note_reply(user, reply.body.len());
        }
        Ok(reply)
    }
    async fn await_turn(&self, passage: &Passage, began: Instant) -> Result<Option<Permit>, NoReply> {
        let Passage::Limited(semaphore) = passage else { return Ok(None) };
        let acquired = semaphore.acquire(current_user(), 1);
        if acquired.is_err() {
            self.shared.gate().note_waiter();
        }
        self.await_permit(acquired, began).await.map(Some)
    }
    /// Asks, and gives the permits back when the reply comes or is late.
    async fn ask_with_permits(&self, message: ControlMessage, permits: [Option<Permit>; 2]) -> Result<ControlReply, NoReply> {
        let mut asked = pin!(self.ask_now(message));
        if permits.iter().any(Option::is_some)
            && let Ok(reply) = self.runtime.timeout(COUNTED_FOR, &mut asked).await
        {
            return reply;
        }
        drop(permits);
        asked.await
    }
    pub(super) async fn ask_now(&self, message: ControlMessage) -> Result<ControlReply, NoReply> {
        let id = self.next_id();
        let (sender, mut receiver) = oneshot::channel();
        let _place = Place::take(self, id, sender);
        self.control_plane.ask(id, message);
        for _ in 0..DEADLINES {
            match self.runtime.timeout(DEADLINE, &mut receiver).await {
                Ok(Ok(reply)) => return Ok(reply),
                Ok(Err(_)) => break,
                Err(_) if !self.is_alive() => break,
                Err(_) => {}
            }
        }
        Err(NoReply::Silent)
    }
    pub(super) async fn send(&self, message: ControlMessage) -> Result<ControlReply, NoReply> {
        let reply = self.ask_within_limits(message).await;
        if reply.is_err() {
            self.shared.refused.fetch_add(1, Ordering::Relaxed);
        }
        reply
    }
}

/// The heartbeat of a core, which ends with its runtime.
struct Heartbeat {
    stalls: Arc<Stalls>,
    core: usize,
}

impl Heartbeat {
    fn send(&self, now: Instant) {
        self.stalls.note_heartbeat(self.core, now);
    }
}

impl Drop for Heartbeat {
    fn drop(&mut self) {
        self.stalls.note_end(self.core);
    }
}

impl Control for ControlPort {
    fn ask(&self, request: ControlRequest) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>> {
        let began = Requester::current().map(|requester| requester.began.get());
        Box::pin(self.send(ControlMessage::Request(Box::new(request), began)))
    }
    fn ask_log_target(&self, bucket: String, prefix: String) -> LocalBoxFuture<'_, Result<ControlReply, NoReply>> {
        Box::pin(self.send(ControlMessage::LogTarget { bucket, prefix }))
    }
    fn note_use(&self, key: KeyUse) {
        if self.is_alive() {
            self.control_plane.ask(self.next_id(), ControlMessage::KeyUse(key));
        }
    }
    fn log_access(&self, line: &str) {
        let output = self.shared.access_log.get_or_init(|| LineOutput::standard().ok());
        if let Some(output) = output {
            output.put(line);
        }
    }
    fn log(&self, line: String) {
        self.control_plane.log(line);
    }
    fn note_slow(&self, request: SlowRequest) {
        let limit = &self.shared.slow_requests;
        limit.write(self.runtime.now(), &request, |line| self.log(line));
    }
    fn note_aborted(&self, response: AbortedResponse) {
        let limit = match response.cause.is_of_client() {
            true => &self.shared.aborted_by_clients,
            false => &self.shared.aborted_by_node,
        };
        limit.write(self.runtime.now(), &response, |line| self.log(line));
    }
}

/// A request that waits for its reply. It is dropped if the client disconnects.
struct Place<'port> {
    port: &'port ControlPort,
    id: u64,
}

impl<'port> Place<'port> {
    fn take(port: &'port ControlPort, id: u64, sender: oneshot::Sender<ControlReply>) -> Place<'port> {
        let requester = Requester::current();
        port.waiting.borrow_mut().insert(id, Waiting { sender, requester });
        port.shared.waiting.fetch_add(1, Ordering::Relaxed);
        Place { port, id }
    }
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.port.waiting.borrow_mut().remove(&self.id);
        self.port.shared.waiting.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Counts a request in the queue, until it is dropped.
struct Queued<'port>(&'port Cell<usize>);

impl Queued<'_> {
    fn count(queued: &Cell<usize>) -> Queued<'_> {
        queued.update(|count| count + 1);
        Queued(queued)
    }
}

impl Drop for Queued<'_> {
    fn drop(&mut self) {
        self.0.update(|count| count - 1);
    }
}

#[cfg(test)]
mod tests;
