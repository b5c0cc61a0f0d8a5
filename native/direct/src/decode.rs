//! Chooses the shards that a client reads, and assembles stripes from their blocks.

use crate::span::{ShardMask, Span};
use openlake_checksum::{combine, crc64};
use openlake_erasure::Code;
use std::ops::Range;

/// The shards to read some stripes from, out of the `usable` ones. Consecutive values of `turn` give every shard an equal share. `None`:
/// the usable shards do not suffice.
pub fn choose_shards(span: &Span, stripes: &Range<u64>, usable: ShardMask, turn: u64) -> Option<ShardMask> {
    let data = span.geometry.data();
    if span.cuts(stripes) {
        let needed = (0..data).filter(|shard| span.shard_bytes(*shard, stripes.clone()) > 0);
        return Some(needed.fold(0, |mask, shard| mask | 1 << shard)).filter(|needed| needed & !usable == 0);
    }
    let count = usable.count_ones() as usize;
    let shards = (0..span.geometry.slots()).filter(|shard| usable >> shard & 1 == 1).cycle();
    (count >= data).then(|| {
        shards
            .skip(turn as usize % count)
            .take(data)
            .fold(0, |mask, shard| mask | 1 << shard)
    })
}

/// Assembles stripes, and keeps its memory from one to the next.
#[derive(Default)]
pub struct Decoder {
    code: Option<Code>,
    /// Parity blocks, followed by reconstructed ones that are shorter than those.
    scratch: Vec<u8>,
}

impl Decoder {
    /// Fills `target` with the span's bytes of a stripe, and returns their CRC-64/NVME. `shards` must come from [`choose_shards`]. `receive`
    /// fills a slice with the next block of a shard, and returns its verified CRC.
    pub fn stripe<E>(
        &mut self,
        (span, index): (&Span, u64),
        shards: ShardMask,
        mut target: &mut [u8],
        mut receive: impl FnMut(usize, &mut [u8]) -> Result<u64, E>,
    ) -> Result<u64, E> {
        let (geometry, is_read) = (&span.geometry, |shard: &usize| shards >> shard & 1 == 1);
        let (mut present, mut missing) = (Vec::<(u8, &[u8])>::new(), Vec::new());
        let mut checksums = vec![0; geometry.data()];
        for (shard, checksum) in checksums.iter_mut().enumerate() {
            let block = target.split_off_mut(..span.in_block(shard, index).len()).unwrap_or_default();
            if is_read(&shard) {
                *checksum = if block.is_empty() { 0 } else { receive(shard, block)? };
                present.push((shard as u8, block));
            } else if !block.is_empty() {
                missing.push((shard as u8, block));
            }
        }
        let length = geometry.block_span(index) as usize;
        let parity = (geometry.data()..geometry.slots()).filter(is_read);
        self.scratch.resize(self.scratch.len().max(2 * parity.clone().count() * length), 0);
        let mut scratch = self.scratch.chunks_exact_mut(length);
        for (shard, block) in parity.zip(&mut scratch) {
            receive(shard, block)?;
            present.push((shard as u8, block));
        }
        if !missing.is_empty() {
            let (data, parity, ..) = geometry.parameters();
            self.code.take_if(|code| (code.data(), code.parity()) != (data, parity));
            let code = self
                .code
                .get_or_insert_with(|| Code::new(data, parity).expect("a shard map has a valid code"));
            rebuild(code, &present, &mut missing, scratch.collect());
            for (shard, block) in missing {
                checksums[usize::from(shard)] = crc64(block);
            }
        }
        let lengths = (0..).map(|shard| span.in_block(shard, index).len() as u64);
        let blocks = checksums.into_iter().zip(lengths);
        Ok(blocks.fold(0, |all, (checksum, length)| combine(all, checksum, length)))
    }
}

/// `spare` has a block of the stripe's full length for each missing one, because the code cannot produce shorter ones.
fn rebuild(code: &Code, present: &[(u8, &[u8])], missing: &mut [(u8, &mut [u8])], mut spare: Vec<&mut [u8]>) {
    let wanted: Vec<u8> = missing.iter().map(|(shard, _)| *shard).collect();
    let run = |outputs: &mut [&mut [u8]]| code.rebuild_several(present, &wanted, outputs).expect("k shards were chosen");
    if missing.iter().all(|(_, block)| block.len() == spare[0].len()) {
        return run(&mut missing.iter_mut().map(|(_, block)| &mut **block).collect::<Vec<_>>());
    }
    run(&mut spare[..wanted.len()]);
    for ((_, block), rebuilt) in missing.iter_mut().zip(spare) {
        block.copy_from_slice(&rebuilt[..block.len()]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Encoder;
    use openlake_erasure::Geometry;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn any_usable_shards_give_the_bytes_of_the_range(
            (data, parity) in (1..6_u8, 0..4_u8),
            payload in prop::collection::vec(any::<u8>(), 1..400),
            ends in prop::option::of((0..400_u64, 0..400_u64)),
            (lost, turn, step) in (any::<ShardMask>(), any::<u64>(), 1..4_u64),
        ) {
            let size = payload.len() as u64;
            let geometry = Geometry::new(data, parity, 4, size);
            let (mut encoder, mut shards) = (Encoder::new(geometry), vec![Vec::<u8>::new(); geometry.slots()]);
            let sources: Vec<&[u8]> = payload.chunks(23).collect();
            for first in (0..geometry.stripes()).step_by(step as usize) {
                let encoded = encoder.encode(&sources, first..geometry.stripes().min(first + step));
                shards.iter_mut().zip(encoded).for_each(|(shard, slices)| shard.extend(slices.concat()));
            }
            let (one, other) = ends.map_or((0, size - 1), |(one, other)| (one % size, other % size));
            let span = Span { geometry, bytes: one.min(other)..one.max(other) + 1 };
            let usable = !(lost & lost >> 16) & ((1 << geometry.slots()) - 1);
            let mut decoder = Decoder::default();
            for index in span.stripes() {
                let stripes = index..index + 1;
                let Some(chosen) = choose_shards(&span, &stripes, usable, turn ^ index) else {
                    prop_assert!(usable.count_ones() < u32::from(data) || span.cuts(&stripes) && !usable & ((1 << data) - 1) != 0);
                    continue;
                };
                prop_assert_eq!(chosen & !usable, 0);
                let mut target = vec![0; span.stripe_length(index) as usize];
                let checksum = decoder.stripe((&span, index), chosen, &mut target, |shard, block| {
                    block.copy_from_slice(&shards[shard][(index * geometry.block()) as usize..][span.in_block(shard, index)]);
                    Ok::<u64, ()>(crc64(block))
                });
                let start = span.bytes.start.max(index * geometry.stripe()) as usize;
                prop_assert_eq!(&target[..], &payload[start..][..target.len()]);
                prop_assert_eq!(checksum, Ok(crc64(&target)));
            }
        }
    }

    #[test]
    fn all_usable_shards_serve_alike() {
        let geometry = Geometry::new(2, 2, 4, 64);
        let span = Span { geometry, bytes: 0..64 };
        let chosen = |usable, turns| {
            (0..turns)
                .map(|turn| choose_shards(&span, &(0..2), usable, turn).unwrap())
                .collect::<Vec<_>>()
        };
        assert_eq!(chosen(0b1111, 4), [0b0011, 0b0110, 0b1100, 0b1001]);
        assert_eq!(chosen(0b1101, 3), [0b0101, 0b1100, 0b1001]);
    }
}
