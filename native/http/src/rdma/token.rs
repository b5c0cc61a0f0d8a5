//! Parses `x-amz-rdma-token`, which describes the client's memory region for the body.
//!
//! The known formats have no common grammar, so each is recognized by its shape:
//!
//! ```text
//! ADDRESS:SIZE:ofi1:WIRE:ENDPOINT:KEY              libfabric
//! ADDRESS:SIZE:KEY:LID:DCT:0 or 1:GID[:START:SIZE]  cuObject, 7 fields of fixed length
//! 88 hex digits                                   hipObject
//! rc:ID:ADDRESS:SIZE:KEY                          a connection made beforehand
//! ```

use crate::errors::{Failure, code};
use crate::request::RDMA_TOKEN;
use openlake_checksum::vec_from_hex;
use openlake_fabric::{RemoteRegion, Wire};

const LONGEST_ENDPOINT_BYTES: usize = 192;

/// A parsed token.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Token {
    Region(RemoteRegion),
    /// A valid token of an unsupported kind. The client must fall back to HTTP.
    Foreign(&'static str),
}

impl Token {
    pub(crate) fn parse(text: &str) -> Result<Token, Failure> {
        let fields: Vec<&str> = text.split(':').collect();
        let token = match fields.as_slice() {
            [address, size, "ofi1", rest @ ..] => libfabric(address, size, rest),
            ["rc", ..] => Some(Token::Foreign("client-specific connection protocols are not supported")),
            [only] if names_queue_pair(only) => Some(Token::Foreign("hipObject's connection tokens are not supported")),
            [descriptor @ .., _, _] if descriptor.len() == 7 && is_descriptor(descriptor) => Some(CUOBJECT),
            [descriptor @ .., _, _, ""] if descriptor.len() == 7 && is_descriptor(descriptor) => Some(CUOBJECT),
            descriptor if is_descriptor(descriptor) => Some(CUOBJECT),
            _ => None,
        };
        token.ok_or_else(|| {
            let detail = "It must be ADDRESS:SIZE:ofi1:WIRE:ENDPOINT:KEY, with hexadecimal numbers, or a token of cuObject or hipObject.";
            Failure::plain(code::InvalidRDMAToken)
                .with_element("ArgumentName", RDMA_TOKEN.to_owned())
                .with_element("ArgumentValue", text.to_owned())
                .with_element("Detail", detail.to_owned())
        })
    }
}

const CUOBJECT: Token = Token::Foreign("dynamic connections (DC), which cuObject requires, are not supported");

fn libfabric(address: &str, size: &str, rest: &[&str]) -> Option<Token> {
    let (wire, endpoint, key) = match rest {
        [wire, endpoint, key] => (wire, endpoint, key),
        [_, _, _, _] => return Some(Token::Foreign("endpoint authorization keys are not supported")),
        _ => return None,
    };
    let endpoint = vec_from_hex(endpoint).filter(|name| !name.is_empty() && name.len() <= LONGEST_ENDPOINT_BYTES)?;
    let (address, length, key) = (number(address)?, number(size)?, number(key)?);
    address.checked_add(length)?;
    Some(match Wire::parse(wire) {
        Some(wire) => Token::Region(RemoteRegion {
            wire,
            endpoint,
            address,
            length,
            key,
        }),
        None if wire.is_empty() => return None,
        None => Token::Foreign("the wire protocol of the client's endpoint is not supported"),
    })
}

/// The seven fields of a cuObject descriptor.
fn is_descriptor(fields: &[&str]) -> bool {
    fields.len() == 7
        && fields
            .iter()
            .zip([16, 8, 8, 4, 6, 1, 32])
            .all(|(field, length)| field.len() == length && is_hex(field))
}

/// Whether a token names a queue pair that could only be connected beforehand.
pub(crate) fn names_queue_pair(text: &str) -> bool {
    text.len() == 88 && is_hex(text)
}

fn is_hex(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// A number of 1 to 16 hexadecimal digits.
fn number(text: &str) -> Option<u64> {
    let valid = (1..=16).contains(&text.len()) && is_hex(text);
    valid.then(|| u64::from_str_radix(text, 16).ok()).flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_format_is_recognized_by_its_shape() {
        let region = Token::parse("7f0000001000:800000:ofi1:rxm.1:0200A0f07f0000010000000000000000:2a").expect("a token");
        let Token::Region(region) = region else { panic!("{region:?}") };
        assert_eq!(
            (region.wire, region.address, region.length, region.key),
            (Wire::Rxm, 0x7f00_0000_1000, 8 << 20, 42)
        );
        assert_eq!(region.endpoint, [2, 0, 0xa0, 0xf0, 127, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0]);
        let descriptor = "00007f0000001000:00800000:0000abcd:0001:00012f:1:00000000000000000000ffff0a00";
        let foreign = [
            "0:10:ofi1:uet.1:00:1",
            "0:10:ofi1:rxm.1:00:1:secret",
            &format!("{descriptor}0001"),
            &format!("{descriptor}0001:0000000000000000:0000000000800000"),
            &format!("{descriptor}0001:0000000000000000:0000000000800000:"),
            &"0a".repeat(44),
            "rc:00:0:10:1",
        ]
        .map(|text| (text.to_owned(), Token::parse(text)));
        for (text, token) in foreign {
            assert!(matches!(token, Ok(Token::Foreign(_))), "{text}: {token:?}");
        }
        let long = format!("0:10:ofi1:rxm.1:{}:1", "00".repeat(193));
        for text in [
            "",
            "hello",
            descriptor,
            "0:10:ofi1:rxm.1:00",
            "0:10:ofi1:rxm.1::1",
            "0:10:ofi1:rxm.1:0:1",
            "0:10:ofi1::00:1",
            "0x0:10:ofi1:rxm.1:00:1",
            "+0:10:ofi1:rxm.1:00:1",
            "ffffffffffffffff:10:ofi1:rxm.1:00:1",
            &long,
        ] {
            assert_eq!(
                Token::parse(text).map_err(|failure| failure.code),
                Err(code::InvalidRDMAToken),
                "{text}"
            );
        }
    }
}
