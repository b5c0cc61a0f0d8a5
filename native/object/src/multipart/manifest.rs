//! The part manifest: the payload of a multipart object, which lists its parts.
//!
//! ```text
//! offset  size  field (little-endian)
//!      0     1  version, 1
//!      1     1  1 if it has page headers
//!      2     2  zero
//!      4     4  number of parts
//!      8    16  upload id
//!     24    64  per part: part number 2, spare 6, size 8, write id 16, ETag (MD5) 16, origin 16 (byte order is ballot order)
//! ```
//!
//! A page is 64 parts; the last page also takes the remainder. The spare bytes of a page's first four parts hold its header: the offset of
//! its first part in the object 8, upload id 16. So a page can be read without the others. All other spare bytes are zero. Manifests that
//! were written before cluster version 3 have no page headers.
//!
//! A part's key consists of object key, upload id, part number and write id. So a part that comes later never replaces one in a manifest.

use crate::body::byte_span::ByteSpan;
use crate::error::StoreError;
use crate::multipart::part::{CompletePart, PartInfo};
use crate::read::stripe_reader::read_all;
use crate::read::version::{Located, ReadError};
use crate::set::operation::Operation;
use bytes::Bytes;
use openlake_drive::{Ballot, WriteId};
use std::ops::Range;
use std::rc::Rc;

const HEADER_BYTES: usize = 8;
const ENTRY_BYTES: usize = 64;
const VERSION: u8 = 1;
/// Where the first entry begins.
const ENTRIES_AT: usize = HEADER_BYTES + 16;
/// The spare bytes of an entry.
const SPARE: Range<usize> = 2..8;
const PAGE_PARTS: usize = 64;
const PAGE_BYTES: usize = PAGE_PARTS * ENTRY_BYTES;

/// One part of a finished upload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ManifestPart {
    pub number: u16,
    pub size: u64,
    pub write_id: WriteId,
    pub etag: [u8; 16],
    pub origin: Ballot,
}

/// The parts in order, and the upload they belong to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Manifest {
    pub upload: [u8; 16],
    pub parts: Vec<ManifestPart>,
    /// Whether it has page headers. Encoding a decoded manifest must give the same bytes.
    pub is_paged: bool,
}

/// Consecutive parts of a manifest.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Excerpt {
    pub upload: [u8; 16],
    /// The offset of the first one in the object.
    pub start: u64,
    pub parts: Vec<ManifestPart>,
}

