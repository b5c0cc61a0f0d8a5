//! Collects what the control plane needs to evaluate the permissions that the data plane cannot: those that depend on the request's body.

use crate::AccessTerms;
use crate::access::context::RequestContext;
use crate::access::needs::{Scope, is_batch_delete, is_iam_query, needs_of};
use crate::errors::Failure;
use crate::objects::Objects;
use crate::request::Request;
use crate::request::authorization::Authorization;
use crate::request::caller::Caller;
use crate::state::ServerState;
use crate::transport::stream::Client;

/// `None`: nothing is left to evaluate.
pub(crate) async fn terms_of<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    client: Client,
) -> Result<Option<AccessTerms>, Failure> {
    let is_provisional = request
        .authorization
        .get()
        .is_some_and(|authorization| authorization.is_provisional);
    let changes_bucket = request.address.key.is_none() && matches!(request.method, "PUT" | "DELETE");
    let is_needed = match request.caller {
        Caller::Owner => changes_bucket && request.query.get("logging").is_some(),
        _ => changes_bucket,
    } || is_iam_query(request);
    if !is_needed && !is_provisional && !is_batch_delete(request) && !changes_bucket {
        return Ok(None);
    }
    let policies = match &request.address.bucket {
        Some(bucket) => state.policies.if_any(&state.objects, bucket).await?,
        None => None,
    };
    if request.caller.is_owner() && policies.is_none() && !is_needed {
        return Ok(None);
    }
    let resource = policies.map(|policies| policies.encoded.each_ref().map(|text| text.to_string()));
    let authorization = Authorization::new(state, client, None);
    let signer = match &request.caller {
        Caller::Signer(signer) => Some(signer),
        Caller::Owner | Caller::Anonymous => None,
    };
    let own_needs = needs_of(request).into_iter().filter(|need| need.scope == Scope::Request);
    Ok(Some(AccessTerms {
        principal: request.caller.principal().to_string(),
        arn: request.caller.session_arn(&authorization.settings.tables.account),
        context_entries: RequestContext::new(request, &authorization, &Scope::Request, None).listed(),
        identity: signer.map(|signer| signer.who.encoded_policy.clone()),
        session: signer
            .and_then(|signer| signer.session_policy())
            .map(|(_, encoded)| encoded.clone()),
        resource: resource.unwrap_or_default(),
        actions: own_needs.map(|need| need.action.to_owned()).collect(),
        is_provisional,
    }))
}
