//! Sends replies in as few system calls as possible, and reads the next bytes of a body while it sends. If a client pauses a download, only
//! its position is kept in memory.

use crate::load::meter::{Direction, Meter};
use crate::message::reply::{Content, Reply};
use crate::objects::ObjectReader;
use crate::transport::stream::Stream;
use crate::transport::timer::Timer;
use crate::transport::unsent::Unsent;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{Either, pending, select};
use openlake_io::{Elapsed, Runtime};
use openlake_object::{MemoryLease, Pacing, StoreError};
use std::cell::Cell;
use std::collections::VecDeque;
use std::pin::pin;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Bytes of one send. A client that takes fewer within `limits.body_timeout_ms` is disconnected.
pub(crate) const SEND_BYTES: usize = 256 * 1024;
/// Downloads of up to this size overtake bulk work.
const SMALL_BYTES: u64 = 64 * 1024;
/// A download may pause for this multiple of the body timeout. A training job, for example, may pause for validation.
const LONGEST_PAUSE: u32 = 10;
/// After this time without progress, a reader of an object counts as paused, and its memory is given back.
const STALL: Duration = Duration::from_secs(1);

/// Why a reply was not sent completely. The connection is closed then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SendError {
    /// The client is gone.
    Closed,
    /// The client has read nothing for too long.
    TimedOut,
    /// The client reads too little while others need the memory.
    GaveWay,
    /// The version is no longer stored.
    Vanished,
    /// The object could not be read to its end for another reason.
    Read(Box<StoreError>),
    /// The object has more or fewer bytes than were announced.
    WrongLength,
}

impl SendError {
    /// Whether the server failed, and not the client.
    pub(crate) fn is_of_content(&self) -> bool {
        matches!(self, SendError::Vanished | SendError::Read(_) | SendError::WrongLength)
    }
}

/// The outcome of a send that had a time limit.
fn outcome_of<E>(sent: Result<Result<(), E>, Elapsed>) -> Result<(), SendError> {
    sent.map_err(|_| SendError::TimedOut)?.map_err(|_| SendError::Closed)
}

/// Lets a reader give back its memory. The unsent bytes, except the next few, are returned to it. Returns how many must be read again.
fn return_unsent<R: ObjectReader>(unsent: &mut Unsent, reader: &mut R) -> u64 {
    let again = unsent.behind_sample() as u64;
    if !reader.rest(again) {
        return 0;
    }
    unsent.keep_sample();
    again
}

/// The sending side of a connection.
pub(crate) struct Output {
    runtime: Runtime,
    stream: Stream,
    timer: Rc<Timer>,
    pub meter: Rc<Meter>,
    /// How long the client took to read what was sent.
    pub sending: Cell<Duration>,
    /// The bytes of the last streamed body that were not sent, because it broke off.
    pub unsent_bytes: Cell<u64>,
}

impl Output {
    pub(crate) fn new(runtime: Runtime, stream: Stream, timer: Rc<Timer>, meter: Rc<Meter>) -> Output {
        Output {
            runtime,
            stream,
            timer,
            meter,
            sending: Cell::default(),
            unsent_bytes: Cell::default(),
        }
    }

    /// Sends a reply. `common`: header lines that all replies of the connection have.
    pub(crate) async fn send<R: ObjectReader>(&self, mut reply: Reply<R>, common: &[u8]) -> Result<(), SendError> {
        let head = reply.head(common);
        match reply.content {
            Content::None | Content::HeadOnly(_) => self.send_bytes(vec![head]).await,
            Content::Bytes(bytes) if bytes.is_empty() => self.send_bytes(vec![head]).await,
            Content::Bytes(bytes) => {
                if reply.status < 300 {
                    self.pace(bytes.len() as u64).await;
                }
                self.send_in_pieces(Some(head), vec![bytes]).await
            }
            Content::Stream { first, reader, length } => self.send_stream(head, first, reader, length).await,
        }
    }

    /// Lets small sends return before the kernel has their bytes. Another send or [`Output::flush`] must precede the close.
    pub(crate) fn set_write_behind(&self, is_enabled: bool) {
        self.stream.socket().set_write_behind(is_enabled);
    }

