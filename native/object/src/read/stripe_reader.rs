//! Streams a byte range of one version, some stripes at a time, and reads ahead. Without memory to spare it reads block by block.

use crate::body::memory::{Hold, Reader};
use crate::body::stored::StoredBytes;
use crate::body::stripe::{BLOCK_SHIFT, INLINE_BYTES};
use crate::error::StoreError;
use crate::read::moved_version::{self, FoundAgain};
use crate::read::rdma::{Delivery, Piece};
use crate::read::version::{Located, ReadError, Version};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use bytes::{Bytes, BytesMut};
use futures_channel::oneshot;
use futures_util::future::{Either, select};
use openlake_peer::{ClientRegion, DeliveredBlock};
use std::collections::VecDeque;
use std::pin::pin;
use std::rc::Rc;

/// The blocks that one call asks of a drive: enough that the cost of the call hardly matters.
const SPAN_STRIPES: u64 = 4;
/// A narrow set gets more, because a span has costs of its own.
const MIN_SPAN_BYTES: u64 = 1 << 20;
/// The first read of a small object is not charged to the memory for spans.
const INLINE_SPAN_BYTES: u64 = 512 << 10;
/// What a reader needs to make progress: the block that is being sent, and the next one.
pub(crate) const MIN_READER_BYTES: u64 = 2 << BLOCK_SHIFT;
/// Reads ahead of the one that is being sent: enough to hide a round trip.
const AHEAD_SPANS: usize = 2;

/// The blocks that one call has a holder deliver. More than in a span, because a delivery takes five messages.
const DELIVERED_STRIPES: u64 = 8;
/// Deliveries in flight, so that drives read the next ones while the first is written.
const DELIVERIES: usize = 4;

type Pieces = Result<Vec<Bytes>, ReadError>;
type Placed = Result<DeliveredBlock, ReadError>;

/// Reads the bytes from `position` to `end`.
pub(crate) struct StripeReader {
    version: Rc<Version>,
    /// Created with the first read ahead.
    moved: Option<FoundAgain>,
    /// Where the next span to be asked for starts.
    position: u64,
    end: u64,
    /// Offset of the next byte that the caller gets.
    taken: u64,
    /// Where it last dropped what it had read ahead.
    rested_at: Option<u64>,
    ready: VecDeque<Bytes>,
    /// Each with its memory beyond what the reader needs anyway.
    ahead: VecDeque<(oneshot::Receiver<Pieces>, Option<Hold>)>,
    /// Memory of the bytes in `ready`, and of those before, which may still be on their way out.
    held: Option<Hold>,
    held_before: Option<Hold>,
    /// While it reads spans.
    reader: Option<Reader>,
    /// Deliveries to a client's region, in the order of their bytes.
    deliveries: VecDeque<oneshot::Receiver<Placed>>,
    failed: bool,
    /// It failed because the version is no longer stored.
    pub has_vanished: bool,
    /// It was opened for all bytes of the version.
    is_complete: bool,
}

impl StripeReader {
    /// For payload bytes `first..first + length`. Reads nothing yet.
    pub fn new(version: Version, first: u64, length: u64) -> StripeReader {
        let end = first.saturating_add(length).min(version.head.payload_size);
        StripeReader {
            is_complete: first == 0 && end == version.head.payload_size,
            version: Rc::new(version),
            moved: None,
            position: first,
            end,
            taken: first,
            rested_at: None,
            ready: VecDeque::new(),
            ahead: VecDeque::new(),
            held: None,
            held_before: None,
            reader: None,
            deliveries: VecDeque::new(),
            failed: false,
            has_vanished: false,
        }
    }

    /// Like `new`, and reads the first bytes at once: if the version is gone, the request can still start again. `brought`: memory of
    /// blocks that came with the head.
    pub async fn open(mut version: Version, first: u64, length: u64, mut brought: Option<Hold>) -> Result<StripeReader, ReadError> {
        version.check_not_lost(first, length)?;
        if version.takes_slices(length) {
            let needs_memory = length > MIN_READER_BYTES;
            if needs_memory && brought.is_none() {
                brought = version.operation.coordinator.body_budget.take(length as usize);
            }
            if (!needs_memory || brought.is_some())
                && let Some(pieces) = version.read_slices(first..first + length).await
            {
                let mut reader = StripeReader::new(version, first, length);
                (reader.position, reader.ready, reader.held) = (reader.end, pieces.into(), brought);
                return Ok(reader);
            }
        }
        let stripe = version.geometry.stripe();
        let mut reader = StripeReader::new(version, first, length);
        let span = match brought {
            _ if reader.is_inline() => reader.peek(INLINE_SPAN_BYTES / stripe, 0).map(|length| (length, None)),
            Some(hold) => reader.peek(hold.bytes() as u64 / stripe, 0).map(|length| (length, Some(hold))),
            None => reader.next_span(),
        };
        if let Some((length, hold)) = span {
            reader.position += length;
            reader.ready = reader.version.read(first, length).await?.into();
            reader.held = hold;
        }
        if let Some(version) = Rc::get_mut(&mut reader.version) {
            // All of them are used by now.
            version.shards = Vec::new();
        }
        Ok(reader)
    }

