//! The headers in which a client and the server describe their queue pairs. Numbers have no prefix; most are hexadecimal.
//!
//! `x-amz-rdma-token` is a hex-encoded structure of 44 bytes, with little-endian numbers:
//!
//! ```text
//! transport (1: reliable connections), 1 byte | queue pair, 4 | GID, 16 | key, 4 | address, 8 | length, 8 | port, 1 | LID, 2
//! ```

use crate::errors::{Failure, code};
use crate::message::encoding::{from_hex, hex};
use crate::message::fields::Fields;
use crate::state::rdma_sessions::SessionId;
use openlake_fabric::{PairAddress, PairMemory};

const RELIABLE: u8 = 1;

/// Instructs a client to fall back to HTTP.
pub(crate) const UNSUPPORTED: (&str, &str) = ("x-amz-rdma-protocol-status", "unsupported");

/// The error that makes a client fall back to HTTP.
pub(crate) fn unsupported(reason: impl Into<String>) -> Failure {
    let (name, value) = UNSUPPORTED;
    Failure::plain(code::RDMANotSupported)
        .with_element("Detail", reason.into())
        .with_header(name, value.to_owned())
}

/// The headers of a `prepare` request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Preparation {
    pub method: &'static str,
    /// Path and query of the object.
    pub target: String,
    pub offset: u64,
    pub size: u64,
    pub cookie: u32,
    /// The client's address without its queue pair number, which comes with `ready`. `None` means the same NIC as the server's.
    pub peer: Option<PairAddress>,
    pub first_packet: u32,
}

impl Preparation {
    pub(crate) fn read(fields: &Fields<'_>) -> Result<Preparation, Failure> {
        let method = read(fields, "x-amz-rdma-op", "GET or PUT", |text| {
            ["GET", "PUT"].into_iter().find(|known| *known == text)
        })?;
        let first_packet = read(fields, "x-amz-rdma-psn", "a number of 6 hex digits, and not 0", |text| {
            nonzero(text, 6)
        })?;
        let peer = read(
            fields,
            "x-amz-rdma-token",
            "88 hex digits that name a queue pair for reliable connections",
            token,
        )?;
        Ok(Preparation {
            method,
            target: read(fields, "x-amz-rdma-target", "the path of an object", |text| Some(text.to_owned()))?,
            offset: match fields.get("x-amz-rdma-offset") {
                None => 0,
                Some(_) => read(fields, "x-amz-rdma-offset", "a decimal number", decimal)?,
            },
            size: read(fields, "x-amz-rdma-size", "a decimal number, and not 0", |text| {
                decimal(text).filter(|size| *size > 0)
            })?,
            cookie: cookie(fields)?,
            peer: peer.map(|peer| PairAddress { first_packet, ..peer }),
            first_packet,
        })
    }
}

/// The headers of a `ready` request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Readiness {
    pub session: SessionId,
    pub cookie: u32,
    /// The number of its queue pair.
    pub number: u32,
    /// The client's memory for a GET.
    pub memory: Option<PairMemory>,
}

impl Readiness {
    pub(crate) fn read(fields: &Fields<'_>) -> Result<Readiness, Failure> {
        let expected = "a hexadecimal number";
        let memory = match fields.get("x-amz-rdma-mr-rkey") {
            None => None,
            Some(_) => Some(PairMemory {
                address: read(fields, "x-amz-rdma-mr-addr", expected, |text| number(text, 16))?,
                key: read(fields, "x-amz-rdma-mr-rkey", expected, |text| number(text, 8))? as u32,
            }),
        };
        Ok(Readiness {
            session: session_id(fields)?,
            cookie: cookie(fields)?,
            number: read(fields, "x-amz-rdma-qpn", "a hexadecimal number below 1000000, and not 0", |text| {
                number(text, 16).filter(|number| (1..1 << 24).contains(number))
            })? as u32,
            memory,
        })
    }
}

