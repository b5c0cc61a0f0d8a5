//! One core's channel to the control plane, with backpressure and timeouts.
//!
//! 256 requests per core and 1,024 per node may await a reply. Up to 3,840 more per core queue in FIFO order while replies keep coming.
//! They get 503 SlowDown after 3 s without any reply, or after 30 s. Further requests are rejected immediately.
//!
//! The control plane sends four heartbeats a second. Under load its timer is delayed, so replies count as heartbeats too. After 2 s without
//! either, new requests are rejected immediately and waiting ones at their deadline, so that clients move to another node. Data plane
//! operations are not affected.

use crate::control::ControlPlane;
use crate::control::line::Line;
use crate::control::log_limit::LogLimit;
use crate::control::message::ControlMessage;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use openlake_http::{AbortedResponse, Control, ControlReply, ControlRequest, KeyUse, NoReply, SlowRequest};
use openlake_io::{Instant, LineOutput, Runtime};
use openlake_object::{Requester, Stalls};
use std::cell::{Cell, RefCell};
use std::collections::HashMap;
use std::rc::Rc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// Requests that wait for a reply, of one core and of the node. The control plane answers that many in well under a second.
const WAITING_PER_CORE: usize = 256;
const WAITING_PER_NODE: u32 = 1024;
/// Requests of a core that queue beyond that. Together, one for each connection that a node accepts by default: the pods of a large job
/// all assume their role at once.
const QUEUED_PER_CORE: usize = 3840;
/// Queue timeouts without any reply and with replies, and the polling interval at the head of the queue.
const QUEUED_WITHOUT_REPLY: Duration = Duration::from_secs(3);
const QUEUED: Duration = Duration::from_secs(30);
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// For each group of this many in front, a request polls less often.
const LOOKING_CLOSELY: usize = 32;
/// A long garbage collection takes less.
const SILENCE: Duration = Duration::from_secs(2);
/// How long a request waits for a control plane that hangs.
const DEADLINE: Duration = Duration::from_secs(5);
/// How many such deadlines may pass while the control plane is alive. It answers CompleteMultipartUpload within ten minutes.
const DEADLINES: u32 = 120;
/// How often the heartbeat is checked, and the core sends its own.
const CHECK_EVERY: Duration = Duration::from_millis(250);

