//! How far a drive is in step with the others of its set, as the drive stores it (`acceptor/own_records.rs`).

use crate::protocol::{Key, LOCAL_BUCKET, Space};
use crate::repair::change_log::LogPosition;
use bytes::{BufMut, Bytes, BytesMut};
use std::collections::BTreeMap;

/// Where a drive continues after a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SyncPoint {
    /// When the last comparison of all keys ended, in milliseconds since 1970.
    pub compared_ms: u64,
    /// By slot. The drive holds what that drive has committed before the position.
    pub positions: BTreeMap<u8, LogPosition>,
}

impl SyncPoint {
    pub(crate) fn key() -> Key {
        Key::new(LOCAL_BUCKET, Space::Object, Bytes::from_static(b"sync"))
    }
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u64(self.compared_ms);
        for (slot, position) in &self.positions {
            bytes.put_u8(*slot);
            bytes.put_slice(&position.encode());
        }
        bytes.freeze()
    }
    pub(crate) fn decode(bytes: &[u8]) -> Option<SyncPoint> {
        let (compared_ms, rest) = bytes.split_first_chunk()?;
        let positions = rest.chunks(17).map(|entry| Some((entry[0], LogPosition::decode(&entry[1..])?)));
        Some(SyncPoint {
            compared_ms: u64::from_be_bytes(*compared_ms),
            positions: positions.collect::<Option<_>>()?,
        })
    }
}
