//! S3 over RDMA: bodies go through memory that the client registered, host or GPU memory alike, and HTTP carries the rest.
//!
//! A client proposes that by a token in a GET, PUT or UploadPart. `x-amz-rdma-reply` says what became of it: the status if the bytes were
//! moved, 501 if it has to go on without. A GET that is declined has its bytes in the body; a PUT that is declined has stored nothing.
//!
//! The client may use its memory anew as soon as it has the reply. So a reply is sent only when nothing can be written there any more.

use crate::access::authorize::authorize;
use crate::body::payload::Payload;
use crate::errors::{Failure, code};
use crate::message::encoding::base64;
use crate::message::reply::Reply;
use crate::objects::{ObjectReader, Objects};
use crate::operations::get::get_object;
use crate::operations::pieces::Pieces;
use crate::operations::queue_pairs::headers::UNSUPPORTED;
use crate::request::Request;
use crate::request::window_token::{TOKEN, Token, names_queue_pair};
use crate::state::ServerState;
use crate::transport::input::Input;
use crate::transport::stream::Client;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_checksum::combine;
use openlake_fabric::{RemoteWindow, Window, Wire};
use openlake_io::Runtime;
use openlake_object::{ClientWindow, Metadata, Piece};
use std::net::IpAddr;
use std::rc::Rc;

/// Says what became of the token.
const REPLY: &str = "x-amz-rdma-reply";
const MOVED: &str = "x-amz-rdma-bytes-transferred";

/// What may be under way into one window.
const AHEAD_BYTES: usize = 8 << 20;

/// A window that can be used, or why the client has to go on without.
pub(crate) enum Proposal {
    Accepted { window: Rc<dyn Window>, remote: RemoteWindow },
    Declined(String),
}

/// Why a transfer is declined that only TLS would allow.
pub(crate) const NEEDS_TLS: &str = "a policy requires TLS for this request, and RDMA transfers are not encrypted";
/// Why a transfer to another network is declined.
pub(crate) const OTHER_NETWORK: &str = "the client's RDMA address is not in network.rdma_client_networks";

/// The token of a request. An anonymous request may not have one: it would make the node connect to any address.
fn token_of<'q>(request: &'q Request<'_>) -> Result<Option<&'q str>, Failure> {
    let token = request.fields.get(TOKEN);
    if token.is_some() && request.caller.is_anonymous() {
        let detail = format!("Anonymous requests cannot use {TOKEN}. Sign the request, or remove the header.");
        return Err(Failure::plain(code::AccessDenied).with_element("Detail", detail));
    }
    Ok(token)
}

/// Whether a request that was authorized is allowed only because its connection has TLS.
pub(crate) async fn needs_tls<O: Objects>(state: &ServerState<O>, request: &Request<'_>, client: Client) -> Result<bool, Failure> {
    if !client.is_secured {
        return Ok(false);
    }
    match Box::pin(authorize(state, request, client.without_tls())).await {
        Err(failure) if failure.code == code::AccessDenied => Ok(true),
        outcome => outcome.map(|()| false),
    }
}

/// Accepts or declines the token of a request.
async fn judge<O: Objects>(state: &ServerState<O>, request: &Request<'_>, input: &Input, text: &str) -> Result<Proposal, Failure> {
    let remote = match Token::parse(text)? {
        Token::Window(window) => window,
        Token::Foreign(reason) => return Ok(Proposal::Declined(reason.to_owned())),
    };
    let windows = state.windows.borrow().clone();
    // Whoever is somewhere else can't have memory of this machine, and must not get at that of others.
    let is_local = remote.wire == Wire::Shm || remote.host().is_some_and(is_own);
    if is_local && !input.is_from_here() {
        let reason = "the window is on this server's machine, and the request comes from another one";
        return Ok(Proposal::Declined(reason.to_owned()));
    }
    if remote.wire != Wire::Shm && !state.settings().allows_rdma_to(remote.host()) {
        return Ok(Proposal::Declined(OTHER_NETWORK.to_owned()));
    }
    if needs_tls(state, request, input.client()).await? {
        return Ok(Proposal::Declined(NEEDS_TLS.to_owned()));
    }
    Ok(match windows.open(&remote).await {
        Ok(window) => Proposal::Accepted { window, remote },
        Err(error) => Proposal::Declined(error.to_string()),
    })
}

fn is_own(host: IpAddr) -> bool {
    host.is_loopback() || host.is_unspecified()
}

