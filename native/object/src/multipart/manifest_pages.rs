//! Reads only those pages of a manifest that list the wanted parts (`manifest.rs` has the format).
//!
//! A block is the least that a drive verifies and sends, so a page costs the block that holds it. The search interpolates: if the parts are
//! of one size, as clients make them, its first block is the right one. A manifest that is not large is read whole. The core
//! caches what it has read.

use crate::body::byte_span::ByteSpan;
use crate::error::StoreError;
use crate::multipart::manifest::{Excerpt, ManifestPart, decode_manifest, page_bytes, page_count, read_manifest};
use crate::read::version::{Located, ReadError, Version};
use crate::set::operation::Operation;
use bytes::Bytes;
use std::ops::Range;
use std::rc::Rc;

/// For more than this share of an object, one parallel read of the whole manifest is faster than its blocks one by one.
const PAGED_SHARE: u64 = 4;

/// Parts that cover bytes `first..first + length` of the object.
pub(crate) async fn parts_of_range(
    operation: &Rc<Operation>,
    located: Located,
    ByteSpan { first, length }: ByteSpan,
) -> Result<Excerpt, ReadError> {
    let size = located.head.size;
    if located.head.coding.replicated || length > size / PAGED_SHARE && located.slices.is_none() {
        return Ok(read_manifest(operation, located).await?.into());
    }
    let mut pages = Pages::of(operation, located);
    if let Some((found, mut excerpt)) = pages.search(first, size, Excerpt::bytes).await? {
        for index in found + 1..pages.count {
            if excerpt.bytes().end >= first + length {
                break;
            }
            let next = pages.page(index).await?.filter(|next| next.start == excerpt.bytes().end);
            excerpt.parts.extend(next.ok_or_else(|| malformed(index))?.parts);
        }
        return Ok(excerpt);
    }
    pages.all().await
}

/// Parts that include the one with this number, if the object has it.
pub(crate) async fn parts_around(operation: &Rc<Operation>, located: Located, number: u16) -> Result<Excerpt, ReadError> {
    let numbers = |page: &Excerpt| {
        let number_of = |part: Option<&ManifestPart>| part.map_or(0, |part| u64::from(part.number));
        number_of(page.parts.first())..number_of(page.parts.last()) + 1
    };
    let parts = u64::from(located.head.etag_parts);
    let mut pages = Pages::of(operation, located);
    match pages.search(u64::from(number), parts + 1, numbers).await? {
        Some((_, excerpt)) => Ok(excerpt),
        None => pages.all().await,
    }
}

/// A manifest, and the pieces that were read of it: its blocks if it is large, or else all of it.
struct Pages {
    version: Version,
    count: u64,
    /// Each with its offset in the manifest.
    pieces: Vec<(u64, Bytes)>,
}

impl Pages {
    fn of(operation: &Rc<Operation>, located: Located) -> Pages {
        let mut version = Version::new(operation, located);
        if is_large(&version) {
            // Reconstructing its block would take a whole stripe.
            version.holders |= version.skipped_slot();
        }
        Pages {
            count: page_count(version.head.payload_size),
            version,
            pieces: Vec::new(),
        }
    }

    async fn all(&mut self) -> Result<Excerpt, ReadError> {
        let payload = match is_large(&self.version) {
            true => self.read(0..self.version.head.payload_size).await?,
            false => self.rest_of_piece(0).await?,
        };
        Ok(decode_manifest(&payload)?.into())
    }

    /// The page whose `keys_of` contain `key`, or else a neighbour of that place, and its index. All keys are below about `end`. `None`:
    /// the manifest has no page headers.
    async fn search(&mut self, key: u64, end: u64, keys_of: impl Fn(&Excerpt) -> Range<u64>) -> Result<Option<(u64, Excerpt)>, ReadError> {
        let (mut pages, mut keys) = (0..self.count, 0..end);
        while !pages.is_empty() {
            let left = pages.end - pages.start;
            let before = u128::from(key.saturating_sub(keys.start)) * u128::from(left);
            let guess = before / u128::from(keys.end.saturating_sub(keys.start).max(1));
            let index = pages.start + guess.min(u128::from(left.saturating_sub(1))) as u64;
            let Some(page) = self.page(index).await? else { return Ok(None) };
            let held = keys_of(&page);
            if key < held.start {
                (pages.end, keys.end) = (index, held.start);
            } else {
                (pages.start, keys.start) = (index + 1, held.end);
            }
            if held.contains(&key) || pages.is_empty() {
                return Ok(Some((index, page)));
            }
        }
        Ok(None)
    }

    /// `None`: it has no header.
    async fn page(&mut self, index: u64) -> Result<Option<Excerpt>, ReadError> {
        let wanted = page_bytes(index, self.version.head.payload_size);
        let (mut bytes, mut at) = (Vec::new(), wanted.start);
        while at < wanted.end {
            let rest = self.rest_of_piece(at).await?;
            let taken = rest.len().min((wanted.end - at) as usize);
            if taken == 0 {
                return Err(malformed(index));
            }
            bytes.extend_from_slice(&rest[..taken]);
            at += taken as u64;
        }
        Ok(Excerpt::of_page(&bytes))
    }

    /// The manifest's bytes from `at` to the end of their piece.
    async fn rest_of_piece(&mut self, at: u64) -> Result<Bytes, ReadError> {
        let bytes = self.piece_at(at);
        let (start, head, cache) = (bytes.start, &self.version.head, &self.version.operation.coordinator.manifests);
        self.version.check_not_lost(start, bytes.end - start)?;
        let known = self.pieces.iter().find(|(offset, _)| *offset == start);
        let piece = match known.map(|(_, piece)| piece.clone()).or_else(|| cache.get(head, start)) {
            Some(piece) => piece,
            None => {
                let piece = Box::pin(self.read(bytes)).await?;
                cache.insert(head, start, &piece);
                self.pieces.push((start, piece.clone()));
                piece
            }
        };
        Ok(piece.slice(((at - start) as usize).min(piece.len())..))
    }

    fn piece_at(&self, at: u64) -> Range<u64> {
        if !is_large(&self.version) {
            return 0..self.version.head.payload_size;
        }
        let geometry = self.version.geometry;
        let (stripe, within) = (geometry.stripe_range(at / geometry.stripe()), at % geometry.stripe());
        let span = geometry.block_span(at / geometry.stripe()).max(1);
        let start = at - within % span;
        start..stripe.end.min(start + span).max(start)
    }

    async fn read(&self, bytes: Range<u64>) -> Result<Bytes, ReadError> {
        let mut pieces = self.version.read(bytes.start, bytes.end - bytes.start).await?;
        Ok(if pieces.len() == 1 {
            pieces.swap_remove(0)
        } else {
            pieces.concat().into()
        })
    }
}

fn is_large(version: &Version) -> bool {
    version.head.coding.is_large_manifest(version.head.payload_size)
}

fn malformed(page: u64) -> ReadError {
    ReadError::Failed(StoreError::Unavailable(format!("page {page} of the manifest is malformed")))
}
