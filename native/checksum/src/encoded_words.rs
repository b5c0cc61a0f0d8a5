//! Non-ASCII header values as RFC 2047 encoded words: `=?UTF-8?B?w4Q=?=` is `Ä`.

use crate::base64::{decode as from_base64, encode as base64};
use crate::hex::from_hex;
use std::borrow::Cow;

/// Text as ASCII alone.
pub fn encode(text: &str) -> Cow<'_, str> {
    if text.is_ascii() {
        return Cow::Borrowed(text);
    }
    Cow::Owned(format!("=?UTF-8?B?{}?=", base64(text.as_bytes())))
}

/// Decodes a value that consists only of encoded words. Returns `None` for other values, and if [`encode`] would not produce encoded words
/// again: such a value must stay unchanged.
pub fn decode(value: &str) -> Option<String> {
    if !value.starts_with("=?") {
        return None;
    }
    let mut bytes = Vec::with_capacity(value.len());
    for word in value.split_ascii_whitespace() {
        decode_word(word, &mut bytes)?;
    }
    let text = String::from_utf8(bytes).ok()?;
    (!text.is_ascii() && !text.contains(char::is_control)).then_some(text)
}

/// Appends the decoded word as UTF-8. A character may be split across two words.
fn decode_word(word: &str, decoded: &mut Vec<u8>) -> Option<()> {
    let mut fields = word.strip_prefix("=?")?.strip_suffix("?=")?.split('?');
    let (charset, encoding, text) = (fields.next()?, fields.next()?, fields.next()?);
    let bytes = match encoding {
        "B" | "b" => from_base64(text)?,
        "Q" | "q" => from_quoted(text.as_bytes())?,
        _ => return None,
    };
    let is_latin = ["ISO-8859-1", "US-ASCII"].iter().any(|name| charset.eq_ignore_ascii_case(name));
    match charset {
        _ if fields.next().is_some() => return None,
        _ if is_latin => decoded.extend(bytes.into_iter().map(char::from).collect::<String>().bytes()),
        _ if charset.eq_ignore_ascii_case("UTF-8") => decoded.extend(bytes),
        _ => return None,
    }
    Some(())
}

fn from_quoted(text: &[u8]) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.iter();
    while let Some(byte) = rest.next() {
        bytes.push(match byte {
            b'=' => u8::from_be_bytes(from_hex(str::from_utf8(&[*rest.next()?, *rest.next()?]).ok()?)?),
            b'_' => b' ',
            other => *other,
        });
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn words_of_any_client_are_understood() {
        for (value, text) in [
            ("=?UTF-8?B?w4TDlg==?=", "ÄÖ"),
            ("=?utf-8?q?H=C3=A9_there?=", "Hé there"),
            ("=?ISO-8859-1?Q?=C4?=", "Ä"),
            ("=?UTF-8?B?w4Q=?= =?UTF-8?B?w5Y=?=", "ÄÖ"),
            ("=?UTF-8?Q?=C3?= =?UTF-8?Q?=84?=", "Ä"),
        ] {
            assert_eq!(decode(value).as_deref(), Some(text), "{value}");
        }
    }

    #[test]
    fn what_could_not_come_back_stays_as_it_is() {
        for value in [
            "",
            "plain",
            "=?",
            "=?=",
            "=?UTF-8?B?YWJj?=",
            "=?UTF-8?B?w4QNCng6IHk=?=",
            "=?UTF-8?Q?=C3?=",
            "=?UTF-8?X?w4Q=?=",
            "=?KOI8-R?B?w4Q=?=",
            "=?UTF-8?B?w4Q=?x?=",
            "=?UTF-8?B?w4Q=?= and more",
        ] {
            assert_eq!(decode(value), None, "{value}");
        }
    }

    proptest! {
        #[test]
        fn text_comes_back(text in "[^\\p{Cc}]{0,20}") {
            let sent = encode(&text);
            prop_assert!(sent.is_ascii());
            let read = decode(&sent).unwrap_or_else(|| sent.to_string());
            // ASCII that looks like an encoded word is what was sent.
            prop_assert_eq!(read, if text.is_ascii() { decode(&text).unwrap_or(text) } else { text });
        }
    }
}
