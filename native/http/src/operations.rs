//! S3 operations, one file each. A request is authenticated and routed here.

pub(crate) mod copy_object;
pub(crate) mod copying;
pub(crate) mod cross_origin;
pub(crate) mod delete;
pub(crate) mod error_page;
pub(crate) mod forward;
pub(crate) mod forward_object;
pub(crate) mod get;
pub(crate) mod get_part;
pub(crate) mod lifecycle_headers;
pub(crate) mod object_acl;
pub(crate) mod object_reply;
pub(crate) mod pieces;
pub(crate) mod post_object;
pub(crate) mod precondition;
pub(crate) mod put;
pub(crate) mod query_api;
pub(crate) mod query_refusal;
pub(crate) mod queue_pairs;
pub(crate) mod upload_part;
pub(crate) mod upload_part_copy;
pub(crate) mod website;
pub(crate) mod windows;

use crate::access::authorize::{authorize, authorize_for_control, hide_missing_key};
use crate::access::identify::{identify, note_use};
use crate::auth::credential::is_query;
use crate::errors::Failure;
use crate::message::head::Head;
use crate::message::reply::Reply;
use crate::metrics::kind::RequestKind;
use crate::objects::Objects;
use crate::operations::copy_object::copy_object;
use crate::operations::cross_origin::{preflight, tell_browser};
use crate::operations::delete::delete_object;
use crate::operations::forward_object::forward_object;
use crate::operations::get::head_object;
use crate::operations::object_acl::refuse_object_acl;
use crate::operations::post_object::{form_target, post_object};
use crate::operations::put::put_object;
use crate::operations::query_api::ask_by_query;
use crate::operations::queue_pairs::Step;
use crate::operations::upload_part::upload_part;
use crate::operations::upload_part_copy::upload_part_copy;
use crate::operations::website::{Visitor, visit};
use crate::operations::windows::get_into_window;
use crate::request::Request;
use crate::request::attributes;
use crate::request::route::{Operation, route};
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use openlake_policy::Principal;

/// Answers a request.
pub(crate) async fn operate<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    id: &str,
    input: &mut Input,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    if head.method == "OPTIONS" {
        return (RequestKind::Preflight, preflight(state, settings, head).await);
    }
    let (kind, outcome) = match settings.website(head) {
        Some(bucket) => {
            input.sender.who = Principal::Anonymous.to_string();
            let client = input.client();
            visit(state, settings, &Visitor { head, id, client, bucket }).await
        }
        None => operate_signed(state, settings, head, id, input).await,
    };
    if head.header("origin").is_none() {
        return (kind, outcome);
    }
    (kind, tell_browser(state, settings, head, outcome).await)
}

/// Checks the signature and what the client may do, and runs the operation.
async fn operate_signed<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    id: &str,
    input: &mut Input,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    if let Some(bucket) = form_target(settings, head) {
        return (
            RequestKind::PostObject,
            post_object(state, settings, (head, id), bucket, input).await,
        );
    }
    if let Some(step) = Step::of(settings, head) {
        return queue_pairs::serve(state, settings, (head, id), step, input).await;
    }
    let now_seconds = state.runtime.wall_ms() / 1000;
    if is_query(head) {
        return (RequestKind::Control, ask_by_query(state, settings, (head, id), input).await);
    }
    let request = match identify(state, settings, head).await {
        Ok(signer) => Request::authenticate(head, id, &settings.tables.domains, (&settings.keys, signer), now_seconds),
        Err(failure) => Err(failure),
    };
    let mut request = match request {
        Ok(request) => request,
        Err(failure) => return (RequestKind::Refused, Err(failure)),
    };
    note_use(state, settings, head, &request.caller, now_seconds);
    request.note_sender(input, &settings.tables.account);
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
    if let Err(failure) = refuse_object_acl(state, &request).await {
        return (RequestKind::Refused, Err(request.describe(failure)));
    }
    // The control plane checks its own requests, by the same rules.
    if operation != Operation::Control
        && let Err(failure) = attributes::check(&request.fields, &settings.tables.header_rules, operation.own_headers())
    {
        return (RequestKind::Refused, Err(request.describe(failure.in_s3_words())));
    }
    let (kind, outcome) = match operation {
        Operation::GetObject { part } => (RequestKind::GetObject, get_into_window(state, &request, input, part).await),
        Operation::HeadObject { part } => (RequestKind::HeadObject, head_object(state, &request, part).await),
        Operation::PutObject => (RequestKind::PutObject, put_object(state, settings, &request, input).await),
        Operation::DeleteObject => (RequestKind::DeleteObject, delete_object(state, &request).await),
        Operation::UploadPart { number } => (RequestKind::UploadPart, upload_part(state, settings, &request, input, number).await),
        Operation::CopyObject => (RequestKind::CopyObject, copy_object(state, settings, &request).await),
        Operation::UploadPartCopy { number } => (
            RequestKind::UploadPartCopy,
            upload_part_copy(state, settings, &request, number).await,
        ),
        Operation::Control => (
            RequestKind::Control,
            Box::pin(forward_object(state, settings, &request, input)).await,
        ),
    };
    let outcome = match outcome {
        Err(failure) => Err(hide_missing_key(state, &request, failure).await),
        outcome => outcome,
    };
    (kind, outcome.map_err(|failure| request.describe(failure)))
}
