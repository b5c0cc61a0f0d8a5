//! Hex, base64 and percent encoding.

pub(crate) use openlake_checksum::base64::{decode as from_base64, encode as base64};
pub(crate) use openlake_checksum::{from_hex, hex};
pub(crate) use openlake_io::percent::decode as percent_decode;
use openlake_io::percent::{RESERVED, RESERVED_IN_PATHS};
use percent_encoding::percent_encode;

/// Lower-case hex of a SHA-256 or a signature.
pub(crate) fn hex_of_hash(hash: &[u8; 32]) -> [u8; 64] {
    let mut digits = [0; 64];
    digits.copy_from_slice(const_hex::Buffer::<32>::new().format(hash).as_bytes());
    digits
}

/// Decodes a name or value of a query. There `+` is a space, as browsers write it; a plus comes as `%2B`.
pub(crate) fn query_decode(text: &[u8]) -> Option<Vec<u8>> {
    let spaced: Vec<u8> = text.iter().map(|byte| if *byte == b'+' { b' ' } else { *byte }).collect();
    percent_decode(&spaced)
}

/// AWS's `UriEncode`: all but `A-Z a-z 0-9 - . _ ~` becomes `%XX` in upper case, and `/` too unless `keep_slash`.
pub(crate) fn push_percent_encoded(target: &mut Vec<u8>, bytes: &[u8], keep_slash: bool) {
    let reserved = if keep_slash { RESERVED_IN_PATHS } else { RESERVED };
    percent_encode(bytes, reserved).for_each(|piece| target.extend_from_slice(piece.as_bytes()));
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn base64_matches_rfc_4648() {
        for (plain, coded) in [
            ("", ""),
            ("f", "Zg=="),
            ("fo", "Zm8="),
            ("foo", "Zm9v"),
            ("foob", "Zm9vYg=="),
            ("foobar", "Zm9vYmFy"),
        ] {
            assert_eq!(base64(plain.as_bytes()), coded);
            assert_eq!(from_base64(coded).as_deref(), Some(plain.as_bytes()));
        }
        for bad in ["Z", "Zg=", "Zg", "Zh==", "Z===", "Zm9v====", "Zm 9", "Zm9v\n"] {
            assert_eq!(from_base64(bad), None, "{bad}");
        }
    }

    #[test]
    fn percent_decoding_keeps_plus_and_refuses_broken_escapes() {
        assert_eq!(percent_decode(b"a+b%20%2F%e2%82%AC").as_deref(), Some("a+b /€".as_bytes()));
        assert_eq!(query_decode(b"a+b%20c%2Bd").as_deref(), Some(b"a b c+d".as_slice()));
        for bad in ["%", "%2", "%zz", "a%2"] {
            assert_eq!(percent_decode(bad.as_bytes()), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn codings_return_what_went_in(bytes in proptest::collection::vec(any::<u8>(), 0..80)) {
            prop_assert_eq!(from_base64(&base64(&bytes)), Some(bytes.clone()));
            let mut encoded = Vec::new();
            push_percent_encoded(&mut encoded, &bytes, false);
            prop_assert_eq!(percent_decode(&encoded), Some(bytes.clone()));
            if let Ok(array) = <[u8; 16]>::try_from(bytes.as_slice()) {
                prop_assert_eq!(from_hex::<16>(&hex(&array)), Some(array));
            }
        }
    }
}
