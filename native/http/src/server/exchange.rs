//! One request of a connection: it is answered and counted.

use crate::access::identify::claimed_signer_hash;
use crate::auth::credential::is_query;
use crate::direct::request::is_for_shard;
use crate::errors::{Failure, code, no_effect};
use crate::load::subject::{RATE_LIMIT_HEADER, is_rate_limited};
use crate::message::data_path::DataPath;
use crate::message::head::{Head, decode_latin1};
use crate::message::reply::Reply;
use crate::metrics::counters::Sample;
use crate::metrics::kind::RequestKind;
use crate::metrics::slow::Times;
use crate::objects::Objects;
use crate::operations::batch::get_objects::Batch;
use crate::operations::console_origin::{console_origin, console_preflight, expose_to_console};
use crate::operations::error_page::error_page;
use crate::operations::query_refusal::query_refusal;
use crate::request::RDMA_TOKEN;
use crate::server::abort::cause_of;
use crate::server::dispatch::operate;
use crate::server::plain::ask_for_tls;
use crate::server::probe;
use crate::server::request_log::RequestLog;
use crate::state::ServerState;
use crate::state::settings::{Settings, failure_reply};
use crate::tls::ClientTls;
use crate::transport::input::Input;
use crate::transport::output::{Output, SendError};
use crate::transport::timer::Timer;
use openlake_io::WRITE_BEHIND_BYTES;
use openlake_object::{Requester, on_behalf_of};
use smallvec::SmallVec;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// If this much or less is left of a body that is not needed, it is read to keep the connection. For more, a new connection is cheaper.
const DRAIN_BYTES: u64 = 1024 * 1024;
/// How long a client has to read the last reply and close the connection. Meanwhile it may still be sending a body, or a malformed head.
pub(super) const LINGER: Duration = Duration::from_secs(2);
pub(super) const LINGER_HEAD: Duration = Duration::from_millis(200);
/// What happens to a connection after a reply.
pub(super) enum Next {
    /// The next request is read.
    Request,
    /// It is closed at once.
    Close,
    /// It is closed when the client has taken the reply, after this time at the latest.
    Linger(Duration),
    /// The request is for a shard, and has not been answered yet.
    Shard,
}

/// Answers a malformed head and closes the connection, as it is unknown where the next request begins.
pub(super) async fn refuse_head<O: Objects>(state: &ServerState<O>, output: &Output, failure: Failure) -> Next {
    let settings = state.settings();
    let id = state.new_request_id();
    let id = id.as_str();
    let reply: Reply<O::Reader> = failure_reply(&settings, &failure, "", id, false);
    state.counters.count(&Sample {
        kind: RequestKind::Refused,
        operation: String::new(),
        status: reply.status,
        request_bytes: 0,
        response_bytes: reply.body_bytes(),
        times: Times::default(),
        is_slow: false,
    });
    let _ = output.send(reply, &common_lines(state, id, true)).await;
    Next::Linger(LINGER_HEAD)
}

