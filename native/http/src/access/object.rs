//! Checks that depend on the version that an operation reads or writes: conditions on its tags, and the use of its KMS key.

use crate::access::authorize::head;
use crate::access::evaluate::Evaluator;
use crate::access::needs::{Need, Scope, action_of, needs_of};
use crate::access::refusal::{lacks, not_authorized};
use crate::errors::{Failure, code};
use crate::objects::Objects;
use crate::request::copy_source::CopySource;
use crate::request::{Request, encryption};
use crate::state::ServerState;
use bytes::Bytes;
use openlake_object::{AskedEncryption, BucketView, CustomerKey, Metadata, NewEncryption, ObjectInfo, SERVICE_KEY};
use openlake_policy::{Decision, PolicyDecision, kms_key_name};

const DECRYPT: &str = "kms:Decrypt";
const GENERATE_DATA_KEY: &str = "kms:GenerateDataKey";

/// `None`: the caller is the root user and the bucket has no policies, so nothing can be denied.
fn evaluator_of<'q, 'r>(request: &'q Request<'r>) -> Option<Evaluator<'q, 'r>> {
    let authorization = request.authorization.get();
    debug_assert!(
        authorization.is_some() || request.caller.is_owner(),
        "the request was not authorized"
    );
    Some(Evaluator::new(request, authorization?))
}

fn require(evaluator: Evaluator<'_, '_>, need: &Need<'_>, object: &Metadata) -> Result<(), Failure> {
    match evaluator.evaluate(need, Some(object)) {
        (Decision::Allow, _) => Ok(()),
        (decision, _) => Err(lacks(evaluator, need, decision)),
    }
}

/// Checks a GET or HEAD against the version that it is about to return, which may have replaced the one that was authorized. `decrypts`: the
/// reply has its content or a checksum of it.
pub(crate) fn authorize_read(request: &Request<'_>, object: &Metadata, decrypts: bool) -> Result<(), Failure> {
    let Some(evaluator) = evaluator_of(request) else { return Ok(()) };
    if evaluator.authorization.is_provisional {
        needs_of(request).iter().try_for_each(|need| require(evaluator, need, object))?;
    }
    match object.get(SERVICE_KEY) {
        Some(key) if decrypts || request.caller.is_anonymous() => authorize_key(evaluator, DECRYPT, key),
        _ => Ok(()),
    }
}

/// Whether a read that may pin or fetch its object needs [`screen_read`], because its object decides whether it is denied.
pub(crate) fn needs_screening(request: &Request<'_>, bucket: BucketView, customer: Option<&CustomerKey>) -> bool {
    let may_lack_key = |evaluator: Evaluator<'_, '_>| {
        request.caller.is_anonymous() || Evaluator { bucket: None, ..evaluator }.is_mentioned(PolicyDecision::ExplicitDeny, DECRYPT)
    };
    bucket.cache.is_some() && (customer.is_some() || evaluator_of(request).is_some_and(may_lack_key))
        || bucket.imports() && evaluator_of(request).is_some_and(|evaluator| evaluator.authorization.is_provisional)
}

/// Makes the checks of a read before the read itself, which would pin and count the object. The read reports a missing one.
pub(crate) async fn screen_read<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    customer: Option<&CustomerKey>,
    decrypts: bool,
) -> Result<(), Failure> {
    let (bucket, key) = request.object(&state.objects).await?;
    match state.objects.peek(bucket, &key, request.version()?).await {
        Ok(info) => check_read(request, (bucket, &key), &info, customer, decrypts),
        Err(_) => Ok(()),
    }
}

/// [`authorize_read`], and the check of a customer's key if the request and the object both have one.
pub(crate) fn check_read(
    request: &Request<'_>,
    (bucket, key): (BucketView, &Bytes),
    info: &ObjectInfo,
    customer: Option<&CustomerKey>,
    decrypts: bool,
) -> Result<(), Failure> {
    authorize_read(request, &info.metadata, decrypts)?;
    if customer.is_some() && info.metadata.needs_customer_key() {
        encryption::must_open(customer, bucket, key, info)?;
    }
    Ok(())
}

/// Whether the reply to a GET or HEAD may include what this action returns.
pub(crate) fn may_include(request: &Request<'_>, action: &'static str, object: &Metadata) -> bool {
    evaluator_of(request).is_none_or(|evaluator| {
        let need = Need::on_target(request, action, Scope::Read(request.version().ok().flatten()));
        evaluator.evaluate(&need, Some(object)).0 == Decision::Allow
    })
}