/// The session that a request is about.
pub(crate) fn session_id(fields: &Fields<'_>) -> Result<SessionId, Failure> {
    read(fields, "x-amz-rdma-session", "32 hex digits", from_hex)
}

fn cookie(fields: &Fields<'_>) -> Result<u32, Failure> {
    read(fields, "x-amz-rdma-cookie", "a number of 8 hex digits, and not 0", |text| {
        nonzero(text, 8)
    })
}

fn read<T>(fields: &Fields<'_>, name: &str, expected: &str, parse: impl FnOnce(&str) -> Option<T>) -> Result<T, Failure> {
    let value = fields.get(name);
    let invalid = || Failure::argument(name, value.unwrap_or_default(), format!("{name} must be {expected}."));
    value.and_then(parse).ok_or_else(invalid)
}

fn decimal(text: &str) -> Option<u64> {
    text.parse().ok().filter(|_| text.bytes().all(|byte| byte.is_ascii_digit()))
}

/// A number of up to `digits` hex digits.
fn number(text: &str, digits: usize) -> Option<u64> {
    let is_valid = text.len() <= digits && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_valid.then(|| u64::from_str_radix(text, 16).ok()).flatten()
}

/// A nonzero number of exactly `digits` hex digits.
fn nonzero(text: &str, digits: usize) -> Option<u32> {
    let number = number(text, digits).filter(|number| text.len() == digits && *number != 0)?;
    u32::try_from(number).ok()
}

/// Parses the queue pair of a token; all zeros means none. Its memory fields are ignored, because separate headers repeat them.
fn token(text: &str) -> Option<Option<PairAddress>> {
    let bytes: [u8; 44] = from_hex(text)?;
    if bytes == [0; 44] {
        return Some(None);
    }
    let ([transport, number @ ..], rest) = bytes.split_first_chunk::<5>()?;
    let (gid, rest) = rest.split_first_chunk::<16>()?;
    let [port, lid @ ..] = rest.last_chunk::<3>()?;
    (*transport == RELIABLE && *gid != [0; 16]).then(|| {
        Some(PairAddress {
            gid: *gid,
            lid: u16::from_le_bytes(*lid),
            port: *port,
            number: u32::from_le_bytes(*number),
            first_packet: 0,
        })
    })
}

