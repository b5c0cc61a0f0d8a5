//! The head of an HTTP/1.1 response.

use std::io;
use std::mem::MaybeUninit;

/// 2 KiB of user metadata can be more than a thousand headers.
const MAX_HEADERS: usize = 1200;

pub(crate) const CACHE_WRITE_HEADER: &str = "x-openlake-cache-write";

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
    /// Lines of `name:value`.
    headers: String,
}

impl Head {
    /// Parses the start of the response to a request with `method`. `None`: the head is incomplete.
    pub fn parse(bytes: &[u8], method: &str) -> io::Result<Option<Head>> {
        let invalid = |message: String| io::Error::new(io::ErrorKind::InvalidData, message);
        let mut headers = [const { MaybeUninit::uninit() }; MAX_HEADERS];
        let mut response = httparse::Response::new(&mut []);
        let parsed = httparse::ParserConfig::default().parse_response_with_uninit_headers(&mut response, bytes, &mut headers);
        let httparse::Status::Complete(length_bytes) = parsed.map_err(|error| invalid(format!("malformed response header: {error}")))?
        else {
            return Ok(None);
        };
        let mut head = Head {
            status: response.code.unwrap_or(0),
            length_bytes,
            framing: Framing::Length(0),
            headers: String::with_capacity(length_bytes),
        };
        for header in response.headers.iter() {
            let value = std::str::from_utf8(header.value).unwrap_or_default();
            head.headers.extend([header.name, ":", value, "\n"]);
        }
        if method != "HEAD" && !matches!(head.status, 100..200 | 204 | 304) {
            head.framing = match head.get("content-length") {
                _ if head.has("transfer-encoding", "chunked") => Framing::Chunked,
                Some(text) => Framing::Length(
                    text.parse()
                        .map_err(|_| invalid(format!("content-length is '{text}', expected a number")))?,
                ),
                None => Framing::UntilClose,
            };
        }
        Ok(Some(head))
    }

    pub fn get(&self, name: &str) -> Option<&str> {
        let mut headers = self.headers.lines().filter_map(|line| line.split_once(':'));
        headers.find(|(found, _)| found.eq_ignore_ascii_case(name)).map(|(_, value)| value)
    }

    /// Whether a header has this value, in any case.
    pub fn has(&self, name: &str, value: &str) -> bool {
        self.get(name).is_some_and(|found| found.eq_ignore_ascii_case(value))
    }

    /// Whether a cache bucket has acknowledged a write without storing it.
    pub fn is_write_declined(&self) -> bool {
        self.has(CACHE_WRITE_HEADER, "declined")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_framing_follows_method_and_headers() {
        let framing = |headers: &str, method: &str| {
            let text = format!("HTTP/1.1 200 OK\r\n{headers}\r\n");
            Head::parse(text.as_bytes(), method).map(|head| head.unwrap().framing)
        };
        assert_eq!(framing("Content-Length: 5\r\n", "GET").unwrap(), Framing::Length(5));
        assert_eq!(framing("Content-Length: 5\r\n", "HEAD").unwrap(), Framing::Length(0));
        assert_eq!(framing("Transfer-Encoding: Chunked\r\n", "GET").unwrap(), Framing::Chunked);
        assert_eq!(framing("", "GET").unwrap(), Framing::UntilClose);
        assert!(framing("Content-Length: five\r\n", "GET").is_err());
    }
}
