//! HEAD and GET. They return the object as it is stored, or an error.

use crate::attributes::{read_checksum, read_object};
use crate::bucket::{Call, Content, Download, RemoteObject};
use crate::error::{Fault, RemoteError};
use crate::exchange::Response;
use crate::failure::{Failure, about, has_store_headers, has_type_of_page, malformed, unusable};
use crate::listing::{confirm, is_listed};
use crate::names::{narrow, refuse_unlisted};
use crate::request::Request;
use crate::s3_bucket::S3Bucket;
use bytes::Bytes;
use openlake_codec::{Framing, Head};
use std::ops::Range;

/// The body of a GET, which has exactly `left_bytes` more.
struct ObjectBody {
    response: Response,
    left_bytes: u64,
    subject: String,
}

impl Content for Option<Bytes> {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async { Ok(self.take()) })
    }
}

impl Content for ObjectBody {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async { self.read().await.map_err(|error| about(&self.subject, error)) })
    }
}

impl ObjectBody {
    /// The last piece waits for the end of the body, which callers that count bytes do not ask for.
    async fn read(&mut self) -> Result<Option<Bytes>, RemoteError> {
        let piece = self.response.next().await?;
        match self.left_bytes.checked_sub(piece.as_ref().map_or(0, Bytes::len) as u64) {
            Some(0) if self.response.next().await?.is_none() => self.left_bytes = 0,
            Some(left @ 1..) if piece.is_some() => self.left_bytes = left,
            Some(1..) if self.response.head.framing == Framing::UntilClose => return Err(malformed("the body is cut off")),
            _ => return Err(unusable("the body does not have the requested length")),
        }
        Ok(piece)
    }
}

pub(crate) async fn head(bucket: &S3Bucket, key: &str) -> Result<RemoteObject, RemoteError> {
    let request = bucket.request("HeadObject", "HEAD", Some(key));
    refuse_unlisted(bucket, key, &request).await?;
    let head = match read_as_stored(bucket, &request, true).await {
        Ok(response) => response.head,
        Err(failure) => return Err(explain_head(bucket, key, failure).await),
    };
    let read = || {
        let size = head
            .number("content-length")
            .ok_or_else(|| unusable("the response has no Content-Length"))?;
        let object = describe(bucket, &head, size)?;
        let checksum = read_checksum(&head);
        Ok(RemoteObject { checksum, ..object })
    };
    let object = read().map_err(|error| about(&bucket.subject(&request), error))?;
    // A GET needs no such check, because its ETag must be a known one.
    if !has_store_headers(&head) {
        confirm(bucket, key, Some(&object.etag), has_type_of_page(&head)).await?;
    }
    Ok(object)
}

/// The refusal of a HEAD has no code. It may be about the credentials, about this object, or about a key that does not exist, as with an
/// invalid name or under a policy that limits listings to a prefix. A listing tells these apart.
async fn explain_head(bucket: &S3Bucket, key: &str, failure: Failure) -> RemoteError {
    let failure = narrow(bucket, key, failure).await;
    if !failure.is_refusal() {
        return failure.error;
    }
    match is_listed(bucket, key).await {
        Ok(true) => failure.error,
        Ok(false) => RemoteError::new(Fault::NotFound, failure.error.text),
        Err(error) => error,
    }
}

pub(crate) async fn part_bytes(bucket: &S3Bucket, key: &str, number: u16) -> Result<Option<u64>, RemoteError> {
    match bucket
        .read(&bucket.request("HeadObject", "HEAD", Some(key)).query("partNumber", number))
        .await
    {
        // A remote that ignores the parameter describes the whole object, without a count.
        Ok(Response { head, .. }) => Ok(head.number("x-amz-mp-parts-count").and(head.number("content-length"))),
        // A denial says nothing about the parameter.
        Err(failure) if matches!(failure.error.fault, Fault::Rejected | Fault::Changed) && failure.status != 403 => Ok(None),
        Err(failure) => Err(failure.error),
    }
}

