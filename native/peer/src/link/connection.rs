//! The connection loop of a link: connect, authenticate, receive responses until the connection closes, back off, and repeat.

use super::{Line, PeerConnection};
use crate::PeerEvent;
use crate::codec::frame::{FrameError, FrameKind, MAX_HANDSHAKE_BYTES};
use crate::codec::{AnswerEnvelope, NodeEnvelope, decode_all};
use crate::data_path::DataPath;
use crate::flow::credit::Allowance;
use crate::flow::schedule::Schedule;
use crate::handshake::opening::{self, NoStream};
use crate::handshake::{Credentials, HANDSHAKE_TIMEOUT, Peer, Refusal, initiate};
use crate::link::backoff::Backoff;
use crate::link::pending::{AnyAnswer, Pending};
use crate::link::route::Route;
use crate::link::watch::CLOSE_AFTER;
use crate::tls::{Channel, PeerTls};
use crate::transport::incoming::{Incoming, ReceiveError, Received};
use crate::transport::outgoing::Outgoing;
use crate::transport::stream::Stream;
use bytes::Bytes;
use futures_util::future::{Either, select};
use openlake_io::Runtime;
use std::cell::{Cell, RefCell};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// Time for the last answers of a connection that was replaced: longer than any request waits.
const RETIREMENT: Duration = Duration::from_secs(60);
/// The polling interval while a replaced connection drains.
const RETIREMENT_LOOK: Duration = Duration::from_millis(100);

/// A connection whose peer has proven who it is.
struct Connected {
    route: Route,
    stream: Stream,
    incoming: Incoming,
    peer: Peer,
}

impl PeerConnection {
    /// Connects again and again until closed.
    pub(super) async fn run(self: Rc<PeerConnection>) {
        let runtime = self.shared.runtime.clone();
        let mut backoff = Backoff::default();
        while !self.closed.get() {
            match self.connect().await {
                Ok(None) if self.is_misrouted() => {}
                Ok(None) => backoff = Backoff::default(),
                Ok(Some(connected)) => {
                    backoff = Backoff::default();
                    self.begin(connected);
                }
                Err(reason) => self.failed(reason),
            }
            self.attempted.set(true);
            self.change.notify();
            // Only a connection by the secret and the certificates of now, on the wanted route, is left alone.
            loop {
                let reconnect = self.reconnect.wait();
                if self.closed.get() || self.line.borrow().is_none() || self.is_outdated() || self.is_misrouted() {
                    break;
                }
                reconnect.await;
            }
            if !self.closed.get() {
                // A peer that connects to us is there again: no reason to wait any longer for it.
                let (stop, arrived) = (pin!(self.stop.wait()), pin!(self.shared.arrived.wait()));
                let _ = runtime.timeout(backoff.next(runtime.random_u64()), select(stop, arrived)).await;
            }
        }
    }

    /// `None`: the connection only had to change its route, and stays because the other one failed.
    async fn connect(&self) -> Result<Option<Connected>, String> {
        let member = self.member_route();
        if self.line.borrow().is_none() {
            let mut result = self.connect_over(member).await;
            if let Some(storage) = self.storage_route().filter(|route| result.is_err() && *route != member) {
                result = self.connect_over(storage).await.or(result);
            }
            return result.map(Some);
        }
        let route = self.wanted_route();
        let reason = match self.connect_over(route).await {
            Ok(connected) => return Ok(Some(connected)),
            Err(reason) => reason,
        };
        // A peer that is down, or rejects the credentials, says nothing about the storage network.
        if self.is_up() && self.line.borrow().as_ref().is_some_and(|line| line.route != route) {
            self.avoid(route, &reason);
        }
        if self.is_outdated() { Err(reason) } else { Ok(None) }
    }

    /// Connects with the first secret. If the peer rejects it and no connection exists, tries the second, because during a rotation not
    /// every node has the new secret.
    async fn connect_over(&self, route: Route) -> Result<Connected, String> {
        let me = self.shared.credentials();
        let mut refusal = format!("node {} has no peer secret configured", me.node);
        for (index, secret) in me.secrets.iter().enumerate() {
            if index > 0 && self.line.borrow().is_some() {
                break;
            }
            match self.connect_by(route, &me, secret).await {
                Ok(connected) => return Ok(connected),
                // A peer that rejects one secret may accept the other. A network failure affects both.
                Err(failure) => {
                    let is_theirs = failure.is_theirs;
                    // The reason for the secret that is meant to be used is the one that helps.
                    if index == 0 {
                        refusal = failure.reason;
                    }
                    if !is_theirs {
                        break;
                    }
                }
            }
        }
        Err(refusal)
    }

