//! The head of an HTTP/1.1 response.

use crate::malformed::Malformed;
use openlake_checksum::{Algorithm, base64};
use std::mem::MaybeUninit;

/// 2 KiB of user metadata can be more than a thousand headers.
const MAX_HEADERS: usize = 1200;

/// In a cache bucket's response to HeadBucket.
pub const CACHE_SIZE_HEADER: &str = "x-openlake-cache-max-bytes";
/// In a cache bucket's response to a write, which succeeds even if nothing is stored.
pub const CACHE_WRITE_HEADER: &str = "x-openlake-cache-write";

/// How the end of a body is found (RFC 9112, section 6.3).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    Length(u64),
    Chunked,
    UntilClose,
}

#[derive(Clone)]
pub struct Head {
    pub status: u16,
    /// The length of the head itself.
    pub length_bytes: usize,
    pub framing: Framing,
    /// Whether the connection can carry another request after this response.
    pub keeps_alive: bool,
    /// All names and values, without separators.
    text: String,
    fields: Vec<Field>,
}

/// Offsets in the text of a head.
#[derive(Clone, Copy)]
struct Field {
    name: usize,
    value: usize,
    end: usize,
}

impl Head {
    /// Parses the start of the response to a request with `method`. `None`: the head is incomplete.
    pub fn parse(bytes: &[u8], method: &str) -> Result<Option<Head>, Malformed> {
        let mut headers = [const { MaybeUninit::uninit() }; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut []);
        let parsed = httparse::ParserConfig::default().parse_response_with_uninit_headers(&mut response, bytes, &mut headers);
        let parsed = parsed.map_err(|error| Malformed::transient(format!("the response is not HTTP: {error}")))?;
        let httparse::Status::Complete(length_bytes) = parsed else {
            return Ok(None);
        };
        let mut head = Head {
            status: response.code.unwrap_or(0),
            length_bytes,
            framing: Framing::Length(0),
            keeps_alive: false,
            text: String::with_capacity(length_bytes),
            fields: Vec::with_capacity(response.headers.len()),
        };
        response.headers.iter().for_each(|header| head.add(header.name, header.value));
        let is_tunnel = method == "CONNECT" && (200..300).contains(&head.status);
        if method != "HEAD" && !is_tunnel && !matches!(head.status, 100..200 | 204 | 304) {
            head.framing = head.read_framing()?;
        }
        let closes = |options: &str| options.split(',').any(|option| option.trim().eq_ignore_ascii_case("close"));
        head.keeps_alive =
            response.version == Some(1) && head.framing != Framing::UntilClose && !head.get("connection").is_some_and(closes);
        Ok(Some(head))
    }

    /// Repeated headers are joined by commas (RFC 9110, section 5.3), so that two lengths or ETags are never taken for one.
    fn add(&mut self, name: &str, value: &[u8]) {
        let start = self.text.len();
        self.text.push_str(name);
        self.text[start..].make_ascii_lowercase();
        let value_start = self.text.len();
        if let Some(index) = self.position(&self.text[start..]) {
            let earlier = self.fields.remove(index);
            self.text.extend_from_within(earlier.value..earlier.end);
            self.text.push(',');
        }
        match str::from_utf8(value) {
            Ok(value) => self.text.push_str(value),
            Err(_) => self.text.extend(value.iter().copied().map(char::from)),
        }
        self.fields.push(Field {
            name: start,
            value: value_start,
            end: self.text.len(),
        });
    }

    fn position(&self, name: &str) -> Option<usize> {
        let text = self.text.as_bytes();
        self.fields
            .iter()
            .position(|field| text[field.name..field.value] == *name.as_bytes())
    }

    fn read_framing(&self) -> Result<Framing, Malformed> {
        match (self.get("transfer-encoding"), self.get("content-length")) {
            (Some(coding), _) if coding.eq_ignore_ascii_case("chunked") => Ok(Framing::Chunked),
            (Some(coding), _) => Err(Malformed::transient(format!("transfer-encoding is '{coding}', expected chunked"))),
            (None, None) => Ok(Framing::UntilClose),
            (None, Some(text)) => {
                let invalid = || Malformed::transient(format!("content-length is '{text}', expected a number"));
                self.number("content-length").map(Framing::Length).ok_or_else(invalid)
            }
        }
    }

