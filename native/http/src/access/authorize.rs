//! The verdict on a request. Whoever has no leave learns nothing but that.

use crate::AccessTerms;
use crate::access::facts::RequestFacts;
use crate::access::needs::{ALWAYS_THE_OWNERS, Need, Needs, needs_of};
use crate::access::refusal::{denied, lacks, refuse_strangers, refuse_what_only_owners_do};
use crate::auth::credential::asks_by_url;
use crate::errors::{Failure, code};
use crate::message::short_text::ShortText;
use crate::objects::Objects;
use crate::request::Request;
use crate::request::caller::Caller;
use crate::request::copy_source::COPY_SOURCE;
use crate::state::ServerState;
use crate::state::bucket_rules::BucketRules;
use crate::transport::stream::Client;
use openlake_object::{ACCESS_SETTINGS, StoreError};
use openlake_policy::{Principal, Question, Verdict};
use std::rc::Rc;

/// Checks that the client may make this request. `client`: its address.
pub(crate) async fn authorize<O: Objects>(state: &ServerState<O>, request: &Request<'_>, client: Client) -> Result<(), Failure> {
    if request.caller.is_anonymous() {
        refuse_strangers(request)?;
    }
    let own = match &request.address.bucket {
        None => None,
        Some(bucket) => match state.rules.of(&state.objects, bucket).await {
            Ok((mark, rules)) => {
                request.note_access(mark);
                rules
            }
            // Whoever may do this is told so by the operation, which may also make the bucket.
            Err(StoreError::NoSuchBucket) if !request.caller.is_anonymous() => None,
            Err(error) => return Err(error.into()),
        },
    };
    if request.caller.is_owner() && own.is_none() && request.fields.get(COPY_SOURCE).is_none() {
        return Ok(());
    }
    // Each of the keys or users that a body names is judged by the control plane.
    let is_judged_later = !request.caller.is_anonymous() && (names_keys(request) || is_query(request));
    let needs = if is_judged_later { Needs::new() } else { needs_of(request) };
    let facts = facts_of(state, request, client);
    if needs.is_empty() && !request.caller.is_owner() && !is_judged_later {
        return Err(denied(&facts));
    }
    for need in &needs {
        let is_own = request.address.bucket.as_ref().is_none_or(|bucket| *bucket == need.bucket);
        let rules = if is_own { own.clone() } else { rules_for(state, need).await? };
        require(rules.as_deref(), need, &facts)?;
    }
    if request.caller.is_anonymous() {
        refuse_what_only_owners_do(request, &needs)?;
    }
    Ok(())
}

/// Checks what only turns out to be needed while a request is carried out.
pub(crate) async fn authorize_more<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    client: Client,
    needs: &[Need<'_>],
) -> Result<(), Failure> {
    let facts = facts_of(state, request, client);
    for need in needs {
        require(rules_for(state, need).await?.as_deref(), need, &facts)?;
    }
    Ok(())
}

/// As [`authorize`], for a request that the control plane carries out. What it reads and writes there is not fenced by the terms that
/// the request was judged on, so these are read anew before.
pub(crate) async fn authorize_for_control<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    client: Client,
) -> Result<(), Failure> {
    if let Caller::Signer(signer) = &request.caller
        && !signer.who.is_unchanged(&state.signers, &state.objects).await?
    {
        let reason = "the key or the rights of its user changed meanwhile";
        return Err(StoreError::Unavailable(reason.to_owned()).into());
    }
    if let Some(bucket) = request.address.bucket.as_ref().filter(|_| !request.caller.is_owner()) {
        match state.objects.bucket_setting(bucket, ACCESS_SETTINGS[0], true).await {
            Ok(_) | Err(StoreError::NoSuchBucket) => {}
            Err(error) => return Err(error.into()),
        }
    }
    authorize(state, request, client).await
}

