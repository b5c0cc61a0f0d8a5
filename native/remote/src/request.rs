//! The head of a request, presigned with AWS Signature Version 4. Unlike a signature in a header, a presigned one expires when we choose.

use crate::access::Access;
use crate::error::{Fault, RemoteError};
use openlake_checksum::{encoded_words, hex, sha256};
use openlake_io::http_date;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::ops::RangeInclusive;

const IN_QUERY: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const IN_PATH: &AsciiSet = &IN_QUERY.remove(b'/');
pub(crate) const USER_PREFIX: &str = "x-amz-meta-";
/// Expiry is in whole seconds. Rounding down must leave a request the time to arrive.
const MIN_VALIDITY_MS: u64 = 500;

pub(crate) struct Request {
    /// The name of the S3 operation.
    pub operation: &'static str,
    pub method: &'static str,
    /// With the link's prefix. `None`: the request is for the bucket.
    pub key: Option<String>,
    pub query: Vec<(&'static str, String)>,
    /// Names are in lower case.
    pub headers: Vec<(String, String)>,
}

impl Request {
    pub(crate) fn query(mut self, name: &'static str, value: impl ToString) -> Request {
        self.query.push((name, value.to_string()));
        self
    }

    pub(crate) fn header(mut self, name: &str, value: impl ToString) -> Request {
        self.headers.push((name.to_owned(), value.to_string()));
        self
    }

    /// Adds an object's stored headers. S3 takes user metadata beyond ASCII as encoded words.
    pub(crate) fn describing(self, headers: &[(String, String)]) -> Request {
        headers
            .iter()
            .fold(self, |request, (name, value)| match name.starts_with(USER_PREFIX) {
                true => request.header(name, encoded_words::encode(value)),
                false => request.header(name, value),
            })
    }

    pub(crate) fn is_read(&self) -> bool {
        matches!(self.method, "GET" | "HEAD")
    }

    /// Refuses what a server or proxy could take for another key, for the bucket itself, or for further headers.
    pub(crate) fn check(&self) -> Result<(), RemoteError> {
        let is_ambiguous = |key: &str| key.trim_matches('/').is_empty() || key.split('/').any(|segment| matches!(segment, "." | ".."));
        if self.key.as_deref().is_some_and(is_ambiguous) {
            let text = "the key has a segment \".\" or \"..\", or only slashes";
            return Err(RemoteError::new(Fault::Rejected, text));
        }
        let is_token = |name: &str| {
            name.bytes()
                .all(|byte| byte.is_ascii_graphic() && !br#""(),/:;<=>?@[\]{}"#.contains(&byte))
        };
        match self.headers.iter().find(|(name, value)| !is_token(name) || has_control(value)) {
            Some((name, _)) => Err(RemoteError::new(
                Fault::Rejected,
                format!("the header {name:?} has an invalid character"),
            )),
            None => Ok(()),
        }
    }

    /// The text, and the seconds of the remote's clock in which its signature is valid.
    pub(crate) fn head(&self, access: &Access, now_ms: u64) -> (String, RangeInclusive<u64>) {
        let path = match &self.key {
            Some(key) => format!("{}/{}", access.bucket_path, utf8_percent_encode(key, IN_PATH)),
            None if access.bucket_path.is_empty() => "/".to_owned(),
            None => access.bucket_path.clone(),
        };
        let expiry = ((now_ms + access.timeout.as_millis() as u64) / 1000).max((now_ms + MIN_VALIDITY_MS).div_ceil(1000));
        let validity = now_ms / 1000..=expiry;
        let query = self.signed_query(access, &path, &validity);
        let (method, separator) = (self.method, if query.is_empty() { "" } else { "?" });
        let mut head = format!("{method} {path}{separator}{query} HTTP/1.1\r\n");
        let fixed = [
            ("host", access.host.as_str()),
            ("user-agent", concat!("openlake/", env!("CARGO_PKG_VERSION"))),
            ("accept-encoding", &access.accept_encoding),
        ];
        for (name, value) in fixed.into_iter().chain(self.fields()) {
            head.extend([name, ": ", value, "\r\n"]);
        }
        (head + "\r\n", validity)
    }

    fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    fn signed_query(&self, access: &Access, path: &str, validity: &RangeInclusive<u64>) -> String {
        let mut query = self.query.clone();
        let Some(credentials) = &access.credentials else {
            return canonical_query(query);
        };
        let is_signed =
            |name: &str, value: &str| name.starts_with("x-amz-") || name == "content-md5" || (name == "content-type" && value.is_ascii());
        let mut signed: Vec<_> = self.fields().filter(|(name, value)| is_signed(name, value)).collect();
        signed.push(("host", &access.host));
        signed.sort_unstable();
        let names = signed.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let line = |(name, value): &(&str, &str)| format!("{name}:{}\n", value.split_ascii_whitespace().collect::<Vec<_>>().join(" "));
        let lines: String = signed.iter().map(line).collect();
        let date = http_date::basic(*validity.start());
        let scope = format!("{}/{}/s3/aws4_request", &date[..8], access.region);
        query.extend([
            ("X-Amz-Algorithm", "AWS4-HMAC-SHA256".to_owned()),
            ("X-Amz-Credential", format!("{}/{scope}", credentials.access_key)),
            ("X-Amz-Date", date.clone()),
            ("X-Amz-Expires", (validity.end() - validity.start()).to_string()),
            ("X-Amz-SignedHeaders", names.clone()),
        ]);
        query.extend(credentials.session_token.clone().map(|token| ("X-Amz-Security-Token", token)));
        let query = canonical_query(query);
        let canonical = format!("{}\n{path}\n{query}\n{lines}\n{names}\nUNSIGNED-PAYLOAD", self.method);
        let to_sign = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", hex(&sha256::digest(canonical.as_bytes())));
        let secret = format!("AWS4{}", credentials.secret_key).into_bytes();
        let words = scope.split('/').chain([to_sign.as_str()]);
        let signature = words.fold(secret, |key, word| sha256::hmac(&key, word.as_bytes()).to_vec());
        format!("{query}&X-Amz-Signature={}", hex(&signature))
    }
}

fn canonical_query(mut query: Vec<(&str, String)>) -> String {
    query.sort_unstable();
    let pair = |(name, value): &(&str, String)| format!("{name}={}", utf8_percent_encode(value, IN_QUERY));
    query.iter().map(pair).collect::<Vec<_>>().join("&")
}

pub(crate) fn has_control(value: &str) -> bool {
    value.contains(|character: char| character.is_control() && character != '\t')
}
