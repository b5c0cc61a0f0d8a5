//! AWS Signature Version 2, for presigned URLs only. boto3 makes such URLs by default for every endpoint that is not Amazon's.
//!
//! ```text
//! GET /bucket/key?AWSAccessKeyId=KEY&Expires=1369357200&Signature=BASE64
//!
//! Signed are these lines:
//! METHOD
//! Content-MD5
//! Content-Type
//! Expires
//! x-amz-name:value       one line for each such header or parameter, including the session token
//! /bucket/key?sub-resources
//! ```
//!
//! Source: AWS, "Signing and Authenticating REST Requests", on query strings.

use crate::auth::constant_time::is_equal_in_constant_time;
use crate::auth::keys::Keys;
use crate::auth::payload_hash::{PayloadHash, UNSIGNED_PAYLOAD};
use crate::auth::verified::{Verified, expired, refuse_session_token};
use crate::errors::{Failure, code};
use crate::message::encoding::base64;
use crate::message::fields::Fields;
use crate::message::head::Head;
use crate::message::sub_resources::{RESPONSE_OVERRIDES, SUB_RESOURCES};
use crate::message::uri::{Query, is_ignored};
use openlake_checksum::sha1;

const ACCESS_KEY: &str = "AWSAccessKeyId";
const EXPIRES: &str = "Expires";
const SIGNATURE: &str = "Signature";
/// Headers that botocore puts into the query although they do not begin with `x-amz-`.
const HOISTED: [&str; 2] = ["content-md5", "content-type"];
/// Parameters that are signed, in addition to the response overrides and most sub-resources.
const SIGNED: [&str; 3] = ["partNumber", "select-type", "versionId"];
/// Unsigned parameters that only select a page of a listing. All others are rejected, because a holder of the URL could add one and so
/// change a PutObject into a PutObjectRetention.
const OF_LISTS: [&str; 17] = [
    "bucket-region",
    "continuation-token",
    "delimiter",
    "encoding-type",
    "fetch-owner",
    "key-marker",
    "list-type",
    "marker",
    "max-buckets",
    "max-keys",
    "max-parts",
    "max-uploads",
    "part-number-marker",
    "prefix",
    "start-after",
    "upload-id-marker",
    "version-id-marker",
];

/// Whether a request claims a Signature Version 2.
pub(crate) fn is_claimed(head: &Head<'_>, query: &Query) -> bool {
    let elsewhere = head.header("authorization").is_some() || query.get_any_case("x-amz-signature").is_some();
    !elsewhere && query.get(ACCESS_KEY).is_some() && query.get(SIGNATURE).is_some()
}

/// Verifies a request. `path`: in path style, encoded as it was sent. Parameters of the signature and headers are removed from `query`.
pub(crate) fn verify<'r>(
    head: &'r Head<'r>,
    path: &str,
    query: &mut Query,
    keys: &Keys,
    now_seconds: u64,
) -> Result<(Verified, Fields<'r>), Failure> {
    if !keys.of_session {
        refuse_session_token(head, query)?;
    }
    let access_key = query.take(ACCESS_KEY).unwrap_or_default();
    // Some clients do not escape the `+` of base64, which means a space in a query.
    let signature = query.take(SIGNATURE).unwrap_or_default().replace(' ', "+");
    let expires = query.take(EXPIRES).unwrap_or_default();
    let expires_seconds: u64 = expires.parse().map_err(|_| {
        let message = format!("Expires is {expires:?}; it must be a number of seconds since 1970.");
        Failure::new(code::AccessDenied, message)
    })?;
    if expires_seconds < now_seconds {
        return Err(expired(expires_seconds, now_seconds));
    }
    let fields = Fields::hoisted(&head.headers, query, &HOISTED);
    // The signed text consists of lines. With a line break in a value, the signature of one URL would also fit another one.
    if let Some((name, _)) = fields.iter().find(|(name, value)| name.contains('\n') || value.contains('\n')) {
        let message = format!("The parameter {name:?} represents a header and contains a line break.");
        return Err(Failure::new(code::InvalidArgument, message));
    }
    let payload_hash = PayloadHash::parse(fields.get("x-amz-content-sha256").unwrap_or(UNSIGNED_PAYLOAD))?;
    if matches!(payload_hash, PayloadHash::Streaming { signed: true, .. }) {
        return Err(Failure::new(code::InvalidRequest, "Signed chunks require AWS4-HMAC-SHA256."));
    }
    let key = keys.get(&access_key)?;
    let signs = |path: &str| {
        let text = string_to_sign(head.method, path, query, &fields, &expires);
        let expected = base64(&sha1::hmac(key.secret(), text.as_bytes()));
        is_equal_in_constant_time(expected.as_bytes(), signature.as_bytes())
    };
    // botocore signs `/bucket/` and requests `/bucket`. S3 accepts both.
    if !signs(path) && (path.rfind('/') != Some(0) || !signs(&[path, "/"].concat())) {
        return Err(Failure::plain(code::SignatureDoesNotMatch));
    }
    let verified = Verified {
        access_key,
        payload_hash,
        chunk_signer: None,
        presigned: true,
        signed_seconds: None,
    };
    Ok((verified, fields))
}

