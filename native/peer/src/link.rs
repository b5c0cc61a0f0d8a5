//! One core's connection to one peer. It reconnects automatically and carries all requests to that peer.
//!
//! A request is sent at most once. If the connection fails, the request ends as `Lost`. While the peer is disconnected or unresponsive,
//! requests fail immediately as `Unreachable`. After a secret or certificate rotation, new requests use a new connection, and the old one
//! closes after its last response.

mod backoff;
pub mod cancel;
mod connection;
mod estimate;
mod frame_probe;
mod incarnation;
pub mod pending;
mod piggyback;
mod rdma;
mod rdma_delivery;
mod route;
mod routing;
mod watch;

use crate::codec::frame::FrameKind;
use crate::codec::{RequestEnvelope, Wire};
use crate::core_state::CoreState;
use crate::flow::lane::{Lanes, answer_bytes, bulk_bytes};
use crate::handshake::key_id;
use crate::link::estimate::Estimate;
use crate::link::pending::{AnyAnswer, Pending};
use crate::link::piggyback::Piggyback;
use crate::link::route::{Avoidance, Route};
use crate::rdma::exposed_regions::ExposedRegions;
use crate::rdma::remote_memory::CircuitBreaker;
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use crate::{CallError, PeerTls, RdmaCounts, SlotId};
use futures_util::future::{Either, select};
use openlake_drive::Request;
use openlake_io::{Instant, Notify};
use std::cell::{Cell, RefCell};
use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// Bytes of requests that wait for answers, or to be sent: what a fast link carries in some tens of milliseconds.
const MAX_IN_FLIGHT_BYTES: usize = 64 << 20;
/// A new link's first attempt is waited for, at most this long: a coordinator that just started is not to fail its first requests.
const FIRST_ATTEMPT: Duration = Duration::from_millis(500);

/// The properties of a request that affect its transport.
#[derive(Clone, Copy, Default)]
pub struct Asking {
    /// Bytes of objects that it brings.
    pub bulk_bytes: usize,
    /// The maximum object bytes in its response.
    pub answer_bytes: usize,
    /// Its round trip is one of a read, and teaches how fast the peer is.
    pub timed: bool,
    /// `None` for a request to the node.
    pub slot: Option<SlotId>,
}

/// A live connection.
struct Line {
    /// The boot number of the process at the other end.
    boot: u32,
    route: Route,
    /// Names the secret that it was made by, and the certificates, if it runs over TLS.
    key_id: [u8; 8],
    tls_id: Option<[u8; 8]>,
    /// What the handshake said about incarnations, as in `Peer`.
    revision: u64,
    confirmed: u32,
    outgoing: Outgoing,
    /// Whether the task that sends `outgoing` still runs.
    is_sending: Cell<bool>,
    pending: Rc<Pending>,
    /// The memory regions that are exposed for responses.
    exposed: Rc<ExposedRegions>,
    stream: Stream,
    /// The time of the last received bytes.
    heard: Rc<Cell<u64>>,
    pinged: Cell<Option<Instant>>,
    /// When the route is next tested with large frames.
    probe_due: Cell<Option<Instant>>,
    /// Why this node closed the connection.
    close_reason: RefCell<Option<String>>,
}

/// A link as seen from outside.
pub struct LinkState {
    pub connected: bool,
    pub encrypted: bool,
    pub reason: String,
    pub storage_failure: String,
    pub round_trip_us: u64,
    pub frames: u64,
    pub sends: u64,
    pub rdma: RdmaCounts,
}

/// The connection to one peer, across reconnects.
pub struct PeerConnection {
    shared: Rc<CoreState>,
    node: u32,
    pub address: SocketAddr,
    avoidance: RefCell<Option<Avoidance>>,
    /// When a connection on the storage network last fell silent.
    storage_lost_at: Cell<Option<Instant>>,
    since: Instant,
    line: RefCell<Option<Rc<Line>>>,
    /// The peer does not answer pings.
    silent: Cell<bool>,
    attempted: Cell<bool>,
    closed: Cell<bool>,
    reason: RefCell<String>,
    /// Woken when bytes left, requests ended, or the connection changed.
    change: Rc<Notify>,
    lanes: Rc<Lanes>,
    stop: Notify,
    /// Woken when the connection ended, or should be replaced.
    reconnect: Notify,
    estimate: Cell<Estimate>,
    piggyback: Piggyback,
    answers_by_region: CircuitBreaker,
    delivered_bytes: Cell<u64>,
    requests_by_region: CircuitBreaker,
    /// The protocol version of the last connection, or 0 before the first.
    version: Cell<u8>,
    /// The incarnation of the machine that was connected last, and the time of its last received bytes.
    machine: RefCell<Option<(u32, Rc<Cell<u64>>)>>,
    /// Frames and sends of earlier connections.
    counted: Cell<(u64, u64)>,
}

