//! Conditional requests. Reads follow the order of RFC 9110 section 13.2.2; for writes the headers become conditions of the object layer.

use crate::errors::{Failure, code};
use crate::message::encoding::from_hex;
use crate::message::fields::Fields;
use crate::message::short_text::ShortText;
use openlake_io::http_date::parse_http_date;
use openlake_object::{Condition, ObjectInfo};
use std::fmt::Write;

/// The result of evaluating the conditions of a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Serve,
    /// 304
    NotModified,
    /// 412
    Failed,
}

/// The ETag, without quotes: 32 hex digits, and `-N` for an object that was uploaded in N parts. CRC64 ETags end in `-1`.
pub(crate) fn etag(info: &ObjectInfo) -> String {
    quoted_etag(info).as_str().trim_matches('"').to_owned()
}

/// The ETag with quotes, as headers have it.
pub(crate) fn quoted_etag(info: &ObjectInfo) -> ShortText {
    ShortText::written_by(|text| {
        text.push('"');
        text.push_str(const_hex::Buffer::<16>::new().format(&info.etag));
        if info.etag_parts > 0 {
            // Writing to a string cannot fail.
            let _ = write!(text, "-{}", info.etag_parts);
        }
        text.push('"');
    })
}

/// Whether there are any conditions for [`evaluate`].
pub(crate) fn are_present(fields: &Fields<'_>) -> bool {
    const NAMES: [&str; 4] = ["if-match", "if-none-match", "if-modified-since", "if-unmodified-since"];
    fields.iter().any(|(name, _)| name.starts_with("if-") && NAMES.contains(&name))
}

/// Evaluates the conditions of a GET or HEAD. `etag` has no quotes, and `modified_seconds` counts from 1970.
pub(crate) fn evaluate(fields: &Fields<'_>, etag: &str, modified_seconds: u64) -> Outcome {
    let date = |name: &str| fields.get(name).and_then(parse_http_date);
    let matched = fields.get("if-match");
    if matched.is_some_and(|list| !names(list, etag, false)) {
        return Outcome::Failed;
    }
    if matched.is_none() && date("if-unmodified-since").is_some_and(|limit| modified_seconds > limit) {
        return Outcome::Failed;
    }
    match fields.get("if-none-match") {
        Some(list) if names(list, etag, true) => Outcome::NotModified,
        Some(_) => Outcome::Serve,
        None if date("if-modified-since").is_some_and(|limit| modified_seconds <= limit) => Outcome::NotModified,
        None => Outcome::Serve,
    }
}

/// Whether the Range header applies, according to If-Range.
pub(crate) fn range_counts(fields: &Fields<'_>, etag: &str, modified_seconds: u64) -> bool {
    match fields.get("if-range") {
        None => true,
        Some(text) => match parse_http_date(text) {
            Some(date) => date == modified_seconds,
            None => names(text, etag, false),
        },
    }
}

/// Whether a list of ETags contains `etag`. Many S3 clients leave out the quotes.
fn names(list: &str, etag: &str, weakly: bool) -> bool {
    list.split(',').map(str::trim).any(|tag| {
        let tag = if weakly { tag.strip_prefix("W/").unwrap_or(tag) } else { tag };
        tag == "*" || unquoted(tag) == etag
    })
}

/// Whether an `If-Match` header accepts only certain versions.
pub(crate) fn names_etag(if_match: Option<&str>) -> bool {
    if_match.is_some_and(|tags| !tags.split(',').any(is_star))
}

/// Some clients put quotes around the star.
pub(crate) fn is_star(tag: &str) -> bool {
    unquoted(tag.trim()) == "*"
}

fn unquoted(tag: &str) -> &str {
    tag.strip_prefix('"').and_then(|tag| tag.strip_suffix('"')).unwrap_or(tag)
}

/// The condition of a write. `None`: If-Match with something that can't be an ETag here, so it never holds.
pub(crate) fn of_write(fields: &Fields<'_>, is_delete: bool) -> Result<Option<Condition>, Failure> {
    let refuse = |name: &str, value: &str| {
        Err(Failure::plain(code::NotImplemented)
            .with_element("Header", name.to_owned())
            .with_element("Detail", format!("{name}: {value} is not implemented for this method.")))
    };
    // If-Modified-Since and If-Range are only about reads, and ignored here (RFC 9110 section 13.1).
    if let Some(value) = fields.get("if-unmodified-since") {
        return refuse("If-Unmodified-Since", value);
    }
    match (fields.get("if-match"), fields.get("if-none-match")) {
        (None, None) => Ok(Some(Condition::None)),
        (None, Some(value)) if !is_delete && is_star(value) => Ok(Some(Condition::Absent)),
        // If-None-Match ignores `W/` (RFC 9110). A value that can't be an ETag here differs from all of them.
        (None, Some(value)) if !is_delete && !value.contains(',') => {
            let etag = parse_etag(unquoted(value.strip_prefix("W/").unwrap_or(value)));
            Ok(Some(
                etag.map_or(Condition::None, |(etag, parts)| Condition::Differs { etag, parts }),
            ))
        }
        (_, Some(value)) => refuse("If-None-Match", value),
        (Some(value), None) if is_star(value) => Ok(Some(Condition::Exists)),
        (Some(value), None) => Ok(parse_etag(unquoted(value)).map(|(etag, parts)| Condition::Matches { etag, parts })),
    }
}

