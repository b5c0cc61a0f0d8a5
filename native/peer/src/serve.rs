//! Serves the links of other nodes as authenticated sessions. Each request is a task, and the responses of one iteration share one send.

mod answer;
mod grant;
mod granting;
mod page;
mod rdma;
mod rdma_delivery;
mod session;

use crate::PeerEvent;
use crate::codec::frame::{BulkPlace, FrameKind, MAX_HANDSHAKE_BYTES};
use crate::codec::{NodeEnvelope, RequestEnvelope, decode_all};
use crate::core_state::CoreState;
use crate::flow::credit::{Allowance, Grants};
use crate::flow::schedule::Schedule;
use crate::handshake::{Credentials, HANDSHAKE_TIMEOUT, KnownBoots, Peer, Refusal, opening, respond};
use crate::local::{self, Reply};
use crate::transport::incoming::{Incoming, Received};
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use openlake_drive::{Answer, ReadCall, Request};
use openlake_io::{Instant, Listener, Notify, Socket};
use session::{Asker, Offered, Running, Session};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The maximum bytes of a session's requests in flight. It exceeds a link's own limit, so only a peer that ignores that limit is throttled.
const MAX_RUNNING_BYTES: usize = 96 << 20;
/// The maximum number of a session's requests in flight.
const MAX_RUNNING: usize = 16_384;
/// The maximum time for which a request counts against the limits. Only a hung drive takes longer.
const COUNTED_FOR: Duration = Duration::from_secs(4);
/// Answers queued at most, in bytes; above that no further request is taken in until the peer has received some.
const MAX_ANSWER_BYTES: usize = 32 << 20;
/// Connections in the handshake at most.
const MAX_HANDSHAKES: usize = 256;
/// A session without a byte for this long is over: many pings were due.
const VANISHED_AFTER: Duration = Duration::from_secs(15);
/// After a failed accept (no file descriptors left, mostly).
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

/// Everything that listens and serves on this core.
#[derive(Default)]
pub struct Sessions {
    open: RefCell<BTreeMap<u64, Rc<Session>>>,
    last: Cell<u64>,
    unauthenticated: Cell<usize>,
    /// Woken by `close`.
    pub stop: Notify,
}

impl Sessions {
    /// Accepts until `close`.
    pub async fn accept(self: Rc<Self>, shared: Rc<CoreState>, listener: Listener) {
        while !shared.closed.get() {
            let stop = std::pin::pin!(self.stop.wait());
            match futures_util::future::select(std::pin::pin!(listener.accept()), stop).await {
                futures_util::future::Either::Left((Ok((socket, address)), _)) => {
                    // Drop connections beyond the limit of concurrent handshakes. A real peer retries.
                    if self.unauthenticated.get() < MAX_HANDSHAKES {
                        self.unauthenticated.set(self.unauthenticated.get() + 1);
                        shared.runtime.spawn(self.clone().serve(shared.clone(), socket, address));
                    }
                }
                futures_util::future::Either::Left((Err(_), _)) => shared.runtime.sleep(ACCEPT_AGAIN).await,
                futures_util::future::Either::Right(_) => return,
            }
        }
    }

    /// Ends some sessions.
    pub fn close(&self, which: impl Fn(&Session) -> bool) {
        for session in self.open.borrow().values().filter(|session| which(session)) {
            session.outgoing.close();
            session.room.notify();
            session.stream.shutdown();
        }
    }

    /// Closes sessions whose peer vanished without a word. `stalled`: this core itself did not run for a while.
    pub fn watch(&self, now: Instant, stalled: bool) {
        for session in self.open.borrow().values() {
            session.let_go_of_overdue(now);
            session.exposed.expire(now);
            if stalled || session.waiting.get() {
                session.heard.set(now.0);
            } else if Duration::from_nanos(now.0.saturating_sub(session.heard.get())) > VANISHED_AFTER {
                session.stream.shutdown();
            }
        }
    }

    fn newest_boot(&self, node: u32) -> Option<u32> {
        self.open
            .borrow()
            .values()
            .filter(|session| session.peer.node == node)
            .map(|session| session.peer.boot)
            .max()
    }

    /// TLS, if there is to be any, and the handshake.
    async fn greet(&self, shared: &Rc<CoreState>, socket: Socket, address: SocketAddr) -> Result<(Stream, Incoming, Peer), Refusal> {
        let me: Credentials = shared.credentials();
        let known = |node| KnownBoots {
            newest_session: self.newest_boot(node),
            at_address: shared.linked_boots.borrow().get(&node).copied(),
        };
        let stream = match opening::accept(&shared.runtime, socket, &me).await {
            Ok(Some(stream)) => stream,
            Ok(None) => return Err(Refusal::of_probe()),
            // The peer has not identified itself, so attribute the failure to the node that the layout has at this address.
            Err(reason) => {
                let (node, address) = (shared.node_at(address.ip()), address.ip());
                let there = node.map(|node| format!(", where the layout has node {node}")).unwrap_or_default();
                return Err(Refusal {
                    node,
                    reason: format!("{reason} (from {address}{there})"),
                    is_theirs: false,
                });
            }
        };
        let mut incoming = Incoming::new(&shared.runtime, &stream, MAX_HANDSHAKE_BYTES, MAX_HANDSHAKE_BYTES);
        let peer = respond(&shared.runtime, &stream, &mut incoming, &me, shared.credit_bytes(), known).await?;
        Ok((stream, incoming, peer))
    }

