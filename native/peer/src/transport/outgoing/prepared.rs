//! Frames whose bulk may be transferred by RDMA.

use super::{Large, Outgoing};
use crate::codec::frame::{BulkPlace, FrameError, FrameKind, HEADER_BYTES, Header, MAX_BULK_BYTES, MAX_HEAD_BYTES};
use crate::codec::{Wire, Writer};
use crate::rdma::remote_memory::Written;
use bytes::Bytes;

/// A message as bytes, before it is decided how its bulk travels.
pub struct Prepared {
    kind: FrameKind,
    /// With room for the header.
    head: Vec<u8>,
    pub bulk: Vec<Bytes>,
    pub bulk_bytes: usize,
    has_checked_bulk: bool,
}

impl Prepared {
    /// Bytes of the whole frame.
    pub fn bytes(&self) -> usize {
        self.head.len() + self.bulk_bytes
    }
}

impl Outgoing {
    /// Makes a frame that is queued later, by [`Outgoing::send`].
    pub fn prepare(&self, kind: FrameKind, message: &impl Wire) -> Result<Prepared, FrameError> {
        let (mut head, mut bulk) = (vec![0; HEADER_BYTES], Vec::new());
        let mut writer = Writer::new(&mut head, &mut bulk).speaking(self.version);
        message.encode(&mut writer);
        let has_checked_bulk = writer.has_checked_bulk();
        let bulk_bytes = bulk.iter().map(Bytes::len).sum();
        if head.len() > HEADER_BYTES + MAX_HEAD_BYTES || bulk_bytes > MAX_BULK_BYTES {
            return Err(FrameError::Size {
                head: head.len() - HEADER_BYTES,
                bulk: bulk_bytes,
            });
        }
        Ok(Prepared {
            kind,
            head,
            bulk,
            bulk_bytes,
            has_checked_bulk,
        })
    }

    /// Queues a prepared frame. The seal of an encrypted bulk ends its head.
    pub fn send(&self, prepared: Prepared, request: u64, Written { place, seal }: Written) {
        let Prepared {
            kind,
            mut head,
            mut bulk,
            bulk_bytes,
            has_checked_bulk,
        } = prepared;
        head.extend(seal.into_iter().flatten());
        let (header, rest) = head.split_at_mut(HEADER_BYTES);
        let parts = bulk.iter().map(|part| &part[..]);
        header.copy_from_slice(&Header::encode_placed(
            self.version,
            kind,
            request,
            rest,
            parts,
            place,
            has_checked_bulk,
        ));
        let mut queue = self.queue.borrow_mut();
        let (mut bytes, mut queued) = (head.len(), None);
        if place == BulkPlace::Region || bulk.is_empty() {
            queue.small.append(&mut head);
        } else {
            bytes += bulk_bytes;
            bulk.insert(0, Bytes::from(head));
            let frame = Large {
                parts: bulk,
                bytes,
                bulk_bytes,
            };
            queued = self.put(&mut queue, frame);
        }
        drop(queue);
        self.note(bytes, queued);
    }

    /// Counts the bytes of an RDMA transfer as unsent until the result is dropped.
    pub fn hold(&self, bytes: usize) -> Held<'_> {
        self.unsent_bytes.set(self.unsent_bytes.get() + bytes);
        Held { outgoing: self, bytes }
    }
}

/// Bytes that count as not sent.
pub struct Held<'o> {
    outgoing: &'o Outgoing,
    bytes: usize,
}

impl Drop for Held<'_> {
    fn drop(&mut self) {
        let unsent = &self.outgoing.unsent_bytes;
        unsent.set(unsent.get() - self.bytes);
        self.outgoing.room.notify();
    }
}
