//! Headers that are stored with an object and returned with it. Headers that ask for missing features are refused, not ignored.

use crate::body::expected_digests::CHECKSUM_PREFIX;
use crate::errors::{Failure, code, error_codes};
use crate::message::fields::Fields;
use crate::request::tags;
use crate::tables::HeaderRule;
use openlake_checksum::encoded_words;
use openlake_object::{
    CUSTOMER_ALGORITHM, ENCRYPTION, LEGAL_HOLD, LOCK_MODE, METADATA_BYTES, Metadata, RETAIN_UNTIL, SERVICE_KEY, STORAGE_CLASS,
};
use std::borrow::Cow;

/// S3's limit for user metadata in bytes: all names, without `x-amz-meta-`, and values.
const USER_METADATA_BYTES: usize = 2048;
/// The prefix of user metadata.
const USER_PREFIX: &str = "x-amz-meta-";
/// Standard headers that are returned as they were sent. So is `content-encoding`, without `aws-chunked`.
const STANDARD: [&str; 5] = [
    "content-type",
    "cache-control",
    "content-disposition",
    "content-language",
    "expires",
];
/// The redirect location for website requests (`operations/website.rs`). S3 clients only get it back as a header.
pub(crate) const REDIRECT: &str = "x-amz-website-redirect-location";
/// The attributes that a copy never inherits from its source.
const NOT_INHERITED: [&str; 8] = [
    STORAGE_CLASS,
    REDIRECT,
    LEGAL_HOLD,
    LOCK_MODE,
    RETAIN_UNTIL,
    ENCRYPTION,
    SERVICE_KEY,
    CUSTOMER_ALGORITHM,
];
/// The class that has no header.
const DEFAULT_CLASS: &str = "STANDARD";

/// The metadata to store, from the headers of an upload.
pub(crate) fn read(fields: &Fields<'_>) -> Result<Metadata, Failure> {
    let mut metadata = Metadata {
        pairs: description(fields)?,
    };
    metadata.pairs.extend(placement(fields)?);
    let tags = tags::read(fields)?;
    metadata.set_tags(tags.iter().map(|(key, value)| (key.as_str(), value.as_str())));
    check_size(&metadata)?;
    Ok(metadata)
}

/// Like `read`, for the control plane. The error is an S3 code and a message.
pub fn read_attributes(headers: &[(String, String)]) -> Result<Metadata, (&'static str, String)> {
    let headers: Vec<(&str, &str)> = headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect();
    read(&Fields::new(&headers)).map_err(|failure| (failure.code, failure.message))
}

/// Refuses metadata that drives would not take.
pub(crate) fn check_size(metadata: &Metadata) -> Result<(), Failure> {
    let size = metadata.encoded_bytes();
    if size <= METADATA_BYTES {
        return Ok(());
    }
    let message = format!("The headers and tags of the object have {size} bytes; at most {METADATA_BYTES} are allowed.");
    Err(Failure::new(code::MetadataTooLarge, message))
}

/// The headers that describe the object, and user metadata.
pub(crate) fn description(fields: &Fields<'_>) -> Result<Vec<(String, String)>, Failure> {
    let mut pairs: Vec<(String, String)> = Vec::new();
    let mut user_bytes = 0;
    for (name, value) in fields.iter().filter(|(name, _)| describes(name)) {
        let user_name = name.strip_prefix(USER_PREFIX);
        let value = match user_name {
            Some(_) => encoded_words::decode(value).map_or(Cow::Borrowed(value), Cow::Owned),
            None if name == "content-encoding" => without_aws_chunked(value),
            None => Cow::Borrowed(value),
        };
        refuse_control_characters(name, &value)?;
        // An empty standard header is ignored.
        if value.is_empty() && user_name.is_none() {
            continue;
        }
        user_bytes += user_name.map_or(0, |name| name.len() + value.len());
        match pairs.iter_mut().find(|(known, _)| known == name) {
            Some((_, known)) => {
                known.push(',');
                known.push_str(&value);
            }
            None => pairs.push((name.to_owned(), value.into_owned())),
        }
    }
    if user_bytes > USER_METADATA_BYTES {
        let message = format!("Your metadata headers have {user_bytes} bytes; at most {USER_METADATA_BYTES} are allowed.");
        return Err(Failure::new(code::MetadataTooLarge, message));
    }
    Ok(pairs)
}