/// What a client is told that found no object: that there is none, or that he may not know it, as he may not list the bucket.
pub(crate) async fn absence<O: Objects>(state: &ServerState<O>, request: &Request<'_>, client: Client, absence: Failure) -> Failure {
    let Some(bucket) = request.address.bucket.as_ref().filter(|_| !request.caller.is_owner()) else {
        return absence;
    };
    let facts = facts_of(state, request, client);
    let need = Need {
        action: "s3:ListBucket",
        bucket: bucket.into(),
        key: None,
    };
    match state.rules.of(&state.objects, &need.bucket).await {
        Ok((_, rules)) if allows(rules.as_deref(), &need, &facts) => absence,
        Ok((_, rules)) => lacks(rules.as_deref(), &need, &facts),
        Err(_) => Failure::plain(code::AccessDenied),
    }
}

fn facts_of<'q, 'r, O>(state: &'q ServerState<O>, request: &'q Request<'r>, client: Client) -> RequestFacts<'q, 'r> {
    RequestFacts {
        request,
        client,
        runtime: &state.runtime,
        settings: state.settings(),
    }
}

fn require(rules: Option<&BucketRules>, need: &Need<'_>, facts: &RequestFacts<'_, '_>) -> Result<(), Failure> {
    if allows(rules, need, facts) {
        return Ok(());
    }
    Err(Failure {
        denied: need.action,
        ..lacks(rules, need, facts)
    })
}

fn allows(rules: Option<&BucketRules>, need: &Need<'_>, facts: &RequestFacts<'_, '_>) -> bool {
    let caller = &facts.request.caller;
    let principal = caller.principal();
    let (action, resource) = (ShortText::lower_case(need.action), need.resource());
    let question = Question {
        principal,
        action: action.as_str(),
        resource: resource.as_str(),
        facts,
    };
    let of_bucket = rules.map_or(Verdict::Silent, |rules| rules.judge(&question));
    let verdict = match caller {
        Caller::Signer(signer) => signer.judge(&question, of_bucket),
        Caller::Owner | Caller::Anonymous => of_bucket,
    };
    verdict.lets(principal) || principal == Principal::Root && ALWAYS_THE_OWNERS.contains(&need.action)
}

/// What decides about each of the keys, users or buckets that the body of a request names. `None`: the owner may do anything here.
pub(crate) async fn terms_of_keys<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    client: Client,
) -> Result<Option<AccessTerms>, Failure> {
    let of_bucket = match request.address.bucket.as_ref().filter(|_| names_keys(request)) {
        None if is_query(request) || names_log_target(request) => None,
        None => return Ok(None),
        Some(bucket) => match state.rules.of(&state.objects, bucket).await {
            Ok((_, rules)) => rules,
            Err(StoreError::NoSuchBucket) => None,
            Err(error) => return Err(error.into()),
        },
    };
    let of_bucket = of_bucket.as_ref().map_or("", |rules| &rules.text);
    let rules = match &request.caller {
        Caller::Owner if of_bucket.is_empty() => return Ok(None),
        Caller::Owner | Caller::Anonymous => of_bucket.to_owned(),
        Caller::Signer(signer) => [of_bucket, &signer.who.statements()].join("\n"),
    };
    let facts = facts_of(state, request, client);
    let limits = match &request.caller {
        Caller::Signer(signer) => signer.session.as_ref().and_then(|session| session.limits.as_ref()),
        Caller::Owner | Caller::Anonymous => None,
    };
    Ok(Some(AccessTerms {
        rules,
        limits: limits.map(|(_, text)| text.clone()),
        principal: request.caller.principal().to_string(),
        facts: facts.general(),
    }))
}

/// DeleteObjects.
fn names_keys(request: &Request<'_>) -> bool {
    request.method == "POST" && request.address.key.is_none() && request.query.get("delete").is_some()
}

/// PutBucketLogging names a bucket that is written into.
fn names_log_target(request: &Request<'_>) -> bool {
    request.method == "PUT" && request.address.key.is_none() && request.query.get("logging").is_some()
}

/// A request about users and their keys.
fn is_query(request: &Request<'_>) -> bool {
    request.address.bucket.is_none() && (request.method == "POST" || request.method == "GET" && asks_by_url(&request.query))
}

/// The rules of the bucket that something is needed of. If it is not there, the operation says so.
async fn rules_for<O: Objects>(state: &ServerState<O>, need: &Need<'_>) -> Result<Option<Rc<BucketRules>>, Failure> {
    match state.rules.of(&state.objects, &need.bucket).await {
        Ok((_, rules)) => Ok(rules),
        Err(StoreError::NoSuchBucket) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