/// GetObject, with its bytes in the client's window where that is possible.
pub(crate) async fn get_into_window<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &Input,
    part: Option<u16>,
) -> Result<Reply<O::Reader>, Failure> {
    let token = token_of(request)?;
    let mut reply = get_object(state, request, part).await?;
    let Some(token) = token else { return Ok(reply) };
    if !matches!(reply.status, 200 | 206) {
        return Ok(reply);
    }
    let reason = match judge(state, request, input, token).await? {
        Proposal::Declined(reason) => reason,
        Proposal::Accepted { remote, .. } if remote.length < reply.body_bytes() => {
            let detail = format!("The window has {} bytes, and the reply {}.", remote.length, reply.body_bytes());
            return Err(Failure::plain(code::InvalidRDMAToken).with_element("Detail", detail));
        }
        Proposal::Accepted { window, remote } => match fill(&state.runtime, (&*window, remote), &mut reply).await? {
            Ok(()) => return Ok(reply),
            Err(reason) => {
                // What was read is gone, so the object is read again, for the body.
                reply = get_object(state, request, part).await?;
                reason
            }
        },
    };
    for (name, value) in refusal(token) {
        reply.header(name, value);
    }
    reply.header("x-amz-rdma-detail", &reason);
    Ok(reply)
}

/// The headers that tell a client to go on without.
fn refusal(token: &str) -> impl Iterator<Item = (&'static str, &'static str)> {
    [(REPLY, "501")].into_iter().chain(names_queue_pair(token).then_some(UNSUPPORTED))
}

/// Moves the content of a reply into a window: by the nodes that hold it where that is possible, and from here. Returns when nobody writes
/// there any more. The inner error is the window's.
async fn fill<R: ObjectReader>(
    runtime: &Runtime,
    (window, remote): (&dyn Window, RemoteWindow),
    reply: &mut Reply<R>,
) -> Result<Result<(), String>, Failure> {
    let client = Rc::new(ClientWindow::new(runtime, remote));
    let mut pieces = Pieces::of(reply);
    let (mut checksum, mut ahead) = (0, 0);
    let mut writes = FuturesUnordered::new();
    let mut failure = None;
    let mut read = Ok(());
    while failure.is_none() {
        let (offset, piece) = match pieces.next_into(&client).await {
            Ok(Some(piece)) => piece,
            Ok(None) => break,
            Err(error) => {
                read = Err(error);
                break;
            }
        };
        checksum = combine(checksum, piece.checksum(), piece.length());
        if let Piece::Bytes(bytes) = piece {
            let size = bytes.len();
            ahead += size;
            let written = window.write(offset, bytes);
            writes.push(async move { (size, written.await) });
        }
        while ahead > AHEAD_BYTES && failure.is_none() {
            let Some((size, outcome)) = writes.next().await else { break };
            ahead -= size;
            failure = outcome.err();
        }
    }
    // Also after an error: nothing may be on its way when the reply is sent.
    while let Some((_, outcome)) = writes.next().await {
        failure = failure.or(outcome.err());
    }
    let length = pieces.length;
    drop(pieces);
    client.quiet().await;
    read?;
    if let Some(error) = failure {
        return Ok(Err(error.to_string()));
    }
    reply.moved_bytes = length;
    let status = reply.status.to_string();
    reply.header(REPLY, &status);
    reply.header(MOVED, &length.to_string());
    reply.header("x-amz-rdma-checksum-crc64nvme", &base64(&checksum.to_be_bytes()));
    Ok(Ok(()))
}

/// The body of an upload: in the request, with a token in the client's window, or received before.
pub(crate) async fn upload<'c, O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &'c mut Input,
    limit: u64,
    metadata: Metadata,
) -> Result<Payload<'c>, Failure> {
    if let Some(bytes) = &request.received {
        let received = (Rc::new(bytes.clone()) as Rc<dyn Window>, bytes.len() as u64);
        return request.upload_from_window(input, received, limit, metadata, &state.digest_lanes);
    }
    let Some(token) = token_of(request)? else {
        return request.upload(input, limit, metadata, &state.digest_lanes);
    };
    match judge(state, request, input, token).await? {
        Proposal::Accepted { window, remote } => {
            request.upload_from_window(input, (window, remote.length), limit, metadata, &state.digest_lanes)
        }
        Proposal::Declined(reason) => {
            let declined = Failure::plain(code::RDMANotSupported).with_element("Detail", reason);
            Err(refusal(token).fold(declined, |failure, (name, value)| failure.with_header(name, value.to_owned())))
        }
    }
}

/// Says in the reply to an upload that its bytes came from the window.
pub(crate) fn acknowledge<R>(request: &Request<'_>, length: u64, mut reply: Reply<R>) -> Reply<R> {
    if request.received.is_none() && request.fields.get(TOKEN).is_some() {
        reply.header(REPLY, "200");
        reply.header(MOVED, &length.to_string());
    }
    reply
}
