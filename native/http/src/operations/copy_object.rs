//! CopyObject.

use crate::access::object::authorized_encryption;
use crate::errors::{Failure, code};
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::copying::{self, CopyTarget, RESTARTS, algorithm_of, open_source};
use crate::operations::lifecycle_headers::with_expiration;
use crate::operations::precondition::{precheck, put_in_call, unmet_condition};
use crate::request::Request;
use crate::request::attributes_of_copy::{AttributesOfCopy, loses_in_copy};
use crate::request::conditions;
use crate::request::copy_source::CopySource;
use crate::request::encryption;
use crate::request::object_lock;
use crate::state::ServerState;
use crate::state::settings::Settings;
use openlake_checksum::Algorithm;
use openlake_object::{AskedEncryption, Condition, PutTarget, StoreError, Versioning};

/// CopyObject. A copy onto itself, which changes metadata, takes effect only while the object is the one that was read: otherwise it would
/// bring back what was overwritten meanwhile.
pub(crate) async fn copy_object<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
) -> Result<Reply<O::Reader>, Failure> {
    let source = CopySource::read(&request.fields)?;
    let attributes = AttributesOfCopy::read(&request.fields)?;
    let lock = object_lock::read(&request.fields)?;
    let encryption = encryption::read(&request.fields)?;
    let wanted = request.fields.get("x-amz-checksum-algorithm").map(checksum_named).transpose()?;
    let condition = conditions::of_write(&request.fields, false)?;
    let (bucket, key) = request.object(&state.objects).await?;
    let Some(condition) = condition else {
        return Err(unmet_condition(&state.objects, bucket, &key).await);
    };
    // With a version named, a copy onto itself brings that one back as the newest.
    let names_older = source.version.is_some() && bucket.versioning != Versioning::Off;
    let is_itself = !names_older && (request.address.bucket.as_ref(), &source.key) == (Some(&source.bucket), &key);
    let name = request.address.bucket.as_deref().unwrap_or_default();
    let asks_for_nothing = is_itself && !attributes.changes_something() && wanted.is_none() && encryption == AskedEncryption::ByBucket;
    let lock = object_lock::of_new(&state.objects, name, bucket, lock).await?;
    let etag_algorithm = state.objects.etag_of_new(name, encryption.has_customer_key()).await?;
    let call = request.call_mark(&condition);
    if condition != Condition::None {
        precheck(&state.objects, bucket, &key, &condition, call).await?;
    }
    for _ in 0..RESTARTS {
        // No two bodies have the same key, so each try gets a new one. It may be denied, so it precedes the read of the source.
        let new_encryption = authorized_encryption(state, request, bucket, &key, encryption.clone()).await?;
        let (opened, reader) = open_source(state, request, &source, None, settings.tables.limits.object_bytes).await?;
        let info = &opened.info;
        if is_itself && !condition.holds(Some((info.etag, info.etag_parts))) {
            return Err(Failure::plain(code::PreconditionFailed));
        }
        let checksum = wanted.or(algorithm_of(&info.metadata)).unwrap_or(Algorithm::Crc64Nvme);
        let mut metadata = attributes.over(&info.metadata)?;
        metadata.pairs.extend_from_slice(&lock.pairs);
        // A copy onto itself is how an object gets its bucket's default encryption, or loses an encryption or a storage class.
        if asks_for_nothing && new_encryption.is_none() && !loses_in_copy(&info.metadata) {
            return Err(Failure::new(
                code::InvalidRequest,
                "This copy request is illegal because it is trying to copy an object to itself without changing the object's metadata, storage class, website redirect location or encryption attributes.",
            ));
        }
        metadata.pairs.extend(new_encryption.iter().flat_map(|new| new.pairs.clone()));
        let copy = CopyTarget {
            metadata,
            checksum: Some(checksum),
            etag_algorithm,
            data_key: new_encryption.map(|new| new.key),
            customer_key: None,
        };
        let mut body = copying::body(state, &opened, reader, copy);
        let target = PutTarget {
            bucket,
            key: key.clone(),
            condition: if is_itself {
                Condition::Version(info.version)
            } else {
                condition.clone()
            },
        };
        match put_in_call(&state.objects, target, call, &mut body).await {
            Ok(stored) => {
                let reply = copying::result("CopyObjectResult", request, &opened, &stored);
                return Ok(with_expiration(state, request, &stored, reply).await);
            }
            Err(StoreError::PreconditionFailed) if is_itself => {}
            Err(StoreError::PreconditionFailed) if !condition.holds(None) => {
                return Err(unmet_condition(&state.objects, bucket, &key).await);
            }
            Err(error) => copying::may_restart(state, &source, &opened, body, error).await?,
        }
    }
    Err(copying::overwritten_too_often())
}

fn checksum_named(name: &str) -> Result<Algorithm, Failure> {
    Algorithm::from_header(name).ok_or_else(|| {
        let known = Algorithm::ALL.map(Algorithm::name).join(", ");
        Failure::new(
            code::InvalidRequest,
            format!("Checksum algorithm provided is unsupported. Please try again with any of the valid types: [{known}]"),
        )
        .with_element("Header", "x-amz-checksum-algorithm".to_owned())
    })
}
