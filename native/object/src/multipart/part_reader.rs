//! Streams a byte range of a multipart object, part by part.

use crate::body::byte_span::ByteSpan;
use crate::body::encryption::Opening;
use crate::error::StoreError;
use crate::multipart::manifest::Excerpt;
use crate::multipart::part_ranges::{FoundPart, PartRange, find_part, find_slices, part_ranges};
use crate::read::payload_reader::PayloadReader;
use crate::read::rdma::{MIN_DELIVERED_BYTES, Piece};
use crate::read::retry::with_retries;
use crate::read::version::{ReadError, Version};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::future::LocalBoxFuture;
use openlake_peer::ClientRegion;
use std::rc::Rc;

/// The next part is looked up when this much is left of the current one, which is when that has no more to read ahead.
const LOOKUP_AHEAD_BYTES: u64 = 2 << 20;

pub(crate) struct PartReader {
    operation: Rc<Operation>,
    upload: [u8; 16],
    /// How the parts are encrypted, if they are.
    opening: Option<Rc<Opening>>,
    ranges: Vec<PartRange>,
    /// The one that is being read, and how many of its bytes the caller got.
    index: usize,
    taken: u64,
    /// `None`: it is still to be opened.
    current: Option<PayloadReader>,
    /// The lookup of the part after it.
    ahead: Option<oneshot::Receiver<FoundPart>>,
    failed: bool,
    /// It failed because a part is no longer stored.
    pub has_vanished: bool,
    /// As for [`PayloadReader::open`].
    to_region: bool,
}

impl PartReader {
    /// For bytes `first..first + length` of the object. Opens the first part at once.
    pub async fn open(
        operation: &Rc<Operation>,
        (excerpt, opening): (Excerpt, Option<Rc<Opening>>),
        span: ByteSpan,
        to_region: bool,
    ) -> Result<PartReader, ReadError> {
        let ranges = part_ranges(&excerpt, span)?;
        let mut reader = PartReader {
            operation: operation.clone(),
            upload: excerpt.upload,
            opening,
            ranges,
            index: 0,
            taken: 0,
            current: None,
            ahead: None,
            failed: false,
            has_vanished: false,
            to_region,
        };
        if let Some(range) = reader.ranges.first() {
            reader.current = Some(reader.open_range(range, None).await?);
        }
        Ok(reader)
    }

    /// Memory of its list of parts.
    pub fn list_bytes(&self) -> usize {
        self.ranges.len() * size_of::<PartRange>()
    }
    /// Bytes that are there already. `None`: ask [`PartReader::next`].
    pub fn next_ready(&mut self) -> Option<Bytes> {
        let bytes = self.current.as_mut().filter(|_| !self.failed)?.next_ready()?;
        self.note_taken(bytes.len() as u64);
        Some(bytes)
    }
    pub fn coordinator(&self) -> &Coordinator {
        &self.operation.coordinator
    }
    /// As [`PayloadReader::rest`].
    pub fn rest(&mut self, unsent: u64) -> bool {
        let is_last = self.index + 1 >= self.ranges.len();
        if self.failed || (is_last && self.current.as_ref().is_none_or(PayloadReader::is_at_end)) {
            return false;
        }
        self.ahead = None;
        if unsent <= self.taken && self.current.as_mut().is_some_and(|current| current.rest(unsent)) {
            self.taken -= unsent;
            return true;
        }
        let mut back = unsent;
        while back > self.taken && self.index > 0 {
            back -= self.taken;
            self.index -= 1;
            self.taken = self.ranges[self.index].length;
        }
        self.taken -= back;
        self.current = None;
        true
    }
    /// The next bytes; `None` at the end or after an error.
    pub async fn next(&mut self) -> Option<Result<Bytes, StoreError>> {
        loop {
            match self.advance(None).await? {
                Ok(Piece::Bytes(bytes)) => return Some(Ok(bytes)),
                // There is no window.
                Ok(Piece::There(_)) => {}
                Err(error) => return Some(Err(error)),
            }
        }
    }
    /// As [`PayloadReader::next_into`].
    pub async fn next_into(&mut self, region: &Rc<ClientRegion>, at: u64) -> Option<Result<Piece, StoreError>> {
        self.advance(Some((region, at))).await
    }
    async fn advance(&mut self, region: Option<(&Rc<ClientRegion>, u64)>) -> Option<Result<Piece, StoreError>> {
        loop {
            if self.failed {
                return None;
            }
            if let Some(reader) = &mut self.current {
                let next = match region {
                    Some((region, at)) => reader.next_into(region, at).await,
                    None => reader.next().await.map(|next| next.map(Piece::Bytes)),
                };
                match next {
                    Some(Ok(piece)) => {
                        self.note_taken(piece.length());
                        return Some(Ok(piece));
                    }
                    Some(Err(error)) => {
                        (self.failed, self.has_vanished) = (true, reader.has_vanished());
                        return Some(Err(error));
                    }
                    None => (self.index, self.taken, self.current) = (self.index + 1, 0, None),
                }
            }
            let mut found = match self.ahead.take() {
                Some(lookup) => lookup.await.ok(),
                None => None,
            };
            let range = self.ranges.get(self.index)?;
            match with_retries(&self.operation, async || self.open_range(range, found.take()).await).await {
                Ok(reader) => self.current = Some(reader),
                Err(error) => {
                    let number = range.part.number;
                    (self.failed, self.has_vanished) = (true, matches!(error, ReadError::Vanished));
                    return Some(Err(match error {
                        ReadError::Failed(error) => error,
                        ReadError::Vanished => self.operation.unavailable(&format!("part {number} of the object no longer exists")),
                    }));
                }
            }
        }
    }

