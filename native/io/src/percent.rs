//! Percent-encoding (RFC 3986 section 2.1).

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode};

/// What Signature Version 4 encodes: everything but `A-Z a-z 0-9 - . _ ~`.
pub const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The same for a key in a path.
pub const RESERVED_IN_PATHS: &AsciiSet = &RESERVED.remove(b'/');

/// Decodes `%XX` and leaves `+` as it is. `None` if a `%` is not followed by two hex digits.
pub fn decode(text: &[u8]) -> Option<Vec<u8>> {
    let mut decoded = Vec::with_capacity(text.len());
    decoded.extend(percent_decode(text));
    // The library keeps a malformed escape, whereas each valid one shortens the text by two bytes.
    let escapes = text.iter().filter(|byte| **byte == b'%').count();
    (decoded.len() + 2 * escapes == text.len()).then_some(decoded)
}
