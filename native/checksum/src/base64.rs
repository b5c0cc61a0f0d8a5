//! Base64, in which S3 writes digests and checksums.

use base64::prelude::{BASE64_STANDARD, Engine};

/// Base64 with padding (RFC 4648 section 4).
pub fn encode(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// Decodes base64. `None` for anything that [`encode`] can't have written.
pub fn decode(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD.decode(text).ok()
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