impl PeerConnection {
    /// Starts connecting to a node.
    pub fn start(shared: &Rc<CoreState>, node: u32, address: SocketAddr) -> Rc<PeerConnection> {
        let change = Rc::new(Notify::default());
        let link = Rc::new(PeerConnection {
            shared: shared.clone(),
            node,
            address,
            avoidance: RefCell::default(),
            storage_lost_at: Cell::default(),
            since: shared.runtime.now(),
            line: RefCell::default(),
            silent: Cell::new(false),
            attempted: Cell::new(false),
            closed: Cell::new(false),
            reason: RefCell::new("not connected yet".to_owned()),
            change,
            lanes: Rc::default(),
            stop: Notify::default(),
            reconnect: Notify::default(),
            estimate: Cell::default(),
            piggyback: Piggyback::default(),
            answers_by_region: CircuitBreaker::default(),
            delivered_bytes: Cell::default(),
            requests_by_region: CircuitBreaker::default(),
            version: Cell::default(),
            machine: RefCell::default(),
            counted: Cell::default(),
        });
        shared.runtime.spawn(link.clone().run());
        link
    }

    /// Refuses further requests, and waits until the kernel has the queued frames, including held notices. It waits neither for credit
    /// nor for a peer that is silent.
    pub async fn flush(&self, reason: &str) {
        let Some(line) = self.line.borrow().clone() else { return };
        self.reason.replace(reason.to_owned());
        line.outgoing.close();
        while line.is_sending.get() && !self.silent.get() {
            self.change.wait().await;
        }
    }

    /// Ends the link: requests that wait end as `Lost`.
    pub fn close(&self, reason: &str) {
        self.closed.set(true);
        self.shared.linked_boots.borrow_mut().remove(&self.node);
        self.reason.replace(reason.to_owned());
        if let Some(line) = self.line.take() {
            line.outgoing.close();
            line.stream.shutdown();
            line.pending.end_all();
        }
        self.stop.notify();
        self.reconnect.notify();
        self.change.notify();
    }

    /// Replaces the connection if it was made by another secret than the one that signs now, by other certificates or without,
    /// before a replacement, or on another route than the wanted one.
    pub fn renew(&self) {
        if self.is_outdated() || self.is_misrouted() {
            self.reconnect.notify();
        }
    }

    fn is_outdated(&self) -> bool {
        let secrets = self.shared.secrets.borrow();
        let tls_id = self.shared.tls.borrow().as_ref().map(PeerTls::id);
        let line = self.line.borrow();
        line.as_ref()
            .zip(secrets.first())
            .is_some_and(|(line, secret)| line.key_id != key_id(secret) || line.tls_id != tls_id || self.predates_replacement(line))
    }

    /// State for status and metrics.
    pub fn state(&self) -> LinkState {
        let line = self.line.borrow();
        let (frames, sends) = line.as_ref().map_or((0, 0), |line| line.outgoing.counts());
        let (old_frames, old_sends) = self.counted.get();
        LinkState {
            connected: self.is_up(),
            encrypted: line.as_ref().is_some_and(|line| line.tls_id.is_some()),
            reason: self.reason.borrow().clone(),
            storage_failure: line.as_ref().map(|line| self.storage_failure(line)).unwrap_or_default(),
            round_trip_us: self.estimate.get().mean_us(),
            frames: old_frames + frames,
            sends: old_sends + sends,
            rdma: self.rdma_counts(),
        }
    }

    /// Whether there is a connection whose peer answers.
    pub fn is_up(&self) -> bool {
        !self.silent.get() && self.line.borrow().is_some()
    }

    /// The version of the protocol that the peer spoke last; 0: there never was a connection.
    pub fn version(&self) -> u8 {
        self.version.get()
    }

    /// The hedge delay for this peer.
    pub fn hedge_after(&self) -> Duration {
        self.estimate.get().hedge_after()
    }

