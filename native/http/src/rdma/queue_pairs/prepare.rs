//! Prepares a transfer: validates the operation before any bytes move, and creates the server's queue pair.

use crate::access::admit::{admit_to_bucket, admit_user};
use crate::access::authorize::{authorize, hide_missing_key};
use crate::access::object::{needs_screening, screen_read};
use crate::errors::{Failure, code, no_effect};
use crate::message::encoding::hex;
use crate::message::reply::{Content, Reply};
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::rdma::negotiate::{NEEDS_TLS, OTHER_NETWORK, RATE_LIMITED, needs_tls};
use crate::rdma::queue_pairs::headers::{Preparation, token_of, unsupported};
use crate::request::Request;
use crate::request::encryption;
use crate::request::route::{Operation, route};
use crate::state::ServerState;
use crate::state::rdma_sessions::Session;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use bytes::Bytes;
use openlake_fabric::{Direction, NoQueuePair, PairAddress, PairRequest};
use openlake_object::StoreError;
use std::time::Duration;

/// The protocol's limit. A NIC can write at most twice as much at once.
const LARGEST_BYTES: u64 = (1 << 31) - 1;

/// Answers with a queue pair for the client's.
pub(crate) async fn prepare<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
    input: &Input,
) -> Result<Reply<O::Reader>, Failure> {
    let client = input.client();
    admit_user(state, &request.caller, input)?;
    let wanted = Preparation::read(&request.fields)?;
    let object = request.representing(wanted.method, &wanted.target, request.fields.clone())?;
    let allowed = async {
        authorize(state, &object, client).await?;
        admit_to_bucket(state, &object, input).await?;
        check(state, settings, &object, &wanted).await
    };
    let kind = match allowed.await {
        Ok(kind) => kind,
        Err(failure) => return Err(object.describe(hide_missing_key(state, &object, failure).await)),
    };
    if object.is_paced.get() {
        return Err(unsupported(RATE_LIMITED));
    }
    // With RoCE v2 a GID is an IP address.
    if wanted.peer.is_some_and(|peer| !settings.allows_rdma_to(Some(peer.gid.into()))) {
        return Err(unsupported(OTHER_NETWORK));
    }
    if needs_tls(state, &object, client).await? {
        return Err(unsupported(NEEDS_TLS));
    }
    let direction = match kind {
        RequestKind::GetObject => Direction::ToPeer,
        _ => Direction::FromPeer,
    };
    let wish = PairRequest {
        user: request.access_key.clone(),
        peer: wanted.peer.map(|peer| peer.gid),
        direction,
        bytes: wanted.size,
        first_packet: (state.runtime.random_u64() % 0xff_ffff) as u32 + 1,
    };
    let (pairs, sessions) = state.queue_pairs.borrow().clone();
    let pair = pairs.make(wish).await.map_err(no_pair)?;

    let (own, memory) = (pair.address(), (direction == Direction::FromPeer).then(|| pair.memory()));
    let mut id = [0; 16];
    state.runtime.fill_random(&mut id);
    let mut reply = Reply::new(200).with(Content::Bytes(Bytes::new()));
    reply.operation = "PrepareTransfer".to_owned();
    reply.header("x-amz-rdma-reply", &format!("200:{}", token_of(&own, memory, wanted.size)));
    reply.header("x-amz-rdma-session", &hex(&id));
    reply.header("x-amz-rdma-psn", &format!("{:06x}", own.first_packet));
    reply.header("x-amz-rdma-qpn", &format!("{:x}", own.number));
    if let Some(memory) = memory {
        reply.header("x-amz-rdma-mr-addr", &format!("{:x}", memory.address));
        reply.header("x-amz-rdma-mr-rkey", &format!("{:x}", memory.key));
    }

    let on_the_same_nic = PairAddress {
        first_packet: wanted.first_packet,
        ..own
    };
    let session = Session {
        user: request.access_key.clone(),
        cookie: wanted.cookie,
        kind,
        target: wanted.target,
        offset: wanted.offset,
        size: wanted.size,
        peer: wanted.peer.unwrap_or(on_the_same_nic),
        pair,
    };
    sessions.add(id, session);
    // The request that runs the transfer counts for both.
    input.meter.forget();
    // The client sends its next request at once. It has as long as for a request's head.
    let timeout = Duration::from_millis(settings.tables.limits.head_timeout_ms.into());
    let runtime = state.runtime.clone();
    state.runtime.spawn(async move {
        runtime.sleep(timeout).await;
        sessions.expire(id);
    });
    Ok(reply)
}

/// Validates the operation that a transfer represents.
async fn check<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    object: &Request<'_>,
    wanted: &Preparation,
) -> Result<RequestKind, Failure> {
    let (kind, limit) = match route(object.method, &object.address, &object.query, &object.fields)? {
        Operation::GetObject { part: None } => (RequestKind::GetObject, LARGEST_BYTES),
        Operation::PutObject if wanted.offset == 0 => (RequestKind::PutObject, settings.tables.limits.object_bytes),
        Operation::UploadPart { .. } if wanted.offset == 0 => (RequestKind::UploadPart, settings.tables.limits.object_bytes),
        _ => {
            return Err(unsupported(
                "only GetObject, PutObject and UploadPart are supported over queue pairs",
            ));
        }
    };
    let limit = limit.min(LARGEST_BYTES);
    if wanted.size > limit {
        return Err(too_large(limit));
    }
    let (bucket, key) = object.object(&state.objects).await?;
    if kind != RequestKind::GetObject {
        return Ok(kind);
    }
    let customer = encryption::key_to_read(&object.fields)?;
    if needs_screening(object, bucket, customer.as_ref()) {
        Box::pin(screen_read(state, object, customer.as_ref(), true)).await?;
    }
    let size = state.objects.head(bucket, &key, object.version()?).await?.size;
    match wanted.offset.checked_add(wanted.size) {
        Some(end) if end <= size => Ok(kind),
        _ => Err(StoreError::InvalidRange { size }.into()),
    }
}

fn too_large(limit: u64) -> Failure {
    Failure::new(
        code::RDMATransferTooLarge,
        format!("A transfer over a queue pair is limited to {limit} bytes."),
    )
}

fn no_pair(reason: NoQueuePair) -> Failure {
    match reason {
        NoQueuePair::Unsupported(reason) => unsupported(reason),
        NoQueuePair::TooLarge(limit) => too_large(limit),
        NoQueuePair::Busy => Failure::new(code::SlowDown, no_effect("The server has reached its limit of queue pairs")),
    }
}
