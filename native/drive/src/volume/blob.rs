//! Blobs: what the drive keeps of its own in bulk space (runs of the index, manifests). Written once from front to back, plainly,
//! then flushed, then named by something durable; until it is named a restart knows nothing of it.

use crate::device::io::DriveIo;
use crate::format::{Extent, PAGE_BYTES, Place, round_to_page};
use crate::protocol::Answer;
use crate::space::{ExtentRegistry, ExtentSet, WITHHELD_FROM_INDEX};
use crate::volume::Volume;
use bytes::{Bytes, BytesMut};
use openlake_io::{AlignedBuffer, Durability};
use std::io;
use std::rc::Rc;

/// Bytes of one write, and of one step of allocation.
const WRITE_BYTES: usize = 256 << 10;
/// From this length on, a blob allocates a sixteenth of it ahead. In small steps its extents would alternate with those of shards, and
/// every read and every checkpoint goes through their list.
const AHEAD_FROM_BYTES: u64 = 16 << 20;
const MAX_AHEAD_BYTES: u64 = 64 << 20;

/// Bytes in bulk space. The last holder of `extents` gives the space back.
#[derive(Clone)]
pub(crate) struct Blob {
    pub extents: Rc<ExtentSet>,
    /// In bytes, a multiple of 4 KiB only if its writer made it so.
    pub length: u64,
}

impl Blob {
    /// A blob that is stored in `extents`, which the caller has claimed.
    pub fn new(extents: Vec<Extent>, length: u64, registry: &Rc<ExtentRegistry>) -> Blob {
        let extents = ExtentSet::new(extents, registry);
        Blob { extents, length }
    }
    /// Reads `length` bytes from `offset` on, whole pages around them, all pieces at once. Reading past the end is an error.
    pub async fn read_at(&self, io: &DriveIo, offset: u64, length: usize) -> io::Result<Bytes> {
        let skipped = (offset % PAGE_BYTES as u64) as usize;
        let mut pieces = self.read_pieces(io, offset - skipped as u64, skipped + length).await?;
        if pieces.len() == 1
            && let Some(piece) = pieces.pop()
        {
            return Ok(piece.slice(skipped..skipped + length));
        }
        let mut joined = BytesMut::with_capacity(pieces.iter().map(Bytes::len).sum());
        pieces.iter().for_each(|piece| joined.extend_from_slice(piece));
        Ok(joined.freeze().slice(skipped..skipped + length))
    }
    /// The same from a page on, in the pieces in which they are stored on the drive, up to the end of a page.
    pub async fn read_pieces(&self, io: &DriveIo, offset: u64, length: usize) -> io::Result<Vec<Bytes>> {
        let end = offset.checked_add(length as u64).filter(|end| *end <= self.length).ok_or_else(|| {
            let text = format!("{length} bytes at {offset} are outside a blob of {}", self.length);
            io::Error::new(io::ErrorKind::UnexpectedEof, text)
        })?;
        let to = end.next_multiple_of(PAGE_BYTES as u64);
        let places = self.extents.pieces(io.geometry().granule_bytes, offset, to - offset);
        let found: u64 = places.iter().map(|(_, _, length)| length).sum();
        if found != to - offset {
            let text = format!("the extents of a blob of {} bytes end before {to}", self.length);
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }
        let reads = places
            .iter()
            .map(|(segment, start, length)| io.read(Place::new(*segment, *start), *length as usize));
        let read = futures_util::future::try_join_all(reads).await?;
        Ok(read.into_iter().map(AlignedBuffer::freeze).collect())
    }
}

/// Writes one blob. Dropped before its end, it gives its space back.
pub(crate) struct BlobWriter {
    volume: Rc<Volume>,
    /// Free segments that it leaves to others.
    withheld_segments: u32,
    extents: Rc<ExtentSet>,
    /// Not written yet.
    buffer: AlignedBuffer,
    /// Written, whole pages.
    written: u64,
}