    /// Calls a slot once. Requests with bulk queue per slot. With `timed` the round trip is a sample of the peer's read latency.
    pub async fn ask_slot(
        &self,
        slot: SlotId,
        message: &(RequestEnvelope, Request),
        timed: bool,
        deadline: Duration,
    ) -> Result<AnyAnswer, CallError> {
        let runtime = &self.shared.runtime;
        let now = runtime.now();
        self.piggyback.note_request(now);
        let (_, request) = message;
        let (bytes, end) = (bulk_bytes(request), now.after(deadline));
        let _place = match bytes {
            0 => None,
            _ => match select(pin!(self.lanes.enter(slot, bytes)), pin!(runtime.sleep_until(end))).await {
                Either::Left((place, _)) => Some(place),
                Either::Right(_) => return Err(CallError::Timeout),
            },
        };
        let asking = Asking {
            bulk_bytes: bytes,
            answer_bytes: answer_bytes(request),
            timed,
            slot: Some(slot),
        };
        self.ask(FrameKind::Request, message, asking, end).await
    }

    /// Sends a request once and awaits its response until `end`.
    pub async fn ask(&self, kind: FrameKind, message: &impl Wire, asking: Asking, end: Instant) -> Result<AnyAnswer, CallError> {
        let line = self.line_with_room(end, asking.bulk_bytes > 0).await?;
        let by_region = match self.memory_for(asking.bulk_bytes) {
            Ok(memory) => Box::pin(self.ask_by_region(&line, memory, kind, message, asking, end)).await,
            Err(reason) => Err(reason),
        };
        let path = match by_region {
            Ok(outcome) => return outcome,
            Err(path) => path,
        };
        if line.outgoing.is_closed() {
            return Err(CallError::Unreachable(self.reason.borrow().clone()));
        }
        let id = line.pending.next_id();
        self.expose(&line, id, asking.answer_bytes, end);
        let bytes = line
            .outgoing
            .push(kind, id, message)
            .map_err(|error| CallError::Unreachable(error.to_string()))?;
        self.shared.paths.add(path, asking.bulk_bytes as u64);
        let canceling = self.canceling(&line, id, asking.answer_bytes > 0);
        let outcome = self.outcome(&line, id, bytes, asking.timed, end).await;
        canceling.disarm();
        outcome
    }

    /// Awaits the outcome of a request that was just queued.
    async fn outcome(&self, line: &Line, id: u64, bytes: usize, timed: bool, end: Instant) -> Result<AnyAnswer, CallError> {
        let runtime = &self.shared.runtime;
        let ticket = line.pending.enter(id, bytes, runtime.now(), timed);
        match select(ticket, pin!(runtime.sleep_until(end))).await {
            Either::Left((outcome, _)) => outcome,
            Either::Right(_) => Err(CallError::Timeout),
        }
    }

    /// Queues a message that has no response. Returns false if the link is down or congested.
    pub fn notice(&self, message: &impl Wire) -> bool {
        let line = self.line.borrow();
        let open = line
            .as_ref()
            .filter(|line| !self.silent.get() && line.outgoing.unsent_bytes() < MAX_IN_FLIGHT_BYTES);
        open.is_some_and(|line| line.outgoing.push(FrameKind::Notice, 0, message).is_ok())
    }

    /// Like `notice`, but on a busy link the message waits briefly for the next request.
    pub fn piggyback(&self, message: &impl Wire) -> bool {
        let until = self.piggyback.note_notice(self.shared.runtime.now());
        match until.zip(self.line.borrow().as_ref()) {
            Some((until, line)) => line.outgoing.hold_back(until, || self.notice(message)),
            None => self.notice(message),
        }
    }

    fn left(&self, end: Instant) -> Duration {
        Duration::from_nanos(end.0.saturating_sub(self.shared.runtime.now().0))
    }

    /// The connection, once it may take another request. One without bulk is let in beyond the bound: it takes next to nothing, and must
    /// not wait for what a slow drive holds up.
    async fn line_with_room(&self, end: Instant, bulk: bool) -> Result<Rc<Line>, CallError> {
        loop {
            let change = self.change.wait();
            let line = self.line.borrow().clone().filter(|_| !self.silent.get());
            let mut wait = Duration::MAX;
            match line {
                Some(line) => {
                    let most = if bulk { MAX_IN_FLIGHT_BYTES } else { 2 * MAX_IN_FLIGHT_BYTES };
                    if line.pending.bytes() < most && line.outgoing.unsent_bytes() < most {
                        return Ok(line);
                    }
                }
                None => {
                    let first = FIRST_ATTEMPT.saturating_sub(Duration::from_nanos(self.shared.runtime.now().0 - self.since.0));
                    if self.attempted.get() || self.closed.get() || first.is_zero() {
                        return Err(CallError::Unreachable(self.reason.borrow().clone()));
                    }
                    wait = first;
                }
            }
            let left = self.left(end);
            if left.is_zero() {
                return Err(CallError::Timeout);
            }
            let _ = self.shared.runtime.timeout(wait.min(left), change).await;
        }
    }
}
