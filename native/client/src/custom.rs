//! Requests that the caller composes, such as CopyObject or a step of a linked bucket, and a download in one response.

use crate::call::Call;
use crate::cause::explain;
use crate::connection::Wait;
use crate::error::{Error, Kind, Result};
use crate::object::{Location, Pairs, check_stored, whole_length};
use crate::read::current_version;
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use crate::stats::reason::NODE_RELAYED;
use crate::xml::read_error;
use openlake_codec::Framing;
use std::time::Duration;

/// A node may have to fetch the first part from its remote before it responds.
const FETCH_ALLOWANCE: Duration = Duration::from_secs(60);
const CHUNK_BYTES: u64 = 4 << 20;

/// A request without object data.
pub struct Custom<'a> {
    pub method: &'a str,
    pub query: &'a Pairs,
    pub headers: &'a Pairs,
    pub document: &'a str,
    /// How long the server may work in silence, on top of the timeout.
    pub allowance: Duration,
    /// Replaces the configured number.
    pub max_attempts: Option<u32>,
}

pub struct Reply {
    pub headers: Vec<(String, String)>,
    pub document: Vec<u8>,
}

fn send_patiently<T>(
    session: &Session,
    call: &Call<'_>,
    (request, allowance): (&Request<'_>, Duration),
    read: &mut dyn FnMut(&mut Response<'_>) -> Result<T>,
) -> Result<T> {
    session.retry(call, request, &mut |wait, target| {
        let timeout = wait.timeout.saturating_add(allowance);
        session.send_once(Wait { timeout, ..wait }, target, request, &mut *read)
    })
}

pub(crate) fn send(session: &Session, call: &Call<'_>, location: Location<'_>, custom: &Custom<'_>) -> Result<Reply> {
    let mut request = Request::for_object(custom.method, location).headers(custom.headers);
    for (name, value) in custom.query {
        request = request.query(name, value);
    }
    let is_read = matches!(custom.method, "GET" | "HEAD");
    if !is_read {
        request = if location.key.is_empty() {
            request.idempotent()
        } else {
            request.committing()
        };
    }
    if !custom.document.is_empty() {
        request = request.document(custom.document);
    }
    request.max_attempts = custom.max_attempts;
    let reply = send_patiently(session, call, (&request, custom.allowance), &mut |response| {
        let document = response.document()?;
        // A copy reports a late failure with status 200.
        if let Some(error) = read_error(200, &document).filter(|_| !is_read) {
            return Err(error);
        }
        check_stored(&response.head)?;
        let headers = response.head.fields().map(|(name, value)| (name.to_owned(), value.to_owned()));
        let headers = headers.collect();
        Ok(Reply { headers, document })
    });
    reply.map_err(|error| match custom.method == "HEAD" && !location.key.is_empty() {
        true => explain(session, call, location, error),
        false => error,
    })
}

/// One attempt of one GET, which a node ends early if the bytes of a remote do not match their checksum.
pub(crate) fn read_whole(
    session: &Session,
    call: &Call<'_>,
    (location, etag): (Location<'_>, &str),
    write: &mut dyn FnMut(&[u8]) -> Result<()>,
) -> Result<()> {
    let mut request = Request::for_object("GET", location).header("if-match", format!("\"{etag}\""));
    request.max_attempts = Some(1);
    let ended_early = |error: Error| match error.kind {
        Kind::Disconnected => Error::new(
            Kind::Other,
            "IncompleteBody",
            "the response ended early, as it does if the remote's bytes are damaged",
        ),
        _ => error,
    };
    let (received_bytes, framing) = send_patiently(session, call, (&request, FETCH_ALLOWANCE), &mut |response| {
        let length = whole_length(&response.head)?;
        let mut buffer = vec![0; length.unwrap_or(CHUNK_BYTES).clamp(1, CHUNK_BYTES) as usize];
        let (mut received_bytes, mut filled) = (0, 0);
        loop {
            let count = response.read(&mut buffer[filled..]).map_err(ended_early)?;
            filled += count;
            if filled == buffer.len() || count == 0 && filled > 0 {
                session.counters.received_over_http(filled as u64, false, NODE_RELAYED);
                received_bytes += filled as u64;
                write(&buffer[..std::mem::take(&mut filled)])?;
            }
            if count == 0 {
                return Ok((received_bytes, response.head.framing));
            }
        }
    })?;
    // A proxy that drops the length can make a body that broke off look complete.
    if !matches!(framing, Framing::Length(_)) {
        let current = current_version(session, call, location)?;
        if current.etag != etag {
            return Err(Error::changed());
        }
        if current.size != received_bytes {
            return Err(ended_early(Error::closed()));
        }
    }
    Ok(())
}