impl Manifest {
    pub fn encode(&self) -> Bytes {
        let mut bytes = Vec::with_capacity(HEADER_BYTES + 16 + self.parts.len() * ENTRY_BYTES);
        bytes.extend_from_slice(&[VERSION, u8::from(self.is_paged), 0, 0]);
        bytes.extend_from_slice(&(self.parts.len() as u32).to_le_bytes());
        bytes.extend_from_slice(&self.upload);
        for part in &self.parts {
            bytes.extend_from_slice(&part.number.to_le_bytes());
            bytes.extend_from_slice(&[0; 6]);
            bytes.extend_from_slice(&part.size.to_le_bytes());
            bytes.extend_from_slice(&part.write_id.0);
            bytes.extend_from_slice(&part.etag);
            bytes.extend_from_slice(&part.origin.to_bytes());
        }
        if self.is_paged {
            self.put_page_headers(&mut bytes[ENTRIES_AT..]);
        }
        bytes.into()
    }
    fn put_page_headers(&self, entries: &mut [u8]) {
        let mut start = 0u64;
        for (page, parts) in entries
            .as_chunks_mut::<PAGE_BYTES>()
            .0
            .iter_mut()
            .zip(self.parts.chunks(PAGE_PARTS))
        {
            let header = [&start.to_le_bytes()[..], &self.upload[..]].concat();
            for (entry, piece) in page.chunks_mut(ENTRY_BYTES).zip(header.chunks(SPARE.len())) {
                entry[SPARE].copy_from_slice(piece);
            }
            start = end_of(start, parts);
        }
    }
    /// The inverse of [`Manifest::encode`]; `None` for anything else.
    pub fn decode(bytes: &[u8]) -> Option<Manifest> {
        let (header, rest) = bytes.split_at_checked(HEADER_BYTES)?;
        let (upload, rest) = rest.split_first_chunk::<16>()?;
        let count = u32::from_le_bytes(header.get(4..8)?.try_into().ok()?) as usize;
        if header.first() != Some(&VERSION) || rest.len() != count.checked_mul(ENTRY_BYTES)? {
            return None;
        }
        let parts: Option<Vec<ManifestPart>> = rest.as_chunks::<ENTRY_BYTES>().0.iter().map(decode_part).collect();
        Some(Manifest {
            upload: *upload,
            parts: parts?,
            is_paged: header.get(1) == Some(&1),
        })
    }
    /// Whether it has just the parts that a client names.
    pub fn is_of(&self, named: &[CompletePart]) -> bool {
        let same = |(part, named): (&ManifestPart, &CompletePart)| part.number == named.number && part.etag == named.etag;
        self.parts.len() == named.len() && self.parts.iter().zip(named).all(same)
    }
    /// Whether it has this part.
    pub fn names(&self, number: u16, write_id: WriteId) -> bool {
        let named = |part: &ManifestPart| part.number == number && part.write_id == write_id;
        self.parts.iter().any(named)
    }
    /// Sum of the parts' sizes, unless it overflows.
    pub fn size(&self) -> Option<u64> {
        self.parts.iter().try_fold(0u64, |sum, part| sum.checked_add(part.size))
    }
}

impl Excerpt {
    /// Decodes the bytes that [`page_bytes`] names. `None`: they have no header.
    pub fn of_page(bytes: &[u8]) -> Option<Excerpt> {
        let entries = bytes.as_chunks::<ENTRY_BYTES>().0.iter();
        let header: Vec<u8> = entries.clone().take(4).flat_map(|entry| &entry[SPARE]).copied().collect();
        let (start, upload) = header.split_first_chunk::<8>()?;
        // An upload id begins with its time, so it is never zero.
        let upload = <[u8; 16]>::try_from(upload).ok().filter(|upload| *upload != [0; 16])?;
        Some(Excerpt {
            upload,
            start: u64::from_le_bytes(*start),
            parts: entries.map(decode_part).collect::<Option<Vec<_>>>()?,
        })
    }
    /// The bytes of the object that its parts hold.
    pub fn bytes(&self) -> Range<u64> {
        self.start..end_of(self.start, &self.parts)
    }
    /// A part's range in the object.
    pub fn span(&self, number: u16) -> Option<ByteSpan> {
        let place = self.parts.iter().position(|part| part.number == number)?;
        let (before, from) = self.parts.split_at_checked(place)?;
        let (first, length) = (end_of(self.start, before), from.first()?.size);
        Some(ByteSpan { first, length })
    }
}

impl From<Manifest> for Excerpt {
    fn from(Manifest { upload, parts, .. }: Manifest) -> Excerpt {
        Excerpt { upload, start: 0, parts }
    }
}

/// The number of pages in a manifest of this length.
pub(super) fn page_count(manifest_bytes: u64) -> u64 {
    manifest_bytes.saturating_sub(ENTRIES_AT as u64) / PAGE_BYTES as u64
}

/// Where a page is in a manifest of this length.
pub(super) fn page_bytes(index: u64, manifest_bytes: u64) -> Range<u64> {
    let start = ENTRIES_AT as u64 + index * PAGE_BYTES as u64;
    let is_last = index + 1 >= page_count(manifest_bytes);
    let end = if is_last { manifest_bytes } else { start + PAGE_BYTES as u64 };
    start..end
}

/// Where parts end that begin at `start`.
fn end_of(start: u64, parts: &[ManifestPart]) -> u64 {
    parts.iter().fold(start, |end, part| end.saturating_add(part.size))
}

