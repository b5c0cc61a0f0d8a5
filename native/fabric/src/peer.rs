//! Connects one core to one remote endpoint, trying one local device after another.
//!
//! libfabric connects when the first transfer is posted, and reports "try again" both while it connects and after a refusal. A token also
//! does not say whether its endpoint uses verbs or TCP. If connecting is slow, a TCP connection to the endpoint's port resolves both: only
//! an endpoint of the TCP provider accepts it.

use crate::address::Address;
use crate::api::{Query, Role};
use crate::devices::Device;
use crate::endpoint::RemoteSpan;
use crate::endpoints::Endpoints;
use crate::error::FabricError;
use crate::local_buffer::Request;
use crate::provider::{Candidate, OwnHost, candidates};
use crate::region::{RemoteRegion, TRANSFER_TIMEOUT};
use crate::remotes::{BACKOFF, Failure, Remote};
use crate::transfers::{POSTED_TIMEOUT, Transfer, Transfers, closed};
use crate::wire::{NICS, Wire};
use futures_channel::oneshot;
use futures_util::FutureExt;
use futures_util::future::Shared;
use futures_util::lock::Mutex;
use openlake_io::{Instant, Runtime};
use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::io::ErrorKind;
use std::net::IpAddr;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// A transfer that was not posted within this time fails.
pub(crate) const POST_TIMEOUT: Duration = TRANSFER_TIMEOUT.saturating_sub(POSTED_TIMEOUT);
/// How long one device may take to connect before the next is tried.
const ATTEMPT: Duration = Duration::from_secs(3);
// A transfer survives one device that does not connect.
const _: () = assert!(POST_TIMEOUT.as_millis() > 2 * ATTEMPT.as_millis());
/// How long connecting may take before the port is tested, and how long the test may take.
const PORT_TEST_DELAY: Duration = Duration::from_millis(100);
const PORT_TEST_TIMEOUT: Duration = Duration::from_secs(1);
/// After this time without a transfer, the remote address is resolved again.
const RESOLVED_FOR: Duration = Duration::from_secs(45);
/// The initial and maximum interval between attempts to post. Each attempt after a refusal creates a queue pair.
const PAUSE: (Duration, Duration) = (Duration::from_micros(50), Duration::from_millis(50));

/// The remote endpoint in the address vector of a local one.
#[derive(Clone)]
struct FabricPath {
    transfers: Rc<Transfers>,
    remote: Rc<Remote>,
    device: Device,
    own: Option<IpAddr>,
    query: Query,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum TcpPort {
    Open,
    Closed,
    Unknown,
}

/// Why a transfer was not posted.
enum Setback {
    /// The link is not connected yet.
    Timeout,
    /// The link will never connect.
    Unusable(FabricError),
    /// Another link would not help.
    Other(FabricError),
}

/// A remote endpoint. After a failure it is replaced.
pub(crate) struct Peer {
    endpoints: Rc<Endpoints>,
    wire: Wire,
    name: Vec<u8>,
    target: Option<Address>,
    /// Resolves when there is a first link, or a failure.
    prepared: Shared<oneshot::Receiver<()>>,
    link: RefCell<Option<FabricPath>>,
    failure: OnceCell<Failure>,
    candidates: RefCell<VecDeque<Candidate>>,
    /// The devices of all links so far.
    tried: RefCell<Vec<Device>>,
    /// Those that timed out.
    silent: RefCell<Vec<Device>>,
    has_connected: Cell<bool>,
    posted_at: Cell<Instant>,
    /// Held while a transfer waits to be posted, so that only one of them connects.
    turn: Mutex<()>,
}

impl Peer {
    /// Starts to look for a route in a task of its own, which continues if the caller gives up. `nic` is tried first.
    pub(crate) fn start(endpoints: &Rc<Endpoints>, region: &RemoteRegion, nic: Option<IpAddr>) -> Result<Rc<Peer>, FabricError> {
        let (name, target) = region.address_of_endpoint()?;
        let (done, prepared) = oneshot::channel();
        let peer = Rc::new(Peer {
            endpoints: endpoints.clone(),
            wire: region.wire,
            name,
            target,
            prepared: prepared.shared(),
            link: RefCell::default(),
            failure: OnceCell::new(),
            candidates: RefCell::default(),
            tried: RefCell::default(),
            silent: RefCell::default(),
            has_connected: Cell::new(false),
            posted_at: Cell::new(endpoints.runtime.now()),
            turn: Mutex::new(()),
        });
        let preparing = peer.clone();
        endpoints.runtime.spawn(async move {
            if let Err(error) = preparing.prepare(nic).await {
                preparing.fail(error);
            }
            let _ = done.send(());
        });
        Ok(peer)
    }