    /// The location of the bytes, if the range is the entire version and they are durable.
    pub fn stored(&self) -> Option<StoredBytes> {
        let Version { operation, head, lost, .. } = &*self.version;
        (self.is_complete && lost.is_empty() && operation.target().properties().reuses_shards).then(|| StoredBytes {
            set: operation.set().id,
            key: operation.key.clone(),
            head: head.clone(),
        })
    }

    /// The next bytes; `None` at the end or after an error.
    pub async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        // A caller that asks again has sent the bytes before the last ones.
        self.held_before = None;
        if self.ready.is_empty() && self.ahead.is_empty() {
            // There was no memory to read ahead, so the next span takes the place of the last.
            self.held = None;
        }
        loop {
            if self.failed {
                return None;
            }
            self.read_ahead();
            if let Some(bytes) = self.next_ready() {
                return Some(Ok(bytes));
            }
            if let Err(error) = self.arrive().await? {
                return Some(Err(error));
            }
        }
    }

    /// Waits for what was read ahead first. `None`: nothing was.
    async fn arrive(&mut self) -> Option<Result<(), StoreError>> {
        let (next, hold) = self.ahead.pop_front()?;
        let pieces = next.await.unwrap_or_else(|_| Err(ended())).map_err(|error| self.fail(error));
        Some(pieces.map(|pieces| {
            self.ready = pieces.into();
            self.held_before = std::mem::replace(&mut self.held, hold);
        }))
    }

    /// Once the first bytes were sent, the read cannot switch to another version.
    fn fail(&mut self, error: ReadError) -> StoreError {
        (self.failed, self.has_vanished) = (true, matches!(error, ReadError::Vanished));
        match error {
            ReadError::Vanished => StoreError::Unavailable("the version was overwritten while it was being read".to_owned()),
            ReadError::Failed(error) => error,
        }
    }

    /// The next bytes, if possible in the client's window already, where they belong at `at`.
    pub async fn next_into(&mut self, region: &Rc<ClientRegion>, at: u64) -> Option<Result<Piece, StoreError>> {
        loop {
            if self.failed {
                return None;
            }
            if let Some(bytes) = self.next_ready() {
                return Some(Ok(Piece::Bytes(bytes)));
            }
            match self.arrive().await {
                Some(Ok(())) => continue,
                Some(Err(error)) => return Some(Err(error)),
                None => self.deliver_ahead(region, at),
            }
            let Some(next) = self.deliveries.pop_front() else {
                // The end, or a replicated version.
                return self.next().await.map(|next| next.map(Piece::Bytes));
            };
            let placed = next.await.unwrap_or_else(|_| Err(ended()));
            let piece = placed.map(Piece::There).map_err(|error| self.fail(error));
            self.taken += piece.as_ref().map_or(0, Piece::length);
            return Some(piece);
        }
    }

    /// Starts the next deliveries. `at`: where the next byte belongs that the caller gets.
    fn deliver_ahead(&mut self, region: &Rc<ClientRegion>, at: u64) {
        while self.deliveries.len() < DELIVERIES
            && !self.version.head.coding.replicated
            && let Some(length) = self.peek(DELIVERED_STRIPES, DELIVERED_STRIPES / 2)
        {
            let first = self.position;
            self.position += length;
            let delivery = Delivery {
                version: self.version.clone(),
                moved: self.moved.get_or_insert_default().clone(),
                client: region.clone(),
                bytes: first..self.position,
                at: at + (first - self.taken),
            };
            let (sender, receiver) = oneshot::channel();
            self.version.operation.coordinator.runtime.spawn(async move {
                // The reader may have been dropped.
                let _ = sender.send(delivery.run().await);
            });
            self.deliveries.push_back(receiver);
        }
    }

    fn read_ahead(&mut self) {
        while self.ahead.len() < AHEAD_SPANS {
            let Some((length, hold)) = self.next_span() else { return };
            let first = self.position;
            self.position += length;
            let (mut sender, receiver) = oneshot::channel();
            let (version, moved) = (self.version.clone(), self.moved.get_or_insert_default().clone());
            version.operation.deadline.restart();
            self.version.operation.coordinator.runtime.spawn(async move {
                // If the reader is gone, the bytes are not needed.
                let reading = pin!(moved_version::read(&version, &moved, first, length));
                if let Either::Left((pieces, _)) = select(reading, sender.cancellation()).await {
                    let _ = sender.send(pieces);
                }
            });
            self.ahead.push_back((receiver, hold));
        }
    }

    /// The length and the memory of the next read. It is as long as this reader's share of the memory allows.
    fn next_span(&mut self) -> Option<(u64, Option<Hold>)> {
        if self.is_at_end() {
            return None;
        }
        let (budget, stripe) = (&self.version.operation.coordinator.body_budget, self.version.geometry.stripe());
        let join = || Reader::join(budget, self.version.operation.user());
        // After a pause, read-ahead grows with what the client takes, so that the next pause drops little.
        let window = self.rested_at.map_or(u64::MAX, |position| self.taken - position);
        if window < stripe {
            return (self.ahead.is_empty() && self.ready.is_empty()).then(|| (self.next_block_length(), None));
        }
        let share = window.min(self.reader.get_or_insert_with(join).share_bytes() as u64);
        let stripes = (MIN_SPAN_BYTES / stripe).max(SPAN_STRIPES).min(share / stripe);
        let length = self.peek(stripes, u64::from(share / stripe > stripes))?;
        if self.ahead.is_empty() && self.ready.is_empty() {
            return self.awaited_span(stripes, length);
        }
        Some((length, Some(self.hold_ahead(length, share)?)))
    }

    /// A read is made ahead of time only if the share has room for all of it, because short calls cost more than waiting does.
    fn hold_ahead(&self, length: u64, share: u64) -> Option<Hold> {
        let (budget, user) = (&self.coordinator().body_budget, self.version.operation.user());
        let holds = self.ahead.iter().map(|(_, hold)| hold).chain([&self.held]).flatten();
        let held: usize = holds.map(|hold| hold.bytes()).sum();
        match held as u64 + length <= share {
            true if self.ahead.is_empty() => budget.take_span(user, length as usize),
            true => budget.take_ahead(user, length as usize),
            false => None,
        }
    }

    /// The read that the caller waits for shrinks to the memory that is free. The block to be sent next needs none.
    fn awaited_span(&self, stripes: u64, length: u64) -> Option<(u64, Option<Hold>)> {
        let budget = &self.coordinator().body_budget;
        let lengths = [Some(length), self.peek(stripes / 2, 0), self.peek(1, 0)].into_iter().flatten();
        let user = self.version.operation.user();
        let mut spans = lengths.filter_map(|length| Some((length, Some(budget.take_span(user, length as usize)?))));
        spans.next().or_else(|| Some((self.next_block_length(), None)))
    }

    /// The rest of the block at the next position.
    fn next_block_length(&self) -> u64 {
        let stripe = self.version.geometry.stripe();
        let block = self.version.geometry.block_span(self.position / stripe).max(1);
        let first = self.position % stripe;
        (block - first % block).min(stripe - first).min(self.end - self.position)
    }

    fn is_inline(&self) -> bool {
        self.version.geometry.shard_length(0) <= INLINE_BYTES as u64
    }

    /// The length of a read of some stripes, at least one. It takes up to `extra` more if they are the last, which saves a call.
    fn peek(&self, stripes: u64, extra: u64) -> Option<u64> {
        let stripe = self.version.geometry.stripe();
        let left = self.end.checked_sub(self.position).filter(|left| *left > 0)?;
        let length = stripes.max(1).saturating_mul(stripe) - self.position % stripe;
        Some(if left <= length.saturating_add(extra * stripe) {
            left
        } else {
            length
        })
    }

    /// Bytes that are there already. `None`: ask [`StripeReader::next`].
    pub fn next_ready(&mut self) -> Option<Bytes> {
        let bytes = self.ready.pop_front()?;
        self.taken += bytes.len() as u64;
        Some(bytes)
    }

    /// Drops what was read ahead, as the client takes nothing at present. The last `unsent` bytes that the caller got are read again too.
    /// False: it has failed, or its bytes came with the version's head.
    pub fn rest(&mut self, unsent: u64) -> bool {
        if self.failed || self.is_inline() && self.is_at_end() {
            return false;
        }
        self.taken -= unsent;
        (self.position, self.rested_at) = (self.taken, Some(self.taken));
        self.ready.clear();
        self.ahead.clear();
        (self.held, self.held_before, self.reader) = (None, None, None);
        true
    }
    pub fn coordinator(&self) -> &Coordinator {
        &self.version.operation.coordinator
    }
    /// Whether all bytes were read.
    pub fn is_at_end(&self) -> bool {
        self.position >= self.end
    }
}

fn ended() -> ReadError {
    ReadError::Failed(StoreError::Unavailable("the runtime is shutting down".to_owned()))
}

/// The whole payload of a version as one piece.
pub(crate) async fn read_all(operation: &Rc<Operation>, located: Located) -> Result<Bytes, ReadError> {
    read_payload(Version::new(operation, located)).await
}

pub(crate) async fn read_payload(version: Version) -> Result<Bytes, ReadError> {
    let size = version.head.payload_size;
    let mut reader = StripeReader::open(version, 0, size, None).await?;
    let mut payload = BytesMut::new();
    while let Some(bytes) = reader.next().await {
        payload.extend_from_slice(&bytes.map_err(ReadError::Failed)?);
    }
    Ok(payload.freeze())
}
