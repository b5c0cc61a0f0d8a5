//! A byte range of one payload, and the part of each block that reveals nothing beyond it.

use openlake_erasure::Geometry;
use std::ops::Range;

/// Bit `n` stands for shard `n`.
pub type ShardMask = u64;

/// Bytes of one payload: a part, or an object without parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    pub geometry: Geometry,
    pub bytes: Range<u64>,
}

impl Span {
    pub fn length(&self) -> u64 {
        self.bytes.end - self.bytes.start
    }

    /// The stripes that have some of its bytes.
    pub fn stripes(&self) -> Range<u64> {
        let stripe = self.geometry.stripe();
        self.bytes.start / stripe..self.bytes.end.div_ceil(stripe)
    }

    /// How many of its bytes a stripe has.
    pub fn stripe_length(&self, index: u64) -> u64 {
        let stripe = self.geometry.stripe_range(index);
        stripe.end.min(self.bytes.end).saturating_sub(stripe.start.max(self.bytes.start))
    }

    /// Whether some of these stripes have other bytes too. Their parity would reveal those, so only their data shards can be read.
    pub fn cuts(&self, stripes: &Range<u64>) -> bool {
        let is_cut = |index: u64| self.stripe_length(index) < self.geometry.stripe_length(index);
        !stripes.is_empty() && (is_cut(stripes.start) || is_cut(stripes.end - 1))
    }

    /// The offsets within a block that may be transferred.
    pub fn in_block(&self, shard: usize, index: u64) -> Range<usize> {
        let geometry = &self.geometry;
        let length = geometry.block_length(shard, index);
        if shard >= geometry.data() {
            return 0..if self.cuts(&(index..index + 1)) { 0 } else { length as usize };
        }
        let start = geometry.stripe_range(index).start + shard as u64 * geometry.block_span(index);
        let within = |offset: u64| offset.saturating_sub(start).min(length) as usize;
        within(self.bytes.start)..within(self.bytes.end)
    }

    /// The length of those bytes in the blocks of several stripes.
    pub fn shard_bytes(&self, shard: usize, stripes: Range<u64>) -> u64 {
        stripes.map(|index| self.in_block(shard, index).len() as u64).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn blocks_reveal_the_range_and_nothing_else(data in 1..5_u8, payload in 1..300_u64, ends in (0..300_u64, 0..300_u64)) {
            let (one, other) = (ends.0 % payload, ends.1 % payload);
            let geometry = Geometry::new(data, 2, 4, payload);
            let span = Span { geometry, bytes: one.min(other)..one.max(other) + 1 };
            let mut revealed = Vec::new();
            for index in 0..geometry.stripes() + 1 {
                for shard in 0..geometry.data() {
                    let start = index * geometry.stripe() + shard as u64 * geometry.block_span(index);
                    revealed.extend(span.in_block(shard, index).map(|offset| start + offset as u64));
                }
                let is_inside = geometry.stripe_range(index).all(|offset| span.bytes.contains(&offset));
                let parity = if is_inside { geometry.block_span(index) as usize } else { 0 };
                prop_assert_eq!(span.in_block(geometry.data() + 1, index), 0..parity);
            }
            prop_assert_eq!(revealed, span.bytes.clone().collect::<Vec<u64>>());
        }
    }
}
