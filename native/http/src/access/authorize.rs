//! Authorizes a request. An unauthorized caller gets AccessDenied and no details about the bucket's contents.

use crate::access::context::Dependencies;
use crate::access::evaluate::Evaluator;
use crate::access::initiator::is_initiators;
use crate::access::needs::{Need, Scope, is_batch_delete, is_discovery, is_iam_query, needs_of};
use crate::access::refusal::{denied, lacks, refuse_anonymous, refuse_owner_only};
use crate::errors::{Failure, code};
use crate::objects::Objects;
use crate::request::Request;
use crate::request::authorization::Authorization;
use crate::request::caller::Caller;
use crate::request::copy_source::CopySource;
use crate::request::route::Operation;
use crate::state::ServerState;
use crate::transport::stream::Client;
use bytes::Bytes;
use openlake_object::{ACCESS_SETTINGS, ObjectInfo, StoreError};
use openlake_policy::{Decision, PolicyDecision};

/// Checks that the caller has every permission that the request's operation needs.
pub(crate) async fn authorize<O: Objects>(state: &ServerState<O>, request: &Request<'_>, client: Client) -> Result<(), Failure> {
    if request.caller.is_anonymous() {
        refuse_anonymous(request)?;
    }
    let policies = match &request.address.bucket {
        None => None,
        Some(bucket) => match state.policies.of(&state.objects, bucket).await {
            Ok((view, policies)) => {
                request.note_view(view);
                policies
            }
            // The operation reports this to an authorized caller, or creates the bucket.
            Err(StoreError::NoSuchBucket) if !request.caller.is_anonymous() => None,
            Err(error) => return Err(error.into()),
        },
    };
    if request.caller.is_owner() && policies.is_none() && !request.operation.is_copy() {
        return Ok(());
    }
    let mut authorization = Authorization::new(state, client, policies);
    let needs = needs_of(request);
    let evaluator = Evaluator::new(request, &authorization);
    if needs.is_empty() && !request.caller.is_owner() && !needs_no_permission_yet(evaluator) {
        return Err(denied(&request.caller));
    }
    let mut is_provisional = false;
    for need in &needs {
        if evaluator.evaluate(need, None) != (Decision::Allow, Dependencies::NONE) {
            // Boxed, as it is large and rare, and every request would carry it.
            let dependencies = Box::pin(require(state, evaluator, need)).await?;
            is_provisional |= dependencies != Dependencies::NONE && need.scope == Scope::Request;
        }
    }
    // The operation refuses a source that cannot be parsed.
    if request.operation.is_copy()
        && let Ok(source) = CopySource::read(&request.fields)
    {
        let need = Need::on_source(&source, ["s3:GetObject", "s3:GetObjectVersion"]);
        Box::pin(require(state, evaluator, &need)).await?;
    }
    if request.caller.is_anonymous() {
        refuse_owner_only(request, &needs)?;
    }
    authorization.is_provisional = is_provisional;
    request.authorization.get_or_init(|| authorization);
    Ok(())
}

/// Whether the resources are named in the body, or there are none. An anonymous batch is read only if the bucket allows some anonymous
/// requests of its kind.
fn needs_no_permission_yet(evaluator: Evaluator<'_, '_>) -> bool {
    let request = evaluator.request;
    let is_allowed = |action| evaluator.is_mentioned(PolicyDecision::Allow, action);
    let is_batch_read = matches!(request.operation, Operation::GetObjects | Operation::HeadObjects);
    match request.caller {
        Caller::Anonymous if is_batch_read => {
            is_allowed("s3:GetObject") || is_allowed("s3:GetObjectVersion") || is_allowed("s3:ListBucket")
        }
        Caller::Anonymous => is_batch_delete(request) && (is_allowed("s3:DeleteObject") || is_allowed("s3:DeleteObjectVersion")),
        _ => is_batch_read || is_batch_delete(request) || is_iam_query(request) || is_discovery(request),
    }
}

