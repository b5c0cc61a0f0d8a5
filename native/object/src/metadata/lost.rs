//! The mark of a record whose payload was partly or wholly unrecoverable when it was copied (protocol.md, "Unrecoverable versions").
//!
//! The pair `openlake-lost` lists the ranges of the payload that hold zeros in place of the lost bytes, as `FIRST-END,FIRST-END`. If
//! nothing was left, its value is `all`, and the record has no payload.

use crate::metadata::{METADATA_BYTES, pairs_of, value_of, with_pairs};
use bytes::Bytes;
use openlake_drive::Head;
use std::ops::{Range, RangeInclusive};

const LOST: &str = "openlake-lost";
const ALL: &str = "all";
const EVERYTHING: Range<u64> = 0..u64::MAX;
/// How many ranges a mark has room for, depending on the other metadata. Further ones are joined across their smallest gaps.
const RANGES: RangeInclusive<usize> = 4..=256;
/// The longest text of a range in an object of 5 TiB.
const RANGE_BYTES: usize = 28;
/// The room that a mark leaves for a later lock.
const LOCK_BYTES: usize = 512;

/// The value of a record's mark.
pub(crate) fn loss_mark(metadata: &[u8]) -> Option<&str> {
    value_of(metadata, LOST)
}

/// `metadata` with the mark that `head` has.
pub(crate) fn with_mark_of(metadata: &Bytes, head: &Head) -> Bytes {
    loss_mark(&head.metadata).map_or_else(|| metadata.clone(), |mark| with_mark(metadata, mark))
}

fn with_mark(metadata: &Bytes, mark: &str) -> Bytes {
    let others = pairs_of(metadata).filter(|(name, _)| *name != LOST);
    with_pairs(&Bytes::new(), others.chain([(LOST, mark)]))
}

/// Ranges of a payload, in order and with gaps between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LostRanges(Vec<Range<u64>>);

impl LostRanges {
    pub fn everything() -> LostRanges {
        LostRanges(Vec::from([EVERYTHING]))
    }
    /// Those that the mark in this metadata names. A mark that is not a list of ranges names everything.
    pub fn of(metadata: &[u8]) -> LostRanges {
        let Some(mark) = loss_mark(metadata) else {
            return LostRanges::default();
        };
        let range = |text: &str| {
            let (first, end) = text.split_once('-')?;
            Some(first.parse().ok()?..end.parse().ok()?)
        };
        let ranges: Option<Vec<Range<u64>>> = mark.split(',').map(range).collect();
        ranges.map_or_else(LostRanges::everything, LostRanges)
    }
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
    pub fn overlaps(&self, bytes: &Range<u64>) -> bool {
        self.0.iter().any(|lost| lost.start < bytes.end && bytes.start < lost.end)
    }
    pub fn covers(&self, bytes: &Range<u64>) -> bool {
        self.0.iter().any(|lost| lost.start <= bytes.start && bytes.end <= lost.end)
    }
    pub fn extend(&mut self, more: impl IntoIterator<Item = Range<u64>>) {
        let mut ranges = std::mem::take(&mut self.0);
        ranges.extend(more);
        ranges.sort_unstable_by_key(|range| range.start);
        for range in ranges {
            match self.0.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
                _ => self.0.push(range),
            }
        }
    }
    /// At most `most` ranges that cover these, and as little else as possible.
    fn joined(&self, most: usize) -> LostRanges {
        let mut gaps: Vec<Range<u64>> = self.0.windows(2).map(|pair| pair[0].end..pair[1].start).collect();
        gaps.sort_by_key(|gap| gap.end - gap.start);
        gaps.truncate(self.0.len().saturating_sub(most));
        let mut joined = self.clone();
        joined.extend(gaps);
        joined
    }
    /// The head of a copy of `head` that lacks these ranges. A manifest is of no use in part.
    pub fn mark(&self, head: Head) -> Head {
        let others_bytes = head.metadata.len() - loss_mark(&head.metadata).map_or(0, str::len);
        let room = METADATA_BYTES.saturating_sub(others_bytes + LOCK_BYTES) / RANGE_BYTES;
        let lost = self.joined(room.clamp(*RANGES.start(), *RANGES.end()));
        let (mark, payload_size) = if head.coding.manifest || lost.covers(&(0..head.payload_size)) {
            (ALL.to_owned(), 0)
        } else {
            (lost.text(), head.payload_size)
        };
        Head {
            metadata: with_mark(&head.metadata, &mark),
            payload_size,
            ..head
        }
    }
    fn text(&self) -> String {
        let ranges: Vec<String> = self.0.iter().map(|range| format!("{}-{}", range.start, range.end)).collect();
        ranges.join(",")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::collection::vec;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_mark_covers_every_lost_range_and_no_more_while_it_has_room(added in vec((0..500u64, 1..20u64), 1..12), most in 1..8usize) {
            let added: Vec<Range<u64>> = added.into_iter().map(|(first, length)| first..first + length).collect();
            let mut lost = LostRanges::default();
            for pair in added.chunks(2) {
                lost.extend(pair.iter().cloned());
                lost = LostRanges::of(&with_mark(&Bytes::new(), &lost.joined(most).text()));
            }
            prop_assert!(lost.0.len() <= most && added.iter().all(|range| lost.covers(range)));
            for byte in (0..520).filter(|_| added.len() <= most) {
                prop_assert_eq!(lost.overlaps(&(byte..byte + 1)), added.iter().any(|range| range.contains(&byte)));
            }
        }
    }

    #[test]
    fn a_mark_that_is_no_list_of_ranges_names_everything() {
        for mark in [ALL, "", "1-2,x"] {
            assert_eq!(LostRanges::of(&with_mark(&Bytes::new(), mark)), LostRanges::everything());
        }
    }
}
