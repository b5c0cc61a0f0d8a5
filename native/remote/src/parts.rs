//! Cuts a large object into the parts in which it travels to and from a remote.

use crate::bucket::MAX_PARTS;
use std::ops::Range;

/// Larger objects travel in parts.
pub const PART_BYTES: u64 = 16 << 20;

/// How an object is cut, in both directions: into equal parts, as some providers demand.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Parts {
    size: u64,
    part_bytes: u64,
}

impl Parts {
    /// `None`: it travels whole.
    pub fn of(size: u64) -> Option<Parts> {
        Parts::at_most(size, MAX_PARTS)
    }
    pub fn at_most(size: u64, count: u16) -> Option<Parts> {
        let part_bytes = size.div_ceil(count.into()).next_multiple_of(PART_BYTES);
        (size > PART_BYTES).then_some(Parts { size, part_bytes })
    }
    pub fn count(self) -> u16 {
        self.size.div_ceil(self.part_bytes) as u16
    }
    /// The number of the part that has this byte.
    pub fn number_at(self, offset: u64) -> u16 {
        (offset / self.part_bytes + 1) as u16
    }
    /// The range of a part.
    pub fn span(self, number: u16) -> Range<u64> {
        let first = (u64::from(number.max(1) - 1) * self.part_bytes).min(self.size);
        first..self.size.min(first + self.part_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn parts_cover_an_object_within_the_limits_of_providers(size in (24..46u32).prop_flat_map(|bits| (1u64 << bits) + 1..2 << bits)) {
            let parts = Parts::of(size).expect("it is large");
            let Range { start: first, end } = parts.span(parts.count());
            prop_assert!(parts.count() <= 10_000 && first < end && end == size);
            prop_assert_eq!(first, u64::from(parts.count() - 1) * parts.span(1).end);
            prop_assert_eq!((parts.number_at(first - 1), parts.number_at(size - 1)), (parts.count() - 1, parts.count()));
        }
    }
}
