//! Encodes jobs and the state record in the wire format: fields in order, after a variant's tag.

use bytes::Bytes;
use openlake_peer::{Wire, decode_all};

pub(crate) use openlake_peer::encode_all as encode;

pub(crate) fn decode<T: Wire>(bytes: &[u8]) -> Option<T> {
    decode_all(bytes, Bytes::new()).ok()
}
