//! DeleteObject.

use crate::access::needs::bypasses_governance;
use crate::errors::{Failure, code};
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::object_reply::VERSION_ID;
use crate::operations::precondition::unmet_condition;
use crate::request::conditions;
use crate::request::described_object::DescribedObject;
use crate::request::{Request, version_id};
use crate::state::ServerState;
use bytes::Bytes;
use openlake_object::{BucketView, Condition, PutTarget, StoreError, VersionId, Versioning};

/// The maximum attempts if the object is replaced between the comparison and the delete.
const TRIES: u32 = 8;

/// DeleteObject, also with If-Match: an ETag, or * for any object. Without it, deleting an absent key succeeds too. Where versions are kept, it
/// makes a delete marker; only with `versionId` a version is removed.
pub(crate) async fn delete_object<O: Objects>(state: &ServerState<O>, request: &Request<'_>) -> Result<Reply<O::Reader>, Failure> {
    let condition = conditions::of_write(&request.fields, true)?;
    let described = DescribedObject::read(&request.fields)?;
    let version = request.version()?;
    let (bucket, key) = request.object(&state.objects).await?;
    // In a bucket that never had versions, `null` is the object itself.
    if let Some(version) = version.filter(|version| (bucket.versioning, *version) != (Versioning::Off, VersionId::Null)) {
        if condition != Some(Condition::None) || described.is_some() {
            return Err(Failure::plain(code::NotImplemented)
                .with_element("Header", "If-Match".to_owned())
                .with_element("Detail", "A condition combined with a version ID is not implemented.".to_owned()));
        }
        let bypasses = bypasses_governance(&request.fields);
        let removed = state.objects.delete_version(bucket, &key, version, bypasses).await?;
        let named = request.query.get(version_id::PARAMETER);
        return Ok(deleted(named, removed.is_some_and(|removed| removed.was_marker)));
    }
    let Some(condition) = condition else {
        return Err(unmet_condition(&state.objects, bucket, &key).await);
    };
    let conditional = condition != Condition::None;
    let call = request.call_mark(&condition);
    let target = PutTarget {
        bucket,
        key: key.clone(),
        condition,
    };
    if let Some(described) = described {
        return delete_described(state, request, target, described).await;
    }
    match state.objects.delete(target, call).await {
        Ok(marker) => Ok(deleted_by(marker)),
        // S3 answers 404 if the key is absent, 412 if it holds another object.
        Err(StoreError::PreconditionFailed) if conditional => Err(unmet_condition(&state.objects, bucket, &key).await),
        Err(error) => Err(error.into()),
    }
}

/// Deletes the object only if its size and modification time match, and only the version that was compared.
async fn delete_described<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    PutTarget { bucket, key, condition }: PutTarget,
    described: DescribedObject,
) -> Result<Reply<O::Reader>, Failure> {
    for _ in 0..TRIES {
        let info = match state.objects.peek(bucket, &key, None).await {
            Err(StoreError::NoSuchKey | StoreError::Deleted(_)) if was_deleted(state, request, bucket, &key, &condition).await => {
                // A miss proves nothing: a silent drive may serve the object again. Only a write rules that out.
                if bucket.cache.is_some() && condition == Condition::None {
                    state.objects.delete(PutTarget { bucket, key, condition }, None).await?;
                }
                return Ok(deleted(None, false));
            }
            found => found?,
        };
        if !condition.holds(Some((info.etag, info.etag_parts))) {
            return Err(Failure::plain(code::PreconditionFailed));
        }
        if let Some(unmet) = described.unmet_by(&info) {
            return Err(Failure::plain(code::PreconditionFailed).with_element("Condition", unmet.to_owned()));
        }
        let condition = Condition::Version(info.version);
        let call = request.call_mark(&condition);
        let target = PutTarget {
            bucket,
            key: key.clone(),
            condition,
        };
        match state.objects.delete(target, call).await {
            Err(StoreError::PreconditionFailed) => {}
            outcome => return Ok(deleted_by(outcome?)),
        }
    }
    Err(Failure::plain(code::ConditionalRequestConflict))
}

/// Whether a key without an object is what the client wants: without If-Match always, otherwise if an earlier try of this call deleted it.
async fn was_deleted<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    bucket: BucketView,
    key: &Bytes,
    condition: &Condition,
) -> bool {
    match request.call_mark(condition) {
        Some(call) => state.objects.was_written_in(bucket, key, call).await,
        None => *condition == Condition::None,
    }
}

/// `marker`: the delete marker that was made, where versions are kept.
fn deleted_by<R>(marker: Option<VersionId>) -> Reply<R> {
    deleted(marker.map(|marker| marker.to_string()).as_deref(), marker.is_some())
}

/// `version`: the one that was removed, or the delete marker that was made.
fn deleted<R>(version: Option<&str>, is_marker: bool) -> Reply<R> {
    let mut reply = Reply::new(204);
    if is_marker {
        reply.header("x-amz-delete-marker", "true");
    }
    if let Some(version) = version {
        reply.header(VERSION_ID, version);
    }
    reply
}
