//! The body of GetObjects and HeadObjects: one percent-encoded key per line (docs/reference/batch.md, "Request").

use crate::errors::{Failure, code};
use crate::message::uri::{Query, check_key, decode};
use crate::request::range;
use crate::request::version_id;
use bytes::Bytes;
use openlake_object::Range;

/// How much of an invalid line an error repeats.
const QUOTED_BYTES: usize = 256;
/// Windows editors begin a UTF-8 file with it.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// What an operation accepts.
pub(crate) struct ListFormat {
    pub max_entries: usize,
    pub max_bytes: u64,
    /// Whether a line may have a range and a version ID.
    pub has_parameters: bool,
}

/// One line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Entry {
    pub key: Bytes,
    pub range: Option<Range>,
    /// As the client wrote it, which is what policies compare.
    pub version: Option<String>,
}

impl ListFormat {
    /// Checks the number of lines, and parses each on demand.
    pub(crate) fn entries<'b>(&self, body: &'b [u8]) -> Result<impl Iterator<Item = Result<Entry, Failure>> + use<'b>, Failure> {
        let text = std::str::from_utf8(body).map_err(|error| {
            let line = body[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count() + 1;
            Failure::new(code::InvalidArgument, format!("Line {line} is not UTF-8; percent-encode the key."))
        })?;
        let text = text.strip_prefix(BYTE_ORDER_MARK).unwrap_or(text);
        // A shell's `$(cat FILE)` removes only the LF of the last CRLF.
        let text = text.strip_suffix('\r').unwrap_or(text);
        let (count, limit, has_parameters) = (text.lines().count(), self.max_entries, self.has_parameters);
        if count > limit {
            let message = format!("The request has {count} entries; at most {limit} are allowed.");
            return Err(Failure::new(code::InvalidArgument, message));
        }
        let numbered = text.lines().zip(1_usize..);
        Ok(numbered.map(move |(line, number)| parse(line, has_parameters).map_err(|failure| in_line(failure, number, line))))
    }
}

fn parse(line: &str, has_parameters: bool) -> Result<Entry, Failure> {
    let invalid = |message: String| Failure::new(code::InvalidArgument, message);
    // A list in UTF-16, with tabs or with CR line ends would otherwise report existing keys as missing.
    if line.starts_with(BYTE_ORDER_MARK) || line.bytes().any(|byte| byte.is_ascii_control()) {
        let message = "Expected UTF-8 with one key per line, and control characters and byte order marks percent-encoded.";
        return Err(invalid(message.to_owned()));
    }
    let (key, parameters) = match line.split_once('?') {
        Some(_) if !has_parameters => return Err(invalid("Expected only a key, with '?' encoded as %3F.".to_owned())),
        Some(parts) => parts,
        None => (line, ""),
    };
    if key.is_empty() {
        return Err(invalid("The key is empty.".to_owned()));
    }
    let mut entry = Entry {
        key: Bytes::from(decode(key)?),
        range: None,
        version: None,
    };
    check_key(&entry.key)?;
    for (name, value) in Query::parse(parameters)?.pairs {
        match name.as_str() {
            "range" if entry.range.is_none() => {
                let malformed = || invalid("Expected a range such as 0-99, 100- or -100.".to_owned());
                entry.range = Some(range::parse_bounds(&value).ok_or_else(malformed)?);
            }
            version_id::PARAMETER if entry.version.is_none() => {
                version_id::read(&value)?;
                entry.version = Some(value);
            }
            _ => return Err(invalid("Expected at most one range and one versionId after '?'.".to_owned())),
        }
    }
    Ok(entry)
}

fn in_line(failure: Failure, number: usize, line: &str) -> Failure {
    let quoted = &line[..line.floor_char_boundary(QUOTED_BYTES)];
    Failure::new(failure.code, format!("Line {number} is {quoted:?}. {}", failure.message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const FORMAT: ListFormat = ListFormat {
        max_entries: 3,
        max_bytes: 4096,
        has_parameters: true,
    };

    fn parsed(body: &[u8]) -> Result<Vec<Entry>, Failure> {
        FORMAT.entries(body)?.collect()
    }

    #[test]
    fn a_line_has_a_key_and_may_have_a_range_and_a_version() {
        for (line, key, range, version) in [
            ("a/b+c&d%20%3F%0A\r\n", "a/b+c&d ?\n", None, None),
            ("k?range=0-99", "k", Some(Range::FromTo(0, 99)), None),
            ("k?range=-5&versionId=null\n", "k", Some(Range::Last(5)), Some("null")),
            ("k?versionId=null", "k", None, Some("null")),
            ("k&versionId=null", "k&versionId=null", None, None),
            ("\u{feff}k\r", "k", None, None),
            ("%EF%BB%BFk%0D", "\u{feff}k\r", None, None),
        ] {
            let (key, version) = (Bytes::from(key), version.map(str::to_owned));
            assert_eq!(parsed(line.as_bytes()), Ok(vec![Entry { key, range, version }]), "{line}");
        }
        assert_eq!(parsed(b""), Ok(Vec::new()));
    }

    #[test]
    fn an_error_names_the_line() {
        let long = "é".repeat(513);
        for line in [
            "",
            "?range=0-1",
            "%",
            "%ff",
            "k?range=5-2",
            "k?range=0-1&range=0-1",
            "k?versionId=",
            "k?a",
            "k\t1",
            "k\rl",
            "k\0",
            "\u{feff}k",
            long.as_str(),
        ] {
            let failure = parsed(format!("good\n{line}\n").as_bytes()).expect_err(line);
            assert!(failure.message.starts_with("Line 2 is"), "{}", failure.message);
        }
        assert!(parsed(b"a\nb\n\xff").unwrap_err().message.starts_with("Line 3 is"));
        assert!(parsed(b"a\nb\nc\nd").unwrap_err().message.contains("4 entries; at most 3"));
    }

    proptest! {
        #[test]
        fn any_key_survives_percent_coding(key in "(?s).{1,60}") {
            let mut line = Vec::new();
            crate::message::encoding::push_percent_encoded(&mut line, key.as_bytes(), true);
            prop_assert_eq!(parsed(&line), Ok(vec![Entry { key: key.into(), range: None, version: None }]));
        }
    }
}
