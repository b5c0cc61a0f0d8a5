//! Accepts or declines the RDMA transfer that a client proposes.

use crate::access::authorize::authorize;
use crate::errors::{Failure, code};
use crate::objects::Objects;
use crate::rdma::foreign::UNSUPPORTED;
use crate::rdma::token::{Token, names_queue_pair};
use crate::request::{RDMA_TOKEN, Request};
use crate::state::ServerState;
use crate::transport::input::Input;
use crate::transport::stream::Client;
use openlake_fabric::{DECLINED_HEADER, Decline, IF_TRUSTED_HEADER, Region, RemoteRegion, Wire};
use openlake_io::{Runtime, Socket};
use openlake_object::{CLIENT_KEEPALIVE_TIMEOUT, ClientCredit, ClientRegion};
use std::net::IpAddr;
use std::rc::Rc;

/// Reports whether the transfer was accepted.
pub(crate) const REPLY: &str = "x-amz-rdma-reply";
pub(crate) const MOVED: &str = "x-amz-rdma-bytes-transferred";
/// Bounds the bytes that all nodes together have in flight for the request.
const CREDIT: &str = "x-openlake-rdma-credit";

/// A usable region, or the reason why the client must fall back to HTTP.
pub(crate) enum Proposal {
    Accepted(Accepted),
    Declined(Decline, String),
}

/// A region that this node can reach.
pub(crate) struct Accepted {
    pub remote: RemoteRegion,
    region: Rc<dyn Region>,
    credit: ClientCredit,
    connection: Socket,
}

impl Accepted {
    /// Access to the region that lasts until it is closed, or the client closes its connection.
    pub(crate) fn client(&self, runtime: &Runtime) -> Rc<ClientRegion> {
        let connection = self.connection.clone();
        let is_connected = move || connection.is_open();
        ClientRegion::new(runtime, self.remote.clone(), self.region.clone(), self.credit.clone(), is_connected)
    }
}

/// Why a transfer is declined that only TLS would allow.
const NEEDS_TLS: &str = "a policy requires TLS for this request, and RDMA transfers are not encrypted";
/// Why a transfer under a rate limit is declined.
const RATE_LIMITED: &str = "the user or the bucket has a limit of bytes per second, and RDMA transfers are not paced";
/// Why a transfer to another network is declined.
const OTHER_NETWORK: &str = "the client's RDMA address is not in network.rdma_client_networks";

/// Whether a request that was authorized is allowed only because its connection has TLS.
async fn needs_tls<O: Objects>(state: &ServerState<O>, request: &Request<'_>, client: Client) -> Result<bool, Failure> {
    if !client.is_secured {
        return Ok(false);
    }
    match Box::pin(authorize(state, request, client.without_tls())).await {
        Err(failure) if failure.code == code::AccessDenied => Ok(true),
        outcome => outcome.map(|()| false),
    }
}

/// Accepts or declines the token of a request.
pub(crate) async fn negotiate<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &Input,
    text: &str,
) -> Result<Proposal, Failure> {
    let credit = stated_credit(request)?;
    let remote = match Token::parse(text)? {
        Token::Region(region) => region,
        Token::Foreign(reason) => return Ok(Proposal::Declined(Decline::UnsupportedToken, reason.to_owned())),
    };
    if request.is_paced.get() {
        return Ok(Proposal::Declined(Decline::RateLimited, RATE_LIMITED.to_owned()));
    }
    let regions = state.regions.borrow().clone();
    // A remote client cannot own memory on this host, and must not access that of local processes.
    let is_local = remote.wire == Wire::Shm || remote.host().is_some_and(is_own);
    if is_local && !input.is_from_here() {
        let reason = "the memory region is on the server's host, but the request comes from another host";
        return Ok(Proposal::Declined(Decline::NetworkNotAllowed, reason.to_owned()));
    }
    if remote.wire != Wire::Shm && !state.settings().allows_rdma_to(remote.host()) {
        return Ok(Proposal::Declined(Decline::NetworkNotAllowed, OTHER_NETWORK.to_owned()));
    }
    // The client knows of the declaration from a description, which may be a minute old.
    if request.fields.get(IF_TRUSTED_HEADER).is_some() && !state.settings().tables.rdma_client_networks_trusted {
        let reason = "network.rdma_client_networks_trusted is not set, and RDMA transfers are not encrypted";
        return Ok(Proposal::Declined(Decline::NetworkNotAllowed, reason.to_owned()));
    }
    if needs_tls(state, request, input.client()).await? {
        return Ok(Proposal::Declined(Decline::TlsRequired, NEEDS_TLS.to_owned()));
    }
    let connection = match input.monitored_socket(CLIENT_KEEPALIVE_TIMEOUT) {
        Ok(connection) => connection,
        Err(error) => {
            return Ok(Proposal::Declined(
                Decline::Unreachable,
                format!("cannot enable TCP keepalive: {error}"),
            ));
        }
    };
    let opened = regions.open(&remote).await;
    Ok(match opened {
        Ok(region) => Proposal::Accepted(Accepted {
            credit: credit.unwrap_or_else(|| state.address_credits.borrow().of(remote.host())),
            remote,
            region,
            connection,
        }),
        Err(error) if regions.is_off() => Proposal::Declined(Decline::RdmaOff, error.to_string()),
        Err(error) => Proposal::Declined(Decline::Unreachable, error.to_string()),
    })
}

fn stated_credit(request: &Request<'_>) -> Result<Option<ClientCredit>, Failure> {
    let Some(text) = request.fields.get(CREDIT) else { return Ok(None) };
    match text.parse::<u64>() {
        Ok(bytes) if bytes >= ClientCredit::MIN_BYTES => Ok(Some(ClientCredit::new(bytes))),
        _ => {
            let message = format!("{CREDIT} must be a decimal number of bytes, at least {}.", ClientCredit::MIN_BYTES);
            Err(Failure::argument(CREDIT, text, message))
        }
    }
}

fn is_own(host: IpAddr) -> bool {
    host.is_loopback() || host.is_unspecified()
}

/// The token of a request. Anonymous requests may not have one, because it makes the node connect to an address of the client's choice.
pub(crate) fn token_of<'q>(request: &'q Request<'_>) -> Result<&'q str, Failure> {
    if request.caller.is_anonymous() {
        let detail = format!("Anonymous requests cannot use {RDMA_TOKEN}. Sign the request, or remove the header.");
        return Err(Failure::plain(code::AccessDenied).with_element("Detail", detail));
    }
    Ok(request.fields.get(RDMA_TOKEN).unwrap_or_default())
}

/// The headers that instruct a client to fall back to HTTP.
pub(crate) fn refusal(token: &str, decline: Decline) -> impl Iterator<Item = (&'static str, &'static str)> {
    let always = [(REPLY, "501"), (DECLINED_HEADER, decline.name())];
    always.into_iter().chain(names_queue_pair(token).then_some(UNSUPPORTED))
}
