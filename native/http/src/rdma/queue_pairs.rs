//! S3 over RDMA for clients that connect queue pairs themselves: hipObject's protocol `hipobj-rc-v2`. A transfer takes two requests, which
//! have no bodies:
//!
//! ```text
//! POST /.hipobj-rc/prepare   names the operation and the client's queue pair; the reply names one of the server
//! POST /.hipobj-rc/ready     both are connected, the bytes are transferred, and the reply reports the result
//! POST /.hipobj-rc/cancel    ends a transfer early
//! ```
//!
//! These paths cannot collide with objects, because no bucket name begins with a period. On `unsupported` a client falls back to HTTP.

pub(crate) mod headers;
mod prepare;
mod ready;

use crate::access::admit::note_user;
use crate::access::identify::{identify, note_use};
use crate::access::refusal::unsigned;
use crate::errors::Failure;
use crate::message::head::Head;
use crate::message::reply::Reply;
use crate::message::uri::{path_style, split_target};
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::rdma::queue_pairs::headers::{session_id, unsupported};
use crate::rdma::queue_pairs::prepare::prepare;
use crate::rdma::queue_pairs::ready::ready;
use crate::request::Request;
use crate::request::attributes;
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;

const PROTOCOL: (&str, &str) = ("x-amz-rdma-protocol", "hipobj-rc-v2");

/// A step of the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    Prepare,
    Ready,
    Cancel,
    /// A step of another protocol.
    Foreign,
}

impl Step {
    /// The step that a request is, if it is one.
    pub(crate) fn of(settings: &Settings, head: &Head<'_>) -> Option<Step> {
        if head.method != "POST" {
            return None;
        }
        let (path, _) = split_target(head.target).ok()?;
        match &*path_style(head.header("host"), path, &settings.tables.domains) {
            "/.hipobj-rc/prepare" => Some(Step::Prepare),
            "/.hipobj-rc/ready" => Some(Step::Ready),
            "/.hipobj-rc/cancel" => Some(Step::Cancel),
            // elbencho's protocol for using cuObject without NVIDIA NICs.
            "/.s3rdma-rc/connect" | "/.s3rdma-rc/disconnect" => Some(Step::Foreign),
            _ => None,
        }
    }
}

/// Answers a step.
pub(crate) async fn serve<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    id: &str,
    step: Step,
    input: &mut Input,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    let (name, protocol) = PROTOCOL;
    // Checked before authentication, because clients of other protocols may not sign their requests.
    if step == Step::Foreign || head.header(name) != Some(protocol) {
        let reason = "the only supported queue pair protocol is hipobj-rc-v2";
        return (RequestKind::Refused, Err(unsupported(reason)));
    }
    let now_seconds = state.runtime.wall_ms() / 1000;
    let signer = identify(state, settings, head).await;
    let authenticated =
        signer.and_then(|signer| Request::authenticate(head, id, &settings.tables.domains, &settings.keys, signer, now_seconds));
    let checked = authenticated.and_then(|request| {
        if request.caller.is_anonymous() {
            return Err(unsigned());
        }
        attributes::check(&request.fields, &settings.tables.header_rules, &[])?;
        Ok(request)
    });
    let (kind, outcome) = match checked {
        Err(failure) => (RequestKind::Refused, Err(failure)),
        Ok(request) => {
            note_use(state, settings, head, &request.caller, now_seconds);
            // Any bucket may be the target of the transfer.
            input.wants_sender = true;
            request.note_sender(input, &settings.tables.account);
            note_user(&request.caller, input);
            match step {
                Step::Ready => {
                    let (kind, outcome) = ready(state, settings, &request, input).await;
                    state.counters.rdma.count_transfer(kind == RequestKind::GetObject, &outcome);
                    (kind, outcome)
                }
                Step::Cancel => (RequestKind::Control, cancel(state, &request).await),
                Step::Prepare | Step::Foreign => (RequestKind::Control, prepare(state, settings, &request, input).await),
            }
        }
    };
    let outcome = outcome.map(|mut reply| {
        reply.header(name, protocol);
        reply
    });
    (kind, outcome.map_err(|failure| failure.with_header(name, protocol.to_owned())))
}

/// Cancels a transfer. Once the client has the reply, it may reuse its memory. The reply does not reveal whether the transfer existed.
async fn cancel<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Result<Reply<O::Reader>, Failure> {
    let id = session_id(&request.fields)?;
    let sessions = state.queue_pairs.borrow().1.clone();
    if let Some(over) = sessions.cancel(id, &request.access_key) {
        let _ = over.await;
    }
    let mut reply = Reply::new(204);
    reply.operation = "CancelTransfer".to_owned();
    Ok(reply)
}