    /// Waits until the kernel has all that was sent, or the client has taken too long.
    pub(crate) async fn flush(&self) {
        // An evicted connection is beyond the limit of connections, and must not stay for long.
        let timeout = if self.timer.has_place() {
            self.timer.body_timeout.get()
        } else {
            STALL
        };
        let began = self.runtime.now();
        let _ = self.timer.limit(began.after(timeout), self.stream.socket().flush()).await;
        self.sending.update(|time| time + self.runtime.now().since(began));
    }

    /// Sends `head` and bytes that cannot be read again. If the client pauses, `on_pause` returns the lease on their memory.
    pub(crate) async fn send_parts(
        &self,
        head: Bytes,
        parts: Vec<Bytes>,
        on_pause: impl FnOnce() -> Weak<MemoryLease>,
    ) -> Result<(), SendError> {
        self.pace(parts.iter().map(|part| part.len() as u64).sum()).await;
        let mut unsent = Unsent::new(head);
        parts.into_iter().for_each(|part| unsent.push(part));
        if self.send_until_stall(&mut unsent).await? {
            return Ok(());
        }
        self.send_after_pause(&mut unsent, on_pause()).await
    }

    /// Sends `head` and a body of `length` bytes, which begins with `first`.
    pub(crate) async fn send_stream<R: ObjectReader>(
        &self,
        head: Bytes,
        first: Bytes,
        mut reader: R,
        length: u64,
    ) -> Result<(), SendError> {
        if length <= SMALL_BYTES {
            self.runtime.note_small_request();
        }
        let mut unsent = Unsent::new(head);
        // Bytes that the reader has yet to give.
        let mut left = length;
        let add = |unsent: &mut Unsent, left: &mut u64, piece: Bytes| {
            *left = left.checked_sub(piece.len() as u64).ok_or(SendError::WrongLength)?;
            unsent.push(piece);
            Ok(())
        };
        let note_unsent = |unsent: &Unsent, left: u64| self.unsent_bytes.set(length.min(left + unsent.length() as u64));
        // Bytes that are read again after a pause are not charged again.
        let mut uncharged = length;
        add(&mut unsent, &mut left, first)?;
        loop {
            note_unsent(&unsent, left);
            if length > SEND_BYTES as u64 {
                self.runtime.bulk_turn().await;
            }
            while unsent.length() < SEND_BYTES
                && let Some(piece) = reader.next_ready()
            {
                add(&mut unsent, &mut left, piece)?;
            }
            let pacing = self.meter.note_bytes(Direction::Read, uncharged.saturating_sub(left));
            uncharged = uncharged.min(left);
            if let Some(pacing) = pacing {
                left += self.wait_for_limit(pacing, &mut unsent, &mut reader).await;
            }
            let is_sent = if left == 0 {
                self.send_until_stall(&mut unsent).await?
            } else {
                let (is_sent, next) = self.send_and_read(&mut unsent, &mut reader).await?;
                add(&mut unsent, &mut left, next)?;
                is_sent
            };
            if !is_sent {
                note_unsent(&unsent, left);
                left += self.wait_for_client(&mut unsent, &mut reader).await?;
            }
            if left == 0 && unsent.length() == 0 {
                self.unsent_bytes.set(0);
                return Ok(());
            }
        }
    }

    /// Counts bytes that are about to be sent, and waits until the request's rate limits allow them.
    async fn pace(&self, bytes: u64) {
        if let Some(pacing) = self.meter.note_bytes(Direction::Read, bytes) {
            pacing.await;
        }
    }

    /// Waits for rate limits. A long wait is a pause like that of a client. Returns how many bytes must be read again.
    async fn wait_for_limit<R: ObjectReader>(&self, mut pacing: Pacing, unsent: &mut Unsent, reader: &mut R) -> u64 {
        if self.runtime.timeout(STALL, &mut pacing).await.is_ok() {
            return 0;
        }
        let again = return_unsent(unsent, reader);
        pacing.await;
        again
    }

