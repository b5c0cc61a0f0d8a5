//! Base64, in which S3 writes digests and checksums.

const BASE64: &[u8; 64] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

/// Base64 with padding (RFC 4648 section 4).
pub fn encode(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len().div_ceil(3) * 4);
    for group in bytes.chunks(3) {
        let number = group.iter().fold(0u32, |number, byte| number << 8 | u32::from(*byte)) << (8 * (3 - group.len()));
        for place in 0..4 {
            if place <= group.len() {
                text.push(char::from(BASE64[(number >> (18 - 6 * place) & 63) as usize]));
            } else {
                text.push('=');
            }
        }
    }
    text
}

/// The value of each character.
const DIGITS: [u8; 256] = {
    let (mut digits, mut digit) = ([NO_DIGIT; 256], 0);
    while digit < BASE64.len() {
        digits[BASE64[digit] as usize] = digit as u8;
        digit += 1;
    }
    digits
};
const NO_DIGIT: u8 = 1 << 6;

/// Decodes base64. `None` for anything that [`encode`] can't have written.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    let bytes = text.as_bytes();
    if !bytes.len().is_multiple_of(4) {
        return None;
    }
    let body = text.trim_end_matches('=').as_bytes();
    if bytes.len() - body.len() > 2 {
        return None;
    }
    let mut decoded = Vec::with_capacity(body.len().div_ceil(4) * 3);
    let (groups, rest) = body.as_chunks::<4>();
    for group in groups {
        let [_, bytes @ ..] = number(group)?.to_be_bytes();
        decoded.extend_from_slice(&bytes);
    }
    if !rest.is_empty() {
        let missing = 4 - rest.len();
        let number = number(rest)? << (6 * missing);
        if missing == 3 || number & ((1 << (8 * missing)) - 1) != 0 {
            return None;
        }
        decoded.extend_from_slice(number.to_be_bytes().get(1..4 - missing)?);
    }
    Some(decoded)
}

/// Up to four digits.
fn number(digits: &[u8]) -> Option<u32> {
    let (mut number, mut all) = (0, 0);
    for byte in digits {
        let digit = DIGITS[usize::from(*byte)];
        number = number << 6 | u32::from(digit);
        all |= digit;
    }
    (all & NO_DIGIT == 0).then_some(number)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_as_rfc_4648_does() {
        for (bytes, text) in [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foob", "Zm9vYg==")] {
            assert_eq!(encode(bytes.as_bytes()), text);
            assert_eq!(decode(text).as_deref(), Some(bytes.as_bytes()));
        }
        for text in ["Zg", "Zg=", "Zh==", "Z===", "=g==", "Zm9v ", "Zm-v"] {
            assert_eq!(decode(text), None, "{text}");
        }
    }
}