fn parse_etag(text: &str) -> Option<([u8; 16], u16)> {
    match text.split_once('-') {
        None => Some((from_hex(text)?, 0)),
        Some((digest, parts)) => Some((from_hex(digest)?, parts.parse().ok().filter(|parts| *parts > 0)?)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ETAG: &str = "900150983cd24fb0d6963f7d28e17f72";
    const MODIFIED: u64 = 784_111_777;
    const SAME: &str = "Sun, 06 Nov 1994 08:49:37 GMT";
    const BEFORE: &str = "Sun, 06 Nov 1994 08:49:36 GMT";

    fn outcome_of(headers: &[(&str, &str)]) -> Outcome {
        evaluate(&Fields::new(headers), ETAG, MODIFIED)
    }

    #[test]
    fn reads_follow_the_precedence_of_rfc_9110() {
        let quoted = format!("\"{ETAG}\"");
        let weak = format!("W/\"{ETAG}\"");
        for (headers, expected) in [
            (vec![], Outcome::Serve),
            (vec![("if-match", quoted.as_str())], Outcome::Serve),
            (vec![("if-match", ETAG)], Outcome::Serve),
            (vec![("if-match", "*")], Outcome::Serve),
            (vec![("if-match", "\"x\"")], Outcome::Failed),
            (vec![("if-match", weak.as_str())], Outcome::Failed),
            (vec![("if-match", quoted.as_str()), ("if-unmodified-since", BEFORE)], Outcome::Serve),
            (vec![("if-unmodified-since", BEFORE)], Outcome::Failed),
            (vec![("if-unmodified-since", SAME)], Outcome::Serve),
            (vec![("if-unmodified-since", "nonsense")], Outcome::Serve),
            (vec![("if-none-match", quoted.as_str())], Outcome::NotModified),
            (vec![("if-none-match", weak.as_str())], Outcome::NotModified),
            (vec![("if-none-match", "\"x\", *")], Outcome::NotModified),
            (vec![("if-none-match", "\"x\""), ("if-modified-since", SAME)], Outcome::Serve),
            (vec![("if-modified-since", SAME)], Outcome::NotModified),
            (vec![("if-modified-since", BEFORE)], Outcome::Serve),
            (vec![("if-match", "\"x\""), ("if-none-match", quoted.as_str())], Outcome::Failed),
        ] {
            assert_eq!(outcome_of(&headers), expected, "{headers:?}");
        }
    }

    #[test]
    fn writes_name_an_etag_or_any() {
        let write = |headers: &[(&str, &str)], is_delete| of_write(&Fields::new(headers), is_delete).map_err(|failure| failure.code);
        let etag = from_hex(ETAG).unwrap();
        assert_eq!(write(&[], false), Ok(Some(Condition::None)));
        for star in ["*", "\"*\""] {
            assert_eq!(write(&[("if-none-match", star)], false), Ok(Some(Condition::Absent)));
        }
        assert_eq!(write(&[("if-match", ETAG)], true), Ok(Some(Condition::Matches { etag, parts: 0 })));
        let multipart = format!("\"{ETAG}-7\"");
        assert_eq!(
            write(&[("if-match", &multipart)], false),
            Ok(Some(Condition::Matches { etag, parts: 7 }))
        );
        assert_eq!(write(&[("if-match", "\"other\"")], false), Ok(None));
        assert_eq!(
            write(&[("if-none-match", ETAG)], false),
            Ok(Some(Condition::Differs { etag, parts: 0 }))
        );
        assert_eq!(
            write(&[("if-none-match", &format!("W/\"{ETAG}\""))], false),
            Ok(Some(Condition::Differs { etag, parts: 0 }))
        );
        assert_eq!(write(&[("if-none-match", "\"other\"")], false), Ok(Some(Condition::None)));
        assert_eq!(write(&[("if-none-match", "\"one\", \"two\"")], false), Err("NotImplemented"));
        assert_eq!(write(&[("if-match", ETAG), ("if-none-match", ETAG)], false), Err("NotImplemented"));
        assert_eq!(write(&[("if-none-match", "*")], true), Err("NotImplemented"));
        assert_eq!(write(&[("if-match", "*")], false), Ok(Some(Condition::Exists)));
        assert_eq!(write(&[("if-match", "*")], true), Ok(Some(Condition::Exists)));
        assert_eq!(write(&[("if-unmodified-since", SAME)], false), Err("NotImplemented"));
        assert_eq!(
            write(&[("if-modified-since", SAME), ("if-range", SAME)], false),
            Ok(Some(Condition::None))
        );
    }
}