/// What the ports of all cores share.
#[derive(Default)]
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
            stalls: Arc::new(Stalls::new(cores + 1)),
            ..ControlShared::default()
        }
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
    line: Line,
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
            line: Line::default(),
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
    /// How many more requests may wait.
    fn free_places(&self) -> usize {
        let node = WAITING_PER_NODE.saturating_sub(self.shared.waiting.load(Ordering::Relaxed));
        WAITING_PER_CORE.saturating_sub(self.waiting.borrow().len()).min(node as usize)
    }
    /// Queues until a request may be asked; false if it must be refused.
    async fn queue(&self) -> bool {
        let ticket = self.line.join();
        let (mut queued, mut without_reply) = (Duration::ZERO, Duration::ZERO);
        let mut answered = self.shared.answered.load(Ordering::Relaxed);
        if ticket.ahead() >= self.free_places() + QUEUED_PER_CORE {
            return false;
        }
        loop {
            let (ahead, free) = (ticket.ahead(), self.free_places());
            if ahead < free || !self.is_alive() || queued >= QUEUED || without_reply >= QUEUED_WITHOUT_REPLY {
                return ahead < free && self.is_alive();
            }
            let pause = LOOK_EVERY * (1 + ahead / LOOKING_CLOSELY) as u32;
            let pause = pause.min(QUEUED_WITHOUT_REPLY / 2);
            self.runtime.sleep(pause).await;
            queued += pause;
            let now = self.shared.answered.load(Ordering::Relaxed);
            without_reply = if now == answered { without_reply + pause } else { Duration::ZERO };
            answered = now;
        }
    }
    /// The upper half names the core that waits for the reply. An id may return after 2^32 requests.
    fn next_id(&self) -> u64 {
        let sequence = self.next.get();
        self.next.set((sequence + 1) & 0xffff_ffff);
        (self.core << 32) | sequence
    }
    async fn ask_within_limits(&self, message: ControlMessage) -> Result<ControlReply, NoReply> {
        if !self.queue().await {
            return Err(NoReply::Busy);
        }
        self.ask_now(message).await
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

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use futures_util::future::join_all;
    use openlake_io::{SimOptions, SimWorld};
    use std::sync::Mutex;

    /// A control plane that replies only when the test does.
    #[derive(Default)]
    struct Asked(Mutex<Vec<u64>>);

    impl ControlPlane for Asked {
        fn ask(&self, id: u64, _message: ControlMessage) {
            self.0.lock().expect("no test panics with it").push(id);
        }
        fn notice(&self, _kind: crate::NoticeKind, _message: String) {}
    }

    fn request() -> ControlRequest {
        ControlRequest {
            request_id: String::new(),
            method: "GET".to_owned(),
            is_form: false,
            bucket: None,
            key: None,
            query: Vec::new(),
            headers: Vec::new(),
            body: Default::default(),
            access_key: String::new(),
            principal: String::new(),
            session: None,
            terms: None,
        }
    }

    fn reply() -> ControlReply {
        ControlReply {
            status: 200,
            headers: Vec::new(),
            body: Default::default(),
            operation: String::new(),
        }
    }

    /// Runs a test with the port of a core in simulated time.
    fn with_port<Test: Future<Output = ()>>(test: impl FnOnce(Runtime, Rc<ControlPort>, Arc<Asked>) -> Test + 'static) {
        let world = SimWorld::new(1, SimOptions::default());
        let runtime = world.start_node(0, [127, 0, 0, 1].into());
        let (own, asked) = (runtime.clone(), Arc::new(Asked::default()));
        let test = async move {
            let port = ControlPort::start(&own, 0, asked.clone(), Arc::default());
            test(own, port, asked).await;
        };
        world.run(&runtime, test, Duration::from_secs(600));
    }

    /// Answers one request after another, each after `pause`, and sends no heartbeat.
    async fn answer_all(runtime: &Runtime, port: &ControlPort, asked: &Asked, pause: Duration, count: usize) {
        for _ in 0..count {
            runtime.sleep(pause).await;
            let next = asked.0.lock().expect("no test panics with it").remove(0);
            port.reply(next, reply());
        }
    }

    #[test]
    fn a_control_plane_that_is_too_busy_for_its_heartbeat_is_not_taken_for_a_hung_one() {
        with_port(async |runtime, port, asked| {
            // More than may be asked at once, and 16 seconds of work.
            let requests = join_all((0..400).map(|_| port.ask(request())));
            let work = answer_all(&runtime, &port, &asked, Duration::from_millis(40), 400);
            let (replies, ()) = futures_util::join!(requests, work);
            assert!(replies.iter().all(Result::is_ok));
        });
    }

    #[test]
    fn a_hung_control_plane_is_noticed_after_two_seconds() {
        with_port(async |runtime, port, _asked| {
            let first = port.ask(request());
            let late = async {
                runtime.sleep(Duration::from_secs(3)).await;
                port.ask(request()).now_or_never()
            };
            let (first, late) = futures_util::join!(first, late);
            assert!(matches!(first, Err(NoReply::Silent)), "it was asked");
            assert!(matches!(late, Some(Err(NoReply::Busy))), "it is refused at once");
        });
    }

    #[test]
    fn what_does_not_fit_into_the_queue_is_refused_at_once() {
        with_port(async |runtime, port, asked| {
            let fitting = WAITING_PER_CORE + QUEUED_PER_CORE;
            let requests = join_all((0..fitting).map(|_| port.ask(request())));
            let others = async {
                // The ones above come first.
                runtime.sleep(Duration::from_millis(1)).await;
                let refused = port.ask(request()).now_or_never();
                assert!(matches!(refused, Some(Err(NoReply::Busy))));
                answer_all(&runtime, &port, &asked, Duration::from_millis(2), fitting).await;
            };
            let (replies, ()) = futures_util::join!(requests, others);
            assert!(replies.iter().all(Result::is_ok));
        });
    }
}
