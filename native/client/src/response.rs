//! A response whose body is read from the connection as the caller asks for it.

use crate::body::Body;
use crate::connection::{Connection, Wait};
use crate::error::{Error, Result};
use crate::stats::{Reason, reason};
use crate::xml;
use openlake_arena::{DECLINED_HEADER, Decline};
use openlake_codec::Head;
use std::time::Duration;

/// Received bytes are checksummed in slices that are still in the CPU's cache.
const SLICE_BYTES: usize = 256 << 10;
const MAX_DOCUMENT_BYTES: usize = 16 << 20;
/// Names the rate limit that has refused a request, or that may pace its body.
const RATE_LIMIT_HEADER: &str = "x-openlake-rate-limit";
/// 100 Continue may never come through a proxy, so a long timeout does not apply to it.
pub(crate) const MAX_CONTINUE_WAIT: Duration = Duration::from_secs(10);

fn read_head(connection: &mut Connection, wait: Wait<'_>, method: &str, is_wanted: impl Fn(&Head) -> bool) -> Result<Head> {
    let mut text = Vec::with_capacity(1024);
    loop {
        while !connection.read_line(wait, &mut text)? {}
        // Without a head, the line was an empty one before the status line.
        match Head::parse(&text, method)? {
            Some(head) if head.status < 200 && !head.is_interim() => {
                return Err(Error::malformed(format!(
                    "the status is {}, expected an HTTP/1.1 response",
                    head.status
                )));
            }
            Some(head) if is_wanted(&head) => return Ok(head),
            _ => text.clear(),
        }
    }
}

/// Skips any number of interim responses (RFC 9110, section 15.2).
pub(crate) fn read_final_head(connection: &mut Connection, wait: Wait<'_>, method: &str) -> Result<Head> {
    read_head(connection, wait, method, |head| !head.is_interim())
}

/// The head of 100 Continue, or of the final response to a PUT.
pub(crate) fn read_continue(connection: &mut Connection, wait: Wait<'_>) -> Result<Head> {
    let timeout = wait.timeout.min(MAX_CONTINUE_WAIT);
    read_head(connection, Wait { timeout, ..wait }, "PUT", |head| {
        head.status == 100 || !head.is_interim()
    })
}

pub(crate) struct Response<'a> {
    pub(crate) head: Head,
    connection: &'a mut Connection,
    wait: Wait<'a>,
    body: Body,
}

impl<'a> Response<'a> {
    pub(crate) fn new(head: Head, connection: &'a mut Connection, wait: Wait<'a>) -> Response<'a> {
        let body = Body::new(&head);
        Response {
            head,
            connection,
            wait,
            body,
        }
    }

    /// Reads at least one byte into a non-empty `target`, or 0 at the end of the body.
    pub(crate) fn read(&mut self, target: &mut [u8]) -> Result<usize> {
        self.body.read(self.connection, self.wait, target)
    }

    /// Fails if the body has more bytes, which shows that those before were not the expected ones.
    pub(crate) fn expect_end(&mut self) -> Result<()> {
        match self.read(&mut [0])? {
            0 => Ok(()),
            _ => Err(Error::malformed("the response body is longer than announced")),
        }
    }

    /// Fills `target`, and passes the same bytes to `digest`.
    pub(crate) fn fill(&mut self, target: &mut [u8], digest: &mut dyn FnMut(&[u8])) -> Result<()> {
        let mut filled = 0;
        while filled < target.len() {
            let end = target.len().min(filled + SLICE_BYTES);
            let count = self.read(&mut target[filled..end])?;
            if count == 0 {
                return Err(self.body.too_short());
            }
            digest(&target[filled..filled + count]);
            filled += count;
        }
        Ok(())
    }

    /// A short line of the body, without its LF.
    pub(crate) fn line(&mut self) -> Result<String> {
        let (mut line, mut byte) = (String::with_capacity(96), [0]);
        while line.len() < 1024 {
            self.fill(&mut byte, &mut |_| {})?;
            if byte[0] == b'\n' {
                return Ok(line);
            }
            line.push(char::from(byte[0]));
        }
        Err(Error::malformed("the response body lacks an expected line"))
    }

    /// The whole body. `None`: it has more than `max_bytes`.
    pub(crate) fn up_to(&mut self, max_bytes: usize) -> Result<Option<Vec<u8>>> {
        let (mut bytes, mut slice) = (Vec::new(), [0; 4096]);
        while bytes.len() <= max_bytes {
            match self.read(&mut slice)? {
                0 => return Ok(Some(bytes)),
                count => bytes.extend_from_slice(&slice[..count]),
            }
        }
        Ok(None)
    }

    /// The whole body, if it is not object data.
    pub(crate) fn document(&mut self) -> Result<Vec<u8>> {
        let too_long = || Error::malformed(format!("the response exceeds {MAX_DOCUMENT_BYTES} bytes"));
        self.up_to(MAX_DOCUMENT_BYTES)?.ok_or_else(too_long)
    }

    /// The body, if it has shard maps in place of the object's bytes.
    pub(crate) fn shard_maps(&mut self) -> Result<Option<Vec<u8>>> {
        let has_maps = self.head.get(openlake_direct::LENGTH_HEADER).is_some();
        has_maps.then(|| self.document()).transpose()
    }

    /// Why the node has declined an RDMA token, if it says so.
    pub(crate) fn decline(&self) -> Option<Decline> {
        self.head.get(DECLINED_HEADER).and_then(Decline::parse)
    }

    pub(crate) fn rate_limit(&self) -> Option<&str> {
        self.head.get(RATE_LIMIT_HEADER)
    }

    /// Why the bytes went through one node. A byte limit rules out every faster path, so no other reason matters.
    pub(crate) fn why_relayed(&self, otherwise: Reason) -> Reason {
        let is_by_design = [reason::NOT_REQUESTED, reason::SMALL_TRANSFER].contains(&otherwise);
        match self.rate_limit() {
            Some(limit) if limit.ends_with("-bytes") && !is_by_design => reason::RATE_LIMITED,
            _ => otherwise,
        }
    }

    /// The error that a response with a status of 300 or more to a request with `method` describes.
    pub(crate) fn error(&mut self, method: &str) -> Error {
        let status = self.head.status;
        let document = self.document();
        let described = xml::read_error(status, document.as_deref().unwrap_or_default());
        // A paced request can also fail for another reason. The response to a HEAD has no document to tell.
        if let Some(limit) = self.rate_limit()
            && status == 503
            && described.as_ref().is_none_or(|error| error.code == "SlowDown")
        {
            let message = described.map_or_else(|| format!("the rate limit {limit} is exceeded"), |error| error.message);
            return Error {
                status,
                ..Error::rate_limited(message)
            };
        }
        // Callers act on a missing key, so the status does not suffice: an ingress without a route sends it too.
        if described.is_none() && status == 404 && method != "HEAD" {
            return document.err().unwrap_or_else(|| Error::not_from_s3(status));
        }
        let mut error = described.unwrap_or_else(|| Error::from_status(status, None, None));
        let region = self.head.get("x-amz-bucket-region").map(str::to_owned).or(error.region.take());
        // It becomes part of a host name.
        let is_region = |text: &String| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        error.region = region.filter(is_region).filter(|_| matches!(status, 301 | 307 | 400));
        error.decline = self.decline();
        error
    }

    /// Discards a short rest of the body, and returns whether the connection can carry another request.
    pub(crate) fn finish(self) -> bool {
        self.body.finish(self.connection, self.wait)
    }
}
