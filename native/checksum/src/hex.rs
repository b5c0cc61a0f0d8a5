//! Hex digits, in which digests and ids are written. Decoding accepts either case.

/// The lower-case hex digits of a byte.
#[inline]
pub fn hex_pair(byte: u8) -> [u8; 2] {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    [DIGITS[usize::from(byte >> 4)], DIGITS[usize::from(byte & 15)]]
}

/// Lower-case hex of `bytes`.
pub fn hex(bytes: &[u8]) -> String {
    String::from_utf8(bytes.iter().copied().flat_map(hex_pair).collect()).unwrap_or_default()
}

/// The value of one hex digit.
#[inline]
pub fn hex_digit(byte: u8) -> Option<u8> {
    char::from(byte).to_digit(16).map(|value| value as u8)
}

/// Exactly `N` bytes from `2 N` hex digits.
pub fn from_hex<const N: usize>(text: &str) -> Option<[u8; N]> {
    let mut bytes = [0; N];
    decode(text, &mut bytes).map(|()| bytes)
}

/// Bytes from an even number of hex digits.
pub fn vec_from_hex(text: &str) -> Option<Vec<u8>> {
    let mut bytes = vec![0; text.len() / 2];
    decode(text, &mut bytes).map(|()| bytes)
}

#[inline]
fn decode(text: &str, bytes: &mut [u8]) -> Option<()> {
    if text.len() != 2 * bytes.len() {
        return None;
    }
    for (byte, [high, low]) in bytes.iter_mut().zip(text.as_bytes().as_chunks().0) {
        *byte = hex_digit(*high)? << 4 | hex_digit(*low)?;
    }
    Some(())
}