/// Checks a permission in any bucket, and reads the object if the decision or the error depends on it.
async fn require<O: Objects>(state: &ServerState<O>, own: Evaluator<'_, '_>, need: &Need<'_>) -> Result<Dependencies, Failure> {
    let other;
    let evaluator = match &own.request.address.bucket {
        Some(bucket) if *bucket != need.bucket => {
            other = state.policies.if_any(&state.objects, need.bucket).await?;
            let bucket = other.as_deref();
            Evaluator { bucket, ..own }
        }
        _ => own,
    };
    let (mut decision, dependencies) = evaluator.evaluate(need, None);
    if dependencies.body {
        return Ok(dependencies);
    }
    let mut stored = None;
    if dependencies.object_tags {
        let found = stored.insert(head(state, own.request, need).await?);
        let (with_tags, further) = evaluator.evaluate(need, found.as_ref().ok().map(|info| &info.metadata));
        // A condition on the body may follow one that holds only with the tags.
        if further.body {
            return Ok(further);
        }
        decision = with_tags;
    }
    let is_missing = matches!(stored, Some(Err(StoreError::NoSuchKey)));
    if is_missing && decision == Decision::Allow && is_miss_final(state, own.request, need).await? {
        return Err(match evaluator.evaluate(&need.to_list(), None).0 {
            Decision::Allow => StoreError::NoSuchKey.into(),
            _ => denied(&own.request.caller),
        });
    }
    // A caller who may list a key learns that it is missing, even without permission to read it.
    let is_read = matches!(need.action, "s3:GetObject" | "s3:GetObjectVersion");
    if is_read && matches!(decision, Decision::ImplicitDeny(_)) && evaluator.evaluate(&need.to_list(), None).0 == Decision::Allow {
        let found = match stored {
            Some(found) => found,
            None => head(state, own.request, need).await?,
        };
        if let Err(missing @ (StoreError::NoSuchKey | StoreError::Deleted(_))) = found {
            let missing = Failure::from(missing).with_element("BucketName", need.bucket.to_owned());
            return Err(missing.with_element("Key", need.key.as_deref().unwrap_or_default().to_owned()));
        }
    }
    match decision {
        Decision::Allow => Ok(dependencies),
        Decision::ImplicitDeny(_) if is_initiators(state, evaluator, need).await? => Ok(Dependencies::NONE),
        _ => Err(lacks(evaluator, need, decision)),
    }
}

/// Whether a request ends if its authorization did not find the object. In a cache bucket the home may only have been silent, and the
/// operations on these sub-resources do not check the tags of the object that they find.
async fn is_miss_final<O: Objects>(state: &ServerState<O>, request: &Request<'_>, need: &Need<'_>) -> Result<bool, StoreError> {
    let has = |name: &str| request.query.get(name).is_some();
    let is_unchecked = has("acl") || has("attributes") || has("tagging");
    Ok(is_unchecked && state.objects.bucket(need.bucket).await?.cache.is_some())
}

/// The version that a permission applies to. The inner error means that there is none; the outer one that the lookup failed.
pub(crate) async fn head<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    need: &Need<'_>,
) -> Result<Result<ObjectInfo, StoreError>, StoreError> {
    use StoreError::{Deleted, IsDeleteMarker, NoSuchBucket, NoSuchKey, NoSuchVersion};
    let version = match need.scope {
        Scope::Read(version) => version,
        // The operation refuses an id that is not valid.
        _ => request.version().ok().flatten(),
    };
    let key = Bytes::copy_from_slice(need.key.as_deref().unwrap_or_default().as_bytes());
    let found = match state.objects.bucket(need.bucket).await {
        Ok(bucket) => state.objects.peek(request.as_seen(bucket), &key, version).await,
        Err(error) => Err(error),
    };
    match found {
        Ok(_) | Err(NoSuchBucket | NoSuchKey | NoSuchVersion | Deleted(_) | IsDeleteMarker(_)) => Ok(found),
        Err(error) => Err(error),
    }
}

/// As [`authorize`], for a request that the control plane carries out. Its reads and writes are not fenced by the revisions of the policies,
/// so these are read again first.
pub(crate) async fn authorize_for_control<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    client: Client,
) -> Result<(), Failure> {
    if let Caller::Signer(signer) = &request.caller
        && !signer.who.is_unchanged(&state.signers, &state.objects).await?
    {
        let reason = "the access key or its user's permissions changed during the request";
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

/// Whether the caller of an authorized read may learn that its key is missing, whatever is stored. Otherwise [`hide_missing_key`] decides.
pub(crate) fn may_see_missing_key(request: &Request<'_>) -> bool {
    if request.caller.is_owner() {
        return true;
    }
    let (Some(bucket), Some(key), Some(authorization)) = (&request.address.bucket, &request.address.key, request.authorization.get())
    else {
        return false;
    };
    let need = Need::read("s3:GetObject", bucket, String::from_utf8_lossy(key), None).to_list();
    Evaluator::new(request, authorization).evaluate(&need, None) == (Decision::Allow, Dependencies::NONE)
}

/// Turns NoSuchKey into AccessDenied unless the caller may list the key that the failure names, which may be the source of a copy. Returns any
/// other failure unchanged.
pub(crate) async fn hide_missing_key<O: Objects>(state: &ServerState<O>, request: &Request<'_>, failure: Failure) -> Failure {
    if failure.code != code::NoSuchKey || request.caller.is_owner() {
        return failure;
    }
    let failure = request.describe(failure);
    let element = |wanted| failure.elements.iter().find(|(name, _)| *name == wanted).map(|(_, value)| value);
    let (Some(bucket), Some(key), Some(authorization)) = (element("BucketName"), element("Key"), request.authorization.get()) else {
        return denied(&request.caller);
    };
    let need = Need::read("s3:GetObject", bucket, key.into(), None).to_list();
    match Box::pin(require(state, Evaluator::new(request, authorization), &need)).await {
        Ok(_) => failure,
        Err(denial) => denial,
    }
}
