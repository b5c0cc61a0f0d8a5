//! An S3 request, and its encoding as a signed HTTP head.

use crate::config::Credentials;
use crate::error::Result;
use crate::object::Location;
use openlake_arena::{DECLINED_HEADER, Decline};
use openlake_codec::sign::{EMPTY_PAYLOAD, Signable, Signer, UNSIGNED_PAYLOAD, digest};
use openlake_codec::uri::{Query, encode_key};
use openlake_codec::{Framing, Head};
use openlake_io::blocking;

const USER_AGENT: &str = concat!("openlake-client/", env!("CARGO_PKG_VERSION"));
const INVOCATION_HEADER: &str = "amz-sdk-invocation-id";
/// A node responds to a request for its description that has this header with more than a packet too.
const PADDING_HEADER: &str = "x-openlake-padding";
/// More than a jumbo frame, and less than the 16 KiB that a node accepts.
const PADDED_HEAD_BYTES: usize = 12 << 10;
pub(crate) const REQUEST_ID_HEADER: &str = "x-amz-request-id";

/// Gets the head of 100 Continue, and returns whether the body is still to be sent.
pub(crate) type OnContinue<'a> = &'a dyn Fn(&Head) -> Result<bool>;

#[derive(Clone)]
pub(crate) struct Request<'a> {
    pub(crate) method: &'a str,
    /// Empty for a request to the service.
    pub(crate) bucket: &'a str,
    /// Empty for a request to the bucket.
    key: &'a str,
    query: Query,
    headers: Vec<(&'a str, String)>,
    pub(crate) body: Vec<&'a [u8]>,
    /// `None` for object data, which a checksum protects at a fraction of the cost.
    body_sha256: Option<String>,
    /// The request changes what readers see. A duplicate could arrive after a later write, so it gets the full timeout before a retry.
    pub(crate) commits: bool,
    /// A token serves one attempt, so the request is never sent twice.
    pub(crate) has_token: bool,
    /// Its head is longer than any packet.
    pub(crate) is_padded: bool,
    /// Replaces the configured number.
    pub(crate) max_attempts: Option<u32>,
    /// If set, the body is chunked, and waits for 100 Continue.
    pub(crate) on_continue: Option<OnContinue<'a>>,
}

