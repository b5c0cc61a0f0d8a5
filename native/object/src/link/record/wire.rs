//! Encodes jobs and the state record in the wire format: fields in order, after a variant's tag.

use bytes::Bytes;
use openlake_peer::{Wire, Writer, decode_all};

pub(crate) fn encode(value: &impl Wire) -> Bytes {
    let mut bytes = Vec::new();
    value.encode(&mut Writer::new(&mut bytes, &mut Vec::new()));
    bytes.into()
}

pub(crate) fn decode<T: Wire>(bytes: &[u8]) -> Option<T> {
    decode_all(bytes, Bytes::new()).ok()
}
