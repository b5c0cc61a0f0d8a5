//! One HTTP/1.1 connection: connecting, sending, and reading a response's head and body.

use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_io::chunked::{ChunkDecoder, Event};
use openlake_io::{AlignedBuffer, Runtime, Socket};
use openlake_tls::{NoSession, RECORD_BYTES, Room, Session};
use std::cell::Cell;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

/// Bodies move in pieces of this size: a stripe of the smallest erasure sets.
pub(crate) const PIECE_BYTES: usize = 256 << 10;
/// The first receive of a response, which also holds a small body.
const FIRST_BYTES: usize = 16 << 10;
const MAX_HEAD_BYTES: usize = 64 << 10;
/// After this time without an answer, the next address is tried as well (RFC 8305).
const ATTEMPT_DELAY: Duration = Duration::from_millis(250);
const ROOM: Room = Room {
    quiet_bytes: 32 << 10,
    busy_bytes: 16 * (RECORD_BYTES - 5),
};

pub(crate) struct Connection {
    runtime: Runtime,
    socket: Socket,
    tls: Option<Session>,
    unread: Cell<Bytes>,
    /// Between two requests.
    pub is_idle: bool,
}

pub(crate) struct Head {
    pub status: u16,
    /// Names are in lower case.
    pub headers: Vec<(String, String)>,
    pub keeps_alive: bool,
}

/// What remains of a body.
pub(crate) enum Framing {
    Length(u64),
    Chunked(ChunkDecoder),
    UntilClose,
}

impl Head {
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// RFC 9112 section 6.3.
    pub(crate) fn framing(&self, method: &str) -> io::Result<Framing> {
        if method == "HEAD" || matches!(self.status, 204 | 304) {
            return Ok(Framing::Length(0));
        }
        match (self.get("transfer-encoding"), self.get("content-length")) {
            (Some(coding), _) if coding.eq_ignore_ascii_case("chunked") => Ok(Framing::Chunked(ChunkDecoder::new())),
            (None, None) => Ok(Framing::UntilClose),
            (None, Some(length)) if let Ok(length) = length.parse() => Ok(Framing::Length(length)),
            _ => Err(io::Error::other("the response has an invalid Content-Length or Transfer-Encoding")),
        }
    }
}

impl Connection {
    /// To the first of the addresses that answers. The caller bounds the time.
    pub(crate) async fn open(
        runtime: &Runtime,
        mut addresses: impl Iterator<Item = SocketAddr>,
        tls: Option<rustls::ClientConnection>,
    ) -> io::Result<Connection> {
        let (mut attempts, mut failure) = (FuturesUnordered::new(), io::Error::other("it has no address"));
        let socket = loop {
            attempts.extend(addresses.next().map(|address| runtime.connect(address)));
            match runtime.timeout(ATTEMPT_DELAY, attempts.next()).await {
                Ok(Some(Ok(socket))) => break socket,
                Ok(Some(Err(error))) => failure = error,
                Ok(None) => return Err(failure),
                Err(_) => {}
            }
        };
        drop(attempts);
        let tls = match tls {
            None => None,
            Some(client) => match Session::shake_hands(&socket, client.into(), Bytes::new(), ROOM).await {
                Ok(session) => Some(session),
                Err(NoSession::Failed(error)) => return Err(error),
                Err(NoSession::NotSpoken(_)) => return Err(io::Error::other("the server does not answer with TLS")),
            },
        };
        Ok(Connection {
            runtime: runtime.clone(),
            socket,
            tls,
            unread: Cell::default(),
            is_idle: false,
        })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.socket.is_open()
    }

    /// Whether more than the response has arrived, which spoils the connection.
    pub(crate) fn has_excess(&self) -> bool {
        !self.unread.take().is_empty()
    }

    /// Sends all of `parts`. `TimedOut` means that some of them were not sent.
    pub(crate) async fn send(&self, mut parts: Vec<Bytes>, timeout: Duration) -> io::Result<()> {
        while !parts.is_empty() || self.tls.as_ref().is_some_and(|tls| !tls.is_flushed()) {
            self.runtime.bulk_turn().await;
            let given_up = self.runtime.sleep(timeout);
            let (mut taken, is_stalled) = match &self.tls {
                Some(tls) => {
                    let progress = tls.send_some(&self.socket, parts.clone(), given_up).await?;
                    (progress.taken, progress.is_stalled)
                }
                None => {
                    let sent = self.socket.send_some(parts.clone(), given_up).await?;
                    (sent, sent == 0)
                }
            };
            if is_stalled {
                return Err(timed_out(timeout));
            }
            parts.retain_mut(|part| {
                let count = taken.min(part.len());
                part.advance(count);
                taken -= count;
                !part.is_empty()
            });
        }
        Ok(())
    }

