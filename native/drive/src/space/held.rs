//! Granules released while a checkpoint is written.
//!
//! The checkpoint's image dates from its freeze, and shows these granules as used. The checkpoint's own structures must not reuse them, or
//! recovery would find them allocated twice. Records may reuse them, because replay sees the release first.

use crate::format::Extent;
use std::collections::BTreeMap;

/// A bitmap for each segment, which ends at its highest held granule.
#[derive(Default)]
pub(super) struct Held {
    bitmaps: BTreeMap<u32, Vec<u64>>,
}

impl Held {
    /// Holds the granules of an extent.
    pub fn add(&mut self, extent: Extent) {
        let words = self.bitmaps.entry(extent.segment).or_default();
        let first = u32::from(extent.first);
        for granule in first..first + extent.granules {
            let at = (granule / 64) as usize;
            if words.len() <= at {
                words.resize(at + 1, 0);
            }
            if let Some(word) = words.get_mut(at) {
                *word |= 1 << (granule % 64);
            }
        }
    }
    /// A segment's bitmap, which may be empty. Granules past its end are not held.
    pub fn bitmap(&self, segment: u32) -> &[u64] {
        self.bitmaps.get(&segment).map_or(&[], Vec::as_slice)
    }
}
