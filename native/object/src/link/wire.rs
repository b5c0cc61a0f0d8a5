//! Encodes jobs and the state record in the wire format: fields in order, after a variant's tag.

use bytes::Bytes;
use openlake_peer::{Wire, Writer, decode_all};

/// A field after a semicolon is not encoded, and has its default when decoded.
macro_rules! wire_struct {
    ($name:ident { $($field:ident),* $(; $other:ident)? }) => {
        impl openlake_peer::Wire for $name {
            const MIN_BYTES: usize = 1;
            fn encode(&self, writer: &mut openlake_peer::Writer<'_>) {
                $(openlake_peer::Wire::encode(&self.$field, writer);)*
            }
            fn decode(cursor: &mut openlake_peer::Cursor<'_>) -> Result<Self, openlake_peer::DecodeError> {
                Ok($name { $($field: openlake_peer::Wire::decode(cursor)?,)* $($other: Default::default())? })
            }
        }
    };
}

macro_rules! wire_enum {
    ($name:ident { $($tag:literal => $variant:ident { $($field:ident),* }),* $(,)? }) => {
        impl openlake_peer::Wire for $name {
            const MIN_BYTES: usize = 1;
            fn encode(&self, writer: &mut openlake_peer::Writer<'_>) {
                match self {
                    $($name::$variant { $($field),* } => {
                        writer.u8($tag);
                        $(openlake_peer::Wire::encode($field, writer);)*
                    })*
                }
            }
            fn decode(cursor: &mut openlake_peer::Cursor<'_>) -> Result<Self, openlake_peer::DecodeError> {
                match cursor.u8()? {
                    $($tag => Ok($name::$variant { $($field: openlake_peer::Wire::decode(cursor)?),* }),)*
                    value => Err(openlake_peer::DecodeError::Unknown { field: stringify!($name), value: value.into() }),
                }
            }
        }
    };
}

pub(super) fn encode(value: &impl Wire) -> Bytes {
    let mut bytes = Vec::new();
    value.encode(&mut Writer::new(&mut bytes, &mut Vec::new()));
    bytes.into()
}

pub(super) fn decode<T: Wire>(bytes: &[u8]) -> Option<T> {
    decode_all(bytes, Bytes::new()).ok()
}

/// A hash of a key that is the same on all nodes and in all releases: FNV-1a, with the finalizer of SplitMix64.
pub(super) fn hash(seed: u64, bytes: &[u8]) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3);
    let mut hash = bytes.iter().fold(seed ^ 0xcbf2_9ce4_8422_2325, step);
    hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}
