//! The errors for requests that are not authorized.

use crate::access::evaluate::Evaluator;
use crate::access::needs::Need;
use crate::errors::{Failure, code};
use crate::message::sub_resources::RESPONSE_OVERRIDES;
use crate::request::Request;
use crate::request::caller::Caller;
use crate::request::route::Operation;
use openlake_policy::{Decision, ROOT_ONLY_ACTIONS};

/// AccessDenied for a permission in S3.
pub(crate) fn lacks(evaluator: Evaluator<'_, '_>, need: &Need<'_>, decision: Decision) -> Failure {
    not_authorized(evaluator, need.action, need.resource().as_str(), decision)
}

/// Names the caller, the permission and the kind of policy that denies it, in AWS's words.
pub(crate) fn not_authorized(evaluator: Evaluator<'_, '_>, action: &'static str, resource: &str, decision: Decision) -> Failure {
    let caller = &evaluator.request.caller;
    let failure = match caller.session_arn(&evaluator.authorization.settings.tables.account) {
        None => denied(caller),
        Some(arn) => {
            let reason = decision.reason(action);
            let message = format!("User: {arn} is not authorized to perform: {action} on resource: \"{resource}\" {reason}");
            Failure::new(code::AccessDenied, message)
        }
    };
    Failure { denied: action, ..failure }
}

pub(crate) fn denied(caller: &Caller) -> Failure {
    if caller.is_anonymous() {
        return unsigned();
    }
    let detail = format!("No policy allows it to {}, or one denies it.", caller.principal());
    Failure::plain(code::AccessDenied).with_element("Detail", detail)
}

/// The error for an unsigned request that requires a signature.
pub(crate) fn unsigned() -> Failure {
    let detail = "The request is not signed, and no policy allows anonymous access.";
    Failure::plain(code::AccessDenied).with_element("Detail", detail.to_owned())
}

/// Rejects the operations that S3 never allows anonymously, regardless of policies, with S3's messages.
pub(crate) fn refuse_anonymous(request: &Request<'_>) -> Result<(), Failure> {
    let has = |name: &str| request.query.get(name).is_some();
    let message = match (request.method, &request.address.key) {
        ("PUT", _) if has("acl") => "Anonymous users cannot invoke this API. Please authenticate.",
        ("GET", None) if has("ownershipControls") => "s3:GetBucketOwnershipControls does not support Anonymous requests!",
        (_, None) if has("ownershipControls") => "s3:PutBucketOwnershipControls does not support Anonymous requests!",
        ("PUT", None) if request.query.pairs.is_empty() => "Anonymous users cannot invoke this API. Please authenticate.",
        ("POST", Some(_)) if has("select") => "Anonymous users cannot invoke this API. Please authenticate.",
        ("POST", Some(_)) if has("uploads") => "Anonymous users cannot initiate multipart uploads. Please authenticate.",
        _ if request.operation == Operation::CopyObject => "Anonymous users cannot copy objects. Please authenticate.",
        _ => return Ok(()),
    };
    Err(Failure::new(code::AccessDenied, message))
}

/// Rejects the operations that S3 restricts to the bucket owner's account, even if a policy allows them to everyone.
pub(crate) fn refuse_owner_only(request: &Request<'_>, needs: &[Need<'_>]) -> Result<(), Failure> {
    if needs
        .iter()
        .any(|need| ROOT_ONLY_ACTIONS.iter().any(|action| action.eq_ignore_ascii_case(need.action)))
    {
        return Err(Failure::plain(code::MethodNotAllowed));
    }
    if RESPONSE_OVERRIDES
        .iter()
        .any(|(parameter, _)| request.query.get(parameter).is_some())
    {
        let message = "Request specific response headers cannot be used for anonymous GET requests.";
        return Err(Failure::new(code::InvalidRequest, message));
    }
    Ok(())
}
