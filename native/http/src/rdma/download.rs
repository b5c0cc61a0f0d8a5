//! GetObject into the memory region of a client.

use crate::errors::{Failure, code};
use crate::message::encoding::base64;
use crate::message::reply::Reply;
use crate::objects::{ObjectReader, Objects};
use crate::operations::get::get_object;
use crate::rdma::negotiate::{MOVED, Proposal, REPLY, negotiate, refusal, token_of};
use crate::rdma::pieces::Pieces;
use crate::request::Request;
use crate::state::ServerState;
use crate::transport::input::Input;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_checksum::combine;
use openlake_fabric::{Region, RemoteRegion};
use openlake_io::Runtime;
use openlake_object::{ClientRegion, Piece};
use std::rc::Rc;

/// The maximum bytes in flight to one region.
const AHEAD_BYTES: usize = 8 << 20;

/// Runs GetObject, and writes the body to the client's region if possible.
pub(crate) async fn download<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &Input,
    part: Option<u16>,
) -> Result<Reply<O::Reader>, Failure> {
    let token = token_of(request)?;
    let mut reply = get_object(state, request, part).await?;
    if !matches!(reply.status, 200 | 206) {
        return Ok(reply);
    }
    let reason = match negotiate(state, request, input, token).await? {
        Proposal::Declined(reason) => reason,
        Proposal::Accepted { remote, .. } if remote.length < reply.body_bytes() => {
            let detail = format!(
                "The memory region has {} bytes, but the response has {}.",
                remote.length,
                reply.body_bytes()
            );
            return Err(Failure::plain(code::InvalidRDMAToken).with_element("Detail", detail));
        }
        Proposal::Accepted { region, remote } => match fill(&state.runtime, &*region, remote, &mut reply).await? {
            Ok(()) => return Ok(reply),
            Err(reason) => {
                // The first read was consumed, so read the object again for the HTTP body.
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

/// Writes the content of a reply to a region, directly from the nodes that store it where possible. Returns when no write can still arrive.
/// The inner error is an RDMA failure.
async fn fill<R: ObjectReader>(
    runtime: &Runtime,
    region: &dyn Region,
    remote: RemoteRegion,
    reply: &mut Reply<R>,
) -> Result<Result<(), String>, Failure> {
    let client = Rc::new(ClientRegion::new(runtime, remote));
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
            let written = region.write(offset, bytes);
            writes.push(async move { (size, written.await) });
        }
        while ahead > AHEAD_BYTES && failure.is_none() {
            let Some((size, outcome)) = writes.next().await else { break };
            ahead -= size;
            failure = outcome.err();
        }
    }
    // Even after an error, no write may be in flight when the reply is sent.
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
