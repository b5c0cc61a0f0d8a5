//! The headers that specify the source of a copy.

use crate::errors::{Failure, code};
use crate::message::encoding::percent_decode;
use crate::message::fields::Fields;
use crate::message::uri::refuse_reserved;
use crate::request::conditions::{self, Outcome};
use crate::request::version_id;
use bytes::Bytes;
use openlake_object::{ObjectInfo, Range, VersionId};

/// Names the source. Its other headers begin like it.
pub(crate) const COPY_SOURCE: &str = "x-amz-copy-source";
const CONDITION_PREFIX: &str = "x-amz-copy-source-if-";
pub(crate) const RANGE: &str = "x-amz-copy-source-range";

/// The object that is copied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CopySource {
    pub bucket: String,
    pub key: Bytes,
    /// `None`: the newest one.
    pub version: Option<VersionId>,
}

impl CopySource {
    /// Reads `BUCKET/KEY` or `/BUCKET/KEY`, percent-encoded, and perhaps followed by `?versionId=`.
    pub(crate) fn read(fields: &Fields<'_>) -> Result<CopySource, Failure> {
        let text = fields.get(COPY_SOURCE).unwrap_or_default();
        let refuse = |reason: &str| Failure::argument(COPY_SOURCE, text, format!("{COPY_SOURCE} is {text:?}; {reason}"));
        let (path, version) = match text.split_once("?versionId=") {
            Some((path, version)) => (path, Some(version_id::read(version)?)),
            None => (text, None),
        };
        // Some clients send the path as it is. If it can't be percent-encoded text, it is taken so.
        let path = percent_decode(path.as_bytes()).unwrap_or_else(|| path.as_bytes().to_vec());
        let path = path.strip_prefix(b"/").unwrap_or(&path);
        let place = path.iter().position(|byte| *byte == b'/');
        let names = place.and_then(|place| Some((path.get(..place)?, path.get(place + 1..)?)));
        match names.and_then(|(bucket, key)| Some((std::str::from_utf8(bucket).ok()?, key))) {
            Some((bucket, key)) if !bucket.is_empty() && !key.is_empty() => Ok(CopySource {
                bucket: refuse_reserved(bucket).map(|()| bucket.to_owned())?,
                key: Bytes::copy_from_slice(key),
                version,
            }),
            _ => Err(refuse("it must name the source bucket and key: sourcebucket/sourcekey.")),
        }
    }
}

/// Fails with 412 unless the source meets the conditions `x-amz-copy-source-if-...`, which combine as those of a GET do.
pub(crate) fn evaluate(fields: &Fields<'_>, source: &ObjectInfo) -> Result<(), Failure> {
    let named = fields
        .iter()
        .filter_map(|(name, value)| Some((["if-", name.strip_prefix(CONDITION_PREFIX)?].concat(), value)));
    let named: Vec<(String, &str)> = named.collect();
    let named: Vec<(&str, &str)> = named.iter().map(|(name, value)| (name.as_str(), *value)).collect();
    match conditions::evaluate(&Fields::new(&named), &conditions::etag(source), source.last_modified_ms / 1000) {
        Outcome::Serve => Ok(()),
        Outcome::Failed | Outcome::NotModified => Err(Failure::plain(code::PreconditionFailed)
            .with_element("Condition", named.iter().map(|(name, _)| *name).collect::<Vec<_>>().join(", "))),
    }
}

/// The range of the source that becomes a part. Unlike that of a GET, it must have both ends.
pub(crate) fn range(fields: &Fields<'_>) -> Result<Option<Range>, Failure> {
    let Some(text) = fields.get(RANGE) else { return Ok(None) };
    let number = |text: &str| text.parse::<u64>().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()));
    let ends = text.strip_prefix("bytes=").and_then(|ends| ends.split_once('-'));
    match ends.and_then(|(first, last)| Some((number(first)?, number(last)?))) {
        Some((first, last)) if first <= last => Ok(Some(Range::FromTo(first, last))),
        _ => Err(Failure::argument(
            RANGE,
            text,
            "The x-amz-copy-source-range value must be of the form bytes=first-last where first and last are the zero-based offsets of the first and last bytes to copy",
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(text: &str) -> Result<(String, Vec<u8>), &'static str> {
        let read = CopySource::read(&Fields::new(&[(COPY_SOURCE, text)])).map_err(|failure| failure.code)?;
        Ok((read.bucket, read.key.to_vec()))
    }

    #[test]
    fn sources_are_read_as_clients_write_them() {
        for (text, key) in [
            ("b/k", "k"),
            ("/b/k", "k"),
            ("b/a%20b%2Bc+d", "a b+c+d"),
            ("b%2Fa%2Fb", "a/b"),
            ("/b//a/", "/a/"),
            ("b/100%", "100%"),
            ("b/käse", "käse"),
            ("b/k?versionId=null", "k"),
            ("b/what%3FversionId=1", "what?versionId=1"),
        ] {
            assert_eq!(source(text), Ok(("b".to_owned(), key.as_bytes().to_vec())), "{text}");
        }
        for text in ["", "b", "/b", "b/", "/", "//k", "b/k?versionId=3", "b/k?versionId="] {
            assert_eq!(source(text), Err("InvalidArgument"), "{text}");
        }
    }

    #[test]
    fn ranges_need_both_ends() {
        let read = |text: &str| range(&Fields::new(&[(RANGE, text)])).map_err(|failure| failure.code);
        assert_eq!(read("bytes=0-0"), Ok(Some(Range::FromTo(0, 0))));
        assert_eq!(read("bytes=5-10"), Ok(Some(Range::FromTo(5, 10))));
        for text in [
            "",
            "0-1",
            "bytes=1-",
            "bytes=-1",
            "bytes=2-1",
            "bytes=0-1,3-4",
            "bytes=+1-2",
            "bytes=a-b",
        ] {
            assert_eq!(read(text), Err("InvalidArgument"), "{text}");
        }
    }
}
