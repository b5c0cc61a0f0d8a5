//! Cuts the payload of an upload into shards, and computes their parity.

use openlake_erasure::{Code, Geometry};
use std::ops::Range;

/// Encodes the stripes of one payload, and keeps its memory from one call to the next.
pub struct Encoder {
    geometry: Geometry,
    code: Code,
    /// By parity shard.
    parity: Vec<Vec<u8>>,
    /// Copies of the data blocks of one stripe that span several slices of the payload.
    joined: Vec<Vec<u8>>,
}

impl Encoder {
    /// The geometry must have a valid code, as that of a [`crate::ShardMap`] has.
    pub fn new(geometry: Geometry) -> Encoder {
        let (data, parity, ..) = geometry.parameters();
        Encoder {
            geometry,
            code: Code::new(data, parity).expect("a valid code"),
            parity: vec![Vec::new(); usize::from(parity)],
            joined: vec![Vec::new(); usize::from(data)],
        }
    }

    /// For each shard, its blocks of these stripes. The payload is the concatenation of `sources`, and data shards are slices of them.
    pub fn encode<'a>(&'a mut self, sources: &[&'a [u8]], stripes: Range<u64>) -> Vec<Vec<&'a [u8]>> {
        let geometry = self.geometry;
        let length = stripes.clone().map(|index| geometry.block_span(index) as usize).sum();
        self.parity.iter_mut().for_each(|parity| parity.resize(length, 0));
        let mut cursor = Cursor { current: &[], sources };
        cursor.take(geometry.stripe_range(stripes.start).start as usize, drop);
        let (mut shards, mut offset) = (vec![Vec::new(); geometry.data()], 0);
        for index in stripes {
            let mut blocks: Vec<&[u8]> = Vec::with_capacity(geometry.data());
            for (shard, (slices, joined)) in shards.iter_mut().zip(&mut self.joined).enumerate() {
                let before = slices.len();
                cursor.take(geometry.block_length(shard, index) as usize, |slice| slices.push(slice));
                blocks.push(match &slices[before..] {
                    [whole] => whole,
                    several => {
                        joined.clear();
                        several.iter().for_each(|slice| joined.extend_from_slice(slice));
                        joined
                    }
                });
            }
            let end = offset + geometry.block_span(index) as usize;
            let mut outputs: Vec<&mut [u8]> = self.parity.iter_mut().map(|parity| &mut parity[offset..end]).collect();
            self.code.encode(&blocks, &mut outputs).expect("the blocks fit the geometry");
            offset = end;
        }
        shards.extend(self.parity.iter().map(|parity| vec![&parity[..]]));
        shards
    }
}

/// A position in concatenated slices.
struct Cursor<'list, 'a> {
    current: &'a [u8],
    sources: &'list [&'a [u8]],
}

impl<'a> Cursor<'_, 'a> {
    /// Passes the next `length` bytes to `visit`, or as many as are left.
    fn take(&mut self, mut length: usize, mut visit: impl FnMut(&'a [u8])) {
        while length > 0 {
            if self.current.is_empty() {
                let Some(next) = self.sources.split_off_first() else { return };
                self.current = next;
                continue;
            }
            let (taken, rest) = self.current.split_at(length.min(self.current.len()));
            (self.current, length) = (rest, length - taken.len());
            visit(taken);
        }
    }
}