    async fn prepare(&self, nic: Option<IpAddr>) -> Result<(), FabricError> {
        let (wire, target, now) = (self.wire, self.target, self.now());
        let listed = self.endpoints.look_up(move |library| {
            let (scan, nics) = (library.rescan(now), library.nics());
            Ok(candidates(
                library.providers(wire),
                OwnHost::new(&nics, &scan.addresses),
                target,
                nic,
            ))
        });
        let listed = listed.await?;
        if listed.is_empty() {
            let reason = "no RDMA NIC has an address of the client's kind, and network.rdma or that address rules out TCP";
            return Err(FabricError(reason.to_owned()));
        }
        self.candidates.replace(listed);
        self.next_link(self.now().after(POST_TIMEOUT)).await
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.endpoints.runtime
    }

    pub(crate) fn now(&self) -> Instant {
        self.endpoints.runtime.now()
    }

    /// Waits until transfers can be posted.
    pub(crate) async fn ready(&self) -> Result<(), FabricError> {
        let _ = self.prepared.clone().await;
        self.link().map(drop)
    }

    pub(crate) fn failure(&self) -> Option<Failure> {
        let link = self.link.borrow();
        let known = self.failure.get().or_else(|| link.as_ref()?.remote.failure.get());
        known.cloned().or_else(|| {
            link.as_ref().filter(|link| !link.transfers.is_open()).map(|_| Failure {
                error: closed(),
                retry_at: Instant::default(),
            })
        })
    }

    fn fail(&self, error: FabricError) {
        let retry_at = self.now().after(BACKOFF);
        let _ = self.failure.set(Failure { error, retry_at });
    }

    fn link(&self) -> Result<FabricPath, FabricError> {
        match self.failure() {
            Some(failure) => Err(failure.error),
            None => self.link.borrow().clone().ok_or_else(closed),
        }
    }

    /// Switches to the next device that has a route. Keeps the current link if there is none.
    async fn next_link(&self, deadline: Instant) -> Result<(), FabricError> {
        let mut reasons: Vec<String> = Vec::new();
        while self.now() < deadline {
            let Some(candidate) = self.candidates.borrow_mut().pop_front() else {
                break;
            };
            let is_fallback = !reasons.is_empty() || !self.tried.borrow().is_empty();
            match self.try_candidate(candidate, is_fallback).await {
                Ok(Some(link)) => {
                    self.tried.borrow_mut().push(link.device.clone());
                    self.link.replace(Some(link));
                    return Ok(());
                }
                Err(FabricError(reason)) if !reasons.contains(&reason) => reasons.push(reason),
                _ => {}
            }
        }
        Err(if reasons.is_empty() {
            timed_out()
        } else {
            FabricError(reasons.join("; "))
        })
    }

    /// `None` if the candidate's device was already tried, or is to be tried later.
    async fn try_candidate(&self, candidate: Candidate, is_fallback: bool) -> Result<Option<FabricPath>, FabricError> {
        // This also fills the kernel's neighbor cache. libfabric 1.17 resolves the address again when it connects, and blocks on a miss.
        let (wire, query) = (
            self.wire,
            Query::new(candidate.provider, Role::Initiator, candidate.own, self.target),
        );
        let description = self.endpoints.look_up(move |library| library.select(wire, query)).await?;
        let (device, own) = (description.device(), description.source().map(|own| own.ip()));
        if self.tried.borrow().contains(&device) {
            return Ok(None);
        }
        if !candidate.is_deferred && self.target.is_some_and(|target| self.endpoints.is_demoted(target.ip(), &device)) {
            let mut candidates = self.candidates.borrow_mut();
            let position = candidates.iter().take_while(|other| other.provider == candidate.provider).count();
            let is_deferred = true;
            candidates.insert(position, Candidate { is_deferred, ..candidate });
            return Ok(None);
        }
        if is_fallback && !device.is_nic() {
            match self.test_port(own).await {
                TcpPort::Open => {}
                TcpPort::Closed => return Err(self.rule_out_tcp()),
                TcpPort::Unknown => return Err(FabricError(format!("{}: the remote endpoint is unreachable", device.provider))),
            }
        }
        let transfers = self.endpoints.get(wire, description).await?;
        // SAFETY: `address_of_endpoint` found a complete socket address, or a terminated string.
        let remote = unsafe { transfers.remotes.get(&self.name) };
        Ok(Some(FabricPath {
            transfers,
            remote,
            device,
            own,
            query,
        }))
    }

