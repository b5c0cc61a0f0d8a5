//! The schedule and position of a drive's scrub, as the drive stores them (`acceptor/own_records.rs`).

use crate::protocol::{Key, LOCAL_BUCKET, Space};
use bytes::{BufMut, Bytes, BytesMut};

/// When a drive is scrubbed, and how far that has come.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ScrubProgress {
    /// When the current or next scrub is due, in milliseconds since 1970.
    pub due_ms: u64,
    /// Where the current scrub continues. `None`: none is in progress.
    pub next: Option<Key>,
}

impl ScrubProgress {
    pub(crate) fn key() -> Key {
        Key::new(LOCAL_BUCKET, Space::Object, Bytes::from_static(b"scrub"))
    }
    pub(crate) fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u64(self.due_ms);
        if let Some(key) = &self.next {
            bytes.put_u64(key.bucket);
            bytes.put_u8(key.space as u8);
            bytes.put_slice(&key.name);
        }
        bytes.freeze()
    }
    pub(crate) fn decode(bytes: &[u8]) -> Option<ScrubProgress> {
        let (due_ms, rest) = bytes.split_first_chunk::<8>()?;
        let due_ms = u64::from_be_bytes(*due_ms);
        if rest.is_empty() {
            return Some(ScrubProgress { due_ms, next: None });
        }
        let (bucket, rest) = rest.split_first_chunk::<8>()?;
        let (space, name) = rest.split_first()?;
        let key = Key::new(u64::from_be_bytes(*bucket), Space::from_byte(*space)?, Bytes::copy_from_slice(name));
        Some(ScrubProgress { due_ms, next: Some(key) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_read_as_it_was_written() {
        let key = |name: &'static [u8]| Some(Key::new(7, Space::Part, Bytes::from_static(name)));
        for next in [None, key(b""), key(b"a\0b")] {
            let progress = ScrubProgress { due_ms: 1 << 40, next };
            assert_eq!(ScrubProgress::decode(&progress.encode()), Some(progress));
        }
        assert_eq!(ScrubProgress::decode(&[0; 12]), None);
    }
}
