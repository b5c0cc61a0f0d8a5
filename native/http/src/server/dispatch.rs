//! Authenticates, routes and authorizes a request, and runs its operation.

use crate::access::admit::{admit_to_bucket, admit_user, note_user};
use crate::access::authorize::{authorize, authorize_for_control, hide_missing_key};
use crate::access::identify::{identify, note_use};
use crate::access::needs::is_discovery;
use crate::auth::credential::is_query;
use crate::direct::slow_members::{exchange_slow_members, with_slow_nodes};
use crate::errors::Failure;
use crate::message::head::Head;
use crate::message::reply::Reply;
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::operations::batch::get_objects::{Batch, get_objects};
use crate::operations::batch::head_objects::head_objects;
use crate::operations::console_origin::console_origin;
use crate::operations::copy_object::copy_object;
use crate::operations::cross_origin::{add_cors_headers, preflight};
use crate::operations::delete::delete_object;
use crate::operations::forward_object::forward_object;
use crate::operations::get::{get_object, head_object};
use crate::operations::object_acl::refuse_object_acl;
use crate::operations::post_object::{form_target, post_object};
use crate::operations::put::put_object;
use crate::operations::query_api::ask_by_query;
use crate::operations::upload_part::upload_part;
use crate::operations::upload_part_copy::upload_part_copy;
use crate::operations::website::{Visitor, visit};
use crate::rdma::foreign::decline_protocol;
use crate::rdma::transfer::transfer;
use crate::request::attributes;
use crate::request::caller::Caller;
use crate::request::route::{Operation, route};
use crate::request::{RDMA_TOKEN, Request};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use openlake_policy::Principal;

/// Answers a request. GetObjects also sets `batch`, which produces the body of its reply.
pub(crate) async fn operate<'r, O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &'r Head<'r>,
    id: &'r str,
    input: &mut Input,
    batch: &mut Option<Box<Batch<'r>>>,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    if head.method == "OPTIONS" {
        return (RequestKind::Preflight, preflight(state, settings, head).await);
    }
    let (kind, outcome) = match settings.website(head) {
        Some(bucket) => {
            input.sender.who = Principal::Anonymous.to_string();
            match admit_user(state, &Caller::Anonymous, input) {
                Ok(()) => visit(state, settings, &Visitor { head, id, input, bucket }).await,
                Err(failure) => (RequestKind::Refused, Err(failure)),
            }
        }
        None => operate_signed(state, settings, head, id, input, batch).await,
    };
    if head.header("origin").is_none() || console_origin(settings, head).is_some() {
        return (kind, outcome);
    }
    (kind, add_cors_headers(state, settings, head, outcome).await)
}

/// Checks the signature and what the client may do, and runs the operation.
async fn operate_signed<'r, O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &'r Head<'r>,
    id: &'r str,
    input: &mut Input,
    batch: &mut Option<Box<Batch<'r>>>,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    if let Some(bucket) = form_target(settings, head) {
        return (RequestKind::PostObject, post_object(state, settings, head, id, bucket, input).await);
    }
    if let Some(failure) = decline_protocol(settings, head) {
        return (RequestKind::Refused, Err(failure));
    }
    let now_seconds = state.runtime.wall_ms() / 1000;
    if is_query(head) {
        return (RequestKind::Control, ask_by_query(state, settings, head, id, input).await);
    }
    let request = match identify(state, settings, head).await {
        Ok(signer) => Request::authenticate(head, id, &settings.tables.domains, &settings.keys, signer, now_seconds),
        Err(failure) => Err(failure),
    };
    let mut request = match request {
        Ok(request) => request,
        Err(failure) => return (RequestKind::Refused, Err(failure)),
    };
    note_use(state, settings, head, &request.caller, now_seconds);
    request.note_sender(input, &settings.tables.account);
    // A client asks each node once, which a low limit would delay for minutes.
    if is_discovery(&request) {
        note_user(&request.caller, input);
    } else if let Err(failure) = admit_user(state, &request.caller, input) {
        return (RequestKind::Refused, Err(request.describe(failure)));
    }
    let operation = match route(request.method, &request.address, &request.query, &request.fields) {
        Ok(operation) => operation,
        Err(failure) => return (RequestKind::Refused, Err(failure)),
    };
    request.operation = operation;
    let allowed = match operation {
        Operation::Control => authorize_for_control(state, &request, input.client()).await,
        _ => authorize(state, &request, input.client()).await,
    };
    if let Err(failure) = allowed {
        return (RequestKind::Refused, Err(request.describe(failure)));
    }
    if let Err(failure) = admit_to_bucket(state, &request, input).await {
        return (RequestKind::Refused, Err(request.describe(failure)));
    }
    if let Err(failure) = refuse_object_acl(state, &request).await {
        return (RequestKind::Refused, Err(request.describe(failure)));
    }
    // The control plane checks its own requests, by the same rules.
    if operation != Operation::Control
        && let Err(failure) = attributes::check(&request.fields, &settings.tables.header_rules, operation.own_headers())
    {
        return (RequestKind::Refused, Err(request.describe(failure.in_s3_words())));
    }
    let slow_nodes = exchange_slow_members(&state.objects, &request);
    let limit = settings.tables.limits.object_bytes;
    let outcome = match operation {
        Operation::GetObject { .. } | Operation::PutObject | Operation::UploadPart { .. } if request.fields.get(RDMA_TOKEN).is_some() => {
            Box::pin(transfer(state, &request, input, limit)).await
        }
        Operation::GetObject { part } => get_object(state, &request, part, input.client()).await,
        Operation::HeadObject { part } => head_object(state, &request, part).await,
        Operation::PutObject => put_object(state, &request, request.upload(input, limit, &state.digester)).await,
        Operation::UploadPart { number } => upload_part(state, &request, request.upload(input, limit, &state.digester), number).await,
        Operation::DeleteObject => delete_object(state, &request).await,
        Operation::CopyObject => copy_object(state, settings, &request).await,
        Operation::UploadPartCopy { number } => upload_part_copy(state, settings, &request, number).await,
        Operation::GetObjects => {
            let received = Box::pin(get_objects(state, request, input, head.accepts_chunks)).await;
            let outcome = received.map(|(reply, accepted)| {
                *batch = Some(accepted);
                with_slow_nodes(reply, &slow_nodes)
            });
            return (kind_of(operation), outcome);
        }
        Operation::HeadObjects => Box::pin(head_objects(state, &request, input)).await,
        Operation::Control => Box::pin(forward_object(state, settings, &request, input)).await,
    };
    let outcome = match outcome {
        Err(failure) => Err(hide_missing_key(state, &request, failure).await),
        Ok(reply) => Ok(with_slow_nodes(reply, &slow_nodes)),
    };
    (kind_of(operation), outcome.map_err(|failure| request.describe(failure)))
}

fn kind_of(operation: Operation) -> RequestKind {
    match operation {
        Operation::GetObject { .. } => RequestKind::GetObject,
        Operation::HeadObject { .. } => RequestKind::HeadObject,
        Operation::PutObject => RequestKind::PutObject,
        Operation::DeleteObject => RequestKind::DeleteObject,
        Operation::UploadPart { .. } => RequestKind::UploadPart,
        Operation::CopyObject => RequestKind::CopyObject,
        Operation::UploadPartCopy { .. } => RequestKind::UploadPartCopy,
        Operation::GetObjects => RequestKind::GetObjects,
        Operation::HeadObjects => RequestKind::HeadObjects,
        Operation::Control => RequestKind::Control,
    }
}