    /// Sends, and reads the next bytes meanwhile. Returns them, and whether all was sent.
    async fn send_and_read<R: ObjectReader>(&self, unsent: &mut Unsent, reader: &mut R) -> Result<(bool, Bytes), SendError> {
        let mut send = pin!(self.send_until_stall(unsent));
        let (is_sent, next) = match select(send.as_mut(), pin!(reader.next())).await {
            Either::Left((is_sent, next)) => (is_sent?, next.await),
            Either::Right((next, _)) => (send.await?, next),
        };
        match next {
            Some(Ok(next)) => Ok((is_sent, next)),
            Some(Err(_)) if reader.has_vanished() => Err(SendError::Vanished),
            Some(Err(error)) => Err(SendError::Read(Box::new(error))),
            None => Err(SendError::WrongLength),
        }
    }

    /// Sends until nothing is left, or the client takes nothing for a while: then the result is false.
    async fn send_until_stall(&self, unsent: &mut Unsent) -> Result<bool, SendError> {
        let began = self.runtime.now();
        let mut outcome = Ok(true);
        while matches!(outcome, Ok(true)) && !(unsent.length() == 0 && self.stream.is_flushed()) {
            let stall = self.timer.limit(self.runtime.now().after(STALL), pending::<()>());
            let sent = self.stream.send_some(unsent.buffers(), stall.map(drop)).await;
            unsent.remove(sent.as_ref().map_or(0, |progress| progress.taken));
            outcome = sent.map(|progress| !progress.is_stalled);
        }
        self.sending.update(|time| time + self.runtime.now().since(began));
        outcome.map_err(|_| SendError::Closed)
    }

    /// Waits until a paused client resumes. Returns how many bytes must be read again.
    async fn wait_for_client<R: ObjectReader>(&self, unsent: &mut Unsent, reader: &mut R) -> Result<u64, SendError> {
        let again = return_unsent(unsent, reader);
        self.send_after_pause(unsent, reader.lease()).await?;
        Ok(again)
    }

    /// Sends all of `unsent`, unless the pause is too long or the lease is revoked.
    async fn send_after_pause(&self, unsent: &mut Unsent, lease: Weak<MemoryLease>) -> Result<(), SendError> {
        let began = self.runtime.now();
        let pause = self.timer.body_timeout.get() * LONGEST_PAUSE;
        let send = self.timer.limit(began.after(pause), self.stream.send(unsent.buffers()));
        let sent = match lease.upgrade() {
            None => Ok(send.await),
            Some(lease) => lease.while_it_lasts(&self.runtime, send).await,
        };
        self.sending.update(|time| time + self.runtime.now().since(began));
        unsent.remove(unsent.length());
        outcome_of(sent.map_err(|_| SendError::GaveWay)?)
    }

    async fn send_in_pieces(&self, mut head: Option<Bytes>, pieces: Vec<Bytes>) -> Result<(), SendError> {
        let mut pieces = VecDeque::from(pieces);
        while head.is_some() || !pieces.is_empty() {
            let (mut buffers, mut room) = (Vec::from_iter(head.take()), SEND_BYTES);
            while room > 0
                && let Some(piece) = pieces.front_mut()
            {
                let part = piece.split_to(piece.len().min(room));
                room -= part.len();
                buffers.push(part);
                if piece.is_empty() {
                    pieces.pop_front();
                }
            }
            self.send_bytes(buffers).await?;
        }
        Ok(())
    }

    pub(crate) fn stream(&self) -> &Stream {
        &self.stream
    }

    /// Sends all of `buffers` within `timeout`.
    pub(crate) async fn send_within(&self, timeout: Duration, buffers: Vec<Bytes>) -> Result<(), SendError> {
        let send = self.stream.send(buffers);
        outcome_of(self.timer.limit(self.runtime.now().after(timeout), send).await)
    }

    /// Sends buffers in one system call, if the socket takes them.
    pub(crate) async fn send_bytes(&self, buffers: Vec<Bytes>) -> Result<(), SendError> {
        let began = self.runtime.now();
        let until = began.after(self.timer.body_timeout.get());
        let sent = self.timer.limit(until, self.stream.send(buffers)).await;
        self.sending.update(|time| time + self.runtime.now().since(began));
        outcome_of(sent)
    }
}