    /// Whether another response to the same request follows (RFC 9110, section 15.2). After 101, another protocol does.
    pub fn is_interim(&self) -> bool {
        matches!(self.status, 100 | 102..200)
    }

    /// `name` is in lower case.
    pub fn get(&self, name: &str) -> Option<&str> {
        let field = self.fields[self.position(name)?];
        Some(&self.text[field.value..field.end])
    }

    pub fn number(&self, name: &str) -> Option<u64> {
        self.get(name).filter(|text| !text.starts_with('+'))?.parse().ok()
    }

    /// Whether a header has this value, in any case.
    pub fn has(&self, name: &str, value: &str) -> bool {
        self.get(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
    }

    /// Names are in lower case. A value that is not UTF-8 is read as Latin-1.
    pub fn fields(&self) -> impl Iterator<Item = (&str, &str)> {
        let texts = |field: &Field| (&self.text[field.name..field.value], &self.text[field.value..field.end]);
        self.fields.iter().map(texts)
    }

    /// The checksum of the whole object, in a response to a request without a range. A composite one is of the parts' checksums instead.
    pub fn full_checksum(&self) -> Option<(Algorithm, Vec<u8>)> {
        if self.has("x-amz-checksum-type", "COMPOSITE") {
            return None;
        }
        Algorithm::ALL.into_iter().find_map(|algorithm| {
            let value = self.get(algorithm.header_name()).filter(|value| !value.contains('-'))?;
            Some((algorithm, base64::decode(value)?))
        })
    }

    /// Whether a cache bucket has acknowledged a write without storing it.
    pub fn is_write_declined(&self) -> bool {
        self.has(CACHE_WRITE_HEADER, "declined")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(headers: &str, method: &str) -> Result<Head, Malformed> {
        Head::parse(format!("HTTP/1.1 200 OK\r\n{headers}\r\n").as_bytes(), method).map(Option::unwrap)
    }

    #[test]
    fn the_framing_follows_method_and_headers() {
        let framing = |headers, method| parse(headers, method).unwrap().framing;
        assert_eq!(framing("Content-Length: 5\r\n", "GET"), Framing::Length(5));
        assert_eq!(framing("Content-Length: 5\r\n", "HEAD"), Framing::Length(0));
        assert_eq!(framing("Transfer-Encoding: Chunked\r\n", "GET"), Framing::Chunked);
        assert_eq!(framing("", "GET"), Framing::UntilClose);
        assert_eq!(framing("", "CONNECT"), Framing::Length(0));
    }

    #[test]
    fn an_ambiguous_length_is_refused() {
        for headers in [
            "Content-Length: five\r\n",
            "Content-Length: +5\r\n",
            "Content-Length: 5\r\nETag: e\r\ncontent-length: 6\r\n",
            "Transfer-Encoding: gzip\r\nContent-Length: 5\r\n",
        ] {
            assert!(parse(headers, "GET").is_err(), "{headers}");
        }
    }

    #[test]
    fn repeated_headers_are_joined() {
        let head = Head::parse(b"HTTP/1.1 200 OK\r\nA: 1\r\nB: \xe4 \r\na: 2\r\nA: 3\r\n\r\n", "HEAD");
        assert_eq!(head.unwrap().unwrap().fields().collect::<Vec<_>>(), [("b", "ä"), ("a", "1,2,3")]);
    }

    #[test]
    fn a_connection_is_kept_only_if_the_server_keeps_it() {
        assert!(parse("Content-Length: 0\r\n", "GET").unwrap().keeps_alive);
        assert!(!parse("Content-Length: 0\r\nConnection: TE, Close\r\n", "GET").unwrap().keeps_alive);
        assert!(!parse("", "GET").unwrap().keeps_alive);
        assert!(!Head::parse(b"HTTP/1.0 200 OK\r\n\r\n", "HEAD").unwrap().unwrap().keeps_alive);
    }
}
