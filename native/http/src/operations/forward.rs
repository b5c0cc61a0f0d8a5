//! Forwards operations to the control plane, after reading and verifying the body.

use crate::access::authorize::hide_missing_key;
use crate::access::needs::is_iam_query;
use crate::access::object::authorize_unseen_key;
use crate::access::terms::terms_of;
use crate::body::payload::Payload;
use crate::control::error_code_in;
use crate::errors::{Failure, code, no_effect, unknown_outcome};
use crate::message::reply::{Content, Reply};
use crate::message::uri::endpoint;
use crate::objects::Objects;
use crate::request::Request;
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use crate::{ControlReply, ControlRequest, NoReply};
use bytes::{Bytes, BytesMut};
use openlake_object::{Body, HeldMemory, StoreError};

/// Headers from the control plane that are only for logs (`node/s3/objects/outcomes.ts`, `node/iam/audit.ts`).
const OBJECTS: &str = "openlake-objects";
const ABOUT: &str = "openlake-about";
const SIZE: &str = "openlake-object-size";
/// Request headers with this prefix come from the data plane, never from a client.
const NOTE_PREFIX: &str = "openlake-";
/// The note that names the user with whom a new role session ends (`node/iam/router.ts`).
const SOURCE_USER: &str = "openlake-source-user";
/// Reply headers that only this crate sets.
const OWN_HEADERS: [&str; 7] = [
    "content-length",
    "transfer-encoding",
    "connection",
    "date",
    "server",
    "x-amz-request-id",
    "keep-alive",
];

/// Longer bodies take memory like those of objects, so that a crowd of them waits or is refused.
const SHORT_BYTES: u64 = 64 * 1024;

/// Forwards a request to the control plane and returns its reply.
pub(crate) async fn forward<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
    input: &mut Input,
) -> Result<Reply<O::Reader>, Failure> {
    forward_with_notes(state, settings, request, input, Vec::new()).await
}

/// Like `forward`, with notes for the control plane as additional headers.
pub(crate) async fn forward_with_notes<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
    input: &mut Input,
    notes: Vec<(&'static str, String)>,
) -> Result<Reply<O::Reader>, Failure> {
    authorize_unseen_key(state, request).await?;
    // The control plane may have many of them at once, so the memory is kept until it replied.
    let (body, _memory) = match &request.received {
        Some(body) => (body.clone(), None),
        None => read_whole(state, request, input, settings.tables.limits.control_body_bytes.into()).await?,
    };
    let pair = |(name, value): (&str, &str)| {
        let value = match name {
            "host" => endpoint(value, &settings.tables.domains),
            _ => value,
        };
        (name.to_owned(), value.to_owned())
    };
    let sent = request.fields.iter().filter(|(name, _)| !name.starts_with(NOTE_PREFIX));
    let source_user = request.caller.source_user().filter(|_| is_iam_query(request));
    let notes = notes.into_iter().chain(source_user.map(|id| (SOURCE_USER, id.to_owned())));
    let notes = notes.map(|(name, value)| (name.to_owned(), value));
    let asked = ControlRequest {
        request_id: request.id.to_owned(),
        method: request.method.to_owned(),
        is_form: false,
        bucket: request.address.bucket.clone(),
        key: request.address.key.as_ref().map(|key| String::from_utf8_lossy(key).into_owned()),
        query: request.query.pairs.clone(),
        headers: forwarded_headers(sent.map(pair).chain(notes), input),
        body,
        access_key: request.access_key.clone(),
        principal: request.caller.principal().to_string(),
        session: request
            .is_temporary
            .then(|| request.caller.session_name().unwrap_or_default().to_owned()),
        terms: terms_of(state, request, input.client()).await?,
    };
    let reply = state.control.ask(asked).await;
    let reply = reply.map_err(|reason| unanswered(reason, request.method))?;
    if reply.status == 404 && error_code_in(&reply.body) == code::NoSuchKey {
        let failure = hide_missing_key(state, request, Failure::plain(code::NoSuchKey)).await;
        if failure.code != code::NoSuchKey {
            return Err(failure);
        }
    }
    Ok(reply_of(request.method, reply))
}

