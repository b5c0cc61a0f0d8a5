//! What one core keeps of a remote's endpoint: idle connections, trusted CAs, and the remote's clock.

use crate::access::{Access, Proxy};
use crate::connection::{Connection, timed_out};
use crate::error::{Fault, RemoteError};
use crate::request::USER_AGENT;
use openlake_codec::Head;
use openlake_io::http_date::parse_http_date;
use openlake_io::{Instant, Runtime};
use openlake_tls::{CaBundle, RECORD_BYTES};
use std::cell::{Cell, RefCell};
use std::collections::{HashMap, VecDeque};
use std::io;
use std::rc::Rc;
use std::time::Duration;

/// Shorter than the idle timeouts of servers, so that a write is not sent on a connection that is being closed.
const MAX_IDLE: Duration = Duration::from_secs(3);
/// Servers format the Date header once a second, which can be this late.
const DATE_SLACK_MS: u64 = 100;

pub(crate) struct Service {
    pub runtime: Runtime,
    /// Identifies the endpoint, its CAs and its proxy.
    pub id: String,
    /// With the name that the certificate must have.
    tls: Option<(CaBundle, String)>,
    /// Oldest first.
    idle: RefCell<VecDeque<(Instant, Connection)>>,
    opened: Cell<usize>,
    /// The remote's time in milliseconds at an instant.
    clock: Cell<(Instant, u64)>,
    pub has_answered: Cell<bool>,
    /// By bucket, as a gateway may have several backends: whether its last listing had no header of a store.
    pub omits_store_headers: RefCell<HashMap<String, bool>>,
    pub refuses_checksum_mode: Cell<bool>,
}

/// What the server's certificate is verified against.
#[derive(Clone, Copy)]
pub(crate) struct ServerTrust<'a> {
    pub name: &'a str,
    pub ca_pem: &'a str,
}

impl Service {
    pub(crate) fn start(runtime: &Runtime, id: &str, tls: Option<ServerTrust<'_>>) -> Result<Rc<Service>, String> {
        let tls = tls.map(|ServerTrust { name, ca_pem }| {
            CaBundle::new(ca_pem).map(|bundle| (bundle.with_record_bytes(RECORD_BYTES), name.to_owned()))
        });
        let service = Rc::new(Service {
            runtime: runtime.clone(),
            id: id.to_owned(),
            tls: tls.transpose()?,
            idle: RefCell::default(),
            opened: Cell::new(usize::from(runtime.random_u64() as u8)),
            clock: Cell::new((runtime.now(), runtime.wall_ms())),
            has_answered: Cell::new(false),
            omits_store_headers: RefCell::default(),
            refuses_checksum_mode: Cell::new(false),
        });
        let (watched, sleeper) = (Rc::downgrade(&service), runtime.clone());
        runtime.spawn(async move {
            while watched.upgrade().map(|service| service.close_idle()).is_some() {
                sleeper.sleep(MAX_IDLE / 3).await;
            }
        });
        Ok(service)
    }

    fn close_idle(&self) {
        let (now, mut idle) = (self.runtime.now(), self.idle.borrow_mut());
        while idle.pop_front_if(|(since, _)| now.since(*since) >= MAX_IDLE).is_some() {}
    }

    pub(crate) fn take_idle(&self) -> Option<Connection> {
        self.close_idle();
        let mut idle = self.idle.borrow_mut();
        let (_, mut connection) = std::iter::from_fn(|| idle.pop_back()).find(|(_, connection)| connection.is_open())?;
        connection.is_idle = false;
        Some(connection)
    }

    pub(crate) fn keep(&self, mut connection: Connection) {
        if !connection.has_excess() {
            connection.is_idle = true;
            self.idle.borrow_mut().push_back((self.runtime.now(), connection));
        }
    }

    /// New connections take turns among the addresses.
    pub(crate) async fn connect(&self, access: &Access) -> Result<Connection, RemoteError> {
        let Access { addresses, timeout, .. } = access;
        let first = self.opened.replace(self.opened.get() + 1) % addresses.len().max(1);
        let addresses = addresses[first..].iter().chain(&addresses[..first]).copied();
        let failed = |error: io::Error| {
            let fault = match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(_)) => Fault::Denied,
                _ => Fault::Unavailable,
            };
            let way = if access.proxy.is_some() { " through the proxy" } else { "" };
            RemoteError::new(fault, format!("cannot connect{way}: {error}"))
        };
        let opening = async {
            let mut connection = Connection::open(&self.runtime, addresses).await.map_err(failed)?;
            if let Some(Proxy {
                tunnel: Some(target),
                authorization,
            }) = &access.proxy
            {
                let credentials = authorization
                    .as_ref()
                    .map(|value| format!("proxy-authorization: {value}\r\n"))
                    .unwrap_or_default();
                let request = format!("CONNECT {target} HTTP/1.1\r\nhost: {target}\r\nuser-agent: {USER_AGENT}\r\n{credentials}\r\n");
                connection.send(vec![request.into()], *timeout).await.map_err(failed)?;
                require_tunnel(connection.read_head("CONNECT").await.map_err(failed)?.status, target)?;
            }
            if let Some((bundle, name)) = &self.tls {
                let client = bundle.session(name, self.runtime.wall_ms()).map_err(failed)?;
                connection.start_tls(client).await.map_err(failed)?;
            }
            Ok(connection)
        };
        let opened = self.runtime.timeout(*timeout, opening).await;
        opened.unwrap_or_else(|_| Err(failed(timed_out(*timeout))))
    }

    /// The remote's time: that of this node, until a response contradicts it.
    pub(crate) fn now_ms(&self) -> u64 {
        let (instant, remote_ms) = self.clock.get();
        remote_ms + self.runtime.now().since(instant).as_millis() as u64
    }

    /// Corrects the clock to the earliest time that the response allows, so that signatures expire early rather than late.
    pub(crate) fn note_response(&self, head: &Head, sent: Instant) {
        // It has the time of the proxy.
        if head.status == 407 {
            return;
        }
        self.has_answered.set(true);
        let Some(seconds) = head.get("date").and_then(parse_http_date) else {
            return;
        };
        let (now, earliest_ms) = (self.runtime.now(), seconds * 1000);
        let latest_ms = earliest_ms + 1000 + now.since(sent).as_millis() as u64 + DATE_SLACK_MS;
        if !(earliest_ms..=latest_ms).contains(&self.now_ms()) {
            self.clock.set((now, earliest_ms));
        }
    }
}

fn require_tunnel(status: u16, target: &str) -> Result<(), RemoteError> {
    let (fault, remedy) = match status {
        200..300 => return Ok(()),
        407 => (Fault::Denied, ": check the credentials of the proxy"),
        408 | 429 | 500 | 502.. => (Fault::Unavailable, ""),
        _ => (Fault::Denied, ": allow that host and port at the proxy"),
    };
    Err(RemoteError::new(
        fault,
        format!("the proxy answers CONNECT {target} with status {status}{remedy}"),
    ))
}