/// Refuses a parameter that the signature does not cover. `query` is without the parameters that the operation ignores.
pub(crate) fn refuse_unsigned(query: &Query) -> Result<(), Failure> {
    let is_harmless = |name: &str| is_signed(name) || OF_LISTS.contains(&name) || is_ignored(name);
    let Some((name, _)) = query.pairs.iter().find(|(name, _)| !is_harmless(name)) else {
        return Ok(());
    };
    let message = format!("Signature Version 2 does not cover the parameter {name:?}. Sign the request with AWS4-HMAC-SHA256.");
    Err(Failure::new(code::InvalidRequest, message))
}

fn is_signed(name: &str) -> bool {
    SIGNED.contains(&name)
        || RESPONSE_OVERRIDES.iter().any(|(parameter, _)| *parameter == name)
        || SUB_RESOURCES.iter().any(|known| known.is_in_sigv2 && known.name == name)
}

fn string_to_sign(method: &str, path: &str, query: &Query, fields: &Fields<'_>, expires: &str) -> String {
    // All values of a header are signed, since all of them are stored.
    let [md5, kind] = HOISTED.map(|wanted| {
        let values = fields.iter().filter(|(name, _)| *name == wanted).map(|(_, value)| value);
        values.collect::<Vec<_>>().join(",")
    });
    let mut text = format!("{method}\n{md5}\n{kind}\n{expires}\n");
    let mut headers: Vec<(&str, &str)> = fields.iter().filter(|(name, _)| name.starts_with("x-amz-")).collect();
    // A stable sort keeps the values of one name in their order.
    headers.sort_by_key(|(name, _)| *name);
    for same in headers.chunk_by(|(one, _), (other, _)| one == other) {
        let values: Vec<&str> = same.iter().map(|(_, value)| *value).collect();
        let name = same.first().map_or("", |(name, _)| name);
        text.push_str(&format!("{name}:{}\n", values.join(",")));
    }
    text.push_str(path);
    let mut signed: Vec<&(String, String)> = query.pairs.iter().filter(|(name, _)| is_signed(name)).collect();
    signed.sort();
    for (number, (name, value)) in signed.into_iter().enumerate() {
        text.push(if number == 0 { '?' } else { '&' });
        text.push_str(name);
        // These have a value, also where it is empty; sub-resources like `uploads` have none.
        if !value.is_empty() || name.starts_with("response-") {
            text.push('=');
            text.push_str(value);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::message::head::Scan;
    use crate::message::uri::split_target;
    use crate::{Identity, Tables};

    const NOW_SECONDS: u64 = 1_369_353_600;
    /// Generated by botocore 1.43 for a custom endpoint. The last one is AWS's published example.
    const PRESIGNED: [(&str, &str, &str); 10] = [
        ("GET", "/bucket/a%20b/c%2B%C3%BC?", "zbm5bRosU3w7p9WI%2BKr19gH09xg%3D"),
        (
            "GET",
            "/bucket/k?response-content-type=text%2Fx%20y&",
            "U%2F5EytTxpbaTrfvCs0NzUEGMUCs%3D",
        ),
        (
            "GET",
            "/bucket/k?response-content-disposition=&",
            "6l9OIe7%2FevrvigSYsd8DCj84ZqU%3D",
        ),
        (
            "PUT",
            "/bucket/k?content-type=text%2Fplain&x-amz-meta-a=1&",
            "C9kfjiwq0G5BCxubQwjGSOJmVZw%3D",
        ),
        ("POST", "/bucket/k?uploads&", "Lr%2BKIsddMx66w7z1nEmNJay3n0U%3D"),
        ("PUT", "/bucket/k?uploadId=ab&partNumber=2&", "g%2FA%2BK68wXRWQF%2B7Lhduif3PiHb4%3D"),
        (
            "GET",
            "/bucket?list-type=2&prefix=x&encoding-type=url&",
            "yKu3coAPevCxwTl5RaphIKOHyWY%3D",
        ),
        ("HEAD", "/bucket?", "uwOpalP320T46uVpjOUSRlrh4Gs%3D"),
        ("GET", "/?", "2atzAsMyY7DGKrWIDEMKgNMBhyg%3D"),
        ("GET", "/johnsmith/photos/puppy.jpg?", "NpgCjnDzrM%2BWFzoENXmpNDUsSn8%3D"),
    ];

    /// The URL, valid for an hour. The published example expired in 2007.
    fn target(path: &str, signature: &str) -> (String, u64) {
        let expires = if path.contains("puppy") {
            1_175_139_620
        } else {
            NOW_SECONDS + 3600
        };
        let target = format!("{path}AWSAccessKeyId=AKIAIOSFODNN7EXAMPLE&Signature={signature}&Expires={expires}");
        (target, expires)
    }

    fn checked(method: &str, target: &str, headers: &str, now_seconds: u64) -> Result<Vec<String>, &'static str> {
        let keys = Keys::new(&Tables {
            region: "us-east-1".to_owned(),
            identities: vec![Identity {
                access_key: "AKIAIOSFODNN7EXAMPLE".to_owned(),
                secret_key: "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned(),
            }],
            ..Tables::default()
        });
        let mut bytes = format!("{method} {target} HTTP/1.1\r\nhost: h\r\n{headers}\r\n").into_bytes();
        let end = Scan::default().find_end(&bytes).unwrap().unwrap();
        let head = Head::parse(&mut bytes[..end]).unwrap();
        let (path, query_text) = split_target(head.target).unwrap();
        let mut query = Query::parse(query_text).unwrap();
        assert!(is_claimed(&head, &query));
        verify(&head, path, &mut query, &keys, now_seconds).map_err(|failure| failure.code)?;
        Ok(query.pairs.into_iter().map(|(name, _)| name).collect())
    }

    #[test]
    fn urls_of_botocore_and_aws_are_accepted_until_they_expire() {
        for (method, path, signature) in PRESIGNED {
            let (target, expires) = target(path, signature);
            assert!(checked(method, &target, "", expires).is_ok(), "{method} {target}");
            assert_eq!(checked(method, &target, "", expires + 1), Err("AccessDenied"));
            assert_eq!(checked("DELETE", &target, "", expires), Err("SignatureDoesNotMatch"));
            assert_eq!(
                checked(method, &target, "x-amz-acl: private\r\n", expires),
                Err("SignatureDoesNotMatch")
            );
            let other = target.replace("EXAMPLE", "OTHER");
            assert_eq!(checked(method, &other, "", expires), Err("InvalidAccessKeyId"));
        }
    }

    #[test]
    fn headers_may_be_in_the_query_or_be_sent_or_both() {
        let (target, expires) = target(PRESIGNED[3].1, PRESIGNED[3].2);
        assert_eq!(checked("PUT", &target, "", expires), Ok(vec![]));
        let sent = "content-type: text/plain\r\nx-amz-meta-a: 1\r\n";
        assert_eq!(checked("PUT", &target, sent, expires), Ok(vec![]));
        let other = target.replace("text%2Fplain", "text%2Fhtml");
        assert_eq!(checked("PUT", &other, sent, expires), Ok(vec![]), "what is sent counts");
        assert_eq!(checked("PUT", &other, "", expires), Err("SignatureDoesNotMatch"));
    }

    #[test]
    fn no_other_operation_can_be_made_of_a_signed_one() {
        let (target, expires) = target(PRESIGNED[0].1, PRESIGNED[0].2);
        for added in [
            "uploadId=1",
            "versionId=null",
            "partNumber=1",
            "acl",
            "replication",
            "x-amz-meta-a=1",
            "x-amz-date=1",
            "x-amz-content-sha256=UNSIGNED-PAYLOAD",
        ] {
            assert_eq!(
                checked("GET", &format!("{target}&{added}"), "", expires),
                Err("SignatureDoesNotMatch"),
                "{added}"
            );
        }
        // Line breaks would move signed text to other lines.
        for added in ["content-type=%0A1%0A%2Fb%2Fk", "x-amz-meta-a=%0A"] {
            let forged = format!("{target}&{added}");
            assert_eq!(checked("GET", &forged, "", expires), Err("InvalidArgument"), "{added}");
        }
    }

    #[test]
    fn a_second_content_type_is_signed_as_well() {
        let (target, expires) = target(PRESIGNED[3].1, PRESIGNED[3].2);
        let added = format!("{target}&content-type=text%2Fhtml");
        assert_eq!(checked("PUT", &added, "", expires), Err("SignatureDoesNotMatch"));
    }
}
