//! A blocking connection, with or without TLS. Without TLS, large reads and all writes use the caller's memory directly.

use crate::call::Call;
use crate::config::Endpoint;
use crate::descriptors::{Descriptor, Descriptors, Parked};
use crate::error::{Error, Kind, Result};
use openlake_codec::Head;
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
/// Under the lowest byte limit, socket buffers take many minutes to drain. Behind a load balancer, a live node may vouch for a dead one.
const MAX_EXCUSED: Duration = Duration::from_secs(3600);
/// Load balancers and NAT gateways silently drop connections that are idle for long.
pub(crate) const MAX_IDLE: Duration = Duration::from_secs(30);

/// Runs before each attempt to read or write, with the time since the last progress. Its error ends the wait.
pub(crate) type Watch<'a> = &'a dyn Fn(Duration) -> Result<()>;

pub(crate) const UNWATCHED: Watch<'static> = &|_| Ok(());

/// Runs when half of the timeout is left, and may take that long. `true` starts the timeout again.
pub(crate) type Excuse<'a> = &'a dyn Fn(Wait<'_>) -> Result<bool>;

/// When to stop waiting for the server.
#[derive(Clone, Copy)]
pub(crate) struct Wait<'a> {
    pub(crate) call: &'a Call<'a>,
    /// The longest time without progress.
    pub(crate) timeout: Duration,
    pub(crate) watch: Watch<'a>,
    pub(crate) excuse: Option<Excuse<'a>>,
}

