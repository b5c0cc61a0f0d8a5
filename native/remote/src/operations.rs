//! The S3 operations on a remote bucket, and the checks of their responses.

use crate::access::Access;
use crate::bucket::{Call, Content, Download, ListedPage, Payload, RemoteBucket, RemoteObject, Target};
use crate::document::{self, ErrorDocument, child, malformed, read_document, read_listing, read_object, refusal};
use crate::error::{Fault, RemoteError};
use crate::exchange::{MAX_DOCUMENT_BYTES, Outgoing, Response, exchange};
use crate::request::Request;
use crate::service::Service;
use bytes::Bytes;
use openlake_checksum::{base64, md5};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const MAX_KEYS: usize = 1000;
/// Twice a page of the longest keys, all percent-encoded.
const MAX_LISTING_BYTES: usize = 8 << 20;
/// S3 returns empty pages while it skips delete markers.
const MAX_EMPTY_PAGES: usize = 10_000;
/// The headers of a cache bucket's responses to HeadBucket and to a write, which succeeds even if nothing is stored.
const CACHE_SIZE: &str = "x-openlake-cache-max-bytes";
const CACHE_WRITE: &str = "x-openlake-cache-write";

pub(crate) struct S3Bucket {
    pub service: Rc<Service>,
    pub access: Access,
    pub target: Target,
}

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
            _ => return Err(malformed("the body does not have the requested length")),
        }
        Ok(piece)
    }
}

impl S3Bucket {
    fn request(&self, operation: &'static str, method: &'static str, key: Option<&str>) -> Request {
        Request {
            operation,
            method,
            key: key.map(|key| [&self.target.prefix, key].concat()),
            query: Vec::new(),
            headers: Vec::new(),
        }
    }

    fn subject(&self, request: &Request) -> String {
        let Target {
            remote, bucket, prefix, ..
        } = &self.target;
        let key = request.key.as_ref().unwrap_or(prefix);
        format!("remote {remote}: {} {bucket}/{}", request.operation, key.escape_debug())
    }

    /// The response to a read. `read` checks it.
    async fn read<T>(&self, request: &Request, read: impl AsyncFnOnce(Response) -> Result<T, RemoteError>) -> Result<T, RemoteError> {
        let reading = async {
            request.check()?;
            read(exchange(&self.service, &self.access, request, &mut Outgoing::new(None)).await?).await
        };
        reading.await.map_err(|error| about(&self.subject(request), error))
    }

