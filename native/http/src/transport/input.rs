//! Receives heads and bodies from a connection.
//!
//! Heads are received into a small buffer that the connection keeps, together with the beginning of the body. The rest of a body is
//! received into aligned buffers of its own and passed on without a copy. If further requests follow (pipelining), they wait in the small
//! buffer, and nothing more is received until they are answered.

mod closing;
mod pieces;

use crate::load::meter::Meter;
use crate::message::data_path::DataPath;
use crate::message::head::{Framing, HEAD_BYTES, HeadError, Scan};
use crate::transport::pace::Pace;
use crate::transport::read_buffer::ReadBuffer;
use crate::transport::sender::Sender;
use crate::transport::stream::{Cipher, Client, Stream};
use crate::transport::timer::Timer;
use bytes::Bytes;
use openlake_io::chunked::{ChunkDecoder, Event, Malformed};
use openlake_io::{AlignedBuffer, Elapsed, Instant, Runtime};
use openlake_object::{MemoryLease, RequestAccount};
use openlake_qos::User;
use std::cell::Cell;
use std::io;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Bytes of a body that are received into one buffer: a stripe of the smallest erasure sets, which the store then need not copy together.
const PIECE_BYTES: u64 = 256 * 1024;
/// A connection whose head is incomplete after this time counts as idle, and may be evicted.
pub(crate) const SLOW_HEAD: Duration = Duration::from_secs(1);
/// A request may arrive just as its connection times out. So the socket is looked at a few more times, with the runtime polling it in
/// between.
const LAST_LOOKS: usize = 4;
const LAST_LOOK: Duration = Duration::from_millis(1);
/// Asks the client for the body.
const CONTINUE: &str = "HTTP/1.1 100 Continue\r\n";

/// Why there is no further request.
#[derive(Debug)]
pub(crate) enum HeadEnd {
    /// The client closed the connection or was idle for too long. It gets no reply.
    Quiet,
    /// The head did not arrive in time.
    Slow,
    Bad(HeadError),
}

/// Why a body ended early.
#[derive(Debug)]
pub(crate) enum BodyEnd {
    /// The client closed the connection, or it broke.
    Broken,
    /// The client is slower than any may be.
    Slow(Pace),
    /// The client is slow, and others need its memory.
    GaveWay(Pace),
    Malformed(Malformed),
}

/// The remaining part of the current body.
enum BodyState {
    Length(u64),
    Chunked(ChunkDecoder),
    Done,
    /// Reading failed, so it is unknown where the next request begins.
    Failed,
}

/// The receiving side of a connection.
pub(crate) struct Input {
    runtime: Runtime,
    stream: Stream,
    timer: Rc<Timer>,
    buffer: ReadBuffer,
    body: BodyState,
    /// Of a chunked body: received and not decoded yet. It comes before what is in `buffer`.
    undecoded: Bytes,
    /// Set while a piece is being read. If that future is dropped, bytes may be lost with it, and the next read fails.
    reading: bool,
    owes_continue: bool,
    has_keepalive: Cell<bool>,
    /// The receive size for the current body. A pending receive already holds that memory.
    pub piece_bytes: u64,
    /// Length of the current body so far, without HTTP's own chunk headers.
    pub body_bytes: u64,
    /// How these bytes have come.
    pub path: DataPath,
    /// How fast the current body comes.
    pub pace: Pace,
    /// On which terms the current body has its memory.
    lease: Weak<MemoryLease>,
    /// Of the current request.
    pub account: Rc<RequestAccount>,
    pub meter: Rc<Meter>,
    /// The caller of the current request.
    pub sender: Sender,
    /// Whether a log needs `sender`.
    pub wants_sender: bool,
}

impl Input {
    /// `buffer`: what was received already.
    pub(crate) fn new(runtime: Runtime, stream: Stream, timer: Rc<Timer>, buffer: ReadBuffer, meter: Rc<Meter>) -> Input {
        let watched = stream.clone();
        Input {
            runtime,
            stream,
            timer,
            buffer,
            body: BodyState::Done,
            undecoded: Bytes::new(),
            reading: false,
            owes_continue: false,
            has_keepalive: Cell::new(false),
            piece_bytes: PIECE_BYTES,
            body_bytes: 0,
            path: DataPath::Http,
            pace: Pace::default(),
            lease: Weak::new(),
            account: RequestAccount::new(move || watched.is_open(), Some(meter.clone())),
            meter,
            sender: Sender::default(),
            wants_sender: false,
        }
    }