    async fn serve(self: Rc<Self>, shared: Rc<CoreState>, socket: Socket, address: SocketAddr) {
        let handshake = self.greet(&shared, socket, address);
        let result = shared.runtime.timeout(HANDSHAKE_TIMEOUT, handshake).await;
        self.unauthenticated.set(self.unauthenticated.get() - 1);
        let (stream, mut incoming, peer) = match result {
            Ok(Ok(greeted)) => greeted,
            Ok(Err(refusal)) => return shared.refused(refusal.node, refusal.reason),
            Err(_) => return shared.refused(None, format!("{address} did not finish its handshake within {HANDSHAKE_TIMEOUT:?}")),
        };
        // The layout may have changed during the handshake.
        if shared.closed.get() || !shared.layout.borrow().has_node(peer.node) {
            return;
        }
        shared.refusals.borrow_mut().remove(&peer.node);
        shared.arrived.notify();
        let room = Rc::new(Notify::default());
        let session = Rc::new(Session {
            peer,
            stream,
            outgoing: Outgoing::new(peer.version, Allowance::unbounded(), Schedule::of_answers(), room.clone()),
            grants: Grants::new(peer.credit),
            granting: granting::Granting::default(),
            offered: RefCell::default(),
            deliveries: RefCell::default(),
            cancellations: Arc::default(),
            exposed: incoming.exposed(),
            shared: shared.clone(),
            running: Cell::default(),
            places: RefCell::default(),
            first_place: Cell::new(0),
            heard: incoming.heard(),
            waiting: Cell::new(false),
            room,
        });
        // Close the sessions of the node's previous boots, whose requests have no caller any more.
        self.close(|other| other.peer.node == peer.node && other.peer.boot < peer.boot);
        self.last.set(self.last.get() + 1);
        let id = self.last.get();
        self.open.borrow_mut().insert(id, session.clone());
        shared.sessions.set(self.open.borrow().len());
        let (runtime, sending) = (shared.runtime.clone(), session.clone());
        shared.runtime.spawn(async move {
            if sending.outgoing.run(&runtime, &sending.stream).await.is_err() {
                sending.outgoing.close();
                sending.stream.shutdown();
                sending.room.notify();
            }
        });
        shared.runtime.spawn(session.clone().send_grants());
        if let Err(reason) = session.clone().take_requests(&shared, &mut incoming).await {
            shared.emit(&PeerEvent::Disconnected {
                node: peer.node,
                reason: format!("inbound connection failed: {reason}"),
            });
        }
        self.open.borrow_mut().remove(&id);
        shared.sessions.set(self.open.borrow().len());
        session.outgoing.close();
        session.granting.end();
        session.cancellations.cancel_all();
        session.deliveries.borrow_mut().clear();
        session.stream.shutdown();
    }
}

impl Session {
    async fn take_requests(self: Rc<Self>, shared: &Rc<CoreState>, incoming: &mut Incoming) -> Result<(), String> {
        loop {
            loop {
                if self.outgoing.is_closed() {
                    return Ok(());
                }
                let room = self.room.wait();
                let (running, bytes) = self.running.get();
                if running < MAX_RUNNING && bytes < MAX_RUNNING_BYTES && self.outgoing.unsent_bytes() < MAX_ANSWER_BYTES {
                    break;
                }
                self.waiting.set(true);
                room.await;
                self.waiting.set(false);
            }
            let received = match incoming.next().await {
                Ok(Some(received)) => received,
                Ok(None) => return Ok(()),
                Err(error) => return Err(error.to_string()),
            };
            if self.outgoing.is_closed() {
                return Ok(());
            }
            // The peer may still count the drives of a replaced machine. It learns of that when it reconnects.
            if self.peer.revision < shared.incarnations().enforced_revision() {
                return Ok(());
            }
            self.take(shared, &received, incoming.head(&received))?;
        }
    }

