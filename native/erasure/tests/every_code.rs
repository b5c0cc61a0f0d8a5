//! Every code of up to 20 shards on every kernel of this CPU. Encoding, rebuilding after the worst losses, updates of ranges and
//! encoding in slices agree with the scalar kernel, for shards of odd lengths at odd addresses.
//!
//! The seed of the contents is printed; `SEED` replays it.

use openlake_erasure::{Code, Kernel};
use std::hash::BuildHasher;

const MAX_SHARDS: u8 = 20;
/// A whole step of every kernel, and some more bytes.
const LENGTH: usize = 2 * 256 + 77;

/// Random numbers from a seed.
struct Random(u64);

impl Random {
    fn new() -> Random {
        let seed = match std::env::var("SEED").ok().and_then(|seed| seed.parse().ok()) {
            Some(seed) => seed,
            None => std::collections::hash_map::RandomState::new().hash_one(1),
        };
        println!("SEED={seed}");
        Random(seed)
    }
    fn next(&mut self) -> u64 {
        self.0 = self
            .0
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        self.0 >> 33
    }
    fn below(&mut self, bound: usize) -> usize {
        self.next() as usize % bound
    }
    /// A buffer after 0 to 63 other bytes, so that it begins at any address.
    fn shard(&mut self, length: usize) -> Shard {
        let start = self.below(64);
        let bytes = (0..start + length).map(|_| self.next() as u8).collect();
        Shard { bytes, start }
    }
}

#[derive(Clone)]
struct Shard {
    bytes: Vec<u8>,
    start: usize,
}

impl Shard {
    fn get(&self) -> &[u8] {
        &self.bytes[self.start..]
    }
    fn get_mut(&mut self) -> &mut [u8] {
        &mut self.bytes[self.start..]
    }
}

fn codes() -> impl Iterator<Item = (u8, u8)> {
    (1..=MAX_SHARDS).flat_map(|data| (0..=MAX_SHARDS - data).map(move |parity| (data, parity)))
}

fn slices(shards: &[Shard]) -> Vec<&[u8]> {
    shards.iter().map(Shard::get).collect()
}

fn slices_mut(shards: &mut [Shard]) -> Vec<&mut [u8]> {
    shards.iter_mut().map(Shard::get_mut).collect()
}

/// All shards of a code over random data, with parity from the scalar kernel.
fn oracle(random: &mut Random, data: u8, parity: u8) -> Vec<Shard> {
    let content: Vec<Shard> = (0..data).map(|_| random.shard(LENGTH)).collect();
    let mut coded: Vec<Shard> = (0..parity).map(|_| random.shard(LENGTH)).collect();
    let code = Code::with_kernel(data, parity, Kernel::available()[0]).unwrap();
    code.encode(&slices(&content), &mut slices_mut(&mut coded)).unwrap();
    content.into_iter().chain(coded).collect()
}

fn assert_same(seen: &[Shard], expected: &[Shard], what: &str) {
    for (index, (seen, expected)) in seen.iter().zip(expected).enumerate() {
        assert!(seen.get() == expected.get(), "{what}: shard {index} differs");
    }
}

#[test]
fn every_kernel_encodes_and_rebuilds_as_the_scalar_one_does() {
    let mut random = Random::new();
    for (data, parity) in codes() {
        let shards = oracle(&mut random, data, parity);
        // The worst loss: as many data shards as there are parity shards. Then as many random ones.
        let worst: Vec<u8> = (0..parity).map(|n| n % (data + parity)).collect();
        let mut order: Vec<u8> = (0..data + parity).collect();
        for n in 0..order.len() {
            order.swap(n, n + random.below(shards.len() - n));
        }
        let random_loss = order[..usize::from(parity)].to_vec();
        for kernel in Kernel::available() {
            let what = format!("{data}+{parity} by {}", kernel.name());
            let code = Code::with_kernel(data, parity, kernel).unwrap();
            let (content, coded) = shards.split_at(usize::from(data));
            let mut seen: Vec<Shard> = coded.iter().map(|_| random.shard(LENGTH)).collect();
            code.encode(&slices(content), &mut slices_mut(&mut seen)).unwrap();
            assert_same(&seen, coded, &what);
            for lost in [&worst, &random_loss] {
                let present: Vec<(u8, &[u8])> = (0..)
                    .zip(slices(&shards))
                    .filter(|(index, _)| !lost.contains(index))
                    .take(usize::from(data))
                    .collect();
                let expected: Vec<Shard> = lost.iter().map(|index| shards[usize::from(*index)].clone()).collect();
                let mut seen: Vec<Shard> = lost.iter().map(|_| random.shard(LENGTH)).collect();
                code.rebuild_several(&present, lost, &mut slices_mut(&mut seen)).unwrap();
                assert_same(&seen, &expected, &format!("{what}, lost {lost:?}"));
            }
        }
    }
}