/// Answers one request, whose head is `bytes`.
pub(super) async fn serve_request<O: Objects>(
    state: &ServerState<O>,
    input: &mut Input,
    output: &Output,
    bytes: &mut Vec<u8>,
    (timer, excess): (&Timer, bool),
    requester: &Rc<Requester>,
) -> Next {
    let started = state.runtime.now();
    let settings = state.settings();
    decode_latin1(bytes);
    let head = match Head::parse(bytes) {
        Ok(head) => head,
        Err(error) => return refuse_head(state, output, error.into()).await,
    };
    if is_for_shard(&head) {
        return Next::Shard;
    }
    let excess = state.is_excess_for(timer, claimed_signer_hash(state, &settings, &head), excess);
    let id = state.new_request_id();
    let id = id.as_str();
    let mut log = RequestLog::begin(state, &settings, &head, id, input);
    input.begin_body(head.framing, head.expects_continue);
    requester.began.set(started);
    let writer = (!matches!(head.method, "GET" | "HEAD")).then(|| requester.clone());
    let mut batch = None;
    let account = input.account.clone();
    let (mut kind, outcome) = {
        let answer = pin!(answer(state, &settings, &head, id, input, excess, &mut batch));
        account.run(on_behalf_of(writer, answer)).await
    };
    if head.header(RDMA_TOKEN).is_some() {
        state.counters.rdma.count(&outcome);
    }
    let mut close = excess || !head.keep_alive || state.drain.leaving.get();
    let is_refusal = outcome.as_ref().is_err_and(|failure| failure.code == code::SlowDown);
    // A rate limit that works is no error of an operation.
    if outcome.as_ref().is_err_and(is_rate_limited) {
        kind = RequestKind::Refused;
    }
    // A client whose transfer stalls learns of the limit from an error. On a SlowDown, the header means that a limit has refused it.
    let pacing_limit = input.meter.pacing_limit(batch.is_some()).filter(|_| !is_refusal);
    let mut reply = outcome.unwrap_or_else(|failure| {
        // Some RDMA clients declare the region's size as Content-Length, and send no body.
        close |= failure.close || head.header(RDMA_TOKEN).is_some() && !input.is_done();
        log.note_failure(&failure);
        let to_head = head.method == "HEAD";
        if settings.website(&head).is_some() {
            return error_page(&settings, &failure, None, id, to_head);
        }
        if is_query(&head) {
            return query_refusal(&settings, &failure, &head, id, state.runtime.wall_ms() / 1000);
        }
        let path = head.target.split('?').next().unwrap_or_default();
        failure_reply(&settings, &failure, path, id, to_head)
    });
    if let Some(limit) = pacing_limit {
        reply.header(RATE_LIMIT_HEADER, limit);
    }
    if let Some(origin) = console_origin(&settings, &head) {
        expose_to_console(&mut reply, origin);
    }
    close |= !input.is_drainable(DRAIN_BYTES);
    // Without chunks, the end of the connection ends the body.
    close |= batch.is_some() && !head.accepts_chunks;
    input.end_expectation();
    log.describe(&reply, input, state.runtime.now().since(started));
    let (status, mut response_bytes, operation) = (reply.status, reply.body_bytes(), std::mem::take(&mut reply.operation));
    let reply_path = reply.path;
    output.sending.set(Duration::ZERO);
    // The wait for a rate limit counts as the client's time, so that it makes no request look slow.
    let paced_receiving = input.meter.paced();
    let common = common_lines(state, id, close);
    // After a small reply, one system call can send it and wait for the next request.
    output.set_write_behind(!close && input.is_done() && batch.is_none() && response_bytes <= WRITE_BEHIND_BYTES as u64);
    let sent = match batch {
        None => account.run(pin!(output.send(reply, &common))).await,
        Some(batch) => {
            let send = Box::pin(batch.send(state, &settings, output, reply.head(&common)));
            let (sent, report) = account.run(send).await;
            response_bytes = report.body_bytes;
            log.entries = report.entries;
            sent
        }
    };
    if let Err(error) = &sent
        && kind.is_operation()
        && (response_bytes > 0 || kind == RequestKind::GetObjects)
    {
        state.counters.aborts.borrow_mut().add(cause_of(error));
        log.abort = Some(error.clone());
    }
    response_bytes = response_bytes.saturating_sub(output.unsent_bytes.take());
    output.set_write_behind(false);
    let has_failed = sent.as_ref().is_err_and(SendError::is_of_content);
    if has_failed {
        output.flush().await;
    }
    let ended = state.runtime.now();
    if kind != RequestKind::Live {
        state.drain.last_reply.set(ended);
    }
    let times = Times {
        total: ended.since(started),
        receiving: input.pace.waited + paced_receiving,
        memory: account.take_memory_wait(),
        sending: output.sending.get() + input.meter.paced() - paced_receiving,
    };
    let limit = Duration::from_millis(settings.tables.limits.slow_request_ms.into());
    // The steps of an operation on a linked bucket work for seconds on purpose.
    let is_slow = kind.is_operation() && times.are_slow(limit, input.body_bytes + response_bytes) && !operation.ends_with("BucketRemote");
    let sample = Sample {
        kind,
        operation,
        // The status was sent before the object could not be read to its end.
        status: if has_failed { 500 } else { status },
        request_bytes: input.body_bytes,
        response_bytes,
        times,
        is_slow,
    };
    state.counters.count(&sample);
    let transferred = object_bytes(&sample, &head, (input.path, reply_path)).filter(|_| status < 300);
    if let Some((path, bytes)) = transferred {
        state.counters.paths.borrow_mut().add(path, bytes);
    }
    let batch_bytes = if kind == RequestKind::GetObjects && status < 300 {
        response_bytes
    } else {
        0
    };
    input.meter.end(transferred.map_or(batch_bytes, |(_, bytes)| bytes), is_refusal);
    log.end(state, &settings, &sample, input);
    if sent.is_err() {
        return Next::Close;
    }
    if close {
        return Next::Linger(LINGER);
    }
    while let Ok(Some(_)) = input.next().await {}
    if input.is_done() { Next::Request } else { Next::Close }
}

