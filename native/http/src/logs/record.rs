//! A record in S3's server access log format: space-separated fields, with `-` for a missing value.

use crate::logs::operation_name::operation_name;
use crate::message::encoding::push_percent_encoded;
use crate::message::head::Head;
use crate::message::uri::decode;
use crate::metrics::kind::RequestKind;
use crate::metrics::slow::SlowRequest;
use crate::transport::sender::Sender;
use crate::transport::stream::Cipher;
use bytes::Bytes;
use openlake_io::utc_date::strftime;
use std::time::Duration;

/// Parameters of a query whose values open something.
const SECRETS: [&str; 7] = [
    "webidentitytoken",
    "x-amz-rdma-token",
    "x-amz-signature",
    "x-amz-security-token",
    "signature",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key",
];

/// The fields of a record that describe its object.
#[derive(Clone, Default)]
pub(crate) struct Described {
    pub object_bytes: Option<u64>,
    pub version: Option<String>,
    /// The permission that the caller lacked.
    pub denied: &'static str,
}

/// The outcome of one entry of GetObjects.
pub(crate) struct EntryRecord {
    pub key: Bytes,
    pub status: u16,
    pub error: &'static str,
    pub described: Described,
}

/// Which object of a request a line is about.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Subject {
    /// The one that it addresses, if any.
    Target,
    CopySource,
    /// One object of a DeleteObjects request.
    Deleted,
    /// One entry of a GetObjects request.
    Read,
}

/// One request and its outcome.
pub(crate) struct Record<'r> {
    pub owner: &'r str,
    pub kind: RequestKind,
    pub head: &'r Head<'r>,
    pub request: &'r SlowRequest,
    pub sender: &'r Sender,
    pub is_visit: bool,
    pub subject: Subject,
    pub reply: &'r Described,
    /// From the last byte of the request to the first one of the reply.
    pub turn_around: Duration,
    pub sent_bytes: u64,
    /// The time of the request, in seconds since 1970.
    pub at_seconds: u64,
    pub cipher: Option<Cipher>,
}

impl Record<'_> {
    /// The line, without its end.
    pub(crate) fn line(&self) -> String {
        let Record {
            head,
            request,
            sender,
            reply,
            ..
        } = self;
        let (bucket, key) = request.object.split_once('/').unwrap_or((&request.object, ""));
        let (_, query) = head.target.split_once('?').unwrap_or((head.target, ""));
        let is_copy = sender.copy_source.is_some() && !key.is_empty();
        let mut operation = operation_name(self.kind, head.method, query, !key.is_empty(), is_copy);
        if self.is_visit {
            operation = operation.replacen("REST", "WEBSITE", 1);
        }
        match self.subject {
            Subject::Target => {}
            Subject::CopySource => operation.push_str("_GET"),
            Subject::Deleted => "BATCH.DELETE.OBJECT".clone_into(&mut operation),
            Subject::Read => "BATCH.GET.OBJECT".clone_into(&mut operation),
        }
        let requester = if sender.who == "root" { self.owner } else { &sender.arn };
        let client = request.client.map(|client| client.to_canonical().to_string()).unwrap_or_default();
        let some = |bytes: u64| if bytes == 0 { String::new() } else { bytes.to_string() };
        let (cipher, version) = self.cipher.as_ref().map_or(("", ""), |cipher| (&cipher.suite, cipher.version));
        let milliseconds = |time: Duration| time.as_millis().to_string();
        let fields = [
            plain(self.owner),
            plain(bucket),
            format!("[{}]", time(self.at_seconds)),
            plain(&client),
            plain(requester),
            plain(&request.request_id),
            operation,
            encoded(key),
            if self.subject != Subject::Target {
                "-".to_owned()
            } else {
                quoted(&format!("{} {} HTTP/1.1", head.method, without_secrets(head.target)))
            },
            request.status.to_string(),
            plain(&request.error),
            plain(&some(self.sent_bytes)),
            plain(&reply.object_bytes.map(|bytes| bytes.to_string()).unwrap_or_default()),
            milliseconds(request.times.total),
            milliseconds(self.turn_around),
            quoted(&without_secrets(head.header("referer").unwrap_or("-"))),
            quoted(head.header("user-agent").unwrap_or("-")),
            plain(reply.version.as_deref().unwrap_or_default()),
            "-".to_owned(),
            plain(sender.signature_version),
            plain(cipher),
            plain(sender.authentication),
            plain(head.header("host").unwrap_or_default()),
            plain(version),
            "-".to_owned(),
            "-".to_owned(),
        ];
        fields.join(" ")
    }
}

/// `23/Dec/2026:12:00:00 +0000`
fn time(seconds: u64) -> String {
    strftime("%d/%b/%Y:%T +0000", seconds).to_string()
}

/// A field between spaces.
fn plain(text: &str) -> String {
    if text.is_empty() {
        return "-".to_owned();
    }
    let is_safe = |character: char| !character.is_whitespace() && !character.is_control();
    text.chars()
        .map(|character| if is_safe(character) { character } else { '_' })
        .collect()
}

/// A field between quotation marks, which can't end before the second one.
fn quoted(text: &str) -> String {
    let mut field = String::with_capacity(text.len() + 2);
    field.push('"');
    for character in text.chars() {
        match character {
            '"' => field.push_str("%22"),
            other if other.is_control() || matches!(other, '\u{2028}' | '\u{2029}') => field.push(' '),
            other => field.push(other),
        }
    }
    field.push('"');
    field
}

fn encoded(key: &str) -> String {
    let mut bytes = Vec::with_capacity(key.len());
    push_percent_encoded(&mut bytes, key.as_bytes(), true);
    plain(&String::from_utf8_lossy(&bytes))
}

/// A URL without signatures, tokens and keys, also in its fragment.
fn without_secrets(url: &str) -> String {
    const SEPARATORS: [char; 3] = ['?', '&', '#'];
    let is_secret = |name: &str| decode(name).is_ok_and(|name| SECRETS.iter().any(|secret| name.eq_ignore_ascii_case(secret)));
    let pieces = url.split_inclusive(SEPARATORS).map(|piece| match piece.split_once('=') {
        Some((name, value)) if is_secret(name) => format!("{name}=-{}", value.matches(SEPARATORS).collect::<String>()),
        _ => piece.to_owned(),
    });
    pieces.collect()
}