    async fn connect_by(&self, route: Route, me: &Credentials, secret: &[u8]) -> Result<Connected, Refusal> {
        let runtime = &self.shared.runtime;
        let failure = |reason| Refusal {
            node: Some(self.node),
            reason,
            is_theirs: false,
        };
        let (is_storage, is_open) = (route != self.member_route(), Cell::new(false));
        let attempt = async {
            let stream = self.open_stream(route, me.tls.as_ref(), &is_open).await.map_err(failure)?;
            let mut incoming = Incoming::new(runtime, &stream, MAX_HANDSHAKE_BYTES, MAX_HANDSHAKE_BYTES);
            let linked = initiate(runtime, &stream, &mut incoming, me, secret, self.node).await;
            let peer = linked?;
            if is_storage {
                self.probe_new(&stream, &mut incoming, peer.version).await.map_err(failure)?;
            }
            Ok(Connected {
                route,
                stream,
                incoming,
                peer,
            })
        };
        let stop = self.stop.wait();
        match select(pin!(runtime.timeout(HANDSHAKE_TIMEOUT, attempt)), pin!(stop)).await {
            Either::Left((Ok(result), _)) => result,
            // The certificates of a TLS handshake can fill a packet too, so the probe may not have begun.
            Either::Left((Err(_), _)) if is_storage && is_open.get() => Err(failure(format!(
                "{} accepts connections, but large packets got no answer within {HANDSHAKE_TIMEOUT:?}; the MTU may differ along the path",
                route.address
            ))),
            Either::Left((Err(_), _)) => Err(failure(format!("no answer from {} within {HANDSHAKE_TIMEOUT:?}", route.address))),
            Either::Right(_) => Err(failure("closed".to_owned())),
        }
    }

    /// Opens a connection, over TLS if configured. If TLS is optional and the peer lacks it, falls back to plaintext, but never to replace
    /// an existing connection. Sets `is_open` when TCP has connected.
    async fn open_stream(&self, route: Route, tls: Option<&PeerTls>, is_open: &Cell<bool>) -> Result<Stream, String> {
        let runtime = &self.shared.runtime;
        let connect = || async {
            let connected = runtime.connect_from(route.source, route.address).await;
            connected.map_err(|error| format!("connecting to {}: {error}", route.address))
        };
        let socket = connect().await?;
        is_open.set(true);
        let Some(tls) = tls else {
            return Ok(Stream::plain(socket, Bytes::new()));
        };
        match opening::connect(runtime, socket, tls, self.node, self.address.ip()).await {
            Ok(stream) => Ok(stream),
            Err(NoStream::NoTls(_)) if !tls.is_required() && self.line.borrow().is_none() => {
                Ok(Stream::plain(connect().await?, Bytes::new()))
            }
            Err(NoStream::NoTls(reason) | NoStream::Failed(reason)) => Err(format!(
                "node {} cannot establish TLS with node {} at {}: {reason}",
                self.shared.node, self.node, route.address
            )),
        }
    }

    /// Activates a connection, replacing any older one.
    fn begin(self: &Rc<PeerConnection>, connected: Connected) {
        let Connected {
            route,
            stream,
            incoming,
            peer,
        } = connected;
        self.leave_replaced_machine();
        if self.closed.get() || peer.incarnation < self.shared.incarnations().current(self.node) {
            return stream.shutdown();
        }
        self.machine.replace(Some((peer.incarnation, incoming.heard())));
        let line = Rc::new(Line {
            key_id: peer.key_id,
            tls_id: stream.channel().map(Channel::material),
            revision: peer.revision,
            confirmed: peer.confirmed,
            boot: peer.boot,
            route,
            outgoing: Outgoing::new(
                peer.version,
                Allowance::bounded(peer.credit),
                Schedule::of_requests(),
                self.change.clone(),
            ),
            is_sending: Cell::new(true),
            pending: Rc::new(Pending::new(self.change.clone())),
            exposed: incoming.exposed(),
            stream,
            heard: incoming.heard(),
            pinged: Cell::new(None),
            probe_due: Cell::new(None),
            close_reason: RefCell::default(),
        });
        self.shared.linked_boots.borrow_mut().insert(self.node, peer.boot);
        self.version.set(peer.version);
        let was_up = self.is_up();
        self.silent.set(false);
        self.reason.replace(String::new());
        if let Some(old) = self.line.replace(Some(line.clone())) {
            let limit = match was_up {
                true => RETIREMENT,
                // Its callers can repeat their requests on the other network.
                false if old.route != line.route && line.route == self.member_route() => Duration::ZERO,
                false => CLOSE_AFTER,
            };
            self.shared.runtime.spawn(retire(self.shared.runtime.clone(), old, limit));
        }
        if !was_up {
            self.shared.emit(&PeerEvent::Connected { node: self.node });
        }
        let (runtime, sending, change) = (self.shared.runtime.clone(), line.clone(), self.change.clone());
        self.shared.runtime.spawn(async move {
            // A connection that cannot send is of no use: its other half ends too.
            if sending.outgoing.run(&runtime, &sending.stream).await.is_err() {
                sending.stream.shutdown();
            }
            sending.is_sending.set(false);
            change.notify();
        });
        self.shared.runtime.spawn(self.clone().serve(line, incoming));
    }