/// The token of a queue pair, and of memory that its peer may write.
pub(crate) fn token_of(pair: &PairAddress, memory: Option<PairMemory>, length: u64) -> String {
    let (memory, length) = memory.map_or_else(Default::default, |memory| (memory, length));
    let parts: [&[u8]; 8] = [
        &[RELIABLE],
        &pair.number.to_le_bytes(),
        &pair.gid,
        &memory.key.to_le_bytes(),
        &memory.address.to_le_bytes(),
        &length.to_le_bytes(),
        &[pair.port],
        &pair.lid.to_le_bytes(),
    ];
    hex(&parts.concat())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    /// Queue pair 0x0123ab at 10.0.0.1, port 1.
    const RDMA_TOKEN: &str = "01ab23010000000000000000000000ffff0a0000010000000000000000000000000000000000000000010000";

    fn sent<'r>(changed: &'r [(&'r str, &'r str)]) -> Vec<(&'r str, &'r str)> {
        let usual = [
            ("x-amz-rdma-op", "GET"),
            ("x-amz-rdma-psn", "00000f"),
            ("x-amz-rdma-cookie", "1A2B3C4D"),
            ("x-amz-rdma-target", "/bucket/a%20key"),
            ("x-amz-rdma-size", "4096"),
            ("x-amz-rdma-token", RDMA_TOKEN),
            ("x-amz-rdma-session", "000102030405060708090a0b0c0d0e0f"),
            ("x-amz-rdma-qpn", "00000000000123ab"),
            ("x-amz-rdma-mr-addr", "7f0000001000"),
            ("x-amz-rdma-mr-rkey", "2a"),
        ];
        [changed, &usual].concat()
    }

    #[test]
    fn a_preparation_names_the_object_and_the_clients_queue_pair() {
        let headers = sent(&[]);
        let read = Preparation::read(&Fields::new(&headers)).expect("valid headers");
        assert_eq!(
            (read.method, &*read.target, read.offset, read.size),
            ("GET", "/bucket/a%20key", 0, 4096)
        );
        let peer = read.peer.expect("a queue pair");
        assert_eq!((peer.number, peer.port, peer.lid, peer.first_packet), (0x0123ab, 1, 0, 15));
        assert_eq!(peer.gid, [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff, 10, 0, 0, 1]);
        assert_eq!(read.cookie, 0x1a2b_3c4d);
        let zeros = "0".repeat(88);
        let changed = [("x-amz-rdma-token", &*zeros), ("x-amz-rdma-offset", "17")];
        let headers = sent(&changed);
        let read = Preparation::read(&Fields::new(&headers)).expect("valid headers");
        assert_eq!((read.peer, read.offset), (None, 17));
    }

    #[test]
    fn a_client_that_is_ready_names_its_memory() {
        let headers = sent(&[]);
        let read = Readiness::read(&Fields::new(&headers)).expect("valid headers");
        assert_eq!((read.session[15], read.cookie, read.number), (15, 0x1a2b_3c4d, 0x0123ab));
        let memory = PairMemory {
            address: 0x7f00_0000_1000,
            key: 42,
        };
        assert_eq!(read.memory, Some(memory));
    }

    #[test]
    fn whatever_is_malformed_is_named() {
        let dynamic = format!("00{}", &RDMA_TOKEN[2..]);
        let nowhere = format!("{}{}{}", &RDMA_TOKEN[..10], "0".repeat(32), &RDMA_TOKEN[42..]);
        for (name, value) in [
            ("x-amz-rdma-op", "get"),
            ("x-amz-rdma-psn", "000000"),
            ("x-amz-rdma-psn", "f"),
            ("x-amz-rdma-cookie", "00000000"),
            ("x-amz-rdma-cookie", "0x123456"),
            ("x-amz-rdma-size", "0"),
            ("x-amz-rdma-size", "+1"),
            ("x-amz-rdma-size", "18446744073709551616"),
            ("x-amz-rdma-offset", "-1"),
            ("x-amz-rdma-token", ""),
            ("x-amz-rdma-token", &RDMA_TOKEN[..86]),
            ("x-amz-rdma-token", &dynamic),
            ("x-amz-rdma-token", &nowhere),
            ("x-amz-rdma-session", "1"),
            ("x-amz-rdma-qpn", "0"),
            ("x-amz-rdma-qpn", "1000000"),
            ("x-amz-rdma-mr-addr", ""),
            ("x-amz-rdma-mr-rkey", "100000000"),
        ] {
            let changed = [(name, value)];
            let headers = sent(&changed);
            let fields = Fields::new(&headers);
            let failures = [Preparation::read(&fields).map(drop), Readiness::read(&fields).map(drop)];
            let named = failures
                .into_iter()
                .filter_map(Result::err)
                .any(|failure| failure.elements.contains(&("ArgumentName", name.to_owned())));
            assert!(named, "{name}: {value}");
        }
    }

    proptest! {
        #[test]
        fn a_token_is_read_as_it_was_written(gid in any::<[u8; 16]>(), lid in any::<u16>(), port in any::<u8>(), number in 0..1_u32 << 24) {
            prop_assume!(gid != [0; 16]);
            let pair = PairAddress { gid, lid, port, number, first_packet: 0 };
            let memory = PairMemory { address: 1, key: 2 };
            prop_assert_eq!(token(&token_of(&pair, None, 5)), Some(Some(pair)));
            prop_assert_eq!(token(&token_of(&pair, Some(memory), 5)), Some(Some(pair)));
        }
    }
}
