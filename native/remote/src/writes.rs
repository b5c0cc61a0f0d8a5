//! Uploads and deletes. None of them touches the object of another key.

use crate::attributes::strong_etag;
use crate::bucket::Payload;
use crate::error::{Fault, RemoteError};
use crate::failure::{has_store_headers, malformed};
use crate::listing::{confirm, is_listed};
use crate::names::{is_alias, may_be_renamed, narrow, narrow_upload, refuse_alias};
use crate::request::Request;
use crate::s3_bucket::{ReadResult, S3Bucket};
use bytes::Bytes;
use openlake_checksum::md5;
use openlake_codec::xml::{CompletedPart, completed_etag, completion, upload_id};
use openlake_codec::{Head, Malformed};

pub(crate) async fn put(bucket: &S3Bucket, key: &str, headers: &[(String, String)], payload: Payload<'_>) -> Result<String, RemoteError> {
    let request = bucket.request("PutObject", "PUT", Some(key)).describing(headers);
    let read: ReadResult<(String, bool)> = |head, body| Ok((etag_in_head(head, body)?, has_store_headers(head)));
    let (etag, is_of_store) = commit(bucket, key, request, payload, read).await?;
    if !is_of_store {
        confirm(bucket, key, Some(&etag), false).await?;
    }
    Ok(etag)
}

pub(crate) async fn create_upload(bucket: &S3Bucket, key: &str, headers: &[(String, String)]) -> Result<String, RemoteError> {
    let request = bucket.request("CreateMultipartUpload", "POST", Some(key)).query("uploads", "");
    refuse_alias(bucket, key, &request).await?;
    send(bucket, key, request.describing(headers), None, |_, body| {
        upload_id(body).map_err(unreadable)
    })
    .await
}

pub(crate) async fn put_part(bucket: &S3Bucket, key: &str, upload: &str, number: u16, payload: Payload<'_>) -> Result<String, RemoteError> {
    let request = bucket.request("UploadPart", "PUT", Some(key)).query("uploadId", upload);
    send(bucket, key, request.query("partNumber", number), Some(payload), etag_in_head).await
}

pub(crate) async fn complete_upload(bucket: &S3Bucket, key: &str, upload: &str, etags: &[String]) -> Result<String, RemoteError> {
    let body = completion(etags.iter().map(|etag| CompletedPart { etag, crc64: None }));
    let payload = Payload {
        length: body.len() as u64,
        md5: md5::digest(body.as_bytes()),
        content: &mut Some(Bytes::from(body)),
    };
    let request = bucket
        .request("CompleteMultipartUpload", "POST", Some(key))
        .query("uploadId", upload);
    let read: ReadResult<String> = |_, body| strong_etag(Some(&completed_etag(body).map_err(unreadable)?));
    commit(bucket, key, request.header("content-type", "application/xml"), payload, read).await
}

pub(crate) async fn abort_upload(bucket: &S3Bucket, key: &str, upload: &str) -> Result<(), RemoteError> {
    let request = bucket
        .request("AbortMultipartUpload", "DELETE", Some(key))
        .query("uploadId", upload);
    match bucket.write(request, None, refuse_page).await {
        Err(failure) if failure.error.fault != Fault::NotFound && !failure.is_invalid_name() => Err(failure.error),
        _ => Ok(()),
    }
}

/// A key that the remote cannot have is deleted already. Otherwise, one refused name would leave a delete pending for ever.
pub(crate) async fn delete(bucket: &S3Bucket, key: &str) -> Result<(), RemoteError> {
    let request = bucket.request("DeleteObject", "DELETE", Some(key));
    if is_alias(bucket, key).await? {
        return Ok(());
    }
    let read: ReadResult<bool> = |head, body| refuse_page(head, body).map(|()| has_store_headers(head));
    let failure = match bucket.write(request, None, read).await {
        Ok(false) => return confirm(bucket, key, None, false).await,
        Err(failure) if failure.error.fault != Fault::NotFound && !failure.is_invalid_name() => narrow(bucket, key, failure).await,
        _ => return Ok(()),
    };
    // Stores refuse names with many more codes than can be known.
    match failure.error.fault == Fault::Rejected && !is_listed(bucket, key).await? {
        true => Ok(()),
        false => Err(failure.error),
    }
}

/// A proxy can answer with a page of its own, whereas a store sends no body, or at most an XML document.
fn refuse_page(head: &Head, body: &[u8]) -> Result<(), RemoteError> {
    let (body, is_html) = (
        body.trim_ascii(),
        head.get("content-type").is_some_and(|kind| kind.contains("html")),
    );
    match body.is_empty() || body.starts_with(b"<?xml") && !is_html {
        true => Ok(()),
        false => Err(malformed("the response is a web page")),
    }
}

/// Sends a request that creates or replaces an object.
async fn commit<T>(bucket: &S3Bucket, key: &str, request: Request, payload: Payload<'_>, read: ReadResult<T>) -> Result<T, RemoteError> {
    refuse_alias(bucket, key, &request).await?;
    let checked_again = may_be_renamed(key).then(|| request.clone());
    let etag = send(bucket, key, request, Some(payload), read).await?;
    // A remote that has stored it under another name would let that key overwrite it unnoticed.
    if let Some(request) = checked_again {
        refuse_alias(bucket, key, &request).await?;
    }
    Ok(etag)
}

async fn send<T>(
    bucket: &S3Bucket,
    key: &str,
    request: Request,
    payload: Option<Payload<'_>>,
    read: ReadResult<T>,
) -> Result<T, RemoteError> {
    match bucket.write(request, payload, read).await {
        Ok(text) => Ok(text),
        Err(failure) => Err(narrow_upload(bucket, key, failure).await.error),
    }
}

fn etag_in_head(head: &Head, body: &[u8]) -> Result<String, RemoteError> {
    refuse_page(head, body)?;
    strong_etag(head.get("etag"))
}

fn unreadable(cause: Malformed) -> RemoteError {
    match cause.is_permanent {
        true => RemoteError::new(Fault::Rejected, cause.text),
        false => malformed(cause.text),
    }
}
