//! Hex digits, in which digests and ids are written. Decoding accepts either case.
//!
//! `const_hex` skips a leading `0x`, which the comparison of lengths refuses.

/// Lower-case hex of `bytes`.
pub fn hex(bytes: &[u8]) -> String {
    const_hex::encode(bytes)
}

/// Exactly `N` bytes from `2 N` hex digits.
pub fn from_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    const_hex::decode_to_array(text).ok().filter(|_| text.len() == 2 * N)
}

/// Bytes from an even number of hex digits.
pub fn vec_from_hex(text: &str) -> Option<Vec<u8>> {
    const_hex::decode(text).ok().filter(|bytes| text.len() == 2 * bytes.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_pairs_of_digits_are_decoded() {
        assert_eq!(hex(&[0x0a, 0xff]), "0aff");
        assert_eq!(
            (from_hex("0aFF"), vec_from_hex("0aFF")),
            (Some([0x0a, 0xff]), Some(vec![0x0a, 0xff]))
        );
        for text in ["0x0aff", "0X0aff", "0xff", "0x", "0af", "0a ff", "+aff", "0afg"] {
            assert_eq!((from_hex::<2>(text), vec_from_hex(text)), (None, None), "{text}");
        }
    }
}