impl BlobWriter {
    /// An empty blob that checkpoints need.
    pub fn new(volume: &Rc<Volume>) -> BlobWriter {
        BlobWriter::withholding(volume, WITHHELD_FROM_INDEX)
    }
    /// An empty blob that can do without: it takes no segment when only `withheld_segments` are free.
    pub fn withholding(volume: &Rc<Volume>, withheld_segments: u32) -> BlobWriter {
        BlobWriter {
            volume: volume.clone(),
            withheld_segments,
            extents: ExtentSet::new(Vec::new(), volume.extents()),
            buffer: AlignedBuffer::with_stale_capacity(WRITE_BYTES),
            written: 0,
        }
    }
    /// An empty blob of as many bytes as `extents` hold, or fewer.
    pub fn within(volume: &Rc<Volume>, extents: Vec<Extent>) -> BlobWriter {
        let writer = BlobWriter::new(volume);
        writer.extents.extend(extents);
        writer
    }
    /// Bytes appended so far.
    pub fn length(&self) -> u64 {
        self.written + self.buffer.len() as u64
    }
    /// Appends bytes; writes when 256 KiB are together. Errors: `Full`, `Failed` with the device's words.
    pub async fn append(&mut self, bytes: &[u8]) -> Result<(), Answer> {
        let mut rest = bytes;
        while !rest.is_empty() {
            let taken = self.buffer.append(rest);
            rest = rest.get(taken..).unwrap_or_default();
            if self.buffer.len() == self.buffer.capacity() {
                self.write().await?;
            }
        }
        Ok(())
    }
    /// Writes the rest. The blob is not durable yet: flush (`Volume::flush`), then name it.
    pub async fn finish(mut self) -> Result<Blob, Answer> {
        let length = self.length();
        if !self.buffer.is_empty() {
            self.write().await?;
        }
        let granule = u64::from(self.volume.io.geometry().granule_bytes);
        self.extents.trim(length.div_ceil(granule));
        Ok(Blob {
            extents: self.extents,
            length,
        })
    }
    /// Space for `bytes` more, or for more than that.
    async fn allocate(&self, bytes: u64) -> Result<Vec<Extent>, Answer> {
        let ahead = (self.written / 16).min(MAX_AHEAD_BYTES).max(bytes);
        if self.written >= AHEAD_FROM_BYTES
            && let Ok(extents) = self.volume.allocate_own(ahead, self.withheld_segments).await
        {
            return Ok(extents);
        }
        self.volume.allocate_own(bytes, self.withheld_segments).await
    }
    async fn write(&mut self) -> Result<(), Answer> {
        let mut full = std::mem::replace(&mut self.buffer, AlignedBuffer::with_stale_capacity(WRITE_BYTES));
        full.extend_zeroed(round_to_page(full.len()) - full.len());
        let granule_bytes = self.volume.io.geometry().granule_bytes;
        let end = self.written + full.len() as u64;
        let held = self.extents.granules() * u64::from(granule_bytes);
        if held < end {
            self.extents.extend(self.allocate(end - held).await?);
        }
        let places = self.extents.pieces(granule_bytes, self.written, full.len() as u64);
        let mut rest = full.freeze();
        let mut writes = Vec::with_capacity(places.len());
        for (segment, offset, length) in places {
            let part = rest.split_to((length as usize).min(rest.len()));
            writes.push(self.volume.io.write(Place::new(segment, offset), vec![part], Durability::None));
        }
        // All writes must end before the space is freed: one still in flight would corrupt its next user's data.
        let results = futures_util::future::join_all(writes).await;
        let result: io::Result<Vec<_>> = results.into_iter().collect();
        self.written = end;
        result.map(drop).map_err(|error| {
            self.volume.health.counters.errors.add(1);
            let text = format!("a write of the index failed: {error}");
            self.volume.health.suspect(text.clone());
            Answer::Failed(text)
        })
    }
}
