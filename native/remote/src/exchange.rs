//! Sends one request and receives its response, and decides whether a failed one can still take effect.

use crate::access::Access;
use crate::bucket::Payload;
use crate::connection::{Connection, PIECE_BYTES, Rest, timed_out};
use crate::error::{Fault, RemoteError};
use crate::failure::{Failure, malformed};
use crate::request::{Request, SignedHead};
use crate::service::Service;
use bytes::Bytes;
use futures_util::future::{Either, select};
use openlake_codec::Head;
use openlake_codec::xml::ErrorDocument;
use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// For every document but a listing.
pub(crate) const MAX_DOCUMENT_BYTES: usize = 1 << 20;
/// How far the remote's clock can be ahead of what its responses have shown.
const CLOCK_ERROR_MS: u64 = 3000;

/// A response whose body has not been read. Its connection is reused once it has.
pub(crate) struct Response {
    pub head: Head,
    rest: Rest,
    connection: Option<Connection>,
    service: Rc<Service>,
    timeout: Duration,
}

/// The body of a request. Its last bytes are held back until the content has ended without an error.
pub(crate) struct Outgoing<'a> {
    payload: Option<Payload<'a>>,
    read_bytes: u64,
    /// Set if the content has failed.
    pub failure: Option<RemoteError>,
}