    /// Carries answers until the connection ends.
    async fn serve(self: Rc<PeerConnection>, line: Rc<Line>, mut incoming: Incoming) {
        let reason = loop {
            let received = match incoming.next().await {
                Ok(Some(received)) => received,
                Ok(None) => break "the peer closed the connection".to_owned(),
                Err(error) => {
                    if matches!(error, ReceiveError::Frame(FrameError::Forged)) {
                        self.answers_by_region.failed(self.shared.runtime.now(), DataPath::TransferFailed);
                    }
                    break error.to_string();
                }
            };
            if self.is_current(&line) && self.silent.replace(false) {
                self.reason.replace(String::new());
                self.shared.linked_boots.borrow_mut().insert(self.node, line.boot);
                self.shared.emit(&PeerEvent::Connected { node: self.node });
            }
            if let Err(error) = self.received(&line, &received, incoming.head(&received)) {
                break error;
            }
        };
        let (frames, sends) = line.outgoing.counts();
        self.counted.set((self.counted.get().0 + frames, self.counted.get().1 + sends));
        line.outgoing.close();
        line.stream.shutdown();
        line.pending.end_all();
        if self.is_current(&line) {
            self.disconnected(line.close_reason.take().unwrap_or(reason));
            self.change.notify();
            self.reconnect.notify();
        }
    }

    fn is_current(&self, line: &Rc<Line>) -> bool {
        self.line.borrow().as_ref().is_some_and(|current| Rc::ptr_eq(current, line))
    }

    /// Handles one frame. An error is a protocol violation by the peer.
    fn received(self: &Rc<PeerConnection>, line: &Rc<Line>, received: &Received, head: &[u8]) -> Result<(), String> {
        let (id, kind) = (received.header.request, received.header.kind);
        let unreadable = |error| format!("cannot decode {kind:?} from node {}: {error}", self.node);
        match kind {
            FrameKind::Credit => {
                line.outgoing.raise(decode_all(head, received.bulk.clone()).map_err(unreadable)?);
                return Ok(());
            }
            FrameKind::Grant => {
                line.outgoing.grant(decode_all(head, received.bulk.clone()).map_err(unreadable)?);
                return Ok(());
            }
            FrameKind::Answer => self.note_answer(line, &received.header),
            _ => {}
        }
        // Late answers are not even decoded.
        if line.pending.is_waiting(id) {
            self.answered(line, id, kind, head, received.bulk.clone())?;
        }
        Ok(())
    }

    fn answered(&self, line: &Line, id: u64, kind: FrameKind, head: &[u8], bulk: bytes::Bytes) -> Result<(), String> {
        let unreadable = |error| format!("cannot decode the response from node {}: {error}", self.node);
        let (clock, answer) = match kind {
            FrameKind::Answer => {
                let (envelope, answer): (AnswerEnvelope, _) = decode_all(head, bulk).map_err(unreadable)?;
                (envelope.clock, AnyAnswer::Slot(answer, envelope.generation))
            }
            FrameKind::Delivered => {
                let (envelope, delivered): (AnswerEnvelope, crate::Delivered) = decode_all(head, bulk).map_err(unreadable)?;
                (envelope.clock, AnyAnswer::Delivered(delivered, envelope.generation))
            }
            FrameKind::LeaseRequest => {
                let request = decode_all(head, bulk).map_err(unreadable)?;
                line.pending.end(id, Some(Ok(AnyAnswer::LeaseRequest(request))));
                return Ok(());
            }
            FrameKind::NodeAnswer => {
                let (envelope, answer): (NodeEnvelope, _) = decode_all(head, bulk).map_err(unreadable)?;
                (envelope.clock, AnyAnswer::Node(answer))
            }
            other => return Err(format!("node {} sent {other:?} instead of a response", self.node)),
        };
        self.shared.merge_clock(self.node, clock);
        if let Some(since) = line.pending.end(id, Some(Ok(answer))) {
            let mut estimate = self.estimate.get();
            estimate.add(Duration::from_nanos(self.shared.runtime.now().0.saturating_sub(since.0)));
            self.estimate.set(estimate);
        }
        Ok(())
    }

    pub(super) fn disconnected(&self, reason: String) {
        self.line.take();
        self.shared.linked_boots.borrow_mut().remove(&self.node);
        self.silent.set(false);
        if !self.closed.get() {
            self.reason.replace(reason.clone());
            self.shared.emit(&PeerEvent::Disconnected { node: self.node, reason });
        }
    }

    fn failed(&self, reason: String) {
        let reason = match self.line.borrow().is_some() {
            true => {
                format!("keeping the existing connection, because a new one with the current secret and certificates failed: {reason}")
            }
            false => reason,
        };
        if !self.closed.get() && self.reason.replace(reason.clone()) != reason {
            self.shared.emit(&PeerEvent::Unreachable { node: self.node, reason });
        }
    }
}

/// Closes a replaced connection after its last response, or after `limit`.
async fn retire(runtime: Runtime, line: Rc<Line>, limit: Duration) {
    let mut waited = Duration::ZERO;
    while waited < limit && !(line.pending.is_empty() && line.outgoing.unsent_bytes() == 0) {
        runtime.sleep(RETIREMENT_LOOK).await;
        waited += RETIREMENT_LOOK;
    }
    line.outgoing.close();
    line.stream.shutdown();
}