/// Whether a header describes the object. Copies inherit these.
pub(crate) fn describes(name: &str) -> bool {
    STANDARD.contains(&name) || name == "content-encoding" || name.starts_with(USER_PREFIX)
}

/// Storage class and redirect location, which a copy does not inherit. The header rules have validated their values.
pub(crate) fn placement(fields: &Fields<'_>) -> Result<Vec<(String, String)>, Failure> {
    let mut pairs = Vec::new();
    for name in [STORAGE_CLASS, REDIRECT] {
        if let Some(value) = fields.get(name).filter(|value| !value.is_empty() && *value != DEFAULT_CLASS) {
            refuse_control_characters(name, value)?;
            pairs.push((name.to_owned(), value.to_owned()));
        }
    }
    Ok(pairs)
}

/// The headers of a presigned URL come from its query, which can contain any character.
fn refuse_control_characters(name: &str, value: &str) -> Result<(), Failure> {
    if value.contains(|character: char| character.is_control() && character != '\t') {
        let message = format!("The value of {name} contains a control character.");
        return Err(Failure::new(code::InvalidArgument, message));
    }
    Ok(())
}

/// `aws-chunked` describes the transfer, not the object.
fn without_aws_chunked(value: &str) -> Cow<'_, str> {
    let is_transfer = |coding: &&str| coding.eq_ignore_ascii_case("aws-chunked");
    let codings = || value.split(',').map(str::trim);
    if !codings().any(|coding| is_transfer(&coding)) {
        return Cow::Borrowed(value);
    }
    let kept: Vec<&str> = codings().filter(|coding| !coding.is_empty() && !is_transfer(coding)).collect();
    Cow::Owned(kept.join(", "))
}

/// The stored headers that GET and HEAD return.
pub(crate) fn returned(metadata: &Metadata, with_checksums: bool) -> impl Iterator<Item = (&str, &str)> {
    metadata
        .pairs
        .iter()
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .filter(move |(name, _)| describes(name) || NOT_INHERITED.contains(name) || with_checksums && name.starts_with(CHECKSUM_PREFIX))
}

/// The value of a stored header as replies have it. User metadata beyond ASCII is encoded, as S3 does it: clients read headers as Latin-1.
pub(crate) fn as_header<'v>(name: &str, value: &'v str) -> Cow<'v, str> {
    if name.starts_with(USER_PREFIX) {
        encoded_words::encode(value)
    } else {
        Cow::Borrowed(value)
    }
}

/// Refuses the first header that breaks a rule. `own` are those that the operation reads itself.
pub(crate) fn check(fields: &Fields<'_>, rules: &[HeaderRule], own: &[&str]) -> Result<(), Failure> {
    for (header, value) in fields.iter().filter(|(header, _)| header.starts_with("x-amz-")) {
        let broken = rules
            .iter()
            .find(|rule| fits(&rule.name, header))
            .filter(|rule| !own.contains(&header) && !rule.harmless.iter().any(|known| fits(known, value)));
        if let Some(HeaderRule { code, reason, .. }) = broken {
            let known = error_codes().iter().find(|known| *known == code);
            let code = known.copied().unwrap_or(code::NotImplemented);
            let detail = format!("The header {header} with the value {value:?} {reason}");
            return Err(Failure::plain(code)
                .with_element("Header", header.to_owned())
                .with_element("Detail", detail));
        }
    }
    Ok(())
}