    async fn test_port(&self, own: Option<IpAddr>) -> TcpPort {
        let Some(address) = self.target.and_then(|target| target.socket()) else {
            return TcpPort::Unknown;
        };
        let runtime = &self.endpoints.runtime;
        match runtime.timeout(PORT_TEST_TIMEOUT, runtime.connect_from(own, address)).await {
            Ok(Ok(socket)) => {
                socket.reset_on_close();
                TcpPort::Open
            }
            Ok(Err(error)) if error.kind() == ErrorKind::ConnectionRefused => TcpPort::Closed,
            _ => TcpPort::Unknown,
        }
    }

    fn rule_out_tcp(&self) -> FabricError {
        self.candidates.borrow_mut().retain(|candidate| candidate.provider == NICS);
        FabricError("the remote endpoint refuses TCP connections: it is closed, or needs an RDMA NIC that reaches it".to_owned())
    }

    fn rule_out_nics(&self) -> FabricError {
        self.candidates.borrow_mut().retain(|candidate| candidate.provider != NICS);
        FabricError("the remote endpoint uses TCP, which network.rdma or network.rdma_devices does not allow".to_owned())
    }

    /// Posts a transfer before `deadline`, connecting first if needed.
    pub(crate) async fn post(&self, request: &Request, at: RemoteSpan, deadline: Instant) -> Result<Transfer, FabricError> {
        let _turn = self.turn.lock().await;
        self.resolve_if_idle().await?;
        let began = self.now();
        loop {
            let link = self.link()?;
            let unusable = match self.attempt(&link, request, at, deadline).await {
                Ok(transfer) => {
                    self.note_connection();
                    return Ok(transfer);
                }
                Err(Setback::Other(error)) => return Err(error),
                Err(Setback::Unusable(error)) => Some(error),
                Err(Setback::Timeout) => None,
            };
            if self.next_link(deadline).await.is_ok() {
                self.silent.borrow_mut().extend(unusable.is_none().then_some(link.device));
            } else if let Some(error) = unusable {
                self.fail(error);
            } else if self.now() >= deadline {
                // A transfer that came late has not given the peer a fair chance.
                if self.now().since(began) >= ATTEMPT {
                    self.fail(timed_out());
                }
                return Err(timed_out());
            }
        }
    }

    /// libfabric reconnects automatically if the connection has ended meanwhile, and would block the core on a host that is gone.
    async fn resolve_if_idle(&self) -> Result<(), FabricError> {
        if self.now().since(self.posted_at.get()) > RESOLVED_FOR
            && let FabricPath { device, query, .. } = self.link()?
            && device.is_nic()
        {
            let wire = self.wire;
            let resolved = self.endpoints.look_up(move |library| library.select(wire, query).map(drop));
            resolved.await.inspect_err(|error| self.fail(error.clone()))?;
        }
        self.posted_at.set(self.now());
        Ok(())
    }

    /// A device is to blame only if another one reaches the peer. If none does, the peer may simply have exited.
    fn note_connection(&self) {
        self.has_connected.set(true);
        if let Some(target) = self.target {
            for device in self.silent.take() {
                self.endpoints.demote(target.ip(), device);
            }
        }
    }

    async fn attempt(&self, link: &FabricPath, request: &Request, at: RemoteSpan, deadline: Instant) -> Result<Transfer, Setback> {
        let (runtime, began) = (&self.endpoints.runtime, self.now());
        let transfer = link.transfers.prepare(&link.remote, request).map_err(Setback::Other)?;
        // The route of TCP to a NIC's address need not be that of RDMA.
        let mut port = pin!(self.test_port(link.own.filter(|_| !link.device.is_nic())).fuse());
        let (mut pause, mut busy_until) = (PAUSE.0, began);
        loop {
            if let Some(failure) = self.failure() {
                return Err(Setback::Other(failure.error));
            }
            let now = self.now();
            if link.remote.in_flight.get() > 0 {
                busy_until = now;
            }
            let connecting = now.since(busy_until);
            if now >= deadline && connecting.is_zero() {
                return Err(Setback::Other(FabricError(
                    "the transfer timed out before it could start".to_owned(),
                )));
            }
            if now >= deadline || connecting >= ATTEMPT {
                return Err(Setback::Timeout);
            }
            if transfer.try_post(at).map_err(Setback::Unusable)? {
                return Ok(transfer);
            }
            if connecting >= PORT_TEST_DELAY {
                match (port.as_mut().now_or_never(), link.device.is_nic()) {
                    (Some(TcpPort::Closed), false) => return Err(Setback::Unusable(self.rule_out_tcp())),
                    (Some(TcpPort::Open), true) if !self.has_connected.get() => return Err(Setback::Unusable(self.rule_out_nics())),
                    _ => {}
                }
            }
            runtime.sleep(pause).await;
            pause = (pause + pause / 2).min(PAUSE.1);
            link.transfers.poll();
        }
    }
}

fn timed_out() -> FabricError {
    FabricError("timed out connecting to the remote endpoint".to_owned())
}
