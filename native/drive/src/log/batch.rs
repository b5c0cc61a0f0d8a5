//! The batch under construction: records are encoded straight into the aligned memory that will be written.

use crate::format::{BATCH_HEADER_BYTES, BatchHeader, BatchKind, DriveSeed, Place, round_to_page};
use bytes::Bytes;
use openlake_io::AlignedBuffer;

/// First size of the memory: some small records fit.
const FIRST_BYTES: usize = 16 << 10;

/// Records gathered for one write, and what they do once it is durable (`E`, with the record's offset in the batch).
pub(crate) struct OpenBatch<E> {
    buffer: AlignedBuffer,
    records: u32,
    effects: Vec<(u32, E)>,
    /// Number of this batch in memory; unlike its sequence it never changes. 0: holds nothing that anyone waits for.
    pub ordinal: u64,
}

/// A batch that is ready to be written, is being written, or was.
pub(crate) struct ClosedBatch<E> {
    pub ordinal: u64,
    pub kind: BatchKind,
    pub place: Place,
    pub generation: u64,
    pub sequence: u64,
    pub crc: u64,
    pub bytes: Bytes,
    pub records: u32,
    pub used: u32,
    pub effects: Vec<(u32, E)>,
    /// For a batch of kind open: the segment that its record names as next.
    pub next: u32,
}

/// Where and in which order a batch will be stored.
#[derive(Clone, Copy, Debug)]
pub(crate) struct BatchPosition {
    pub kind: BatchKind,
    pub place: Place,
    pub generation: u64,
    pub sequence: u64,
    pub previous: u64,
    pub acknowledged: u64,
    pub next: u32,
}

impl<E> OpenBatch<E> {
    /// An empty batch; `expected_bytes` is a guess from those before.
    pub fn new(ordinal: u64, expected_bytes: usize, limit_bytes: usize) -> OpenBatch<E> {
        // Growing copies the records, and few distinct sizes let buffers be reused.
        let capacity = (2 * expected_bytes)
            .next_power_of_two()
            .clamp(FIRST_BYTES.min(limit_bytes), limit_bytes);
        let mut buffer = AlignedBuffer::with_stale_capacity(round_to_page(capacity));
        buffer.extend_zeroed(BATCH_HEADER_BYTES);
        OpenBatch {
            buffer,
            records: 0,
            effects: Vec::new(),
            ordinal,
        }
    }
    /// Whether it has no records.
    pub fn is_empty(&self) -> bool {
        self.records == 0
    }
    /// Bytes of header and records so far.
    pub fn used(&self) -> usize {
        self.buffer.len()
    }
    /// Adds a record of `length` bytes (a multiple of 8), which `encode` writes. It must overwrite every byte, as the memory is stale.
    pub fn push(&mut self, length: usize, encode: impl FnOnce(&mut [u8])) {
        let start = self.buffer.len();
        let end = start + length;
        if end > self.buffer.capacity() {
            let mut larger = AlignedBuffer::with_stale_capacity(round_to_page(end.max(self.buffer.capacity() * 2)));
            larger.append(self.buffer.as_slice());
            self.buffer = larger;
        }
        self.buffer.set_len(end);
        encode(&mut self.buffer.as_mut_slice()[start..]);
        self.records += 1;
    }
    /// What the record pushed last, of `length` bytes, does once the batch is durable.
    pub fn add_effect(&mut self, length: usize, effect: E) {
        self.effects.push(((self.buffer.len() - length) as u32, effect));
    }
    /// Takes over the emptied list of an earlier batch, if it has none yet.
    pub fn reuse_effects(&mut self, mut effects: Vec<(u32, E)>) {
        if self.effects.capacity() == 0 {
            effects.clear();
            self.effects = effects;
        }
    }
    /// Closes the batch for its place.
    pub fn close(mut self, position: BatchPosition, seed: &DriveSeed) -> ClosedBatch<E> {
        let used = self.buffer.len();
        self.buffer.extend_zeroed(round_to_page(used) - used);
        let length = self.buffer.len() as u32;
        let header = BatchHeader {
            kind: position.kind,
            segment: position.place.segment(),
            records: self.records,
            generation: position.generation,
            sequence: position.sequence,
            length,
            used: used as u32,
            previous: position.previous,
            acknowledged: position.acknowledged,
        };
        let crc = header.finish(self.buffer.as_mut_slice(), position.place, seed);
        ClosedBatch {
            ordinal: self.ordinal,
            kind: position.kind,
            place: position.place,
            generation: position.generation,
            sequence: position.sequence,
            crc,
            bytes: self.buffer.freeze(),
            records: self.records,
            used: used as u32,
            effects: self.effects,
            next: position.next,
        }
    }
}

impl<E> ClosedBatch<E> {
    /// The same records, to be written elsewhere.
    pub fn reopen(self) -> OpenBatch<E> {
        let mut buffer = AlignedBuffer::with_stale_capacity(self.bytes.len());
        buffer.append(&self.bytes[..self.used as usize]);
        OpenBatch {
            buffer,
            records: self.records,
            effects: self.effects,
            ordinal: self.ordinal,
        }
    }
}
