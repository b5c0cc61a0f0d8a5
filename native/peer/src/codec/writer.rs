//! Encodes a message. Small fields are appended to the head; long byte strings follow as bulk, without a copy.

use super::cursor::BULK_MIN_BYTES;
use bytes::Bytes;

/// Collects a message's head and bulk.
pub struct Writer<'a> {
    head: &'a mut Vec<u8>,
    bulk: &'a mut Vec<Bytes>,
    version: u8,
    has_checked_bulk: bool,
}

impl<'a> Writer<'a> {
    /// Appends to `head`, and to `bulk` what is not to be copied. Messages have their newest form.
    pub fn new(head: &'a mut Vec<u8>, bulk: &'a mut Vec<Bytes>) -> Writer<'a> {
        Writer {
            head,
            bulk,
            version: u8::MAX,
            has_checked_bulk: false,
        }
    }
    /// Encodes for a link of protocol `version`.
    pub fn speaking(self, version: u8) -> Writer<'a> {
        Writer { version, ..self }
    }
    /// The protocol version to encode for. A message whose form differs between the supported versions chooses by it.
    pub fn version(&self) -> u8 {
        self.version
    }

    /// Declares that the message's decoder verifies all of its bulk, so that the frame's checksum can leave the bulk out.
    pub fn declare_checked_bulk(&mut self) {
        self.has_checked_bulk = true;
    }
    /// Whether the message declared that.
    pub fn has_checked_bulk(&self) -> bool {
        self.has_checked_bulk
    }

    /// Bytes as they are.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.head.extend_from_slice(bytes);
    }

    /// Appends a field to the head with `put`.
    pub fn put(&mut self, put: impl FnOnce(&mut Vec<u8>)) {
        put(self.head);
    }

    /// A byte.
    pub fn u8(&mut self, value: u8) {
        self.head.push(value);
    }

    /// Two bytes, little-endian.
    pub fn u16(&mut self, value: u16) {
        self.raw(&value.to_le_bytes());
    }

    /// Four bytes, little-endian.
    pub fn u32(&mut self, value: u32) {
        self.raw(&value.to_le_bytes());
    }

    /// Eight bytes, little-endian.
    pub fn u64(&mut self, value: u64) {
        self.raw(&value.to_le_bytes());
    }

    /// A length and the bytes. Callers keep them below 4 GiB; a frame is far smaller anyway.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.u32(bytes.len() as u32);
        self.raw(bytes);
    }

    /// A length and the bytes; from [`BULK_MIN_BYTES`] on they travel in the bulk.
    pub fn bulk(&mut self, bytes: &Bytes) {
        self.u32(bytes.len() as u32);
        if bytes.len() < BULK_MIN_BYTES {
            self.raw(bytes);
        } else {
            self.bulk.push(bytes.clone());
        }
    }
}