/// The bytes of an object that a request has transferred, and their path. A batch counts its own entries.
fn object_bytes(sample: &Sample, head: &Head<'_>, (request_path, reply_path): (DataPath, DataPath)) -> Option<(DataPath, u64)> {
    let (path, bytes) = match sample.kind {
        RequestKind::GetObject => (reply_path, sample.response_bytes),
        RequestKind::PutObject | RequestKind::UploadPart | RequestKind::PostObject => (request_path, sample.request_bytes),
        _ => return None,
    };
    Some((path.with_earlier_decline(|name| head.header(name)), bytes))
}

/// Answers a request. Probes are always answered; S3 requests only if the port is open and the connection is not beyond the limit
/// (`excess`).
async fn answer<'r, O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &'r Head<'r>,
    id: &'r str,
    input: &mut Input,
    excess: bool,
    batch: &mut Option<Box<Batch<'r>>>,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    if let Some(reply) = probe::answer(state, head) {
        return (RequestKind::Live, Ok(reply));
    }
    // Before any refusal: a browser hides the reason for a failed preflight from the page.
    if head.method == "OPTIONS" && console_origin(settings, head).is_some() {
        return (RequestKind::Preflight, Ok(console_preflight(head)));
    }
    if let Some(refusal) = refusal(state, settings, head, input, excess) {
        return (RequestKind::Refused, refusal);
    }
    operate(state, settings, head, id, input, batch).await
}

/// The answer if the port does not serve this connection now.
pub(super) fn refusal<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    input: &Input,
    excess: bool,
) -> Option<Result<Reply<O::Reader>, Failure>> {
    let refuse = |code, reason| Some(Err(Failure::new(code, no_effect(reason))));
    if excess {
        return refuse(
            code::SlowDown,
            "The server has reached its connection limit, and all connections are busy",
        );
    }
    if !input.is_secured() && settings.tables.tls.as_ref().is_some_and(ClientTls::is_required) {
        return Some(ask_for_tls(settings, head));
    }
    if !state.open.get() {
        return refuse(code::ServiceUnavailable, "The server is starting and is not ready yet");
    }
    None
}

/// The header lines that every reply of this connection has.
pub(super) fn common_lines<O: Objects>(state: &ServerState<O>, id: &str, close: bool) -> SmallVec<u8, 128> {
    let mut common = SmallVec::from(&state.common_lines()[..]);
    common.extend(b"x-amz-request-id: ");
    common.extend(id.as_bytes());
    common.extend(b"\r\n");
    if close {
        common.extend(b"connection: close\r\n");
    }
    common
}