/// Checks a copy against the version that it has opened as its source.
pub(crate) async fn authorize_source<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    source: &CopySource,
    object: &Metadata,
) -> Result<(), Failure> {
    let Some(of_target) = evaluator_of(request) else { return Ok(()) };
    let policies = state.policies.if_any(&state.objects, &source.bucket).await?;
    let of_source = Evaluator {
        bucket: policies.as_deref(),
        ..of_target
    };
    require(of_source, &Need::on_source(source, ["s3:GetObject", "s3:GetObjectVersion"]), object)?;
    if request.inherits_tags() && object.tags().next().is_some() {
        let read_tags = Need::on_source(source, ["s3:GetObjectTagging", "s3:GetObjectVersionTagging"]);
        require(of_source, &read_tags, object)?;
        for action in ["s3:PutObject", "s3:PutObjectTagging"] {
            require(of_target, &Need::on_target(request, action, Scope::InheritedTags), object)?;
        }
    }
    object.get(SERVICE_KEY).map_or(Ok(()), |key| authorize_key(of_target, DECRYPT, key))
}

/// The encryption of a new object, if the caller may use the KMS key that the request or the bucket's default selects.
pub(crate) async fn authorized_encryption<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    bucket: BucketView,
    key: &Bytes,
    asked: AskedEncryption,
) -> Result<Option<NewEncryption>, Failure> {
    let authorize = |key: &str| evaluator_of(request).map_or(Ok(()), |evaluator| authorize_key(evaluator, GENERATE_DATA_KEY, key));
    // Before the service is asked, whose errors would show which keys exist.
    if let AskedEncryption::Service(name) = &asked
        && (!name.is_empty() || request.caller.is_anonymous())
    {
        authorize(name)?;
    }
    let name = request.address.bucket.as_deref().unwrap_or_default();
    let new_encryption = state.objects.encryption_of_new((name, bucket), key, asked).await?;
    let mut pairs = new_encryption.iter().flat_map(|new| &new.pairs);
    pairs
        .find(|(name, _)| name == SERVICE_KEY)
        .map_or(Ok(()), |(_, key)| authorize(key))?;
    Ok(new_encryption)
}

/// Checks the KMS key of the operations that do not learn it here: those of multipart uploads, and GetObjectAttributes. It reads the upload or
/// the object only for a caller who could be denied.
pub(crate) async fn authorize_unseen_key<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Result<(), Failure> {
    let has = |name| request.query.get(name).is_some();
    let actions: &[&str] = match action_of(request) {
        Some("s3:GetObjectAttributes" | "s3:GetObjectVersionAttributes" | "s3:ListMultipartUploadParts") => &[DECRYPT],
        Some("s3:PutObject") if has("uploads") || has("uploadId") => &[GENERATE_DATA_KEY, DECRYPT],
        _ => return Ok(()),
    };
    let Some(evaluator) = evaluator_of(request) else { return Ok(()) };
    let evaluator = Evaluator { bucket: None, ..evaluator };
    if !request.caller.is_anonymous()
        && !actions
            .iter()
            .any(|action| evaluator.is_mentioned(PolicyDecision::ExplicitDeny, action))
    {
        return Ok(());
    }
    let (bucket, key) = request.object(&state.objects).await?;
    // The operation reports what is missing.
    let metadata = match request.method {
        "GET" if has("attributes") => {
            let found = head(state, request, &Need::on_target(request, "s3:GetObject", Scope::Request)).await?;
            match found {
                // A home that was only silent may serve the object to the operation.
                Err(missing) if bucket.cache.is_some() => return Err(missing.into()),
                found => found.map(|info| info.metadata).unwrap_or_default(),
            }
        }
        _ if has("uploadId") => state.objects.head_upload(bucket, &key, request.upload_id()?).await?.metadata,
        _ => {
            let new_encryption = authorized_encryption(state, request, bucket, &key, encryption::read(&request.fields)?).await?;
            let pairs = new_encryption.map(|new| new.pairs).unwrap_or_default();
            Metadata { pairs }
        }
    };
    let Some(name) = metadata.get(SERVICE_KEY) else { return Ok(()) };
    actions.iter().try_for_each(|action| authorize_key(evaluator, action, name))
}

/// Keys have no policies of their own here, so every signed request may use one unless a policy explicitly denies it.
fn authorize_key(evaluator: Evaluator<'_, '_>, action: &'static str, id: &str) -> Result<(), Failure> {
    if evaluator.request.caller.is_anonymous() {
        let detail = "Objects with SSE-KMS can be read and written only by signed requests.";
        return Err(Failure::plain(code::AccessDenied).with_element("Detail", detail.to_owned()));
    }
    let tables = &evaluator.authorization.settings.tables;
    let arn = format!("arn:aws:kms:{}:{}:key/{}", tables.region, tables.account, kms_key_name(id));
    match evaluator.evaluate_outside_s3(action, &arn) {
        decision @ Decision::ExplicitDeny(_) => Err(not_authorized(evaluator, action, &arn, decision)),
        Decision::Allow | Decision::ImplicitDeny(_) => Ok(()),
    }
}