/// Header lines for the control plane. It writes URLs for clients, and learns from one of them whether they use TLS.
pub(crate) fn forwarded_headers(lines: impl Iterator<Item = (String, String)>, input: &Input) -> Vec<(String, String)> {
    const SCHEME: &str = "x-forwarded-proto";
    let ends_here = input.is_secured();
    let own = ends_here.then(|| (SCHEME.to_owned(), "https".to_owned()));
    lines.filter(|(name, _)| !ends_here || name != SCHEME).chain(own).collect()
}

/// Converts the control plane's reply into the response for this method.
pub(crate) fn reply_of<R>(method: &str, reply: ControlReply) -> Reply<R> {
    let ControlReply {
        status,
        headers,
        body,
        operation,
    } = reply;
    let mut reply = Reply::new(if (200..=599).contains(&status) { status } else { 500 });
    reply.operation = operation;
    let mut described = None;
    for (name, value) in &headers {
        let lower = name.to_ascii_lowercase();
        if lower == OBJECTS {
            reply.objects.clone_from(value);
        } else if lower == SIZE {
            reply.object_bytes = value.parse().ok();
        } else if lower == ABOUT {
            reply.about.clone_from(value);
        } else if !OWN_HEADERS.contains(&lower.as_str()) {
            reply.header(&lower, value);
        } else if lower == "content-length" {
            described = value.parse().ok();
        }
    }
    let content = match (method, status) {
        (_, 204 | 304) => Content::None,
        // An error's document has a length for a GET only.
        ("HEAD", 400..) if described.is_none() => Content::None,
        ("HEAD", _) => Content::HeadOnly(described.unwrap_or(body.len() as u64)),
        _ => Content::Bytes(body),
    };
    reply.with(content)
}

/// The error for a request that got no reply from the control plane.
pub(crate) fn unanswered(reason: NoReply, method: &str) -> Failure {
    let is_read = matches!(method, "GET" | "HEAD");
    match reason {
        NoReply::Busy => Failure::new(
            code::SlowDown,
            no_effect("The server has too many list and bucket requests in flight"),
        ),
        NoReply::Silent if is_read => Failure::new(code::ServiceUnavailable, no_effect("The server's control plane is not responding")),
        NoReply::Silent => Failure::new(
            code::ServiceUnavailable,
            unknown_outcome("The server's control plane is not responding."),
        ),
    }
}

/// Reads and verifies a body of at most `limit` bytes. A long one comes with its share of the memory budget.
pub(crate) async fn read_whole<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &mut Input,
    limit: u64,
) -> Result<(Bytes, Option<HeldMemory>), Failure> {
    let mut payload = request.message(input)?;
    let too_large = || {
        Failure::new(
            code::MaxMessageLengthExceeded,
            format!("The body of this request may have at most {limit} bytes."),
        )
    };
    let announced = payload.length();
    if announced > limit {
        return Err(too_large());
    }
    let mut memory = None;
    if announced > SHORT_BYTES {
        memory = take_memory(state, &mut payload, announced).await?;
    }
    let mut body = BytesMut::with_capacity(announced as usize);
    while let Some(piece) = payload.next().await.map_err(StoreError::Body)? {
        let length = (body.len() + piece.len()) as u64;
        if length > limit {
            return Err(too_large());
        }
        if length > SHORT_BYTES && announced == 0 && memory.is_none() {
            memory = take_memory(state, &mut payload, limit).await?;
        }
        body.extend_from_slice(&piece);
    }
    Ok((body.freeze(), memory))
}

async fn take_memory<O: Objects>(state: &ServerState<O>, payload: &mut Payload<'_>, bytes: u64) -> Result<Option<HeldMemory>, Failure> {
    let memory = state.objects.hold_memory(bytes).await?;
    if let Some(memory) = &memory {
        payload.use_lease(memory.lease.clone());
    }
    Ok(memory)
}
