//! The allocation state in a checkpoint: bitmaps of bulk segments, and the table of log segments.
//!
//! An image includes only space that durable records refer to. It has bitmaps for the segments that changed since the previous image. The
//! bitmap of an unused segment is empty.

use crate::format::{Extent, LogSegmentImage};
use crate::space::allocator::Space;
use crate::space::segment::{Segment, SegmentClass};
use std::collections::{BTreeMap, BTreeSet};

/// One bit per granule of a bulk segment, set when used; empty when the segment holds no bulk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BitmapImage {
    pub segment: u32,
    pub words: Vec<u64>,
}

/// A snapshot of the allocation state.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SpaceImage {
    pub bitmaps: Vec<BitmapImage>,
    pub log: Vec<LogSegmentImage>,
}

impl Space {
    /// Takes an image without the `unpublished` extents. It has the bitmaps that changed since the last image, and those in `changed`.
    pub fn image(&mut self, unpublished: &[Extent], changed: BTreeSet<u32>) -> SpaceImage {
        let mut numbers = std::mem::take(&mut self.changed);
        numbers.extend(changed);
        // These segments stay dirty, because their extents may be published before the next image.
        self.changed.extend(unpublished.iter().map(|extent| extent.segment));
        let mut by_segment: BTreeMap<u32, Vec<Extent>> = BTreeMap::new();
        for extent in unpublished {
            by_segment.entry(extent.segment).or_default().push(*extent);
        }
        let of = |segment: u32| by_segment.get(&segment).map_or(&[][..], Vec::as_slice);
        let bitmaps = numbers.into_iter().map(|segment| self.bitmap_image(segment, of(segment))).collect();
        let in_use = |segment: &Segment| segment.class == SegmentClass::Log && segment.generation > 0;
        let log = self
            .segments()
            .filter(|(_, segment)| in_use(segment))
            .map(|(number, segment)| LogSegmentImage {
                segment: number,
                generation: segment.generation,
                live_bytes: segment.live_bytes,
                live_records: segment.live_records,
                last_sequence: segment.last_sequence,
            })
            .collect();
        SpaceImage { bitmaps, log }
    }
    /// A bulk segment's bitmap without the `unpublished` extents in it.
    pub fn bitmap_image(&self, segment: u32, unpublished: &[Extent]) -> BitmapImage {
        let bulk = self.segment(segment).filter(|row| row.class == SegmentClass::Bulk);
        let mut words = bulk.map(|row| row.bitmap.clone()).unwrap_or_default();
        for extent in unpublished {
            for granule in u32::from(extent.first)..u32::from(extent.first) + extent.granules {
                if let Some(word) = words.get_mut((granule / 64) as usize) {
                    *word &= !(1_u64 << (granule % 64));
                }
            }
        }
        if words.iter().all(|word| *word == 0) {
            words.clear();
        }
        BitmapImage { segment, words }
    }
    /// Restores a bitmap. Returns false if its granules are already in use or past the end of the segment.
    pub fn restore_bitmap(&mut self, image: &BitmapImage) -> bool {
        let mut fits = image.words.len() <= (self.geometry().granules() as usize).div_ceil(64);
        for (at, word) in (0_u32..=u32::from(u16::MAX)).zip(&image.words) {
            let mut rest = *word;
            while rest != 0 {
                let first = rest.trailing_zeros();
                let granules = (rest >> first).trailing_ones();
                rest = if first + granules == 64 {
                    0
                } else {
                    rest & (u64::MAX << (first + granules))
                };
                fits &= u16::try_from(at * 64 + first).is_ok_and(|first| {
                    self.claim_extent(Extent {
                        segment: image.segment,
                        first,
                        granules,
                    })
                });
            }
        }
        self.changed.remove(&image.segment);
        fits
    }
}