    /// Sends a request that has an effect. `read` gets the response and its body; what it cannot read leaves the request in doubt.
    fn write<'a, T: 'a>(
        &'a self,
        mut request: Request,
        payload: Option<Payload<'a>>,
        read: fn(&Response, &[u8]) -> Result<T, RemoteError>,
    ) -> Call<'a, T> {
        if let Some(payload) = &payload {
            request = request.header("content-md5", base64::encode(&payload.md5));
        }
        if request.method != "DELETE" {
            request = request.header("content-length", payload.as_ref().map_or(0, |payload| payload.length));
        }
        Box::pin(async move {
            let mut body = Outgoing::new(payload);
            let writing = async {
                request.check()?;
                self.learn_clock().await?;
                let mut response = exchange(&self.service, &self.access, &request, &mut body).await?;
                let in_doubt = |error| RemoteError {
                    is_in_doubt: true,
                    ..error
                };
                let text = response.read_all(MAX_DOCUMENT_BYTES).await.map_err(in_doubt)?;
                match ErrorDocument::read(&text) {
                    Some(document) => Err(refusal(&response.head, Some(&document), request.method)),
                    None if response.head.get(CACHE_WRITE).is_some() => Err(RemoteError::new(
                        Fault::Denied,
                        "it is a cache bucket, which may drop any object, expected a durable one",
                    )),
                    None => read(&response, &text).map_err(in_doubt),
                }
            };
            let written = writing.await;
            written.map_err(|error| body.failure.unwrap_or_else(|| about(&self.subject(&request), error)))
        })
    }

    /// Any response tells the remote's time. Without it, a node whose clock is ahead would sign a write that stays valid for too long.
    async fn learn_clock(&self) -> Result<(), RemoteError> {
        if self.service.has_answered.get() || self.access.credentials.is_none() {
            return Ok(());
        }
        let request = self.request("HeadBucket", "HEAD", None);
        match exchange(&self.service, &self.access, &request, &mut Outgoing::new(None)).await {
            Ok(mut response) => response.next().await.map(drop),
            Err(_) if self.service.has_answered.get() => Ok(()),
            Err(error) => Err(error),
        }
    }

    async fn head_of(&self, key: &str, etag: &str) -> Result<RemoteObject, RemoteError> {
        let request = self.request("HeadObject", "HEAD", Some(key));
        self.read(&request, async |response| require_etag(read_head(response).await?, etag))
            .await
    }

    /// Without a Content-Length, only a HEAD tells the size.
    async fn download(&self, key: &str, etag: &str, range: Option<Range<u64>>) -> Result<Download, RemoteError> {
        let mut request = self
            .request("GetObject", "GET", Some(key))
            .header("if-match", format!("\"{etag}\""));
        if let Some(Range { start, end }) = range {
            request = request.header("range", format!("bytes={start}-{}", end - 1));
        }
        let response = self.read(&request, async |response| Ok(response)).await?;
        let (head, subject) = (&response.head, self.subject(&request));
        let whole = |size| Some((0..size, size));
        let extent = match (head.get("content-range"), head.status, response.left_bytes()) {
            (Some(text), ..) => read_content_range(text),
            (None, 200, Some(size)) => whole(size),
            (None, 200, None) => whole(self.head_of(key, etag).await?.size),
            _ => None,
        };
        let check = || {
            let (sent, size) = extent.ok_or_else(|| malformed("the response has no valid Content-Range"))?;
            let (object, wanted) = (require_etag(read_object(head, size)?, etag)?, range.unwrap_or(0..size));
            if wanted.end > size {
                return Err(RemoteError::new(Fault::Changed, format!("the object has only {size} bytes")));
            }
            if sent != wanted || response.left_bytes().is_some_and(|length| length != wanted.end - wanted.start) {
                return Err(malformed(format!("the response does not have exactly the bytes {wanted:?}")));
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

    async fn list_page(&self, prefix: &str, after: &str, limit: usize) -> Result<ListedPage, RemoteError> {
        let base = &self.target.prefix;
        let (whole_prefix, whole_after) = ([base, prefix].concat(), [base, after].concat());
        // MinIO refuses a start outside the prefix.
        if after > prefix && !after.starts_with(prefix) {
            return Ok(ListedPage::default());
        }
        let start = Some(&whole_after).filter(|_| !after.is_empty() && after >= prefix);
        let (limit, mut token) = (limit.clamp(1, MAX_KEYS), None);
        for page in 1.. {
            let mut request = self
                .request("ListObjectsV2", "GET", None)
                .query("list-type", 2)
                .query("max-keys", limit);
            request = request.query("encoding-type", "url").query("prefix", &whole_prefix);
            request.query.extend(start.map(|start| ("start-after", start.clone())));
            request.query.extend(token.clone().map(|token| ("continuation-token", token)));
            let read = async |mut response: Response| {
                let mut listing = read_document(&response.read_all(MAX_LISTING_BYTES).await?, "ListBucketResult", read_listing)?;
                // The object that is named like the link's prefix would have the empty key.
                listing.objects.retain(|listed| listed.key != *base);
                let mut previous = &whole_after;
                for key in listing.objects.iter().map(|listed| &listed.key) {
                    if key <= previous || !key.starts_with(&whole_prefix) {
                        return Err(malformed(format!("the listing has {key:?} after {previous:?}")));
                    }
                    previous = key;
                }
                let is_stuck = listing.token.is_none() || listing.token == token || page == MAX_EMPTY_PAGES;
                match listing.is_truncated && listing.objects.is_empty() && is_stuck {
                    true => Err(malformed("the listing is truncated, and does not advance")),
                    false => Ok(listing),
                }
            };
            let mut listing = self.read(&request, read).await.map_err(|error| match error.fault {
                Fault::Rejected | Fault::NotFound => RemoteError::new(Fault::Denied, error.text),
                _ => error,
            })?;
            if listing.is_truncated && listing.objects.is_empty() {
                token = listing.token;
                continue;
            }
            let is_truncated = listing.is_truncated || listing.objects.len() > limit;
            listing.objects.truncate(limit);
            let mut objects = listing.objects;
            objects.iter_mut().for_each(|listed| listed.key.replace_range(..base.len(), ""));
            return Ok(ListedPage { objects, is_truncated });
        }
        unreachable!("the last page is an error")
    }

    fn remove(&self, request: Request) -> Call<'_, ()> {
        Box::pin(async {
            match self.write(request, None, |_, _| Ok(())).await {
                Err(error) if error.fault == Fault::NotFound => Ok(()),
                removed => removed,
            }
        })
    }
}

impl RemoteBucket for S3Bucket {
    fn endpoint(&self) -> &str {
        &self.access.host
    }
    fn first_part_bytes<'a>(&'a self, key: &'a str) -> Call<'a, Option<u64>> {
        let request = self.request("HeadObject", "HEAD", Some(key)).query("partNumber", 1);
        let read = async |response: Response| {
            let is_part = response.head.get("x-amz-mp-parts-count").is_some();
            Ok(Some(read_head(response).await?.size).filter(|_| is_part))
        };
        Box::pin(async move { self.read(&request, read).await })
    }
    fn timeout(&self) -> Duration {
        self.access.timeout
    }
    fn max_requests(&self) -> usize {
        self.access.max_requests
    }
    fn is_cache(&self) -> Call<'_, bool> {
        let read = async |mut response: Response| response.next().await.map(|_| response.head.get(CACHE_SIZE).is_some());
        Box::pin(async move { self.read(&self.request("HeadBucket", "HEAD", None), read).await })
    }
    fn head<'a>(&'a self, key: &'a str) -> Call<'a, RemoteObject> {
        Box::pin(async move { self.read(&self.request("HeadObject", "HEAD", Some(key)), read_head).await })
    }
    fn get<'a>(&'a self, key: &'a str, etag: &'a str, range: Option<Range<u64>>) -> Call<'a, Download> {
        Box::pin(async move {
            // HTTP cannot express an empty range.
            if !range.as_ref().is_some_and(Range::is_empty) {
                return self.download(key, etag, range).await;
            }
            let (object, content) = (self.head_of(key, etag).await?, Box::new(None::<Bytes>));
            Ok(Download { object, content })
        })
    }
    fn list<'a>(&'a self, prefix: &'a str, after: &'a str, limit: usize) -> Call<'a, ListedPage> {
        Box::pin(self.list_page(prefix, after, limit))
    }
    fn put<'a>(&'a self, key: &'a str, headers: &'a [(String, String)], payload: Payload<'a>) -> Call<'a, String> {
        let request = self.request("PutObject", "PUT", Some(key)).describing(headers);
        self.write(request, Some(payload), |response, _| document::etag(response.head.get("etag")))
    }
    fn delete<'a>(&'a self, key: &'a str) -> Call<'a, ()> {
        self.remove(self.request("DeleteObject", "DELETE", Some(key)))
    }
    fn create_upload<'a>(&'a self, key: &'a str, headers: &'a [(String, String)]) -> Call<'a, String> {
        let request = self.request("CreateMultipartUpload", "POST", Some(key)).query("uploads", "");
        self.write(request.describing(headers), None, |_, body| {
            read_document(
                body,
                "InitiateMultipartUploadResult",
                |root| Ok(child(root, "UploadId")?.to_owned()),
            )
        })
    }
    fn put_part<'a>(&'a self, key: &'a str, upload: &'a str, number: u16, payload: Payload<'a>) -> Call<'a, String> {
        let request = self.request("UploadPart", "PUT", Some(key)).query("uploadId", upload);
        let request = request.query("partNumber", number);
        self.write(request, Some(payload), |response, _| document::etag(response.head.get("etag")))
    }
    fn complete_upload<'a>(&'a self, key: &'a str, upload: &'a str, etags: &'a [String]) -> Call<'a, String> {
        Box::pin(async move {
            let part = |(number, etag): (u32, &String)| {
                let etag = etag.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
                format!("<Part><PartNumber>{number}</PartNumber><ETag>\"{etag}\"</ETag></Part>")
            };
            let parts: String = (1..).zip(etags).map(part).collect();
            let body =
                format!("<CompleteMultipartUpload xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\">{parts}</CompleteMultipartUpload>");
            let payload = Payload {
                length: body.len() as u64,
                md5: md5::digest(body.as_bytes()),
                content: &mut Some(Bytes::from(body)),
            };
            let request = self.request("CompleteMultipartUpload", "POST", Some(key)).query("uploadId", upload);
            let completing = self.write(request.header("content-type", "application/xml"), Some(payload), |_, body| {
                read_document(body, "CompleteMultipartUploadResult", |root| {
                    document::etag(child(root, "ETag").ok())
                })
            });
            completing.await
        })
    }
    fn abort_upload<'a>(&'a self, key: &'a str, upload: &'a str) -> Call<'a, ()> {
        self.remove(self.request("AbortMultipartUpload", "DELETE", Some(key)).query("uploadId", upload))
    }
}

fn about(subject: &str, error: RemoteError) -> RemoteError {
    let text = format!("{subject}: {error}");
    RemoteError { text, ..error }
}

async fn read_head(mut response: Response) -> Result<RemoteObject, RemoteError> {
    response.next().await?;
    let size = response.head.get("content-length").and_then(|text| text.parse().ok());
    read_object(&response.head, size.ok_or_else(|| malformed("the response has no Content-Length"))?)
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
