//! Reads `x-amz-content-sha256`: the hash of the body that is part of the signature, or how the body is signed instead.

use crate::errors::{Failure, code};
use crate::message::encoding::from_hex;

/// The value if the body is not signed.
pub(crate) const UNSIGNED_PAYLOAD: &str = "UNSIGNED-PAYLOAD";

/// The value of the header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PayloadHash {
    /// The SHA-256 of the whole body.
    Whole([u8; 32]),
    Unsigned,
    /// The body is aws-chunked; its chunks may be signed, and a trailer may follow.
    Streaming {
        signed: bool,
        trailer: bool,
    },
}

impl PayloadHash {
    /// Reads the header's value.
    pub(crate) fn parse(text: &str) -> Result<PayloadHash, Failure> {
        match text {
            UNSIGNED_PAYLOAD => Ok(PayloadHash::Unsigned),
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD" => Ok(PayloadHash::Streaming {
                signed: true,
                trailer: false,
            }),
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER" => Ok(PayloadHash::Streaming {
                signed: true,
                trailer: true,
            }),
            "STREAMING-UNSIGNED-PAYLOAD-TRAILER" => Ok(PayloadHash::Streaming {
                signed: false,
                trailer: true,
            }),
            _ if text.starts_with("STREAMING-") => Err(Failure::new(
                code::NotImplemented,
                format!("The payload form {text} is not implemented."),
            )),
            _ => from_hex(text).map(PayloadHash::Whole).ok_or_else(|| {
                let message = "x-amz-content-sha256 must be UNSIGNED-PAYLOAD, STREAMING-UNSIGNED-PAYLOAD-TRAILER, \
                               STREAMING-AWS4-HMAC-SHA256-PAYLOAD, STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER, \
                               STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD, STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD-TRAILER or a valid sha256 value.";
                Failure::argument("x-amz-content-sha256", text, message)
            }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn payload_forms_are_distinguished() {
        assert_eq!(PayloadHash::parse(&"0".repeat(64)), Ok(PayloadHash::Whole([0; 32])));
        assert_eq!(
            PayloadHash::parse("STREAMING-UNSIGNED-PAYLOAD-TRAILER"),
            Ok(PayloadHash::Streaming {
                signed: false,
                trailer: true
            })
        );
        for (bad, code) in [
            ("", "InvalidArgument"),
            ("abc", "InvalidArgument"),
            ("STREAMING-AWS4-ECDSA-P256-SHA256-PAYLOAD", "NotImplemented"),
        ] {
            assert_eq!(PayloadHash::parse(bad).map_err(|failure| failure.code), Err(code));
        }
    }
}