    /// Copies the next head into `head`. `idle` limits the wait for its first byte, `arrival` the time from there to its end.
    pub(crate) async fn read_head(&mut self, head: &mut Vec<u8>, idle: Duration, arrival: Duration) -> Result<(), HeadEnd> {
        let began = self.runtime.now();
        let (mut deadline, mut idle_since) = (began.after(idle), began);
        let mut waiting = true;
        let mut scan = Scan::default();
        loop {
            // RFC 9112 section 2.2: empty lines before a request are skipped.
            while scan.is_fresh() && self.buffer.unread().starts_with(b"\r\n") {
                self.buffer.skip(2);
            }
            if let Some(end) = scan.find_end(self.buffer.unread()).map_err(HeadEnd::Bad)? {
                if end > HEAD_BYTES {
                    return Err(HeadEnd::Bad(HeadError::TOO_LARGE));
                }
                head.clear();
                head.extend_from_slice(self.buffer.unread().get(..end).unwrap_or_default());
                self.buffer.skip(end);
                return Ok(());
            }
            if self.buffer.unread().len() >= HEAD_BYTES {
                return Err(HeadEnd::Bad(HeadError::TOO_LARGE));
            }
            if waiting && !self.buffer.unread().is_empty() {
                waiting = false;
                (deadline, idle_since) = (self.after(arrival), self.after(SLOW_HEAD));
            }
            let receive = self.stream.receive(self.buffer.take_for_receive());
            let received = match self.timer.limit_idle(idle_since, deadline, receive).await {
                Err(_) if waiting => self.look_again().await,
                received => received,
            };
            match received {
                Ok(Ok((buffer, length))) => {
                    self.buffer.restore(buffer);
                    if length == 0 {
                        return Err(HeadEnd::Quiet);
                    }
                }
                Ok(Err(_)) => return Err(HeadEnd::Quiet),
                Err(_) => return Err(if waiting { HeadEnd::Quiet } else { HeadEnd::Slow }),
            }
        }
    }

    /// Checks again whether a request has arrived. It counts attempts instead of time, because each is slow on a busy core.
    async fn look_again(&mut self) -> Result<io::Result<(AlignedBuffer, usize)>, Elapsed> {
        let mut receive = pin!(self.stream.receive(self.buffer.take_for_receive()));
        for _ in 1..LAST_LOOKS {
            if let Ok(received) = self.runtime.timeout(LAST_LOOK, receive.as_mut()).await {
                return Ok(received);
            }
        }
        self.runtime.timeout(LAST_LOOK, receive).await
    }

    /// Prepares for the body of the head that was just read.
    pub(crate) fn begin_body(&mut self, framing: Framing, expects_continue: bool) {
        (self.body_bytes, self.path) = (0, DataPath::Http);
        self.sender = Sender::default();
        self.account.user.set(User::NODE);
        self.pace = Pace::new(self.timer.body_timeout.get());
        self.lease = Weak::new();
        self.undecoded = Bytes::new();
        self.owes_continue = expects_continue;
        self.piece_bytes = PIECE_BYTES;
        self.body = match framing {
            Framing::None | Framing::Length(0) => BodyState::Done,
            Framing::Length(length) => BodyState::Length(length),
            Framing::Chunked => BodyState::Chunked(ChunkDecoder::new()),
        };
    }

    /// The current body is an object's, and has memory on these terms.
    pub(crate) fn use_lease(&mut self, lease: Weak<MemoryLease>) {
        self.lease = lease;
        self.pace.allow_pauses();
    }

