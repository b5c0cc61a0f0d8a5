//! GetObject into the memory region of a client.

use crate::errors::{Failure, code};
use crate::message::data_path::DataPath;
use crate::message::encoding::base64;
use crate::message::reply::Reply;
use crate::objects::{ObjectReader, Objects};
use crate::operations::get::{get_object, get_object_by};
use crate::rdma::negotiate::{Accepted, MOVED, Proposal, REPLY, negotiate, refusal, token_of};
use crate::rdma::pieces::Pieces;
use crate::request::Request;
use crate::state::ServerState;
use crate::transport::input::Input;
use futures_util::StreamExt;
use futures_util::stream::FuturesOrdered;
use openlake_checksum::combine;
use openlake_fabric::Decline;
use openlake_object::{ClientRegion, Piece, Purpose};
use std::rc::Rc;
use std::time::Duration;

/// The maximum bytes that were read and wait for their writes.
const AHEAD_BYTES: usize = 4 << 20;
/// A read that fails starts over, because its version may have been overwritten and the client has no response yet. This is the maximum
/// number of attempts, and the time after which none begins.
const ATTEMPTS: u32 = 4;
const RESTART_WITHIN: Duration = Duration::from_secs(1);

/// Why a region does not have the content of a reply.
enum Unfilled {
    Read(Failure),
    Transfer(String),
}

/// Runs GetObject, and writes the body to the client's region if possible.
pub(crate) async fn download<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &Input,
    part: Option<u16>,
) -> Result<Reply<O::Reader>, Failure> {
    let token = token_of(request)?;
    let (decline, reason) = match negotiate(state, request, input, token).await? {
        Proposal::Declined(decline, reason) => (decline, reason),
        Proposal::Accepted(accepted) => match get_into(state, request, (&accepted, input), part).await? {
            Ok(reply) => return Ok(reply),
            Err(reason) => (Decline::TransferFailed, reason),
        },
    };
    // A client that has also offered a direct transfer gets shard maps.
    let mut reply = get_object(state, request, part, input.client()).await?;
    if matches!(reply.status, 200 | 206) {
        for (name, value) in refusal(token, decline) {
            reply.header(name, value);
        }
        reply.header("x-amz-rdma-detail", &reason);
        if reply.path == DataPath::Http {
            reply.path = DataPath::Declined(decline);
        }
    }
    Ok(reply)
}

/// Reads the object into the region. The inner error is an RDMA failure.
async fn get_into<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    (accepted, input): (&Accepted, &Input),
    part: Option<u16>,
) -> Result<Result<Reply<O::Reader>, String>, Failure> {
    let (began, mut attempts) = (state.runtime.now(), 0);
    loop {
        attempts += 1;
        let mut reply = get_object_by(state, request, part, (Purpose::Region, input.client())).await?;
        if !matches!(reply.status, 200 | 206) {
            return Ok(Ok(reply));
        }
        let (room, length) = (accepted.remote.length, reply.body_bytes());
        if room < length {
            let detail = format!("The memory region has {room} bytes, but the response has {length}.");
            return Err(Failure::plain(code::InvalidRDMAToken).with_element("Detail", detail));
        }
        match fill(&accepted.client(&state.runtime), &mut reply).await {
            Ok(()) => return Ok(Ok(reply)),
            Err(Unfilled::Transfer(reason)) => return Ok(Err(reason)),
            Err(Unfilled::Read(_)) if attempts < ATTEMPTS && state.runtime.now().since(began) < RESTART_WITHIN => {}
            Err(Unfilled::Read(failure)) => return Err(failure.or_cache_miss(request.object(&state.objects).await?.0)),
        }
    }
}

/// Writes the content of a reply to a region, directly from the nodes that store it where possible. Returns when no write can still arrive.
async fn fill<R: ObjectReader>(client: &Rc<ClientRegion>, reply: &mut Reply<R>) -> Result<(), Unfilled> {
    let mut pieces = Pieces::of(reply);
    let length = pieces.length;
    let written = write_pieces(client, &mut pieces).await;
    drop(pieces);
    // A failed transfer also fails the read, so it takes precedence.
    client.close().await.map_err(|error| Unfilled::Transfer(error.to_string()))?;
    let checksum = written?;
    (reply.moved_bytes, reply.path) = (length, DataPath::Rdma);
    let status = reply.status.to_string();
    reply.header(REPLY, &status);
    reply.header(MOVED, &length.to_string());
    reply.header("x-openlake-rdma-visible", "true");
    reply.header("x-amz-rdma-checksum-crc64nvme", &base64(&checksum.to_be_bytes()));
    Ok(())
}

/// Writes the pieces that are not in the region yet, each as soon as it was read. Returns the checksum of all.
async fn write_pieces<R: ObjectReader>(client: &Rc<ClientRegion>, pieces: &mut Pieces<R>) -> Result<u64, Unfilled> {
    let (mut checksum, mut ahead) = (0, 0);
    let mut writes = FuturesOrdered::new();
    loop {
        let next = pieces.next_into(client).await.map_err(Unfilled::Read)?;
        let is_last = next.is_none();
        if let Some((offset, piece)) = next {
            checksum = combine(checksum, piece.checksum(), piece.length());
            if let Piece::Bytes(bytes) = piece {
                let size = bytes.len();
                ahead += size;
                let written = client.write(offset, bytes);
                writes.push_back(async move { written.await.map(|()| size) });
            }
        }
        while is_last || ahead > AHEAD_BYTES {
            let Some(written) = writes.next().await else { return Ok(checksum) };
            ahead -= written.map_err(|error| Unfilled::Transfer(error.to_string()))?;
        }
    }
}
