//! The tags in the header `x-amz-tagging`: `KEY=VALUE&KEY=VALUE`, encoded as a query. `node/s3/objects/tag-set.ts` has the same rules for documents.

use crate::errors::{Failure, code};
use crate::message::fields::Fields;
use crate::message::uri::Query;
use std::collections::HashSet;

const TAGGING: &str = "x-amz-tagging";
/// S3's limits for the tags of an object.
const TAGS: usize = 10;
const KEY_CHARACTERS: usize = 128;
const VALUE_CHARACTERS: usize = 256;
/// The ASCII characters that S3 accepts in addition to letters and digits. All non-ASCII text is accepted, because many scripts need more
/// than letters.
const SIGNS: &str = " +-=._:/@";
/// Only AWS itself gives keys that begin so.
const SYSTEM_PREFIX: &str = "aws:";

/// Keys and values, in their order. None without the header.
pub(crate) fn read(fields: &Fields<'_>) -> Result<Vec<(String, String)>, Failure> {
    let text = fields.get(TAGGING).unwrap_or_default();
    let refuse = |reason: &str| {
        let message =
            "The header 'x-amz-tagging' shall be encoded as UTF-8 then URLEncoded URL query parameters without tag name duplicates.";
        Failure::argument(TAGGING, text, message).with_element("Detail", format!("The header {TAGGING} {reason}."))
    };
    let tags = Query::parse(text).map_err(|_| refuse("cannot be decoded"))?.pairs;
    let mut keys = HashSet::new();
    for (key, value) in &tags {
        if key.is_empty() {
            return Err(refuse("has a tag without a key"));
        }
        if !keys.insert(key) {
            return Err(refuse(&format!("has the key {key:?} twice")));
        }
        check("TagKey", key, KEY_CHARACTERS)?;
        check("TagValue", value, VALUE_CHARACTERS)?;
        if key.starts_with(SYSTEM_PREFIX) {
            return Err(wrong("TagKey", key, &format!("only system tags may start with {SYSTEM_PREFIX:?}")));
        }
    }
    if tags.len() > TAGS {
        return Err(Failure::new(code::BadRequest, format!("Object tags cannot be greater than {TAGS}"))
            .with_element("Detail", format!("The tag set has {} tags.", tags.len())));
    }
    Ok(tags)
}

fn check(what: &'static str, text: &str, limit: usize) -> Result<(), Failure> {
    let length = text.chars().count();
    if length > limit {
        return Err(wrong(what, text, &format!("it has {length} characters, expected at most {limit}")));
    }
    let is_wrong = |sign: char| sign.is_control() || (sign.is_ascii() && !sign.is_ascii_alphanumeric() && !SIGNS.contains(sign));
    match text.chars().find(|sign| is_wrong(*sign)) {
        None => Ok(()),
        Some(sign) => {
            let reason = format!("it has the character {sign:?}, expected letters, digits, spaces and + - = . _ : / @");
            Err(wrong(what, text, &reason))
        }
    }
}

fn wrong(what: &'static str, text: &str, reason: &str) -> Failure {
    Failure::new(code::InvalidTag, format!("The {what} you have provided is invalid"))
        .with_element(what, text.to_owned())
        .with_element("Detail", format!("The {what} is refused: {reason}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_text(text: &str) -> Result<Vec<(String, String)>, &'static str> {
        read(&Fields::new(&[(TAGGING, text)])).map_err(|failure| failure.code)
    }

    #[test]
    fn tags_are_read_as_a_query() {
        for (text, expected) in [
            ("", &[][..]),
            ("&&", &[]),
            ("a=1&b", &[("a", "1"), ("b", "")]),
            ("a+b=c%20d&k%2Bk=%C3%84", &[("a b", "c d"), ("k+k", "Ä")]),
            ("k@=v=w:/_.-", &[("k@", "v=w:/_.-")]),
            ("%E0%A4%B9%E0%A4%BF%E0%A4%A8%E0%A5%8D%E0%A4%A6%E0%A5%80=1", &[("हिन्दी", "1")]),
        ] {
            let expected = expected.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            assert_eq!(read_text(text), Ok(expected.collect()), "{text}");
        }
        assert_eq!(read(&Fields::new(&[])), Ok(Vec::new()));
    }

    #[test]
    fn wrong_tags_are_refused_as_by_s3() {
        let many: Vec<String> = (0..11).map(|number| format!("k{number}=v")).collect();
        for (text, code) in [
            ("=v", "InvalidArgument"),
            ("a%", "InvalidArgument"),
            ("a=%ff", "InvalidArgument"),
            ("a=1&a=2", "InvalidArgument"),
            ("a=%0A", "InvalidTag"),
            ("a!=1", "InvalidTag"),
            ("a=1,2", "InvalidTag"),
            ("aws:a=1", "InvalidTag"),
            (&many.join("&"), "BadRequest"),
            (&"k".repeat(129), "InvalidTag"),
            (&format!("k={}", "v".repeat(257)), "InvalidTag"),
        ] {
            assert_eq!(read_text(text), Err(code), "{text}");
        }
        assert!(read_text(&format!("{}={}", "ä".repeat(128), "v".repeat(256))).is_ok());
        assert_eq!(read_text(&many[1..].join("&")).map(|tags| tags.len()), Ok(10));
    }
}