/// Whether a text is what a rule names; with `*` at its end, a rule names every text that begins so.
fn fits(known: &str, text: &str) -> bool {
    match known.strip_suffix('*') {
        Some(beginning) => text.starts_with(beginning),
        None => text == known,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_headers_come_back_and_transfer_headers_do_not() {
        let sent = [
            ("host", "h"),
            ("content-type", "text/plain"),
            ("content-encoding", "aws-chunked,gzip"),
            ("cache-control", ""),
            ("content-length", "5"),
            ("x-amz-meta-a", "1"),
            ("x-amz-meta-a", "2"),
            ("x-amz-meta-b", "=?ISO-8859-1?Q?=C4?="),
            ("x-amz-date", "x"),
            ("expires", "0"),
            ("x-amz-storage-class", "STANDARD_IA"),
            ("x-amz-website-redirect-location", "/other"),
            ("x-amz-tagging", "a=1&b=2"),
        ];
        let metadata = read(&Fields::new(&sent)).unwrap();
        let expected = [
            ("content-type", "text/plain"),
            ("content-encoding", "gzip"),
            ("x-amz-meta-a", "1,2"),
            ("x-amz-meta-b", "Ä"),
            ("expires", "0"),
            ("x-amz-storage-class", "STANDARD_IA"),
            ("x-amz-website-redirect-location", "/other"),
        ];
        assert_eq!(returned(&metadata, false).collect::<Vec<_>>(), expected);
        assert_eq!(metadata.tags().collect::<Vec<_>>(), [("a", "1"), ("b", "2")]);
        assert_eq!(as_header("x-amz-meta-b", "Ä"), "=?UTF-8?B?w4Q=?=");
        let untouched = read(&Fields::new(&[
            ("content-encoding", "gzip,br"),
            ("x-amz-storage-class", "STANDARD"),
        ]))
        .unwrap();
        assert_eq!(untouched.pairs, [("content-encoding".to_owned(), "gzip,br".to_owned())]);
        assert!(read(&Fields::new(&[("content-encoding", "aws-chunked")])).unwrap().pairs.is_empty());
    }

    #[test]
    fn headers_from_a_query_cannot_hold_lines() {
        for name in ["x-amz-meta-a", "content-type", "x-amz-website-redirect-location"] {
            let failure = read(&Fields::new(&[(name, "/a\r\nset-cookie: b")])).unwrap_err();
            assert_eq!(failure.code, "InvalidArgument", "{name}");
        }
    }

    #[test]
    fn user_metadata_is_limited_to_2_kib() {
        let value = "v".repeat(2046);
        assert!(read(&Fields::new(&[("x-amz-meta-ab", &value)])).is_ok());
        assert_eq!(
            read(&Fields::new(&[("x-amz-meta-abc", &value)])).unwrap_err().code,
            "MetadataTooLarge"
        );
        let long = "v".repeat(METADATA_BYTES);
        assert_eq!(read(&Fields::new(&[("expires", &long)])).unwrap_err().code, "MetadataTooLarge");
    }

    #[test]
    fn a_header_is_refused_by_its_rule_but_for_harmless_values() {
        let rule = |name: &str, harmless: &[&str], code: &str| HeaderRule {
            name: name.to_owned(),
            harmless: harmless.iter().map(|value| (*value).to_owned()).collect(),
            code: code.to_owned(),
            reason: "is not here.".to_owned(),
        };
        let rules = [
            rule("x-amz-lock-*", &["OFF"], "NotImplemented"),
            rule("x-amz-acl", &["private"], "AccessControlListNotSupported"),
            rule("x-amz-place", &["", "/*"], "InvalidRedirectLocation"),
        ];
        for (name, value, code) in [
            ("x-amz-lock-mode", "ON", "NotImplemented"),
            ("x-amz-acl", "public-read", "AccessControlListNotSupported"),
            ("x-amz-place", "nowhere", "InvalidRedirectLocation"),
        ] {
            let failure = check(&Fields::new(&[(name, value)]), &rules, &["x-amz-other"]).unwrap_err();
            let detail = format!("The header {name} with the value {value:?} is not here.");
            assert_eq!(failure.code, code);
            assert_eq!(failure.elements, [("Header", name.to_owned()), ("Detail", detail)]);
        }
        for (name, value) in [
            ("x-amz-lock-mode", "OFF"),
            ("x-amz-acl", "private"),
            ("x-amz-acl-invented", "1"),
            ("x-amz-place", ""),
            ("x-amz-place", "/there"),
            ("x-amz-meta-x-amz-acl", "1"),
            ("amz-sdk-request", "1"),
        ] {
            assert!(check(&Fields::new(&[(name, value)]), &rules, &[]).is_ok(), "{name}");
        }
        assert!(check(&Fields::new(&[("x-amz-lock-mode", "ON")]), &rules, &["x-amz-lock-mode"]).is_ok());
    }
}