fn decode_part(entry: &[u8; ENTRY_BYTES]) -> Option<ManifestPart> {
    Some(ManifestPart {
        number: u16::from_le_bytes(entry.get(..2)?.try_into().ok()?),
        size: u64::from_le_bytes(entry.get(8..16)?.try_into().ok()?),
        write_id: WriteId(entry.get(16..32)?.try_into().ok()?),
        etag: entry.get(32..48)?.try_into().ok()?,
        origin: Ballot::from_bytes(entry.get(48..64)?.try_into().ok()?),
    })
}

impl ManifestPart {
    pub fn of(info: &PartInfo, write_id: WriteId) -> ManifestPart {
        ManifestPart {
            number: info.number,
            size: info.size,
            write_id,
            etag: info.etag,
            origin: info.origin,
        }
    }
}

/// Reads the manifest of a version.
pub(crate) async fn read_manifest(operation: &Rc<Operation>, located: Located) -> Result<Manifest, ReadError> {
    decode_manifest(&read_all(operation, located).await?)
}

pub(super) fn decode_manifest(payload: &[u8]) -> Result<Manifest, ReadError> {
    Manifest::decode(payload).ok_or_else(|| {
        let text = format!("the manifest of {} bytes cannot be read", payload.len());
        ReadError::Failed(StoreError::Unavailable(text))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(number: u16) -> ManifestPart {
        ManifestPart {
            number,
            size: 5 << 30,
            write_id: WriteId([number as u8; 16]),
            etag: [7; 16],
            origin: Ballot {
                clock: 99 << 16,
                node: 3,
                boot: 4,
            },
        }
    }

    #[test]
    fn page_headers_take_only_spare_bytes() {
        for count in [64, 127, 128, 1025, 10_000] {
            let manifest = |is_paged| Manifest {
                upload: [9; 16],
                parts: (1..=count).map(part).collect(),
                is_paged,
            };
            let (paged, plain) = (manifest(true).encode(), manifest(false).encode());
            assert_eq!(paged.len(), plain.len());
            for at in (0..paged.len()).filter(|at| paged[*at] != plain[*at]) {
                assert!(at == 1 || (at >= 24 && (2..8).contains(&((at - 24) % 64))), "byte {at}");
            }
            for bytes in [&paged, &plain] {
                assert_eq!(Manifest::decode(bytes).map(|manifest| manifest.encode()).as_ref(), Some(bytes));
            }
            let (length, mut parts) = (paged.len() as u64, Vec::new());
            for index in 0..page_count(length) {
                let Range { start, end } = page_bytes(index, length);
                assert_eq!(Excerpt::of_page(&plain[start as usize..end as usize]), None);
                let page = Excerpt::of_page(&paged[start as usize..end as usize]).expect("a header");
                assert_eq!((page.upload, page.start), ([9; 16], parts.len() as u64 * (5 << 30)));
                parts.extend(page.parts);
            }
            assert_eq!(parts, manifest(true).parts);
        }
    }

    #[test]
    fn comes_back_as_it_was_and_refuses_everything_else() {
        let manifest = Manifest {
            upload: [9; 16],
            parts: vec![part(1), part(10_000)],
            is_paged: false,
        };
        let bytes = manifest.encode();
        assert_eq!(Manifest::decode(&bytes), Some(manifest.clone()));
        assert_eq!(manifest.size(), Some(10 << 30));
        let all = Excerpt::from(manifest);
        assert_eq!(
            all.span(10_000),
            Some(ByteSpan {
                first: 5 << 30,
                length: 5 << 30
            })
        );
        assert_eq!(all.span(2), None);
        for length in 0..bytes.len() {
            assert_eq!(Manifest::decode(&bytes[..length]), None, "{length}");
        }
        let huge = Manifest {
            upload: [0; 16],
            parts: vec![ManifestPart { size: u64::MAX, ..part(1) }; 2],
            is_paged: false,
        };
        assert_eq!(huge.size(), None);
    }
}
