//! Reads the batches of one segment, with read-ahead.
//!
//! An unreadable page may hold anything, unlike one without a batch; the reader distinguishes them. Around a bad page it reads in small
//! steps: one sector must cost neither the data before it nor repeated long waits for the device.

use crate::device::io::DriveIo;
use crate::format::{BatchHeader, DriveSeed, FreedPage, PAGE_BYTES, Place};
use openlake_io::AlignedBuffer;
use std::io;

/// Read ahead: the log is read in order, and large reads cost the device least.
const READ_AHEAD_BYTES: usize = 4 << 20;

/// An error may pass; one that comes so often in a row stays.
const TRIES: usize = 3;
/// Around an unreadable page the read-ahead is divided by this until it fits.
const STEP_DOWN: usize = 8;

/// A batch found at a place.
#[derive(Clone, Copy, Debug)]
pub(crate) struct FoundBatch {
    pub header: BatchHeader,
    pub crc: u64,
}

/// Reads one segment.
pub(crate) struct SegmentReader<'io> {
    io: &'io DriveIo,
    seed: DriveSeed,
    segment: u32,
    /// Read at once where everything can be read.
    read_ahead_bytes: usize,
    /// Read at once at present.
    step_bytes: usize,
    start: usize,
    buffer: Option<AlignedBuffer>,
    error: Option<io::Error>,
}

impl<'io> SegmentReader<'io> {
    /// A reader of `segment`; nothing is read yet.
    pub fn new(io: &'io DriveIo, seed: DriveSeed, segment: u32) -> Self {
        SegmentReader::with_read_ahead(io, seed, segment, READ_AHEAD_BYTES)
    }
    /// A reader that reads this many bytes at once, or what a batch takes.
    pub fn with_read_ahead(io: &'io DriveIo, seed: DriveSeed, segment: u32, read_ahead_bytes: usize) -> Self {
        SegmentReader {
            read_ahead_bytes,
            step_bytes: read_ahead_bytes,
            io,
            seed,
            segment,
            start: 0,
            buffer: None,
            error: None,
        }
    }
    /// `length` bytes at `offset`, both whole pages; `None` when they are outside the segment or cannot be read.
    async fn fill(&mut self, offset: usize, length: usize) -> Option<()> {
        let end = offset.checked_add(length)?;
        let segment_bytes = self.io.geometry().segment_bytes as usize;
        if end > segment_bytes {
            return None;
        }
        if self
            .buffer
            .as_ref()
            .is_some_and(|buffer| self.start <= offset && end <= self.start + buffer.len())
        {
            return Some(());
        }
        self.buffer = None;
        let place = Place::new(self.segment, offset as u32);
        let mut tries = TRIES;
        let buffer = loop {
            // The first page is often all that is wanted: the batch that opened the segment.
            let ahead = if offset == 0 {
                length
            } else {
                length.max(self.step_bytes).min(segment_bytes - offset)
            };
            match self.io.read(place, ahead).await {
                Ok(buffer) => {
                    self.step_bytes = (self.step_bytes * 2).min(self.read_ahead_bytes);
                    break buffer;
                }
                Err(_) if ahead == length && tries > 1 => tries -= 1,
                Err(error) if ahead == length => {
                    self.error = Some(error);
                    return None;
                }
                // A bad page in the read-ahead range.
                Err(_) => self.step_bytes = (ahead / STEP_DOWN).next_multiple_of(PAGE_BYTES),
            }
        };
        self.start = offset;
        self.buffer = Some(buffer);
        Some(())
    }
    /// Bytes that [`SegmentReader::batch`] made present.
    pub fn bytes(&self, offset: usize, length: usize) -> &[u8] {
        let buffer = self.buffer.as_ref().map_or(&[][..], AlignedBuffer::as_slice);
        let start = offset.wrapping_sub(self.start);
        buffer.get(start..start.saturating_add(length)).unwrap_or(&[])
    }
    /// The intact batch at `offset`, if there is one. The caller decides whether it belongs to the log. `None` with
    /// [`SegmentReader::take_error`]: there may be one, but it cannot be read.
    pub async fn batch(&mut self, offset: usize) -> Option<FoundBatch> {
        self.error = None;
        self.fill(offset, PAGE_BYTES).await?;
        let header = BatchHeader::peek(self.bytes(offset, PAGE_BYTES))?;
        let length = header.length as usize;
        self.fill(offset, length).await?;
        let crc = header.verify(self.bytes(offset, length), Place::new(self.segment, offset as u32), &self.seed)?;
        Some(FoundBatch { header, crc })
    }
    /// The first page from `offset` on that can be read, or the segment's end; the page before it can't.
    ///
    /// Each try may take the device long, so a long stretch is crossed in growing steps, none longer than what was found bad by then.
    pub async fn readable_from(&mut self, offset: usize) -> usize {
        let segment_bytes = self.io.geometry().segment_bytes as usize;
        let (mut bad, mut good) = (offset - PAGE_BYTES, offset);
        while good < segment_bytes && self.fill(good, PAGE_BYTES).await.is_none() {
            (bad, good) = (good, segment_bytes.min(good + (good + 2 * PAGE_BYTES - offset)));
        }
        while good - bad > PAGE_BYTES {
            let middle = bad + (good - bad) / 2 / PAGE_BYTES * PAGE_BYTES;
            match self.fill(middle, PAGE_BYTES).await {
                Some(()) => good = middle,
                None => bad = middle,
            }
        }
        good
    }
    /// Why the last batch asked for could not be read, if that was the reason.
    pub fn take_error(&mut self) -> Option<io::Error> {
        self.error.take()
    }
}

/// Generation of the log segment that was given back here and not used for the log since; 0: none.
pub(super) async fn given_back(io: &DriveIo, seed: DriveSeed, segment: u32) -> u64 {
    let Ok(page) = io.read(Place::new(segment, 0), PAGE_BYTES).await else {
        return 0;
    };
    let freed = FreedPage::decode(page.as_slice(), seed.salt).filter(|freed| freed.segment == segment);
    freed.map_or(0, |freed| freed.generation)
}
