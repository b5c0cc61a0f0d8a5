//! AWS Signature Version 4, in headers or in the query.

use crate::uri::Query;
use openlake_checksum::{hex, sha256};
use openlake_io::http_date;
use std::ops::RangeInclusive;

/// The payload hash of a request whose signature does not cover its body.
pub const UNSIGNED_PAYLOAD: &str = "UNSIGNED-PAYLOAD";
/// The payload hash of a request without a body.
pub const EMPTY_PAYLOAD: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
/// The chunk size of the AWS documentation and the Go SDKs.
const CHUNK_BYTES: usize = 64 * 1024;

/// Signs for one key pair. The signing key of the day is kept.
pub struct Signer {
    access_key: String,
    secret_key: String,
    region: String,
    day: String,
    key: [u8; 32],
}

/// The signed parts of a request.
pub struct Signable<'request> {
    pub method: &'request str,
    pub host: &'request str,
    /// Percent-encoded path.
    pub path: &'request str,
    /// Percent-encoded, sorted query without `?`.
    pub query: &'request str,
    /// The payload hash, which a signature in headers sends as `x-amz-content-sha256`.
    pub content_sha256: &'request str,
    /// Further headers to sign, with lower-case names.
    pub headers: &'request [(&'request str, String)],
}

/// The headers of a signed request.
pub struct Signed {
    pub date: String,
    pub authorization: String,
    scope: String,
    signature: String,
}

struct CanonicalHeaders {
    names: String,
    lines: String,
}

impl CanonicalHeaders {
    fn new(request: &Signable<'_>, more: &[(&str, &str)]) -> CanonicalHeaders {
        let mut sorted = Vec::with_capacity(1 + more.len() + request.headers.len());
        sorted.push(("host", request.host));
        sorted.extend_from_slice(more);
        sorted.extend(request.headers.iter().map(|(name, value)| (*name, value.as_str())));
        sorted.sort_unstable();
        let (mut names, mut lines) = (String::with_capacity(128), String::with_capacity(256));
        for (name, value) in sorted {
            names.extend([if names.is_empty() { "" } else { ";" }, name]);
            lines.extend([name, ":"]);
            for (index, word) in value.split_ascii_whitespace().enumerate() {
                lines.extend([if index == 0 { "" } else { " " }, word]);
            }
            lines.push('\n');
        }
        CanonicalHeaders { names, lines }
    }
}

/// SHA-256 in hexadecimal.
pub fn digest(bytes: &[u8]) -> String {
    hex(&sha256::digest(bytes))
}

impl Signer {
    /// A signer for S3 in a region.
    pub fn new(access_key: &str, secret_key: &str, region: &str) -> Signer {
        Signer {
            access_key: access_key.to_owned(),
            secret_key: secret_key.to_owned(),
            region: region.to_owned(),
            day: String::new(),
            key: [0; 32],
        }
    }

