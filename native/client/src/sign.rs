//! Signs requests as a client does (AWS Signature Version 4, in headers).

use openlake_checksum::{hex, sha256};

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
    /// The value of `x-amz-content-sha256`.
    pub content_sha256: &'request str,
    /// Further headers to sign, with lower-case names.
    pub headers: &'request [(&'static str, String)],
}

/// The headers of a signed request.
pub struct Signed {
    pub date: String,
    pub authorization: String,
    scope: String,
    signature: String,
}

/// SHA-256 in hexadecimal.
pub fn digest(bytes: &[u8]) -> String {
    hex(&sha256::digest(bytes))
}

/// `YYYYMMDDTHHMMSSZ` of a time in milliseconds since 1970 (algorithm by Howard Hinnant).
pub fn timestamp(wall_ms: u64) -> String {
    let seconds = wall_ms / 1000;
    let (days, clock) = (seconds / 86_400, seconds % 86_400);
    let shifted = days + 719_468;
    let (era, day_of_era) = (shifted / 146_097, shifted % 146_097);
    let year_of_era = (day_of_era - day_of_era / 1460 + day_of_era / 36_524 - day_of_era / 146_096) / 365;
    let day_of_year = day_of_era - (365 * year_of_era + year_of_era / 4 - year_of_era / 100);
    let month_index = (5 * day_of_year + 2) / 153;
    let day = day_of_year - (153 * month_index + 2) / 5 + 1;
    let month = if month_index < 10 { month_index + 3 } else { month_index - 9 };
    let year = year_of_era + era * 400 + u64::from(month <= 2);
    format!(
        "{year:04}{month:02}{day:02}T{:02}{:02}{:02}Z",
        clock / 3600,
        clock / 60 % 60,
        clock % 60
    )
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
    /// Signs a request: its host, payload hash and date.
    pub fn sign(&mut self, request: &Signable<'_>, wall_ms: u64) -> Signed {
        let date = timestamp(wall_ms);
        let day = &date[..8];
        if self.day != day {
            let key = [day.as_bytes(), self.region.as_bytes(), b"s3", b"aws4_request"]
                .iter()
                .fold(format!("AWS4{}", self.secret_key).into_bytes(), |key, word| {
                    sha256::hmac(&key, word).to_vec()
                });
            self.key.copy_from_slice(&key);
            self.day = day.to_owned();
        }
        let Signable {
            method,
            host,
            path,
            query,
            content_sha256,
            headers,
        } = request;
        let mut sorted = vec![
            ("host", *host),
            ("x-amz-content-sha256", *content_sha256),
            ("x-amz-date", date.as_str()),
        ];
        sorted.extend(headers.iter().map(|(name, value)| (*name, value.as_str())));
        sorted.sort_unstable();
        let names = sorted.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(";");
        let lines: String = sorted.iter().flat_map(|(name, value)| [*name, ":", *value, "\n"]).collect();
        let canonical = format!("{method}\n{path}\n{query}\n{lines}\n{names}\n{content_sha256}");
        let scope = format!("{day}/{}/s3/aws4_request", self.region);
        let to_sign = format!("AWS4-HMAC-SHA256\n{date}\n{scope}\n{}", digest(canonical.as_bytes()));
        let signature = hex(&sha256::hmac(&self.key, to_sign.as_bytes()));
        let authorization = format!(
            "AWS4-HMAC-SHA256 Credential={}/{scope}, SignedHeaders={names}, Signature={signature}",
            self.access_key
        );
        Signed {
            date,
            authorization,
            scope,
            signature,
        }
    }
    /// Encodes the body of the request that was just signed as `aws-chunked`. Each chunk's signature covers the one before it.
    pub fn chunks(&self, request: &Signed, body: &[u8]) -> Vec<u8> {
        let (Signed { date, scope, .. }, no_headers) = (request, digest(b""));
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

    #[test]
    fn timestamps_are_civil_dates() {
        assert_eq!(timestamp(0), "19700101T000000Z");
        assert_eq!(timestamp(951_782_400_000), "20000229T000000Z");
        assert_eq!(timestamp(1_369_353_600_000), "20130524T000000Z");
    }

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
            content_sha256: &digest(b""),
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
            headers: &[("range", "bytes=0-9".to_owned())],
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