    /// The next piece of the body, without HTTP's own chunk headers; `None` at its end.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, BodyEnd> {
        if std::mem::replace(&mut self.reading, true) {
            self.body = BodyState::Failed;
        }
        let result = self.next_piece().await;
        self.reading = false;
        match &result {
            Ok(Some(piece)) => self.body_bytes += piece.len() as u64,
            Ok(None) => {}
            Err(_) => self.body = BodyState::Failed,
        }
        result
    }

    /// The client announced a body that it does not send.
    pub(crate) fn expect_no_body(&mut self) {
        self.body = BodyState::Failed;
    }

    pub(crate) fn runtime(&self) -> &Runtime {
        &self.runtime
    }
    /// The client of this connection.
    pub(crate) fn client(&self) -> Client {
        self.stream.client()
    }
    /// Whether the client is on this machine.
    pub(crate) fn is_from_here(&self) -> bool {
        self.client().address.is_some_and(|client| client.to_canonical().is_loopback())
    }
    /// How the connection is encrypted.
    pub(crate) fn cipher(&self) -> Option<Cipher> {
        self.stream.cipher()
    }
    /// Whether the requests come over TLS.
    pub(crate) fn is_secured(&self) -> bool {
        self.stream.is_secured()
    }

    /// The remaining bytes of the body, if its length was sent.
    pub(crate) fn left(&self) -> Option<u64> {
        match self.body {
            BodyState::Length(left) => Some(left),
            BodyState::Done => Some(0),
            BodyState::Chunked(_) | BodyState::Failed => None,
        }
    }

    /// The client gets the final reply. If it still waits for 100 Continue, that would be taken for the reply to its next request.
    pub(crate) fn end_expectation(&mut self) {
        self.owes_continue = false;
    }

    /// Whether the body was read to its end.
    pub(crate) fn is_done(&self) -> bool {
        matches!(self.body, BodyState::Done) && !self.reading
    }

    /// Whether the rest of the body is at most `limit` bytes and already in flight. Reading it is then cheaper than a new connection.
    pub(crate) fn is_drainable(&self, limit: u64) -> bool {
        match self.body {
            _ if self.reading => false,
            BodyState::Done => true,
            BodyState::Length(left) => left <= limit && !self.owes_continue,
            BodyState::Chunked(_) | BodyState::Failed => false,
        }
    }

    /// Whether the client waits for 100 Continue, and may then send a body of any length.
    pub(crate) fn awaits_continue(&self) -> bool {
        self.owes_continue && matches!(self.body, BodyState::Chunked(_)) && self.buffer.unread().is_empty()
    }

    /// Sends 100 Continue with these header lines.
    pub(crate) async fn send_continue(&mut self, lines: &str) -> Result<(), BodyEnd> {
        self.owes_continue = false;
        let send = self.stream.send(vec![[CONTINUE, lines, "\r\n"].concat().into()]);
        let sent = self.timer.limit(self.after(self.timer.body_timeout.get()), send).await;
        sent.map_err(|_| BodyEnd::Slow(self.pace))?.map_err(|_| BodyEnd::Broken)
    }

    /// The stream, and what was received of further requests.
    pub(crate) fn into_stream(self) -> (Stream, ReadBuffer) {
        (self.stream, self.buffer)
    }

    async fn next_piece(&mut self) -> Result<Option<Bytes>, BodyEnd> {
        // An empty body is asked for too: botocore takes the status that it gets instead for the answer to its next request.
        let wanted = !matches!(self.body, BodyState::Failed);
        if wanted && std::mem::take(&mut self.owes_continue) && self.buffer.unread().is_empty() {
            self.send_continue("").await?;
        }
        match &self.body {
            BodyState::Length(left) => {
                let left = *left;
                let piece = self.receive_piece(left, true).await?;
                let left = left - piece.len() as u64;
                self.body = if left == 0 { BodyState::Done } else { BodyState::Length(left) };
                Ok(Some(piece))
            }
            BodyState::Chunked(_) => self.next_chunk().await,
            BodyState::Done => Ok(None),
            BodyState::Failed => Err(BodyEnd::Broken),
        }
    }

    async fn next_chunk(&mut self) -> Result<Option<Bytes>, BodyEnd> {
        loop {
            let mut piece = std::mem::take(&mut self.undecoded);
            if piece.is_empty() {
                piece = match self.buffer.unread().is_empty() {
                    true => self.receive_piece(PIECE_BYTES, false).await?,
                    false => self.buffer.take(PIECE_BYTES),
                };
            }
            let BodyState::Chunked(decoder) = &mut self.body else {
                return Err(BodyEnd::Broken);
            };
            let data = loop {
                match decoder.next(&mut piece).map_err(BodyEnd::Malformed)? {
                    Event::Data(data) => break Some(data),
                    Event::Starved => break None,
                    Event::End => {
                        self.body = BodyState::Done;
                        break None;
                    }
                    Event::Chunk { .. } | Event::ChunkEnd | Event::Trailer(_) => {}
                }
            };
            if matches!(self.body, BodyState::Done) {
                // What is left belongs to the next request.
                self.buffer.give_back(&piece);
                return Ok(data);
            }
            self.undecoded = piece;
            if data.is_some() {
                return Ok(data);
            }
        }
    }

    fn after(&self, duration: Duration) -> Instant {
        Instant(
            self.runtime
                .now()
                .0
                .saturating_add(u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)),
        )
    }
}
