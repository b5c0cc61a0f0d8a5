//! The body of a reply: verified bytes of one version.

use crate::body::encryption::{CustomerKey, Opening};
use crate::body::lease::{Client, MemoryLease};
use crate::body::memory::Hold;
use crate::body::stored::StoredBytes;
use crate::error::{Pending, StoreError};
use crate::multipart::part_reader::PartReader;
use crate::read::payload_reader::PayloadReader;
use crate::read::rdma::Piece;
use crate::read::stripe_reader::MIN_READER_BYTES;
use crate::set::grants::Offer;
use bytes::Bytes;
use openlake_direct::ShardMap;
use openlake_io::Runtime;
use openlake_peer::{Bearer, ClientRegion};
use openlake_qos::Direction;
use openlake_remote::Content;
use std::rc::{Rc, Weak};

/// The body of a reply: verified bytes of one version.
pub struct ObjectBody {
    source: Source,
    /// How it is encrypted, if it is.
    opening: Option<Rc<Opening>>,
    /// Memory that it needs to make progress.
    place: Option<Hold>,
    /// Stand in for the bytes, if the client reads the shards itself.
    offers: Vec<Offer>,
    sequel: Option<Box<Sequel>>,
}

/// Provides the bytes that a body does not have, or can no longer read.
pub(crate) trait Continuation {
    /// Opens some or all of the last `left` bytes.
    fn open(&mut self, left: u64) -> Pending<'_, ObjectBody>;
    /// Whether it has to see all bytes, so that no other node may send them to the client.
    fn is_checking(&self) -> bool;
    /// Sees the first of the last `left` bytes before they are sent. False: they are the last, and are withheld.
    fn accepts(&mut self, left: u64, bytes: &[u8]) -> bool;
}

struct Sequel {
    continuation: Box<dyn Continuation>,
    left: u64,
    /// From the present source.
    taken: u64,
}

pub(crate) enum Source {
    Empty,
    Remote(Box<dyn Content>),
    Payload(PayloadReader),
    Parts(Box<PartReader>),
}