    async fn receive(&self, buffer: AlignedBuffer) -> io::Result<(AlignedBuffer, usize)> {
        match &self.tls {
            Some(tls) => tls.receive(&self.socket, buffer).await,
            None => self.socket.receive(buffer).await,
        }
    }

    /// The head of the final response. The caller bounds the time.
    pub(crate) async fn read_head(&self) -> io::Result<Head> {
        let mut received = Bytes::new();
        loop {
            match parse_head(&mut received)? {
                Some(head) if head.status < 200 => continue,
                Some(head) => {
                    self.unread.set(received);
                    return Ok(head);
                }
                None if received.len() > MAX_HEAD_BYTES => return Err(io::Error::other("the response's headers exceed 64 KiB")),
                None => {}
            }
            let mut buffer = AlignedBuffer::with_stale_capacity(received.len() + FIRST_BYTES);
            buffer.append(&received);
            match self.receive(buffer).await? {
                (_, 0) => return Err(closed("without a response")),
                (buffer, _) => received = buffer.freeze(),
            }
        }
    }

    /// The next piece of a body, which is never empty. The framing is `Length(0)` as soon as its end is known.
    pub(crate) async fn read_body(&self, framing: &mut Framing, timeout: Duration) -> io::Result<Option<Bytes>> {
        loop {
            match framing {
                Framing::Length(0) => return Ok(None),
                Framing::Length(left) => {
                    let wanted = (*left).min(PIECE_BYTES as u64) as usize;
                    let mut piece = self.take(wanted, wanted, timeout).await?;
                    if piece.len() < wanted {
                        return Err(closed("before the end of the response"));
                    }
                    self.unread.set(piece.split_off((*left).min(piece.len() as u64) as usize));
                    *left -= piece.len() as u64;
                    return Ok(Some(piece));
                }
                Framing::UntilClose => match self.take(1, PIECE_BYTES, timeout).await? {
                    piece if piece.is_empty() => *framing = Framing::Length(0),
                    piece => return Ok(Some(piece)),
                },
                Framing::Chunked(decoder) => {
                    let mut input = self.take(1, PIECE_BYTES, timeout).await?;
                    if input.is_empty() {
                        return Err(closed("before the end of the response"));
                    }
                    let event = decoder.next(&mut input).map_err(|malformed| io::Error::other(malformed.0))?;
                    self.unread.set(input);
                    match event {
                        Event::Data(data) => return Ok(Some(data)),
                        Event::End => *framing = Framing::Length(0),
                        _ => {}
                    }
                }
            }
        }
    }

    /// At least `least` bytes, unless the connection ends.
    async fn take(&self, least: usize, room: usize, timeout: Duration) -> io::Result<Bytes> {
        let unread = self.unread.take();
        if unread.len() >= least {
            return Ok(unread);
        }
        let mut buffer = AlignedBuffer::with_stale_capacity(room);
        buffer.append(&unread);
        let mut count = 1;
        while count > 0 && buffer.len() < least {
            self.runtime.bulk_turn().await;
            let received = self.runtime.timeout(timeout, self.receive(buffer)).await;
            (buffer, count) = received.map_err(|_| timed_out(timeout))??;
        }
        Ok(buffer.freeze())
    }
}

impl Drop for Connection {
    /// The kernel would go on sending an abandoned request for minutes.
    fn drop(&mut self) {
        if !self.is_idle {
            self.socket.reset_on_close();
        }
    }
}

/// Removes a complete head from the front of `received`.
fn parse_head(received: &mut Bytes) -> io::Result<Option<Head>> {
    let mut fields = vec![httparse::EMPTY_HEADER; received.iter().filter(|byte| **byte == b'\n').count().min(2048)];
    let mut response = httparse::Response::new(&mut fields);
    let parsed = response.parse(received);
    let httparse::Status::Complete(length) = parsed.map_err(|error| io::Error::other(format!("the response is not HTTP: {error}")))? else {
        return Ok(None);
    };
    let mut head = Head {
        status: response.code.unwrap_or_default(),
        headers: Vec::with_capacity(response.headers.len()),
        keeps_alive: response.version == Some(1),
    };
    for field in response.headers.iter() {
        let name = field.name.to_ascii_lowercase();
        let latin = |_| field.value.iter().copied().map(char::from).collect();
        let value = str::from_utf8(field.value.trim_ascii()).map_or_else(latin, str::to_owned);
        match head.headers.iter_mut().find(|(known, _)| *known == name) {
            Some((_, known)) => *known = format!("{known},{value}"),
            None => head.headers.push((name, value)),
        }
    }
    head.keeps_alive &= head
        .get("connection")
        .is_none_or(|value| !value.to_ascii_lowercase().contains("close"));
    received.advance(length);
    Ok(Some(head))
}

pub(crate) fn timed_out(timeout: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no progress for {timeout:?}"))
}

fn closed(when: &str) -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, format!("the server closed the connection {when}"))
}
