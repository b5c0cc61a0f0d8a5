//! A link's prefix at its remote, and what all reads and all writes there have in common.

use crate::access::Access;
use crate::bucket::{Payload, Target};
use crate::error::{Fault, RemoteError};
use crate::exchange::{MAX_DOCUMENT_BYTES, Outgoing, Response, exchange};
use crate::failure::{Failure, about};
use crate::request::Request;
use crate::service::Service;
use openlake_checksum::base64;
use openlake_codec::xml::ErrorDocument;
use openlake_codec::{CACHE_WRITE_HEADER, Head};
use std::cell::Cell;
use std::rc::Rc;
use unicode_normalization::is_nfc;

pub(crate) struct S3Bucket {
    pub service: Rc<Service>,
    pub access: Access,
    pub target: Target,
    pub are_keys_expired: Cell<bool>,
}

/// Reads the head and body of a write's response.
pub(crate) type ReadResult<T> = fn(&Head, &[u8]) -> Result<T, RemoteError>;

pub(crate) fn not_normalized() -> RemoteError {
    let text = "the key is not in Unicode normalization form C (NFC), so the remote would take it for another key: rename it";
    RemoteError::new(Fault::Rejected, text)
}

impl S3Bucket {
    pub(crate) fn request(&self, operation: &'static str, method: &'static str, key: Option<&str>) -> Request {
        Request::new(operation, method, key.map(|key| [&self.target.prefix, key].concat()))
    }

    /// The start of an error's text.
    pub(crate) fn subject(&self, request: &Request) -> String {
        let Target {
            remote, bucket, prefix, ..
        } = &self.target;
        let key = request.key.as_ref().unwrap_or(prefix);
        format!("remote {remote}: {} {bucket}/{}", request.operation, key.escape_debug())
    }

    /// Whether the remote is known to take this key for its normalized form, which is another key here.
    pub(crate) fn would_normalize(&self, whole_key: &str) -> bool {
        self.access.normalizes_keys && !is_nfc(whole_key)
    }

    fn check(&self, request: &Request) -> Result<(), RemoteError> {
        if matches!(request.method, "PUT" | "POST") && request.key.as_ref().is_some_and(|key| self.would_normalize(key)) {
            return Err(not_normalized());
        }
        request.check()
    }

    fn named(&self, request: &Request, failure: Failure) -> Failure {
        if failure.code == "ExpiredToken" && failure.error.fault == Fault::Denied {
            self.are_keys_expired.set(true);
        }
        let error = about(&self.subject(request), failure.error);
        Failure { error, ..failure }
    }

    /// Sends a request that has no effect. The connection of a HEAD is free at once.
    pub(crate) async fn read(&self, request: &Request) -> Result<Response, Failure> {
        let reading = async {
            self.check(request)?;
            let mut response = exchange(&self.service, &self.access, request, &mut Outgoing::new(None)).await?;
            if request.method == "HEAD" {
                response.next().await?;
            }
            Ok(response)
        };
        reading.await.map_err(|failure| self.named(request, failure))
    }

    /// Sends a request that has an effect. What `read` cannot read leaves it in doubt.
    pub(crate) async fn write<T>(&self, mut request: Request, payload: Option<Payload<'_>>, read: ReadResult<T>) -> Result<T, Failure> {
        if let Some(payload) = &payload {
            request = request.header("content-md5", base64::encode(&payload.md5));
        }
        if request.method != "DELETE" {
            request = request.header("content-length", payload.as_ref().map_or(0, |payload| payload.length));
        }
        let mut body = Outgoing::new(payload);
        let writing = async {
            self.check(&request)?;
            self.learn_clock().await?;
            let mut response = exchange(&self.service, &self.access, &request, &mut body).await?;
            let in_doubt = |error| RemoteError {
                is_in_doubt: true,
                ..error
            };
            let text = response.read_all(MAX_DOCUMENT_BYTES).await.map_err(in_doubt)?;
            if let Some(document) = ErrorDocument::parse(&text) {
                return Err(Failure::of_response(&response.head, Some(&document), request.method));
            }
            if response.head.get(CACHE_WRITE_HEADER).is_some() {
                let text = "it is a cache bucket, which may drop any object, expected a durable one";
                return Err(RemoteError::new(Fault::Denied, text).into());
            }
            Ok(read(&response.head, &text).map_err(in_doubt)?)
        };
        let written = writing.await;
        written.map_err(|failure| body.failure.map_or_else(|| self.named(&request, failure), Failure::from))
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
            Err(failure) => Err(failure.error),
        }
    }
}