pub(crate) async fn get(bucket: &S3Bucket, key: &str, etag: &str, range: Option<Range<u64>>) -> Result<Download, RemoteError> {
    // HTTP cannot express an empty range.
    if range.as_ref().is_some_and(Range::is_empty) {
        let (mut object, content) = (head_of(bucket, key, etag).await?, Box::new(None::<Bytes>));
        object.checksum = None;
        return Ok(Download { object, content });
    }
    let mut request = bucket
        .request("GetObject", "GET", Some(key))
        .header("if-match", format!("\"{etag}\""));
    if let Some(Range { start, end }) = range {
        request = request.header("range", format!("bytes={start}-{}", end - 1));
    }
    refuse_unlisted(bucket, key, &request).await?;
    let response = match read_as_stored(bucket, &request, range.is_none()).await {
        Ok(response) => response,
        Err(failure) if failure.is_invalid_name() => return Err(RemoteError::new(Fault::NotFound, failure.error.text)),
        Err(failure) => return Err(narrow(bucket, key, failure).await.error),
    };
    let (head, subject) = (&response.head, bucket.subject(&request));
    let whole = |size| Some((0..size, size));
    let extent = match (head.get("content-range"), head.status, response.left_bytes()) {
        (Some(text), ..) => read_content_range(text),
        (None, 200, Some(size)) => whole(size),
        // Without a Content-Length, only a HEAD tells the size.
        (None, 200, None) => whole(head_of(bucket, key, etag).await?.size),
        _ => None,
    };
    let check = || {
        let (sent, size) = extent.ok_or_else(|| unusable("the response has no valid Content-Range"))?;
        let mut object = require_etag(describe(bucket, head, size)?, etag)?;
        object.checksum = range.is_none().then(|| read_checksum(head)).flatten();
        let wanted = range.unwrap_or(0..size);
        if wanted.end > size {
            return Err(RemoteError::new(Fault::Changed, format!("the object has only {size} bytes")));
        }
        if sent != wanted {
            return Err(unusable(&format!(
                "the range {wanted:?} was ignored, and the response has the bytes {sent:?}"
            )));
        }
        if response.left_bytes().is_some_and(|length| length != wanted.end - wanted.start) {
            return Err(malformed("the response's Content-Length contradicts its Content-Range"));
        }
        Ok((object, wanted.end - wanted.start))
    };
    let (object, left_bytes) = check().map_err(|error| about(&subject, error))?;
    let content = Box::new(ObjectBody {
        response,
        left_bytes,
        subject,
    });
    Ok(Download { object, content })
}

async fn head_of(bucket: &S3Bucket, key: &str, etag: &str) -> Result<RemoteObject, RemoteError> {
    let subject = || bucket.subject(&bucket.request("HeadObject", "HEAD", Some(key)));
    require_etag(head(bucket, key).await?, etag).map_err(|error| about(&subject(), error))
}

/// R2 decompresses an object that is stored with gzip unless the request accepts gzip, and may compress any other object if it does. So
/// gzip is accepted only after a response that looks decompressed, and only a response that looks stored replaces that one.
async fn read_as_stored(bucket: &S3Bucket, request: &Request, wants_checksum: bool) -> Result<Response, Failure> {
    let first = read_with_checksum(bucket, request, wants_checksum).await?;
    if bucket.access.accepts_gzip || !looks_transcoded(&first.head) {
        return Ok(first);
    }
    let second = read_with_checksum(bucket, &request.clone().accepting_gzip(), wants_checksum).await?;
    Ok(if is_gzip(&second.head) && !looks_transcoded(&second.head) {
        second
    } else {
        first
    })
}

/// Some stores refuse a header that they do not know.
async fn read_with_checksum(bucket: &S3Bucket, request: &Request, wants_checksum: bool) -> Result<Response, Failure> {
    let is_unsupported = &bucket.service.refuses_checksum_mode;
    if !wants_checksum || is_unsupported.get() {
        return bucket.read(request).await;
    }
    match bucket.read(&request.clone().header("x-amz-checksum-mode", "ENABLED")).await {
        Err(failure) if failure.is_refusal() && matches!(failure.status, 400 | 501) && !failure.is_invalid_name() => {
            // A HEAD's refusal may be about this object's key in a KMS, and must not end the checksums of all others.
            let is_about_header = failure.status == 501 || failure.error.text.contains("checksum-mode");
            bucket.read(request).await.inspect(|_| is_unsupported.set(is_about_header))
        }
        response => response,
    }
}

fn looks_transcoded(head: &Head) -> bool {
    let has_size = head.get("content-length").or(head.get("content-range")).is_some();
    !has_size || head.get("etag").is_some_and(|etag| etag.starts_with("W/")) || is_decompressed(head)
}

fn is_gzip(head: &Head) -> bool {
    head.get("content-encoding")
        .is_some_and(|codings| codings.to_ascii_lowercase().contains("gzip"))
}

fn is_decompressed(head: &Head) -> bool {
    head.has("x-goog-stored-content-encoding", "gzip") && !is_gzip(head)
}

fn describe(bucket: &S3Bucket, head: &Head, size: u64) -> Result<RemoteObject, RemoteError> {
    match is_decompressed(head) {
        true => Err(unusable("the object is stored with gzip, but was sent decompressed")),
        false => read_object(head, size, bucket.access.has_opaque_etags),
    }
}

/// Not every server evaluates If-Match.
fn require_etag(object: RemoteObject, etag: &str) -> Result<RemoteObject, RemoteError> {
    match object.etag == etag {
        true => Ok(object),
        false => Err(RemoteError::new(Fault::Changed, format!("the ETag is {}, not {etag}", object.etag))),
    }
}

/// The range and the object's size in `bytes 0-9/100`.
fn read_content_range(text: &str) -> Option<(Range<u64>, u64)> {
    let (range, size) = text.strip_prefix("bytes ")?.split_once('/')?;
    let (first, last) = range.split_once('-')?;
    Some((first.parse().ok()?..last.parse::<u64>().ok()?.checked_add(1)?, size.parse().ok()?))
}
