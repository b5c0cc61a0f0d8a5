//! Reads only those pages of a large manifest that list the wanted parts (`manifest.rs` has the format).
//!
//! A block is the least that a drive verifies and sends, so a page costs the block that holds it. The search interpolates: if the parts are
//! of one size, as clients make them, its first block is the right one. No block is read twice.

use crate::body::byte_span::ByteSpan;
use crate::error::StoreError;
use crate::multipart::manifest::{Excerpt, ManifestPart, page_bytes, page_count, read_manifest};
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
    if length <= size / PAGED_SHARE
        && let Some(mut pages) = Pages::of(operation, &located)
        && let Some((found, mut excerpt)) = pages.search(first, size, Excerpt::bytes).await?
    {
        for index in found + 1..pages.count {
            if excerpt.bytes().end >= first + length {
                break;
            }
            let next = pages.page(index).await?.filter(|next| next.start == excerpt.bytes().end);
            excerpt.parts.extend(next.ok_or_else(|| malformed(index))?.parts);
        }
        return Ok(excerpt);
    }
    Ok(read_manifest(operation, located).await?.into())
}

/// Parts that include the one with this number, if the object has it.
pub(crate) async fn parts_around(operation: &Rc<Operation>, located: Located, number: u16) -> Result<Excerpt, ReadError> {
    let numbers = |page: &Excerpt| {
        let number_of = |part: Option<&ManifestPart>| part.map_or(0, |part| u64::from(part.number));
        number_of(page.parts.first())..number_of(page.parts.last()) + 1
    };
    let parts = u64::from(located.head.etag_parts);
    if let Some(mut pages) = Pages::of(operation, &located)
        && let Some((_, excerpt)) = pages.search(u64::from(number), parts + 1, numbers).await?
    {
        return Ok(excerpt);
    }
    Ok(read_manifest(operation, located).await?.into())
}

/// A large manifest, and the blocks that were read of it.
struct Pages {
    version: Version,
    count: u64,
    /// Each with its offset in the manifest.
    blocks: Vec<(u64, Bytes)>,
}

impl Pages {
    /// `None`: the manifest is small, and came with its head.
    fn of(operation: &Rc<Operation>, located: &Located) -> Option<Pages> {
        let head = &located.head;
        head.coding.is_large_manifest(head.payload_size).then(|| {
            let mut version = Version::new(operation, located.clone());
            // Reconstructing its block would take a whole stripe.
            version.holders |= version.skipped_slot();
            Pages {
                version,
                count: page_count(head.payload_size),
                blocks: Vec::new(),
            }
        })
    }

    /// The page whose `keys_of` contain `key`, or else a neighbour of that place, and its index. All keys are below about `end`. `None`:
    /// the manifest has no page headers.
    async fn search(&mut self, key: u64, end: u64, keys_of: impl Fn(&Excerpt) -> Range<u64>) -> Result<Option<(u64, Excerpt)>, ReadError> {
        let (mut pages, mut keys) = (0..self.count, 0..end);
        loop {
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
    }

    /// `None`: it has no header.
    async fn page(&mut self, index: u64) -> Result<Option<Excerpt>, ReadError> {
        let wanted = page_bytes(index, self.version.head.payload_size);
        let (mut bytes, mut at) = (Vec::new(), wanted.start);
        while at < wanted.end {
            let rest = self.rest_of_block(at).await?;
            let taken = rest.len().min((wanted.end - at) as usize);
            if taken == 0 {
                return Err(malformed(index));
            }
            bytes.extend_from_slice(&rest[..taken]);
            at += taken as u64;
        }
        Ok(Excerpt::of_page(&bytes))
    }

    /// The manifest's bytes from `at` to the end of their block.
    async fn rest_of_block(&mut self, at: u64) -> Result<Bytes, ReadError> {
        let geometry = self.version.geometry;
        let (stripe, within) = (at / geometry.stripe(), at % geometry.stripe());
        let span = geometry.block_span(stripe).max(1);
        let skipped = within % span;
        let start = at - skipped;
        let known = self.blocks.iter().find(|(offset, _)| *offset == start);
        let block = match known.map(|(_, block)| block.clone()) {
            Some(block) => block,
            None => {
                let length = span.min(geometry.stripe_length(stripe).saturating_sub(within - skipped));
                let block = self.version.read(start, length).await?.pop().unwrap_or_default();
                self.blocks.push((start, block.clone()));
                block
            }
        };
        Ok(block.slice((skipped as usize).min(block.len())..))
    }
}

fn malformed(page: u64) -> ReadError {
    ReadError::Failed(StoreError::Unavailable(format!("page {page} of the manifest is malformed")))
}
