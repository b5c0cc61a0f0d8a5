//! Fingerprints accept correct parity, and reject any other.

use openlake_erasure::{Code, Fingerprint};
use proptest::prelude::*;

const CHUNK_BYTES: usize = 4096;

fn parity_of(code: &Code, data: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let mut parity = vec![vec![0; data[0].len()]; usize::from(code.parity())];
    let inputs: Vec<&[u8]> = data.iter().map(Vec::as_slice).collect();
    let mut outputs: Vec<&mut [u8]> = parity.iter_mut().map(Vec::as_mut_slice).collect();
    code.encode(&inputs, &mut outputs).expect("the shards have one length");
    parity
}

fn fingerprints(seed: [u8; 16], shards: &[Vec<u8>]) -> Vec<Vec<u8>> {
    let of = |shard: &Vec<u8>| {
        let mut fingerprint = Fingerprint::new(seed);
        shard.chunks(3 * CHUNK_BYTES).for_each(|piece| fingerprint.update(piece));
        fingerprint.finish()
    };
    shards.iter().map(of).collect()
}

proptest! {
    #[test]
    fn only_correct_parity_passes(
        seed: [u8; 16],
        (data, parity) in (1..9_u8, 1..5_u8),
        length in 2 * CHUNK_BYTES..12 * CHUNK_BYTES,
        (wrong, at, error) in (any::<prop::sample::Index>(), 0..CHUNK_BYTES, 1..=255_u8),
    ) {
        let code = Code::new(data, parity).expect("a supported code");
        // The data shards of a last stripe differ in length.
        let shard = |shard: usize| (shard..length).map(|at| (at * 31 + at / 255 + shard * 7) as u8).collect();
        let shards: Vec<Vec<u8>> = (0..usize::from(data)).map(shard).collect();
        let mut sent = parity_of(&code, &shards);
        let expected = parity_of(&code, &fingerprints(seed, &shards));
        prop_assert!(fingerprints(seed, &sent) == expected);
        let wrong = wrong.index(sent.len());
        sent[wrong][at] ^= error;
        prop_assert!(fingerprints(seed, &sent) != expected);
        // Without the offsets, the same error in another chunk would cancel the first.
        sent[wrong][at + CHUNK_BYTES] ^= error;
        prop_assert!(fingerprints(seed, &sent) != expected);
    }
}

#[test]
fn a_fingerprint_depends_on_its_seed() {
    let shards = [vec![1; CHUNK_BYTES]];
    assert_ne!(fingerprints([1; 16], &shards), fingerprints([2; 16], &shards));
    assert_eq!(fingerprints([1; 16], &shards)[0].len(), Fingerprint::BYTES);
}

/// Nodes of different releases compare their fingerprints.
#[test]
fn a_fingerprint_follows_its_definition() {
    let shard: Vec<u8> = (0..83 * CHUNK_BYTES as u32 + 5)
        .map(|at| (at.wrapping_mul(2_654_435_761) >> 24) as u8)
        .collect();
    let mut sums = [[0; CHUNK_BYTES + 2048]; 3];
    for (number, chunk) in shard.chunks(CHUNK_BYTES).enumerate() {
        let digest = openlake_checksum::sha256::digest(&[&[9; 16][..], &(number as u64 / 5 * 5).to_le_bytes()].concat());
        for (sum, word) in sums.iter_mut().zip(&digest.as_chunks().0[number % 5 * 3..]) {
            let offset = usize::from(u16::from_le_bytes(*word)) % 2048;
            sum[offset..].iter_mut().zip(chunk).for_each(|(sum, byte)| *sum ^= byte);
        }
    }
    assert!(fingerprints([9; 16], &[shard])[0] == sums.concat());
}