impl<'a> Request<'a> {
    pub(crate) fn for_bucket(method: &'a str, bucket: &'a str) -> Request<'a> {
        Request {
            method,
            bucket,
            key: "",
            query: Query::default(),
            headers: Vec::new(),
            body: Vec::new(),
            body_sha256: Some(EMPTY_PAYLOAD.to_owned()),
            commits: false,
            has_token: false,
            is_padded: false,
            max_attempts: None,
            on_continue: None,
        }
    }

    pub(crate) fn for_object(method: &'a str, location: Location<'a>) -> Request<'a> {
        Request {
            key: location.key,
            ..Request::for_bucket(method, location.bucket)
        }
    }

    pub(crate) fn query(mut self, name: &str, value: &str) -> Request<'a> {
        self.query.add(name, value);
        self
    }

    pub(crate) fn header(mut self, name: &'static str, value: impl Into<String>) -> Request<'a> {
        self.headers.push((name, value.into()));
        self
    }

    pub(crate) fn headers(mut self, headers: &'a [(String, String)]) -> Request<'a> {
        self.headers
            .extend(headers.iter().map(|(name, value)| (name.as_str(), value.clone())));
        self
    }

    pub(crate) fn with_checksum_mode(self) -> Request<'a> {
        self.header("x-amz-checksum-mode", "ENABLED")
    }

    pub(crate) fn with_token(mut self, token: String, credit_bytes: u64) -> Request<'a> {
        self.has_token = true;
        self.header("x-amz-rdma-token", token)
            .header("x-openlake-rdma-credit", credit_bytes.to_string())
    }

    /// Lets the node count the bytes under the `reason` for which they do not use RDMA, if that is a decline.
    pub(crate) fn instead_of_rdma(self, reason: &str) -> Request<'a> {
        match Decline::parse(reason) {
            Some(decline) => self.header(DECLINED_HEADER, decline.name()),
            None => self,
        }
    }

    pub(crate) fn offering_direct(self) -> Request<'a> {
        self.header(openlake_direct::DIRECT_HEADER, "1")
    }

    /// The body must be set already.
    pub(crate) fn continued_by(mut self, on_continue: OnContinue<'a>) -> Request<'a> {
        self.on_continue = Some(on_continue);
        let length = self.body_length();
        self.header("x-amz-decoded-content-length", length.to_string())
    }

    pub(crate) fn body_length(&self) -> usize {
        self.body.iter().map(|slice| slice.len()).sum()
    }

    /// A small body, which the signature covers.
    pub(crate) fn document(mut self, text: &'a str) -> Request<'a> {
        self.body = vec![text.as_bytes()];
        self.body_sha256 = Some(digest(text.as_bytes()));
        self
    }

    pub(crate) fn data(mut self, slices: &[&'a [u8]]) -> Request<'a> {
        self.body = slices.to_vec();
        self.body_sha256 = None;
        self
    }

    pub(crate) fn committing(mut self) -> Request<'a> {
        self.commits = true;
        self.idempotent()
    }

    /// Gives all attempts one ID, so that the condition of a retry does not fail because of an earlier attempt (protocol.md, "Idempotent
    /// retries").
    pub(crate) fn idempotent(self) -> Request<'a> {
        if self.has_header(INVOCATION_HEADER) {
            return self;
        }
        let id = format!("{:016x}{:016x}", blocking::random_u64(), blocking::random_u64());
        self.header(INVOCATION_HEADER, id)
    }

    /// A request that the same limits apply to and that needs the same permission, but that fails without moving any bytes.
    pub(crate) fn without_effect(&self) -> Option<Request<'a>> {
        let twin = Request {
            key: self.key,
            ..Request::for_bucket(self.method, self.bucket)
        };
        match self.method {
            "PUT" if self.body_sha256.is_none() && self.body_length() > 0 => Some(twin.query("partNumber", "1").query("uploadId", "none")),
            "GET" if !self.key.is_empty() => Some(twin.header("if-match", "\"none\"")),
            _ => None,
        }
    }

    fn has_header(&self, name: &str) -> bool {
        self.headers.iter().any(|(other, _)| *other == name)
    }

    /// Whether a successful response is not one that S3 gives to this request, such as the login page of a proxy. Some proxies remove
    /// request IDs, so their absence alone proves nothing. `expects_id`: earlier responses had one.
    pub(crate) fn is_foreign(&self, head: &Head, expects_id: bool) -> bool {
        if head.get(REQUEST_ID_HEADER).is_some() {
            return false;
        }
        let is_page = head.get("content-type").is_some_and(|kind| kind.starts_with("text/html"));
        let query = self.query.text();
        let is_of_object = !self.key.is_empty() && (query.is_empty() || query.starts_with("versionId=") && !query.contains('&'));
        match self.method {
            "GET" | "HEAD" if is_of_object => head.get("etag").is_none() || is_page && expects_id,
            "DELETE" => head.status != 204 && (is_page || head.framing != Framing::Length(0)),
            _ => is_page && (expects_id || head.get("etag").is_none()),
        }
    }

    /// The head for a server named `host`. Without `identity`, the request is anonymous.
    pub(crate) fn encode(&self, host: &str, is_virtual: bool, identity: Option<(&Credentials, &mut Signer)>) -> String {
        let path = match (is_virtual || self.bucket.is_empty(), encode_key(self.key)) {
            (true, key) => format!("/{key}"),
            (false, key) if key.is_empty() => format!("/{}", self.bucket),
            (false, key) => format!("/{}/{key}", self.bucket),
        };
        let (method, query) = (self.method, self.query.text());
        let separator = if query.is_empty() { "" } else { "?" };
        let mut head = format!("{method} {path}{separator}{query} HTTP/1.1\r\nhost: {host}\r\nuser-agent: {USER_AGENT}\r\n");
        let mut headers = self.headers.clone();
        if let Some((credentials, signer)) = identity {
            headers.extend(credentials.session_token.clone().map(|token| ("x-amz-security-token", token)));
            let content_sha256 = self.body_sha256.as_deref().unwrap_or(UNSIGNED_PAYLOAD);
            let signable = Signable {
                method,
                host,
                path: &path,
                query: &query,
                content_sha256,
                headers: &headers,
            };
            let signed = signer.sign(&signable, blocking::wall_ms());
            headers.push(("x-amz-content-sha256", content_sha256.to_owned()));
            headers.extend([("x-amz-date", signed.date), ("authorization", signed.authorization)]);
        }
        // Without it, a proxy may compress a response, or decompress an object that is stored compressed.
        if !self.has_header("accept-encoding") {
            headers.push(("accept-encoding", "identity".to_owned()));
        }
        if self.on_continue.is_some() {
            headers.extend([("transfer-encoding", "chunked".to_owned()), ("expect", "100-continue".to_owned())]);
        } else if matches!(method, "PUT" | "POST") {
            headers.push(("content-length", self.body_length().to_string()));
        }
        for (name, value) in &headers {
            head.extend([*name, ": ", value.as_str(), "\r\n"]);
        }
        if self.is_padded {
            let padding = "0".repeat(PADDED_HEAD_BYTES.saturating_sub(head.len()));
            head.extend([PADDING_HEADER, ": 0", &padding, "\r\n"]);
        }
        head + "\r\n"
    }
}
