//! Ranges of names in which a list found only deleted keys, so that later lists skip them without reading a row. To a list of pending
//! keys, clean ones count as deleted.
//!
//! A tombstone in one run hides the object in an older one, so no single run can tell this. The ranges are a cache in memory: the index
//! splits one when a key in it is no longer deleted.

use crate::protocol::{Key, Space};
use bytes::Bytes;
use std::collections::BTreeMap;
use std::ops::Bound;

/// Beyond this many ranges, the half that was used least recently is dropped.
const MAX_RANGES: usize = 512;
/// Every pending key splits a range, and every round uses all. Beyond this many, the narrower half is dropped.
const MAX_SETTLED_RANGES: usize = 16 << 10;

struct RangeEnd {
    /// Exclusive.
    to: Bytes,
    used: u64,
}

/// Ranges by their first name. They neither overlap nor touch.
#[derive(Default)]
pub(crate) struct DeletedRanges {
    ranges: BTreeMap<Key, RangeEnd>,
    uses: u64,
    is_for_pending: bool,
}

impl DeletedRanges {
    pub fn for_pending() -> DeletedRanges {
        DeletedRanges {
            is_for_pending: true,
            ..DeletedRanges::default()
        }
    }
    /// The range that contains `key`, or else the next one of its space: its first name and its end.
    pub fn next_from(&self, key: &Key) -> Option<(&Bytes, &Bytes)> {
        let behind = || self.ranges.range((Bound::Excluded(key), Bound::Unbounded)).next();
        let containing = self.last_up_to(key).filter(|(_, end)| key.name < end.to);
        let (from, end) = containing.or_else(|| behind().filter(|(from, _)| is_in_space_of(from, key)))?;
        Some((&from.name, &end.to))
    }
    /// The end of the range that contains `key`, for a list that begins there.
    pub fn skip(&mut self, key: &Key) -> Option<Bytes> {
        let (from, end) = self.ranges.range_mut(..=key).next_back()?;
        if !is_in_space_of(from, key) || end.to <= key.name {
            return None;
        }
        self.uses += 1;
        end.used = self.uses;
        Some(end.to.clone())
    }
    /// Adds a range, and merges it with those that it overlaps or touches.
    pub fn insert(&mut self, (bucket, space): (u64, Space), mut from: Bytes, mut to: Bytes) {
        let last = Key::new(bucket, space, to.clone());
        while let Some((start, end)) = self.last_up_to(&last).filter(|(_, end)| end.to >= from) {
            let start = start.clone();
            (from, to) = (from.min(start.name.clone()), to.max(end.to.clone()));
            self.ranges.remove(&start);
        }
        self.uses += 1;
        self.ranges.insert(Key::new(bucket, space, from), RangeEnd { to, used: self.uses });
        self.trim();
    }
    /// Takes a key out of the range that contains it.
    pub fn remove(&mut self, key: &Key) {
        let Some((from, _)) = self.last_up_to(key).filter(|(_, end)| key.name < end.to) else {
            return;
        };
        let from = from.clone();
        let Some(end) = self.ranges.remove(&from) else { return };
        if from.name < key.name {
            let to = Bytes::copy_from_slice(&key.name);
            self.ranges.insert(from, RangeEnd { to, used: end.used });
        }
        let behind = Bytes::from([&key.name[..], &[0]].concat());
        if behind < end.to {
            self.ranges.insert(Key::new(key.bucket, key.space, behind), end);
        }
        self.trim();
    }
    /// Whether there are none.
    pub fn is_empty(&self) -> bool {
        self.ranges.is_empty()
    }

    fn last_up_to(&self, key: &Key) -> Option<(&Key, &RangeEnd)> {
        self.ranges.range(..=key).next_back().filter(|(from, _)| is_in_space_of(from, key))
    }
    fn trim(&mut self) {
        let most = if self.is_for_pending { MAX_SETTLED_RANGES } else { MAX_RANGES };
        if self.ranges.len() <= most {
            return;
        }
        let worth = |(place, (from, end)): (usize, (&Key, &RangeEnd))| match self.is_for_pending {
            // The longer the common prefix of its ends, the fewer keys a range is likely to have.
            true => (
                u64::MAX - from.name.iter().zip(&end.to).take_while(|(one, other)| one == other).count() as u64,
                place,
            ),
            false => (end.used, 0),
        };
        let worths: Vec<(u64, usize)> = self.ranges.iter().enumerate().map(worth).collect();
        let (median, mut worths) = (*worths.clone().select_nth_unstable(most / 2).1, worths.into_iter());
        self.ranges.retain(|_, _| worths.next() > Some(median));
    }
}

fn is_in_space_of(one: &Key, other: &Key) -> bool {
    (one.bucket, one.space) == (other.bucket, other.space)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeSet;

    fn key(bucket: u64, name: u16) -> Key {
        Key::new(bucket, Space::Object, Bytes::copy_from_slice(&name.to_be_bytes()))
    }

    proptest! {
        #[test]
        fn ranges_contain_what_was_inserted_and_not_removed(steps in prop::collection::vec((0_u64..2, 0_u16..40, 0_u16..8), 0..60)) {
            let (mut ranges, mut model) = (DeletedRanges::default(), BTreeSet::new());
            for (bucket, name, length) in steps {
                if length < 4 {
                    ranges.remove(&key(bucket, name));
                    model.remove(&(bucket, name));
                } else {
                    ranges.insert((bucket, Space::Object), key(bucket, name).name, key(bucket, name + length).name);
                    model.extend((name..name + length).map(|name| (bucket, name)));
                }
            }
            for (bucket, name) in (0..2).flat_map(|bucket| (0..50).map(move |name| (bucket, name))) {
                let (key, is_deleted) = (key(bucket, name), model.contains(&(bucket, name)));
                prop_assert_eq!(ranges.next_from(&key).is_some_and(|(from, _)| *from <= key.name), is_deleted);
                prop_assert_eq!(ranges.skip(&key).is_some(), is_deleted);
            }
        }
    }

    #[test]
    fn the_range_in_use_outlasts_many_others() {
        let mut ranges = DeletedRanges::default();
        for name in (0..10_000).step_by(2) {
            ranges.insert((1, Space::Object), key(1, name).name, key(1, name + 1).name);
            assert!(ranges.skip(&key(1, 0)).is_some() && ranges.ranges.len() <= MAX_RANGES);
        }
    }
}