impl<'a> Wait<'a> {
    pub(crate) fn new(call: &'a Call<'a>, timeout: Duration) -> Wait<'a> {
        Wait {
            call,
            timeout,
            watch: UNWATCHED,
            excuse: None,
        }
    }

    /// Repeats `step` while it would block.
    fn until<T>(self, mut step: impl FnMut() -> io::Result<T>) -> Result<T> {
        let (mut blocked_at, mut silence) = (None, Duration::ZERO);
        let (mut allowed, mut excuse) = (self.timeout, self.excuse);
        loop {
            self.call.check()?;
            (self.watch)(silence)?;
            match step() {
                Ok(value) => return Ok(value),
                Err(error) if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted) => {
                    let now = blocking::now();
                    silence = now.since(*blocked_at.get_or_insert(now));
                    if let Some(ask) = excuse.filter(|_| silence + self.timeout / 2 >= allowed) {
                        match silence < MAX_EXCUSED && ask(Wait::new(self.call, self.timeout / 2))? {
                            true => allowed = silence + self.timeout,
                            false => excuse = None,
                        }
                    } else if silence >= allowed {
                        return Err(Error::new(Kind::TimedOut, "Timeout", format!("no progress within {allowed:.1?}")));
                    }
                }
                Err(error) if blocking::is_local_shortage(&error) => return Err(Error::shortage(error.to_string())),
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
    fn stream(&self) -> &Stream {
        match self {
            Wire::Plain(stream) => stream,
            Wire::Tls(_, stream) => stream.get_ref(),
        }
    }

    /// Whether `read` has nothing to return or to process.
    fn is_silent(&self) -> bool {
        match self {
            Wire::Plain(stream) => stream.is_silent(),
            Wire::Tls(session, stream) => session.wants_read() && stream.buffer().is_empty() && stream.get_ref().is_silent(),
        }
    }

    /// With TLS, the bytes are only encrypted, and `flush_some` sends them.
    fn write(&mut self, slices: &[IoSlice<'_>]) -> io::Result<usize> {
        match self {
            Wire::Plain(stream) => stream.write_vectored(slices),
            Wire::Tls(session, _) => session.writer().write_vectored(slices),
        }
    }

    fn is_flushed(&self) -> bool {
        !matches!(self, Wire::Tls(session, _) if session.wants_write())
    }

    fn flush_some(&mut self) -> io::Result<usize> {
        match self {
            Wire::Plain(_) => Ok(0),
            Wire::Tls(session, stream) => session.write_tls(stream.get_mut()),
        }
    }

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
    _descriptor: Descriptor,
}

impl Connection {
    /// Connects to `address`. With `ca_bundle`, the certificate must be valid for `server_name`.
    pub(crate) fn open(
        wait: Wait<'_>,
        descriptors: &Descriptors,
        address: &Endpoint,
        server_name: &str,
        ca_bundle: Option<&CaBundle>,
    ) -> Result<Connection> {
        let descriptor = descriptors.open();
        let connecting = Connecting::start(&address.name, address.port, CONNECT_TIMEOUT);
        let connecting = connecting.map_err(|error| Error::shortage(format!("cannot start a thread: {error}")))?;
        let mut stream = wait.until(|| connecting.finish()).map_err(|error| match error.kind {
            Kind::Cancelled => error,
            _ if error.is_shortage() => {
                descriptors.close_idle();
                error.about("this process cannot open a connection")
            }
            _ => Error::new(Kind::Unreachable, "ConnectionFailed", format!("cannot connect: {}", error.message)),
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
            _descriptor: descriptor,
        })
    }

    pub(crate) fn send(&mut self, wait: Wait<'_>, head: &[u8], body: &[&[u8]]) -> Result<()> {
        let parts = std::iter::once(&head).chain(body).filter(|part| !part.is_empty());
        let mut slices: Vec<IoSlice<'_>> = parts.map(|part| IoSlice::new(part)).collect();
        let mut left = slices.as_mut_slice();
        while !left.is_empty() {
            let count = wait.until(|| self.unless_answered(|wire| wire.write(left)))?;
            while !self.wire.is_flushed() {
                wait.until(|| self.unless_answered(Wire::flush_some))?;
            }
            IoSlice::advance_slices(&mut left, count);
        }
        Ok(())
    }

    /// A server that has sent its final response may neither read the rest of the request nor close the connection.
    fn unless_answered(&mut self, write: impl FnOnce(&mut Wire) -> io::Result<usize>) -> io::Result<usize> {
        match write(&mut self.wire) {
            Err(error) if error.kind() == io::ErrorKind::WouldBlock && self.is_answered() => Err(io::ErrorKind::BrokenPipe.into()),
            result => result,
        }
    }

    /// Discards the interim responses that have arrived, and returns whether anything else has.
    fn is_answered(&mut self) -> bool {
        let is_open = self.receive_pending();
        loop {
            match Head::parse(&self.buffer[self.unread.clone()], "HEAD") {
                Ok(Some(head)) if head.is_interim() => self.unread.start += head.length_bytes,
                Ok(None) => return !is_open,
                _ => return true,
            }
        }
    }

    /// Whether it is open, and no bytes have arrived that the next request would take for its response.
    pub(crate) fn is_reusable(&mut self) -> bool {
        self.unread.is_empty() && self.receive_pending() && self.unread.is_empty()
    }

    /// About how many bytes have arrived and were not read yet. It is 0 only if there are none, and rises while more arrive.
    pub(crate) fn backlog(&self) -> usize {
        let in_tls = match &self.wire {
            Wire::Plain(_) => 0,
            Wire::Tls(session, stream) => usize::from(!session.wants_read()) + stream.buffer().len(),
        };
        self.unread.len() + in_tls + self.wire.stream().unread_bytes()
    }

    /// Waits until one of `connections` has received bytes or has ended, and returns the index of the first that has.
    pub(crate) fn first_with_input(connections: &mut [&mut Connection], wait: Wait<'_>) -> Result<usize> {
        let find = |connections: &mut [&mut Connection]| connections.iter_mut().position(|connection| !connection.is_reusable());
        wait.until(|| {
            // TLS or an earlier read may have buffered a response, which the socket no longer shows.
            if let Some(index) = find(connections) {
                return Ok(index);
            }
            Stream::await_any(connections.iter().map(|connection| connection.wire.stream()))?;
            find(connections).ok_or(io::ErrorKind::WouldBlock.into())
        })
    }

    pub(crate) fn unpark(parked: Parked<Connection>) -> Option<Connection> {
        let mut connection = parked.take()?;
        connection.is_reusable().then_some(connection)
    }

    /// Buffers what has arrived, and returns whether more can.
    fn receive_pending(&mut self) -> bool {
        if self.wire.is_silent() {
            return true;
        }
        self.buffer.copy_within(self.unread.clone(), 0);
        self.unread = 0..self.unread.len();
        match self.wire.read(&mut self.buffer[self.unread.end..]) {
            Ok(count) => {
                self.unread.end += count;
                count > 0
            }
            Err(error) => matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::Interrupted),
        }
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
        self.wire.stream().shutdown();
    }
}
