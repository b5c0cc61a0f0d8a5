//! A shard grant lets a client read or supply the shards of one payload at their holders (direct.md, "Grants").
//!
//! Its text is the base64 of these fields, followed by their HMAC-SHA256 under a key that is derived from the peer secret:
//!
//! ```text
//! format u8 (1), is write u8, expiry u64 (milliseconds since 1970), least TLS u8, client address bytes (none, 4 or 16),
//! request envelope, key, write id 16, data u8, parity u8, block shift u8, payload u64, first u64, end u64
//! ```

use crate::codec::{Cursor, DecodeError, RequestEnvelope, Wire, Writer, decode_all};
use crate::handshake::proof::equal;
use crate::{Fence, SlotId};
use bytes::Bytes;
use openlake_checksum::base64;
use openlake_checksum::sha256::hmac;
use openlake_direct::Span;
use openlake_drive::{Key, Route, WriteId};
use openlake_erasure::Geometry;
use std::net::IpAddr;

const FORMAT: u8 = 1;

/// How a client's connection is protected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Protection {
    #[default]
    None,
    Tls12,
    Tls13,
}

/// What policies can know about a client's connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Bearer {
    pub protection: Protection,
    /// In a grant, `None` allows any address.
    pub address: Option<IpAddr>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShardGrant {
    pub is_write: bool,
    pub expires_ms: u64,
    /// The least protection that a connection needs, and its address.
    pub bearer: Bearer,
    /// The slot of shard 0. The others follow it.
    pub slot: SlotId,
    /// The layout epoch, fence and route under which the coordinator would have sent its own requests.
    pub epoch: u32,
    pub fence: Option<Fence>,
    pub route: Route,
    pub key: Key,
    pub write_id: WriteId,
    pub span: Span,
}

fn tag(secret: &[u8], fields: &[u8]) -> [u8; 32] {
    hmac(&hmac(secret, b"openlake shard grant"), fields)
}

impl ShardGrant {
    pub(crate) fn sign(&self, secret: &[u8]) -> String {
        let mut fields = Vec::with_capacity(256);
        self.encode(&mut Writer::new(&mut fields, &mut Vec::new()));
        fields.extend(tag(secret, &fields));
        base64::encode(&fields)
    }

    /// `None` unless the text was signed with one of the secrets.
    pub(crate) fn verify(text: &str, secrets: &[Vec<u8>]) -> Option<ShardGrant> {
        let bytes = base64::decode(text)?;
        let (fields, signed) = bytes.split_last_chunk()?;
        let is_signed = secrets.iter().any(|secret| equal(&tag(secret, fields), signed));
        is_signed.then(|| decode_all(fields, Bytes::new()).ok())?
    }

    /// Whether a connection meets its terms.
    pub fn is_for(&self, connection: Bearer) -> bool {
        let canonical = |bearer: Bearer| bearer.address.map(|address| address.to_canonical());
        connection.protection >= self.bearer.protection
            && (self.bearer.address.is_none() || canonical(self.bearer) == canonical(connection))
    }

    pub(crate) fn envelope(&self, slot: SlotId) -> RequestEnvelope {
        RequestEnvelope {
            slot,
            epoch: self.epoch,
            generation: 0,
            fence: self.fence,
            route: self.route,
            deadline_ms: 0,
            clock: 0,
        }
    }
}

