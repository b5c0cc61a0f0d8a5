//! A blocking connection, with or without TLS. Without TLS, large reads and all writes use the caller's memory directly.

use crate::call::Call;
use crate::config::Endpoint;
use crate::error::{Error, Kind, Result};
use openlake_io::blocking::{self, Connecting, Stream};
use openlake_tls::CaBundle;
use rustls::ClientConnection;
use std::io::{self, BufReader, IoSlice, Read, Write};
use std::ops::Range;
use std::time::Duration;

/// For heads and small reads. Body bytes that arrive with a head are copied from here.
const BUFFER_BYTES: usize = 16 << 10;
/// rustls reads 4 KiB at a time, which would be a system call each.
const CIPHERTEXT_BYTES: usize = 128 << 10;
/// Allows for two lost SYN packets.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(3500);
const MAX_HEAD_BYTES: usize = 64 << 10;
/// Load balancers and NAT gateways silently drop connections that are idle for long.
pub(crate) const MAX_IDLE: Duration = Duration::from_secs(30);

/// When to stop waiting for the server.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'a> {
    pub(crate) call: &'a Call<'a>,
    /// The longest time without progress.
    pub(crate) timeout: Duration,
}

impl Wait<'_> {
    /// Repeats `step` while it would block.
    fn until<T>(self, mut step: impl FnMut() -> io::Result<T>) -> Result<T> {
        let mut blocked_at = None;
        loop {
            self.call.check()?;
            match step() {
                Ok(value) => return Ok(value),
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                    let now = blocking::now();
                    if now.since(*blocked_at.get_or_insert(now)) >= self.timeout {
                        return Err(Error::new(
                            Kind::TimedOut,
                            "Timeout",
                            format!("no progress within {:.1?}", self.timeout),
                        ));
                    }
                }
                Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                    return Err(Error::new(Kind::Tls, "TlsError", error.to_string()));
                }
                Err(error) => return Err(Error::new(Kind::Disconnected, "ConnectionClosed", error.to_string())),
            }
        }
    }
}

enum Wire {
    Plain(Stream),
    Tls(Box<ClientConnection>, BufReader<Stream>),
}

impl Wire {
    fn read(&mut self, target: &mut [u8]) -> io::Result<usize> {
        match self {
            Wire::Plain(stream) => stream.read(target),
            Wire::Tls(session, stream) => loop {
                match session.reader().read(target) {
                    Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                    result => return result,
                }
                session.read_tls(stream)?;
                // After the handshake, a bad record is damage in transit, which a retry can overcome.
                session.process_new_packets().map_err(io::Error::other)?;
            },
        }
    }
}

pub(crate) struct Connection {
    wire: Wire,
    buffer: Box<[u8]>,
    unread: Range<usize>,
}

impl Connection {
    /// Connects to `address`. With `ca_bundle`, the certificate must be valid for `server_name`.
    pub(crate) fn open(wait: Wait<'_>, address: &Endpoint, server_name: &str, ca_bundle: Option<&CaBundle>) -> Result<Connection> {
        let unreachable = |reason: String| Error::new(Kind::Unreachable, "ConnectionFailed", format!("cannot connect: {reason}"));
        let connecting = Connecting::start(&address.name, address.port, CONNECT_TIMEOUT).map_err(|error| unreachable(error.to_string()))?;
        let mut stream = wait.until(|| connecting.finish()).map_err(|error| match error.kind {
            Kind::Cancelled => error,
            _ => unreachable(error.message),
        })?;
        let wire = match ca_bundle {
            None => Wire::Plain(stream),
            Some(ca_bundle) => {
                let session = ca_bundle.session(server_name, blocking::wall_ms());
                let mut session = session.map_err(|error| Error::new(Kind::Tls, "TlsError", error.to_string()))?;
                session.set_buffer_limit(Some(CIPHERTEXT_BYTES));
                while session.is_handshaking() {
                    wait.until(|| session.complete_io(&mut stream))?;
                }
                Wire::Tls(Box::new(session), BufReader::with_capacity(CIPHERTEXT_BYTES, stream))
            }
        };
        Ok(Connection {
            wire,
            buffer: vec![0; BUFFER_BYTES].into_boxed_slice(),
            unread: 0..0,
        })
    }

    pub(crate) fn send(&mut self, wait: Wait<'_>, head: &[u8], body: &[&[u8]]) -> Result<()> {
        let parts = std::iter::once(&head).chain(body).filter(|part| !part.is_empty());
        let mut slices: Vec<IoSlice<'_>> = parts.map(|part| IoSlice::new(part)).collect();
        let mut left = slices.as_mut_slice();
        while !left.is_empty() {
            let count = match &mut self.wire {
                Wire::Plain(stream) => wait.until(|| stream.write_vectored(left))?,
                Wire::Tls(session, stream) => {
                    let count = wait.until(|| session.writer().write_vectored(left))?;
                    while session.wants_write() {
                        wait.until(|| session.write_tls(stream.get_mut()))?;
                    }
                    count
                }
            };
            IoSlice::advance_slices(&mut left, count);
        }
        Ok(())
    }

    /// Reads at least one byte into a non-empty `target`, or 0 at the end of the connection.
    pub(crate) fn read(&mut self, wait: Wait<'_>, target: &mut [u8]) -> Result<usize> {
        if self.unread.is_empty() && target.len() >= BUFFER_BYTES {
            return wait.until(|| self.wire.read(target));
        }
        let buffered = self.buffered(wait)?;
        let count = buffered.len().min(target.len());
        target[..count].copy_from_slice(&buffered[..count]);
        self.unread.start += count;
        Ok(count)
    }

    /// Appends one line of a head or of chunked framing to `text`, and returns whether it is empty.
    pub(crate) fn read_line(&mut self, wait: Wait<'_>, text: &mut Vec<u8>) -> Result<bool> {
        let start = text.len();
        while text.len() < MAX_HEAD_BYTES {
            let buffered = self.buffered(wait)?;
            if buffered.is_empty() {
                return Err(Error::closed());
            }
            let end = buffered.iter().position(|byte| *byte == b'\n');
            let count = end.map_or(buffered.len(), |end| end + 1);
            text.extend_from_slice(&buffered[..count]);
            self.unread.start += count;
            if end.is_some() {
                return Ok(text[start..].trim_ascii().is_empty());
            }
        }
        Err(Error::malformed(format!("the response head exceeds {MAX_HEAD_BYTES} bytes")))
    }

    fn buffered(&mut self, wait: Wait<'_>) -> Result<&[u8]> {
        if self.unread.is_empty() {
            let count = wait.until(|| self.wire.read(&mut self.buffer))?;
            self.unread = 0..count;
        }
        Ok(&self.buffer[self.unread.clone()])
    }

    /// Ends the connection at once, so that the server stops working on its request.
    pub(crate) fn abort(self) {
        match &self.wire {
            Wire::Plain(stream) => stream.shutdown(),
            Wire::Tls(_, stream) => stream.get_ref().shutdown(),
        }
    }
}