impl Response {
    /// `None`: the length is not known in advance.
    pub(crate) fn left_bytes(&self) -> Option<u64> {
        match self.rest {
            Rest::Length(left) => Some(left),
            _ => None,
        }
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, RemoteError> {
        // An error drops the connection, and so does a cancelled call, which may have lost bytes.
        let Some(connection) = self.connection.take() else {
            let interrupted = || malformed("reading the response was interrupted");
            return self.left_bytes().filter(|left| *left == 0).map(|_| None).ok_or_else(interrupted);
        };
        let piece = connection.read_body(&mut self.rest, self.timeout).await.map_err(broken)?;
        match self.left_bytes() {
            Some(0) if self.head.keeps_alive => self.service.keep(connection),
            Some(0) => {}
            _ => self.connection = Some(connection),
        }
        Ok(piece)
    }

    pub(crate) async fn read_all(&mut self, max_bytes: usize) -> Result<Vec<u8>, RemoteError> {
        let mut body = Vec::new();
        while let Some(piece) = self.next().await? {
            if body.len() + piece.len() > max_bytes {
                return Err(malformed(format!("the response has more than {max_bytes} bytes")));
            }
            body.extend_from_slice(&piece);
        }
        Ok(body)
    }
}

impl<'a> Outgoing<'a> {
    pub(crate) fn new(payload: Option<Payload<'a>>) -> Outgoing<'a> {
        Outgoing {
            payload,
            read_bytes: 0,
            failure: None,
        }
    }

    /// Enough pieces for one send. `payload` is `None` after the last ones.
    async fn next_batch(&mut self) -> Result<Vec<Bytes>, RemoteError> {
        let (mut batch, start) = (Vec::new(), self.read_bytes);
        while let Some(Payload { length, content, .. }) = &mut self.payload
            && (self.read_bytes - start < PIECE_BYTES as u64 || self.read_bytes == *length)
        {
            match content.next().await.inspect_err(|error| self.failure = Some(error.clone()))? {
                Some(piece) if self.read_bytes + piece.len() as u64 <= *length => {
                    self.read_bytes += piece.len() as u64;
                    batch.push(piece);
                }
                None if self.read_bytes == *length => self.payload = None,
                _ => return Err(malformed(format!("the content does not have the announced {length} bytes"))),
            }
        }
        Ok(batch)
    }
}

/// A response with a status of 2xx. A read is repeated once if its connection was stale or its signature had the wrong time.
pub(crate) async fn exchange(
    service: &Rc<Service>,
    access: &Access,
    request: &Request,
    body: &mut Outgoing<'_>,
) -> Result<Response, Failure> {
    let mut may_repeat = request.is_read();
    // Before the signature, which must not expire while the drives are slow.
    let mut batch = body.next_batch().await?;
    let mut idle = service.take_idle();
    loop {
        let is_reused = idle.is_some();
        let connection = match idle.take() {
            Some(connection) => connection,
            None => service.connect(access).await?,
        };
        let SignedHead {
            text,
            validity,
            is_backdated,
        } = request.head(access, service.now_ms());
        batch.insert(0, text.into());
        let (sent, may_be_whole) = (service.runtime.now(), Cell::new(false));
        let in_doubt = |mut error: RemoteError, is_unanswered: bool| {
            error.is_in_doubt = is_unanswered && may_be_whole.get() && !request.is_read();
            error
        };
        let batch = std::mem::take(&mut batch);
        let head = match converse(service, &connection, request.method, batch, body, access.timeout, &may_be_whole).await? {
            Ok(head) => head,
            Err(error) if is_reused && error.kind() != io::ErrorKind::TimedOut && may_repeat => continue,
            Err(error) => return Err(in_doubt(broken(error), true).into()),
        };
        service.note_response(&head, sent);
        let is_untimely = !(*validity.start() * 1000..*validity.end() * 1000).contains(&service.now_ms());
        let mut response = Response {
            rest: head.framing.into(),
            head,
            connection: Some(connection),
            service: service.clone(),
            timeout: access.timeout,
        };
        let status = response.head.status;
        match (status, may_be_whole.get()) {
            (200..300, true) => return Ok(response),
            (200..300, false) => return Err(malformed(format!("status {status} before the end of the request")).into()),
            _ => {}
        }
        let is_well_in_time = !is_untimely && service.now_ms() + CLOCK_ERROR_MS < validity.end() * 1000;
        let document = ErrorDocument::parse(&response.read_all(MAX_DOCUMENT_BYTES).await.unwrap_or_default());
        let mut failure = Failure::of_response(&response.head, document.as_ref(), request.method);
        if matches!(status, 400 | 403) && is_untimely && access.credentials.is_some() {
            if std::mem::take(&mut may_repeat) {
                continue;
            }
            if document.is_none() {
                failure.error = RemoteError::new(Fault::Unavailable, format!("{} after the signature has expired", failure.error));
            }
        }
        if is_backdated && is_well_in_time && failure.code == "RequestTimeTooSkewed" {
            failure.error.fault = Fault::Denied;
            failure.error.text += " (the remote accepts a signature in a header for less than 15 minutes: set its signature to Query)";
        }
        let is_unanswered = failure.error.is_in_doubt;
        failure.error = in_doubt(failure.error, is_unanswered);
        return Err(failure);
    }
}

/// Sends and receives at once, because a server may refuse a request before it has read the body. The outer error is the content's.
async fn converse(
    service: &Service,
    connection: &Connection,
    method: &str,
    mut batch: Vec<Bytes>,
    body: &mut Outgoing<'_>,
    timeout: Duration,
    may_be_whole: &Cell<bool>,
) -> Result<io::Result<Head>, RemoteError> {
    let sending = pin!(async {
        loop {
            may_be_whole.set(body.payload.is_none());
            let sent = connection.send(batch, timeout).await;
            if sent.is_err() || body.payload.is_none() {
                may_be_whole.set(sent.is_ok());
                return Ok::<_, RemoteError>(sent);
            }
            batch = body.next_batch().await?;
        }
    });
    let (is_sent, head) = match select(sending, pin!(connection.read_head(method))).await {
        Either::Right((head, _)) => (false, head),
        Either::Left((sent, receiving)) => match sent? {
            Err(error) if error.kind() == io::ErrorKind::TimedOut => return Ok(Err(error)),
            // The reason for a reset may have arrived before it.
            sent => {
                let head = service.runtime.timeout(timeout, receiving).await;
                (sent.is_ok(), head.unwrap_or_else(|_| Err(timed_out(timeout))))
            }
        },
    };
    Ok(head.map(|mut head| {
        head.keeps_alive &= is_sent;
        head
    }))
}

fn broken(error: io::Error) -> RemoteError {
    RemoteError::new(Fault::Unavailable, error.to_string())
}
