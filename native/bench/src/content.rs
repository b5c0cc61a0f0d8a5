//! Bodies that can be verified without having been kept: their bytes follow from seed, key number and version.
//!
//! ```text
//! bytes 0..8    version, little-endian (bodies of 16 bytes and more)
//! rest          64-bit words w(i) = mix(start + i * GOLDEN), little-endian, start = mix(seed ^ mix(key) ^ version)
//! ```
//! `mix` is the last step of SplitMix64 (Steele, Lea, Flood 2014).

use std::ops::{Range, RangeInclusive};

const GOLDEN: u64 = 0x9e37_79b9_7f4a_7c15;

/// The last step of SplitMix64.
pub fn mix(mut word: u64) -> u64 {
    word = word.wrapping_add(GOLDEN);
    word = (word ^ (word >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    word = (word ^ (word >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    word ^ (word >> 31)
}

/// The number from which the words of a body are computed.
fn start(seed: u64, key: u64, version: u64) -> u64 {
    mix(seed ^ mix(key) ^ version.rotate_left(32))
}

/// The body of a version of a key.
pub fn body(seed: u64, key: u64, version: u64, size_bytes: u64) -> Vec<u8> {
    slice(seed, key, version, size_bytes, 0..size_bytes)
}

/// The bytes in `range` of that body, without computing the others.
pub fn slice(seed: u64, key: u64, version: u64, size_bytes: u64, range: Range<u64>) -> Vec<u8> {
    let (skipped, length) = ((range.start % 8) as usize, (range.end - range.start) as usize);
    let mut bytes = Vec::with_capacity(skipped + length + 8);
    let start = start(seed, key, version);
    for index in range.start / 8..range.end.div_ceil(8) {
        let word = if index == 0 && size_bytes >= 16 {
            version
        } else {
            mix(start.wrapping_add(index.wrapping_mul(GOLDEN)))
        };
        bytes.extend_from_slice(&word.to_le_bytes());
    }
    bytes.drain(..skipped);
    bytes.truncate(length);
    bytes
}

/// Verifies a complete body and returns its version, or the mismatch. Bodies under 16 bytes contain no version, so each of `versions` is
/// tried.
pub fn verify(seed: u64, key: u64, bytes: &[u8], size_bytes: u64, versions: RangeInclusive<u64>) -> Result<u64, String> {
    if bytes.len() as u64 != size_bytes {
        return Err(format!("key {key}: received {} bytes, expected {size_bytes}", bytes.len()));
    }
    if size_bytes < 16 {
        return versions
            .clone()
            .rev()
            .find(|version| body(seed, key, *version, size_bytes) == bytes)
            .ok_or_else(|| format!("key {key}: its {size_bytes} bytes match no version in {versions:?}"));
    }
    let version = bytes.first_chunk::<8>().map_or(0, |word| u64::from_le_bytes(*word));
    if !versions.contains(&version) {
        return Err(format!("key {key}: received version {version}, expected one of {versions:?}"));
    }
    let expected = body(seed, key, version, size_bytes);
    match expected.iter().zip(bytes).position(|(left, right)| left != right) {
        None => Ok(version),
        Some(offset) => Err(format!(
            "key {key} version {version}: byte {offset} is {}, expected {}",
            bytes[offset], expected[offset]
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_body_verifies_and_any_flipped_byte_does_not(seed: u64, key: u64, version in 1u64..100, size in 16u64..5000, at: prop::sample::Index) {
            let mut bytes = body(seed, key, version, size);
            prop_assert_eq!(bytes.len() as u64, size);
            prop_assert_eq!(verify(seed, key, &bytes, size, 1..=100), Ok(version));
            let at = at.index(bytes.len());
            bytes[at] ^= 0x40;
            prop_assert!(verify(seed, key, &bytes, size, 1..=100).is_err());
        }

        #[test]
        fn a_slice_is_that_part_of_the_body(seed: u64, key: u64, size in 1usize..200, one: prop::sample::Index, other: prop::sample::Index) {
            let (one, other) = (one.index(size + 1), other.index(size + 1));
            let (from, to) = (one.min(other), one.max(other));
            let whole = body(seed, key, 1, size as u64);
            prop_assert_eq!(&slice(seed, key, 1, size as u64, from as u64..to as u64), &whole[from..to]);
        }
    }

    #[test]
    fn a_stale_version_is_detected() {
        let bytes = body(1, 2, 3, 4096);
        assert!(verify(1, 2, &bytes, 4096, 4..=5).unwrap_err().contains("version 3"));
    }
}