impl Wire for ShardGrant {
    const MIN_BYTES: usize = 84;
    fn encode(&self, writer: &mut Writer<'_>) {
        writer.raw(&[FORMAT, u8::from(self.is_write)]);
        writer.u64(self.expires_ms);
        writer.u8(self.bearer.protection as u8);
        match self.bearer.address {
            None => writer.bytes(&[]),
            Some(IpAddr::V4(address)) => writer.bytes(&address.octets()),
            Some(IpAddr::V6(address)) => writer.bytes(&address.octets()),
        }
        self.envelope(self.slot).encode(writer);
        self.key.encode(writer);
        self.write_id.encode(writer);
        let (data, parity, block_shift, payload) = self.span.geometry.parameters();
        writer.raw(&[data, parity, block_shift]);
        for number in [payload, self.span.bytes.start, self.span.bytes.end] {
            writer.u64(number);
        }
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<ShardGrant, DecodeError> {
        let malformed = |field| DecodeError::Malformed { field };
        if cursor.u8()? != FORMAT {
            return Err(malformed("format"));
        }
        let (is_write, expires_ms) = (cursor.flag("is write")?, cursor.u64()?);
        let protection = [Protection::None, Protection::Tls12, Protection::Tls13].get(usize::from(cursor.u8()?));
        let protection = *protection.ok_or(malformed("least TLS"))?;
        let address = match cursor.u32()? {
            0 => None,
            4 => Some(IpAddr::from(cursor.array::<4>()?)),
            16 => Some(IpAddr::from(cursor.array::<16>()?)),
            _ => return Err(malformed("client address")),
        };
        let RequestEnvelope {
            slot, epoch, fence, route, ..
        } = Wire::decode(cursor)?;
        Ok(ShardGrant {
            is_write,
            expires_ms,
            bearer: Bearer { protection, address },
            slot,
            epoch,
            fence,
            route,
            key: Wire::decode(cursor)?,
            write_id: Wire::decode(cursor)?,
            span: Span {
                geometry: Geometry::new(cursor.u8()?, cursor.u8()?, cursor.u8()?, cursor.u64()?),
                bytes: cursor.u64()?..cursor.u64()?,
            },
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Signer;
    use openlake_drive::{Ballot, Space};

    fn grant(address: Option<IpAddr>) -> ShardGrant {
        let (revision, protection) = (Ballot::MAX, Protection::Tls12);
        ShardGrant {
            is_write: false,
            expires_ms: 1 << 41,
            bearer: Bearer { protection, address },
            slot: SlotId { set: 3, slot: 1 },
            epoch: 4,
            fence: Some(Fence {
                bucket: 5,
                revision,
                signer: Some(Signer { id: 6, revision }),
            }),
            route: Route {
                epoch: 2,
                ..Route::default()
            },
            key: Key::new(5, Space::Part, Bytes::from_static(b"key")),
            write_id: WriteId([7; 16]),
            span: Span {
                geometry: Geometry::new(2, 1, 17, 5 << 20),
                bytes: 100..3 << 20,
            },
        }
    }

    #[test]
    fn only_an_unaltered_grant_under_a_current_secret_verifies() {
        let secrets = [b"new".to_vec(), b"old".to_vec()];
        for address in [None, "10.0.0.1".parse().ok(), "fd00::1".parse().ok()] {
            let text = grant(address).sign(b"old");
            assert_eq!(ShardGrant::verify(&text, &secrets), Some(grant(address)));
            assert_eq!(ShardGrant::verify(&text, &secrets[..1]), None);
            let bytes = base64::decode(&text).unwrap();
            for at in 0..bytes.len() {
                let mut altered = bytes.clone();
                altered[at] ^= 1;
                assert_eq!(ShardGrant::verify(&base64::encode(&altered), &secrets), None, "byte {at}");
                assert_eq!(ShardGrant::verify(&base64::encode(&bytes[..at]), &secrets), None, "{at} bytes");
            }
        }
    }

    #[test]
    fn a_connection_needs_the_protection_and_the_address() {
        let is_for = |bound: &str, protection, address: &str| {
            let address = address.parse().ok();
            grant(bound.parse().ok()).is_for(Bearer { protection, address })
        };
        assert!(is_for("", Protection::Tls12, "10.0.0.2") && is_for("10.0.0.1", Protection::Tls13, "::ffff:10.0.0.1"));
        assert!(!is_for("", Protection::None, "10.0.0.1"));
        assert!(!is_for("10.0.0.1", Protection::Tls13, "10.0.0.2") && !is_for("10.0.0.1", Protection::Tls13, ""));
    }
}