impl ObjectBody {
    pub(crate) fn empty() -> ObjectBody {
        ObjectBody {
            source: Source::Empty,
            opening: None,
            place: None,
            offers: Vec::new(),
            sequel: None,
        }
    }
    pub(crate) fn new(source: Source, opening: Option<Rc<Opening>>, place: Hold) -> ObjectBody {
        ObjectBody {
            source,
            opening,
            place: Some(place),
            offers: Vec::new(),
            sequel: None,
        }
    }
    pub(super) fn of_offers(offers: Vec<Offer>) -> ObjectBody {
        ObjectBody {
            offers,
            ..ObjectBody::empty()
        }
    }
    /// Has a body of `length` bytes go on elsewhere when its source ends early or fails.
    pub(crate) fn continued_by(self, continuation: Box<dyn Continuation>, length: u64) -> ObjectBody {
        let (left, taken) = (length, 0);
        let sequel = Some(Box::new(Sequel { continuation, left, taken }));
        ObjectBody { sequel, ..self }
    }
    /// If the body was opened for a direct read and has no bytes of its own: where they are, in order, with grants for `bearer`.
    pub fn shard_maps(&self, bearer: Bearer) -> Option<Vec<ShardMap>> {
        let maps: Option<Vec<ShardMap>> = self.offers.iter().map(|offer| offer.sign(bearer, false)).collect();
        maps.filter(|maps| !maps.is_empty())
    }
    /// Has an object decrypted that only a customer's key opens: before the first byte is read. False: it is another key.
    pub fn unlock(&mut self, key: &CustomerKey) -> bool {
        self.opening.as_ref().is_none_or(|opening| opening.unlock(key))
    }
    /// The lease on its memory, which applies to a client that reads slowly.
    pub fn lease(&mut self) -> Weak<MemoryLease> {
        let place = self.place.as_mut().filter(|place| place.bytes() > 0);
        place.map(|place| place.lease_to(Client::Reads)).unwrap_or_default()
    }
    /// Whether it failed because the version is no longer stored.
    pub fn has_vanished(&self) -> bool {
        match &self.source {
            Source::Payload(reader) => reader.has_vanished(),
            Source::Parts(reader) => reader.has_vanished,
            Source::Empty | Source::Remote(_) => false,
        }
    }
    /// The location of the bytes, if they are an entire single-part object and none was consumed yet.
    pub fn stored(&self) -> Option<StoredBytes> {
        match &self.source {
            Source::Payload(reader) => reader.stored(),
            Source::Empty | Source::Remote(_) | Source::Parts(_) => None,
        }
    }
    /// The next bytes; `None` at the end. After an error the connection must be closed.
    pub async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        loop {
            if self.must_yield() {
                self.rest(0);
            }
            let is_suspended = self.place.as_ref().is_some_and(Hold::is_suspended);
            let next = match is_suspended && !Box::pin(self.resume()).await {
                true => Some(Err(StoreError::Busy)),
                false => match &mut self.source {
                    Source::Empty => None,
                    Source::Remote(content) => next_of(content).await,
                    Source::Payload(reader) => reader.next().await,
                    Source::Parts(reader) => reader.next().await,
                },
            };
            let next = next.filter(|next| !matches!(next, Ok(bytes) if !self.accepts(bytes)));
            match self.go_on(&next, |bytes| bytes.len() as u64).await {
                Ok(true) => {}
                Ok(false) => return next,
                Err(error) => return Some(Err(error)),
            }
        }
    }
    /// The next bytes, if possible in the client's window already, where they belong at `at`.
    pub async fn next_into(&mut self, region: &Rc<ClientRegion>, at: u64) -> Option<Result<Piece, StoreError>> {
        loop {
            // A check can begin with any source.
            if self.sequel.as_ref().is_some_and(|sequel| sequel.continuation.is_checking()) {
                return Box::pin(self.next()).await.map(|next| next.map(Piece::Bytes));
            }
            let next = match &mut self.source {
                Source::Empty => None,
                Source::Remote(content) => next_of(content).await.map(|next| next.map(Piece::Bytes)),
                Source::Payload(reader) => reader.next_into(region, at).await,
                Source::Parts(reader) => reader.next_into(region, at).await,
            };
            match self.go_on(&next, Piece::length).await {
                Ok(true) => {}
                Ok(false) => return next,
                Err(error) => return Some(Err(error)),
            }
        }
    }
    /// Counts what the source has returned. True: it had nothing although bytes are left, and another one has taken its place.
    async fn go_on<T>(&mut self, next: &Option<Result<T, StoreError>>, length: fn(&T) -> u64) -> Result<bool, StoreError> {
        if let Some(Ok(piece)) = next {
            self.note_taken(length(piece));
            return Ok(false);
        }
        let Some(mut sequel) = self.sequel.take().filter(|sequel| sequel.left > 0) else {
            return Ok(false);
        };
        // It must hold no memory while it waits.
        *self = ObjectBody::empty();
        *self = sequel.continuation.open(sequel.left).await?;
        sequel.taken = 0;
        self.sequel = Some(sequel);
        Ok(true)
    }
    fn accepts(&mut self, bytes: &[u8]) -> bool {
        self.sequel
            .as_mut()
            .is_none_or(|sequel| sequel.continuation.accepts(sequel.left, bytes))
    }
    fn note_taken(&mut self, bytes: u64) {
        if let Some(sequel) = &mut self.sequel {
            (sequel.left, sequel.taken) = (sequel.left.saturating_sub(bytes), sequel.taken + bytes);
        }
    }
    /// More bytes, if they are there already, to send together with those before.
    pub fn next_ready(&mut self) -> Option<Bytes> {
        let bytes = match &mut self.source {
            Source::Payload(reader) => reader.next_ready(),
            Source::Parts(reader) => reader.next_ready(),
            Source::Empty | Source::Remote(_) => None,
        };
        let bytes = bytes.filter(|bytes| self.accepts(bytes))?;
        self.note_taken(bytes.len() as u64);
        Some(bytes)
    }
    /// Gives back its memory until the next read, as the client takes nothing at present. The last `unsent` bytes did not reach the client
    /// and are read again. False: everything was read, and the last bytes cannot be dropped.
    pub fn rest(&mut self, unsent: u64) -> bool {
        let has_rested = match &mut self.source {
            _ if self.sequel.as_ref().is_some_and(|sequel| sequel.taken < unsent) => false,
            // The version may be gone by the next read.
            Source::Payload(reader) => !reader.is_at_end() && reader.rest(unsent),
            Source::Parts(reader) => reader.rest(unsent),
            Source::Empty | Source::Remote(_) => false,
        };
        if let Some(sequel) = self.sequel.as_mut().filter(|_| has_rested) {
            (sequel.left, sequel.taken) = (sequel.left + unsent, sequel.taken - unsent);
        }
        if let Some(place) = self.place.as_mut().filter(|_| has_rested) {
            // A list of parts stays.
            place.suspend(place.bytes().saturating_sub(MIN_READER_BYTES as usize));
        }
        has_rested
    }
    /// `None`: its source cannot be suspended.
    fn runtime(&self) -> Option<&Runtime> {
        match &self.source {
            Source::Payload(reader) => Some(&reader.coordinator().runtime),
            Source::Parts(reader) => Some(&reader.coordinator().runtime),
            Source::Empty | Source::Remote(_) => None,
        }
    }
    fn must_yield(&self) -> bool {
        let running = self.place.as_ref().zip(self.runtime());
        running.is_some_and(|(place, runtime)| place.must_yield(Direction::Download, runtime))
    }
    /// Takes the memory again. False: there is none.
    async fn resume(&mut self) -> bool {
        match (self.runtime().cloned(), &mut self.place) {
            (Some(runtime), Some(place)) => place.resume(&runtime).await.is_ok(),
            _ => true,
        }
    }
}

async fn next_of(content: &mut Box<dyn Content>) -> Option<Result<Bytes, StoreError>> {
    content
        .next()
        .await
        .map_err(|error| StoreError::Unavailable(error.text))
        .transpose()
}