    /// Starts one request. An error is a protocol violation by the peer.
    fn take(self: &Rc<Self>, shared: &Rc<CoreState>, received: &Received, head: &[u8]) -> Result<(), String> {
        let id = received.header.request;
        let bulk = received.bulk.clone();
        // Bulk that arrived by RDMA used no credit.
        let credited = if received.header.place == BulkPlace::Region {
            0
        } else {
            bulk.len()
        };
        self.grants
            .take(credited)
            .map_err(|error| format!("node {}: {error}", self.peer.node))?;
        self.take_bulk(credited);
        let unreadable = |error| format!("cannot decode the request from node {}: {error}", self.peer.node);
        match received.header.kind {
            FrameKind::Request | FrameKind::Notice => {
                let (envelope, request): (RequestEnvelope, Request) = decode_all(head, bulk).map_err(unreadable)?;
                let permit = self.note_request(&received.header);
                let running = self.clone().running(head.len() + received.bulk.len(), credited, permit);
                let offered = self.offered.borrow_mut().remove(&id);
                let region = match offered {
                    Some(Offered::Region(region)) => Some(region),
                    Some(Offered::Placement(placement)) => {
                        self.start_delivery(id, placement, (envelope, request), running);
                        return Ok(());
                    }
                    None => None,
                };
                let delivery = None;
                let asker = (received.header.kind == FrameKind::Request).then_some(Asker { id, region, delivery });
                self.slot_request(shared, asker, envelope, request, running);
                Ok(())
            }
            FrameKind::Region => self.take_offer(id, decode_all(head, bulk).map(Offered::Region)),
            FrameKind::Placement => self.take_offer(id, decode_all(head, bulk).map(Offered::Placement)),
            FrameKind::NodeRequest => {
                let (envelope, request): (NodeEnvelope, crate::NodeRequest) = decode_all(head, bulk).map_err(unreadable)?;
                shared.merge_clock(self.peer.node, envelope.clock);
                if let crate::NodeRequest::Region { bytes, slot } = request {
                    self.expose(id, bytes, slot);
                    return Ok(());
                }
                // A ping with the id of a region says that its request will not come.
                self.exposed.arrive(id);
                let outcome = match &request {
                    crate::NodeRequest::Job(job) => shared.jobs.borrow().as_ref().map(|handler| handler(job.clone())),
                    crate::NodeRequest::Health(message) => shared.health.borrow().as_ref().map(|handler| handler(message.clone())),
                    _ => None,
                };
                if let Some(outcome) = outcome {
                    let session = self.clone();
                    shared.runtime.spawn(async move {
                        let answer = crate::NodeAnswer::Job(outcome.await);
                        // If the session has ended, the caller knows that the outcome is lost.
                        let _ = session
                            .outgoing
                            .push(FrameKind::NodeAnswer, id, &(session.shared.node_envelope(), answer));
                    });
                    return Ok(());
                }
                let answer = shared.answer(&request);
                let envelope = shared.node_envelope();
                let pushed = self.outgoing.push(FrameKind::NodeAnswer, id, &(envelope, answer));
                pushed.map(|_| ()).map_err(|error| error.to_string())
            }
            FrameKind::Lease => {
                self.take_lease(id, decode_all(head, bulk).map_err(unreadable)?);
                Ok(())
            }
            FrameKind::Cancel => {
                self.cancellations.cancel(id);
                Ok(())
            }
            FrameKind::Queued => {
                self.granting.hear(decode_all(head, bulk).map_err(unreadable)?);
                Ok(())
            }
            other => Err(format!("node {} sent {other:?} instead of a request", self.peer.node)),
        }
    }

    /// `asker`: waits for the answer; a notice has none.
    fn slot_request(
        self: &Rc<Self>,
        shared: &Rc<CoreState>,
        asker: Option<Asker>,
        envelope: RequestEnvelope,
        request: Request,
        running: Running,
    ) {
        shared.merge_clock(self.peer.node, envelope.clock);
        let (drive, passage) = match shared.admit(&envelope, &request) {
            Ok(admitted) => admitted,
            Err(answer) => {
                return self.answer(
                    shared,
                    asker,
                    Reply {
                        generation: 0,
                        answer: *answer,
                    },
                );
            }
        };
        if let Some(reply) = local::reply_in_memory(&drive, &envelope, &request) {
            return self.answer(shared, asker, reply);
        }
        let (answering, session, now) = (shared.clone(), self.clone(), shared.runtime.now());
        self.let_go_of_overdue(now);
        let place = self.count_until(now.after(COUNTED_FOR), running);
        let deadline = Duration::from_millis(envelope.deadline_ms.into());
        let call = asker.as_ref().filter(|_| request.blocks_to_read() > 0).map(|asker| ReadCall {
            cancellations: self.cancellations.clone(),
            id: asker.id,
            deadline: now.after(deadline),
        });
        let done = move |reply: Reply| {
            drop(passage);
            // After the deadline, the caller has stopped waiting.
            if answering.runtime.now() <= now.after(deadline) {
                session.answer(&answering, asker, reply);
            } else if asker.as_ref().is_some_and(|asker| asker.region.is_some()) {
                // Only a response releases the caller's region.
                let answer = Answer::Failed("the deadline has passed".to_owned());
                session.answer(&answering, asker, Reply { generation: 0, answer });
            }
            drop(place);
        };
        local::start(
            &shared.runtime,
            &drive,
            shared.address(envelope.slot),
            &envelope,
            (request, call),
            done,
        );
    }
}