    /// Signs a request in headers. The server accepts it for 15 minutes before and after this time.
    pub fn sign(&mut self, request: &Signable<'_>, wall_ms: u64) -> Signed {
        let date = http_date::basic(wall_ms / 1000);
        let scope = self.scope(&date);
        let headers = CanonicalHeaders::new(request, &[("x-amz-content-sha256", request.content_sha256), ("x-amz-date", &date)]);
        let signature = self.signature(request, &headers, &date, &scope);
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={}, Signature={signature}",
            self.access_key, headers.names
        );
        Signed {
            date,
            authorization,
            scope,
            signature,
        }
    }

    /// The request's query with a signature that is valid in these seconds since 1970.
    pub fn presign(&mut self, request: &Signable<'_>, session_token: Option<&str>, validity: &RangeInclusive<u64>) -> String {
        let date = http_date::basic(*validity.start());
        let (scope, headers) = (self.scope(&date), CanonicalHeaders::new(request, &[]));
        let mut query = Query::of_text(request.query);
        query.add("X-Amz-Algorithm", "AWS4-HMAC-SHA256");
        query.add("X-Amz-Credential", &format!("{}/{scope}", self.access_key));
        query.add("X-Amz-Date", &date);
        query.add("X-Amz-Expires", &(validity.end() - validity.start()).to_string());
        query.add("X-Amz-SignedHeaders", &headers.names);
        if let Some(token) = session_token {
            query.add("X-Amz-Security-Token", token);
        }
        let query = &query.text();
        let signature = self.signature(&Signable { query, ..*request }, &headers, &date, &scope);
        format!("{query}&X-Amz-Signature={signature}")
    }

    /// Also derives the signing key of that day.
    fn scope(&mut self, date: &str) -> String {
        let day = &date[..8];
        let scope = format!("{day}/{}/s3/aws4_request", self.region);
        if self.day != day {
            let secret = format!("AWS4{}", self.secret_key).into_bytes();
            let words = [day, &self.region, "s3", "aws4_request"];
            let key = words.iter().fold(secret, |key, word| sha256::hmac(&key, word.as_bytes()).to_vec());
            self.key.copy_from_slice(&key);
            self.day = day.to_owned();
        }
        scope
    }

    fn signature(&self, request: &Signable<'_>, headers: &CanonicalHeaders, date: &str, scope: &str) -> String {
        let parts = [
            request.method,
            request.path,
            request.query,
            &headers.lines,
            &headers.names,
            request.content_sha256,
        ];
        let to_sign = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", digest(parts.join("\n").as_bytes()));
        hex(&sha256::hmac(&self.key, to_sign.as_bytes()))
    }

    /// Encodes the body of the request that was just signed as `aws-chunked`. Each chunk's signature covers the one before it.
    pub fn chunks(&self, request: &Signed, body: &[u8]) -> Vec<u8> {
        let (Signed { date, scope, .. }, no_headers) = (request, EMPTY_PAYLOAD);
        let mut signature = request.signature.clone();
        let mut encoded = Vec::with_capacity(body.len() + (body.len() / CHUNK_BYTES + 2) * 96);
        for chunk in body.chunks(CHUNK_BYTES).chain([&[][..]]) {
            let to_sign = format!(
                "AWS4-HMAC-SHA256-PAYLOAD\n{date}\n{scope}\n{signature}\n{no_headers}\n{}",
                digest(chunk)
            );
            signature = hex(&sha256::hmac(&self.key, to_sign.as_bytes()));
            encoded.extend_from_slice(format!("{:x};chunk-signature={signature}\r\n", chunk.len()).as_bytes());
            encoded.extend_from_slice(chunk);
            encoded.extend_from_slice(b"\r\n");
        }
        encoded
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The list example of the S3 documentation (GET ?max-keys=2&prefix=J) signs exactly these three headers. The GetObject example also
    /// signs Range.
    #[test]
    fn the_documented_requests_have_the_documented_signatures() {
        let mut signer = Signer::new("AKIAIOSFODNN7EXAMPLE", "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", "us-east-1");
        let request = Signable {
            method: "GET",
            host: "examplebucket.s3.amazonaws.com",
            path: "/",
            query: "max-keys=2&prefix=J",
            content_sha256: EMPTY_PAYLOAD,
            headers: &[],
        };
        let signed = signer.sign(&request, 1_369_353_600_000);
        assert!(
            signed
                .authorization
                .ends_with("34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7"),
            "{}",
            signed.authorization
        );
        let ranged = Signable {
            path: "/test.txt",
            query: "",
            headers: &[("range", " bytes=0-9 ".to_owned())],
            ..request
        };
        let signature = signer.sign(&ranged, 1_369_353_600_000).signature;
        assert_eq!(signature, "f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41");
        // The documented chunked upload has the same key and date, and starts from this signature.
        let upload = Signed {
            signature: "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9".to_owned(),
            ..signed
        };
        let encoded = String::from_utf8(signer.chunks(&upload, &[b'a'; 66_560])).unwrap();
        assert_eq!(encoded.len(), 66_824);
        assert_eq!(
            encoded.split("\r\n").step_by(2).collect::<Vec<_>>(),
            [
                "10000;chunk-signature=ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                "400;chunk-signature=0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                "0;chunk-signature=b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
                ""
            ]
        );
    }
}
