//! Keys that a remote reads differently than this cluster: as another key, or not at all.

use crate::error::{Fault, RemoteError};
use crate::failure::{Failure, about};
use crate::listing::{is_listed, list};
use crate::request::Request;
use crate::s3_bucket::{S3Bucket, not_normalized};
use openlake_codec::uri::encode_key;
use unicode_normalization::{UnicodeNormalization, is_nfc};

/// MinIO stores the key `a/` under the name `a__XLDIR__`.
const MINIO_FOLDER: &str = "__XLDIR__";

/// Whether a remote may list an object under another name than this one that it was stored with.
pub(crate) fn may_be_renamed(key: &str) -> bool {
    !is_nfc(key) || key.ends_with(MINIO_FOLDER)
}

fn other_spelling(key: &str) -> Option<String> {
    let other = match key.strip_suffix(MINIO_FOLDER) {
        Some(folder) => format!("{folder}/"),
        None if key.is_ascii() => return None,
        None if is_nfc(key) => key.nfd().collect(),
        None => key.nfc().collect(),
    };
    (other != key).then_some(other)
}

/// Whether a request for this key would reach the object of another spelling.
pub(crate) async fn is_alias(bucket: &S3Bucket, key: &str) -> Result<bool, RemoteError> {
    let Some(other) = other_spelling(key) else { return Ok(false) };
    let Some(etag) = etag_at(bucket, key).await? else {
        return Ok(false);
    };
    match is_listed(bucket, key).await {
        Ok(true) => return Ok(false),
        // The credentials of a linked backup may lack the permission to list.
        Err(error) if error.fault != Fault::Denied => return Err(error),
        _ => {}
    }
    // A listing can lack a key for other reasons: MinIO lists nothing below the name of an object.
    Ok(bucket.access.normalizes_keys || etag_at(bucket, &other).await? == Some(etag))
}

async fn etag_at(bucket: &S3Bucket, key: &str) -> Result<Option<String>, RemoteError> {
    match bucket.read(&bucket.request("HeadObject", "HEAD", Some(key))).await {
        Ok(response) => Ok(Some(response.head.get("etag").unwrap_or_default().to_owned())),
        Err(failure) => match narrow(bucket, key, failure).await.error {
            error if matches!(error.fault, Fault::NotFound | Fault::Rejected) => Ok(None),
            error => Err(error),
        },
    }
}

/// A remote that is known to normalize lists the spelling that was uploaded last. A read of another one would get that object.
pub(crate) async fn refuse_unlisted(bucket: &S3Bucket, key: &str, request: &Request) -> Result<(), RemoteError> {
    match request.key.as_ref().is_some_and(|whole| bucket.would_normalize(whole)) && !is_listed(bucket, key).await? {
        true => Err(about(&bucket.subject(request), not_normalized())),
        false => Ok(()),
    }
}

pub(crate) async fn refuse_alias(bucket: &S3Bucket, key: &str, request: &Request) -> Result<(), RemoteError> {
    let text = "the remote takes the key for another one, such as its other Unicode normalization: rename or delete it";
    // Any upload of such a key is refused without a request.
    match !request.key.as_ref().is_some_and(|whole| bucket.would_normalize(whole)) && is_alias(bucket, key).await? {
        true => Err(about(&bucket.subject(request), RemoteError::new(Fault::Rejected, text))),
        false => Ok(()),
    }
}

/// Some stores and proxies drop a header, such as one with an underscore, which breaks the signature of only that object.
pub(crate) async fn narrow_upload(bucket: &S3Bucket, key: &str, mut failure: Failure) -> Failure {
    if failure.code != "SignatureDoesNotMatch" {
        return narrow(bucket, key, failure).await;
    }
    if list(bucket, "", "", 1).await.is_ok() {
        failure.error.fault = Fault::Rejected;
        failure.error.text += " (other requests succeed, so the remote or a proxy alters this key or its metadata: rewrite or delete it)";
    }
    failure
}

/// A server or proxy that rewrites a path, such as `a//b`, redirects the request or breaks its signature. That looks like a fault of the
/// whole remote, but concerns only this key if a listing succeeds.
pub(crate) async fn narrow(bucket: &S3Bucket, key: &str, mut failure: Failure) -> Failure {
    let may_be_rewritten = failure.code == "SignatureDoesNotMatch" || (300..400).contains(&failure.status);
    let is_unusual = key.starts_with('/') || key.ends_with('/') || key.contains("//") || encode_key(key) != key;
    if may_be_rewritten && is_unusual && list(bucket, "", "", 1).await.is_ok() {
        failure.error.fault = Fault::Rejected;
        failure.error.text += " (other requests succeed, so the remote or a proxy alters this key: rename or delete it)";
    }
    failure
}
