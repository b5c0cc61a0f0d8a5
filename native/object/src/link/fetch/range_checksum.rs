//! Derives the CRC of a range from a checksum that covers more: that of a part, or of the whole object.
//!
//! One download is checked against that checksum, and leaves the CRC of each of its blocks. They combine to the CRC of any range.

use crate::link::coordination::context::Link;
use crate::link::coordination::faults::refuse_if_damaged;
use crate::link::coordination::node::Count;
use crate::link::inspection::checksum::{Check, checked_span};
use crate::link::record::failure::{Cause, Failure};
use bytes::Bytes;
use foldhash::HashMap;
use futures_util::future::{LocalBoxFuture, Shared};
use futures_util::{FutureExt, StreamExt, TryStreamExt, stream};
use openlake_checksum::{combine, crc64};
use openlake_drive::{Ballot, Head};
use openlake_remote::PART_BYTES;
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;

/// A range that begins or ends within a block needs a download of that block.
const MIN_BLOCK_BYTES: u64 = 256 << 10;
const MAX_BLOCKS: u64 = 64 << 10;
/// Of all objects that a core remembers.
const MAX_KEPT_BLOCKS: u64 = 16 * MAX_BLOCKS;
/// What an entry counts as in addition to its blocks.
const ENTRY_BLOCKS: u64 = 32;
const DOWNLOADS_AT_ONCE: u64 = 4;

/// The CRCs of consecutive blocks.
struct Blocks {
    span: Range<u64>,
    block_bytes: u64,
    crcs: Vec<u64>,
}

/// `None`: no checksum is known.
type Learned = Shared<LocalBoxFuture<'static, Result<Option<Rc<Blocks>>, Failure>>>;

/// What one core has learned, by the record's origin and the first byte.
#[derive(Default)]
pub(crate) struct RangeChecksums {
    entries: RefCell<HashMap<(Ballot, u64), Learned>>,
    kept_blocks: Cell<u64>,
}

impl RangeChecksums {
    /// The CRC-64/NVME of a range within one `checked_span`. `None`: no checksum is known.
    pub async fn of(&self, link: &Rc<Link>, key: &Bytes, head: &Head, range: Range<u64>) -> Result<Option<u64>, Failure> {
        let span = checked_span(head, range.start);
        if range.start > range.end || range.end > span.end {
            return Err(Failure::new(Cause::Local, "the range has no single checksum"));
        }
        let id = (head.origin, span.start);
        let learned = self.learned(
            id,
            || Blocks::of(span.clone()).learn(link.clone(), key.clone(), head.clone()),
            &span,
        );
        let blocks = match learned.await {
            Ok(Some(blocks)) => blocks,
            // The remote may name a checksum the next time.
            other => {
                self.forget(id);
                return other.map(|_| None);
            }
        };
        let mut crc = 0;
        for (block, known) in blocks.overlapping(&range) {
            let wanted = block.start.max(range.start)..block.end.min(range.end);
            let piece = match wanted == block {
                true => known,
                false => {
                    let bytes = checked_block(link, (key, head), block.clone(), known).await;
                    // The next check of the whole span finds out whether the damage lasts.
                    let bytes = bytes.inspect_err(|failure| {
                        if failure.is_damage {
                            self.forget(id);
                        }
                    })?;
                    crc64(&bytes[(wanted.start - block.start) as usize..(wanted.end - block.start) as usize])
                }
            };
            crc = combine(crc, piece, wanted.end - wanted.start);
        }
        Ok(Some(crc))
    }

    fn forget(&self, id: (Ballot, u64)) {
        self.entries.borrow_mut().remove(&id);
    }

    fn learned<F>(&self, id: (Ballot, u64), learn: impl FnOnce() -> F, span: &Range<u64>) -> Learned
    where
        F: Future<Output = Result<Option<Rc<Blocks>>, Failure>> + 'static,
    {
        let mut entries = self.entries.borrow_mut();
        if !entries.contains_key(&id) {
            if self.kept_blocks.get() >= MAX_KEPT_BLOCKS {
                entries.retain(|_, learned| learned.peek().is_none());
                self.kept_blocks.set(0);
            }
            let blocks = ENTRY_BLOCKS + MAX_BLOCKS.min((span.end - span.start) / MIN_BLOCK_BYTES);
            self.kept_blocks.update(|kept| kept + blocks);
        }
        entries.entry(id).or_insert_with(|| learn().boxed_local().shared()).clone()
    }
}

impl Blocks {
    fn of(span: Range<u64>) -> Blocks {
        let block_bytes = (span.end - span.start).div_ceil(MAX_BLOCKS).next_power_of_two();
        Blocks {
            span,
            block_bytes: block_bytes.clamp(MIN_BLOCK_BYTES, PART_BYTES),
            crcs: Vec::new(),
        }
    }

    fn overlapping(&self, range: &Range<u64>) -> impl Iterator<Item = (Range<u64>, u64)> {
        let blocks = cut(self.span.clone(), self.block_bytes).zip(self.crcs.iter().copied());
        blocks.filter(|(block, _)| block.start.max(range.start) < block.end.min(range.end))
    }

    async fn learn(self, link: Rc<Link>, key: Bytes, head: Head) -> Result<Option<Rc<Blocks>>, Failure> {
        refuse_if_damaged(&link, &key, &head).await?;
        let attempt = async || {
            let Some(mut check) = Check::of_span(&link, &key, &head, self.span.start).await? else {
                return Ok(None);
            };
            let wanted_bytes = (self.span.end - self.span.start).min(DOWNLOADS_AT_ONCE * PART_BYTES);
            let memory = link.context.kept.take(wanted_bytes as usize);
            let at_once = if memory.is_some() { DOWNLOADS_AT_ONCE } else { 1 };
            let downloads = stream::iter(cut(self.span.clone(), PART_BYTES)).map(|range| download(&link, (&key, &head), range));
            let (mut downloads, mut crcs) = (downloads.buffered(at_once as usize), Vec::new());
            while let Some(bytes) = downloads.try_next().await? {
                for block in bytes.chunks(self.block_bytes as usize) {
                    link.coordinator().runtime.bulk_turn().await;
                    check.update(block);
                    crcs.push(crc64(block));
                }
            }
            check.finish().map(|()| Some(crcs))
        };
        let crcs = link.context.retrying(attempt).await?;
        Ok(crcs.map(|crcs| Rc::new(Blocks { crcs, ..self })))
    }
}

fn cut(span: Range<u64>, length: u64) -> impl Iterator<Item = Range<u64>> {
    span.clone()
        .step_by(length as usize)
        .map(move |first| first..span.end.min(first + length))
}

async fn checked_block(link: &Link, object: (&Bytes, &Head), block: Range<u64>, crc: u64) -> Result<Vec<u8>, Failure> {
    let attempt = async || {
        let bytes = Some(download(link, object, block.clone()).await?).filter(|bytes| crc64(bytes) == crc);
        bytes.ok_or_else(|| Failure {
            cause: Cause::Unavailable,
            ..Failure::damage("an earlier download")
        })
    };
    link.context.retrying(attempt).await
}

async fn download(link: &Link, (key, head): (&Bytes, &Head), range: Range<u64>) -> Result<Vec<u8>, Failure> {
    let attempt = async || {
        let mut content = link.download(key, head, Some(range.clone())).await?.content;
        let mut bytes = Vec::with_capacity((range.end - range.start) as usize);
        while let Some(piece) = content.next().await? {
            bytes.extend_from_slice(&piece);
        }
        link.counters.add(Count::DownloadedBytes, bytes.len() as u64);
        Ok(bytes)
    };
    link.context.retrying(attempt).await
}
