//! One HTTP/1.1 connection: connecting, TLS, sending, and reading a response's head and body.

use bytes::{Buf, Bytes};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openlake_codec::chunks::{Chunks, Next};
use openlake_codec::{Framing, Head};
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

/// What remains of a body.
pub(crate) enum Rest {
    Length(u64),
    Chunked(Chunks),
    UntilClose,
}

impl From<Framing> for Rest {
    fn from(framing: Framing) -> Rest {
        match framing {
            Framing::Length(bytes) => Rest::Length(bytes),
            Framing::Chunked => Rest::Chunked(Chunks::default()),
            Framing::UntilClose => Rest::UntilClose,
        }
    }
}

impl Connection {
    /// To the first of the addresses that answers. The caller bounds the time.
    pub(crate) async fn open(runtime: &Runtime, mut addresses: impl Iterator<Item = SocketAddr>) -> io::Result<Connection> {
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
        Ok(Connection {
            runtime: runtime.clone(),
            socket,
            tls: None,
            unread: Cell::default(),
            is_idle: false,
        })
    }

    /// The caller bounds the time.
    pub(crate) async fn start_tls(&mut self, client: rustls::ClientConnection) -> io::Result<()> {
        self.tls = match Session::shake_hands(&self.socket, client.into(), self.unread.take(), ROOM).await {
            Ok(session) => Some(session),
            Err(NoSession::Failed(error)) => return Err(error),
            Err(NoSession::NotSpoken(_)) => return Err(io::Error::other("the server does not answer with TLS")),
        };
        Ok(())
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
    pub(crate) async fn read_head(&self, method: &str) -> io::Result<Head> {
        let mut received = Bytes::new();
        loop {
            match Head::parse(&received, method)?.inspect(|head| received.advance(head.length_bytes)) {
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

    /// The next piece of a body, which is never empty. The rest is `Length(0)` as soon as its end is known.
    pub(crate) async fn read_body(&self, rest: &mut Rest, timeout: Duration) -> io::Result<Option<Bytes>> {
        loop {
            match rest {
                Rest::Length(0) => return Ok(None),
                Rest::Length(left) => {
                    let wanted = (*left).min(PIECE_BYTES as u64) as usize;
                    let mut piece = self.take(wanted, wanted, timeout).await?;
                    if piece.len() < wanted {
                        return Err(closed("before the end of the response"));
                    }
                    self.unread.set(piece.split_off((*left).min(piece.len() as u64) as usize));
                    *left -= piece.len() as u64;
                    return Ok(Some(piece));
                }
                Rest::UntilClose => match self.take(1, PIECE_BYTES, timeout).await? {
                    piece if piece.is_empty() => *rest = Rest::Length(0),
                    piece => return Ok(Some(piece)),
                },
                Rest::Chunked(chunks) => {
                    let mut input = self.take(1, PIECE_BYTES, timeout).await?;
                    if input.is_empty() {
                        return Err(closed("before the end of the response"));
                    }
                    let next = chunks.next(&mut input)?;
                    self.unread.set(input);
                    match next {
                        Next::Data(data) => return Ok(Some(data)),
                        Next::End => *rest = Rest::Length(0),
                        Next::Input => {}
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

pub(crate) fn timed_out(timeout: Duration) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, format!("no progress for {timeout:?}"))
}

fn closed(when: &str) -> io::Error {
    io::Error::new(io::ErrorKind::UnexpectedEof, format!("the server closed the connection {when}"))
}
