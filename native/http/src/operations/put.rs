//! PutObject.

use crate::access::object::authorized_encryption;
use crate::body::payload::Payload;
use crate::errors::Failure;
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::lifecycle_headers::with_expiration;
use crate::operations::object_reply::upload_reply;
use crate::operations::precondition::{precheck, put_in_call, unmet_condition};
use crate::request::Request;
use crate::request::attributes;
use crate::request::conditions;
use crate::request::encryption;
use crate::request::object_lock;
use crate::state::ServerState;
use openlake_object::{Body, Condition, PutTarget, StoreError};

/// A PUT with a condition is checked before its body is asked for if it is larger than this. One more quorum read costs less then than a body
/// sent in vain.
const PRECHECK_BYTES: u64 = 1024 * 1024;

/// PutObject, also with If-Match or If-None-Match: an ETag, or * for any object. Everything else is checked before the body is asked for.
pub(crate) async fn put_object<'c, O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    body: impl Future<Output = Result<Payload<'c>, Failure>>,
) -> Result<Reply<O::Reader>, Failure> {
    let metadata = attributes::read(&request.fields)?;
    let lock = object_lock::read(&request.fields)?;
    let encryption = encryption::read(&request.fields)?;
    let condition = conditions::of_write(&request.fields, false)?;
    let mut payload = body.await?;
    payload.carry(metadata);
    let (bucket, key) = request.object(&state.objects).await?;
    let name = request.address.bucket.as_deref().unwrap_or_default();
    payload.carry(object_lock::of_new(&state.objects, name, bucket, lock).await?);
    let wants_crc64 = request.wants_crc64_etag(&state.objects, name).await? || encryption.has_customer_key();
    payload.use_etag(state.objects.etag_of_new(name, wants_crc64).await?);
    payload.encrypt(authorized_encryption(state, request, bucket, &key, encryption).await?);
    let Some(condition) = condition else {
        return Err(unmet_condition(&state.objects, bucket, &key).await);
    };
    let call = request.call_mark(&condition);
    if condition != Condition::None && payload.length() > PRECHECK_BYTES {
        // The store checks the condition again, atomically with the write.
        precheck(&state.objects, bucket, &key, &condition, call).await?;
    }
    let needs_object = !condition.holds(None);
    let target = PutTarget {
        bucket,
        key: key.clone(),
        condition,
    };
    match put_in_call(&state.objects, target, call, &mut payload).await {
        Ok(info) => {
            let mut reply = upload_reply(&info, payload.checksum());
            reply.number_header("x-amz-object-size", info.size);
            encryption::add_headers_of_new(&mut reply, &info.metadata, &request.fields);
            Ok(with_expiration(state, request, &info, reply).await)
        }
        // S3 answers 404 if the key is absent, 412 if it holds another object.
        Err(StoreError::PreconditionFailed) if needs_object => Err(unmet_condition(&state.objects, bucket, &key).await),
        Err(error) => Err(error.into()),
    }
}