    fn note_taken(&mut self, bytes: u64) {
        self.taken += bytes;
        let Some([current, next]) = self.ranges.get(self.index..self.index + 2) else {
            return;
        };
        if self.ahead.is_some() || self.taken + LOOKUP_AHEAD_BYTES < current.length {
            return;
        }
        let lookup = self.look_up(*next, true);
        let (sender, receiver) = oneshot::channel();
        self.ahead = Some(receiver);
        // A failure is reported by the lookup that repeats this one.
        self.operation.coordinator.runtime.spawn(async move {
            if let Ok(found) = lookup.await {
                drop(sender.send(found));
            }
        });
    }

    /// Finds a part with its first bytes, unless its holders will deliver them.
    fn look_up(&self, range: PartRange, tries_slices: bool) -> impl Future<Output = Result<FoundPart, ReadError>> + use<> {
        let (operation, upload, is_encrypted) = (self.operation.clone(), self.upload, self.opening.is_some());
        let is_delivered = self.to_region && !is_encrypted && range.length >= MIN_DELIVERED_BYTES;
        async move {
            if tries_slices
                && !is_delivered
                && let Some(found) = find_slices(&operation, upload, &range, is_encrypted).await
            {
                return Ok(found);
            }
            Box::pin(find_part(&operation, upload, &range.part, range.first, u32::from(!is_delivered))).await
        }
    }

    /// Finds a part, unless it was `found` ahead, and opens it, behind what the caller got of it. `Vanished`: the object was replaced, and its parts were removed.
    ///
    /// Boxed here, or every caller that awaits a body would compile this again.
    #[inline(never)]
    fn open_range<'a>(&'a self, range: &'a PartRange, found: Option<FoundPart>) -> LocalBoxFuture<'a, Result<PayloadReader, ReadError>> {
        Box::pin(self.find_and_open(range, found))
    }
    async fn find_and_open(&self, range: &PartRange, mut found: Option<FoundPart>) -> Result<PayloadReader, ReadError> {
        let (first, length) = (range.first + self.taken, range.length - self.taken);
        for attempt in 0..4 {
            let opening = self.opening.clone().map(|opening| (opening, Some(range.part.write_id)));
            let (operation, located, brought) = match found.take() {
                Some(found) => found,
                None => self.look_up(PartRange { first, length, ..*range }, attempt == 0).await?,
            };
            operation.deadline.restart();
            let version = Version::new(&operation, located);
            match PayloadReader::open(version, opening, ByteSpan { first, length }, brought, self.to_region).await {
                Ok(reader) => return Ok(reader),
                Err(ReadError::Vanished) => {}
                Err(error) => return Err(error),
            }
        }
        Err(ReadError::Vanished)
    }
}
