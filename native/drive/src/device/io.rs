//! A drive's data I/O: maps places to bytes. Segments are in containers, which are regions of the drive's location.

use crate::device::location::Location;
use crate::device::region::Region;
use crate::format::{Extent, Geometry, PAGE_BYTES, Place, SUPERBLOCK_COPIES};
use crate::health::counters::Counters;
use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_io::{AlignedBuffer, Durability, Instant, Runtime};
use std::cell::{Cell, RefCell};
use std::io;
use std::rc::Rc;
use std::time::Duration;

/// Maximum size of one write of zeros: small compared with a segment, large enough to be efficient.
pub(crate) const ZEROS_BYTES: usize = 1 << 20;
/// Such a write repeats a buffer of this size, so that only this much memory is cleared.
const ZEROS_BUFFER_BYTES: usize = 64 << 10;

/// Containers flushed at the same time. The kernel has some threads of this core for all of its drives, and each flush takes one: a device
/// that hangs must not take them all.
const FLUSHES: usize = 4;

/// On a filesystem without space for a container another try is made after this time.
const GROW_AGAIN: Duration = Duration::from_secs(60);

/// If no I/O completes for this long, the device hangs. New requests are refused, or they would pile up in memory. No request lives longer.
const SILENT_AFTER: Duration = Duration::from_secs(3);

/// The containers of one drive.
pub(crate) struct DriveIo {
    runtime: Runtime,
    location: Location,
    geometry: Geometry,
    containers: RefCell<Vec<Region>>,
    /// Containers written since their last flush began; at first all, as the process before may have left some unflushed.
    dirty: RefCell<Vec<bool>>,
    /// See [`DriveIo::failed_flushes`].
    failed_flushes: Cell<u64>,
    /// After a container that could not be made no other one is tried before this time.
    grow_after: Cell<Instant>,
    /// Operations in flight, and when the device last ended one, or was given the first of them.
    asked: Cell<(u32, Instant)>,
    counters: Rc<Counters>,
}

/// A device operation, in flight while this guard lives.
struct Asking<'io>(&'io DriveIo);

impl DriveIo {
    /// Opens the containers that exist.
    pub async fn open(runtime: &Runtime, location: Location, geometry: Geometry, counters: Rc<Counters>) -> io::Result<DriveIo> {
        let containers = location.containers(&geometry).await?;
        let dirty = RefCell::new(vec![true; containers.len()]);
        Ok(DriveIo {
            runtime: runtime.clone(),
            location,
            geometry,
            containers: RefCell::new(containers),
            dirty,
            failed_flushes: Cell::new(0),
            grow_after: Cell::new(Instant(0)),
            asked: Cell::new((0, Instant(0))),
            counters,
        })
    }
    /// Where the drive is stored.
    pub fn location(&self) -> &Location {
        &self.location
    }
    /// Lets go of the containers.
    pub fn into_location(self) -> Location {
        self.location
    }
    /// What is counted of it.
    pub fn counters(&self) -> &Rc<Counters> {
        &self.counters
    }
    /// The cut of the space.
    pub fn geometry(&self) -> &Geometry {
        &self.geometry
    }
    /// Segments in existing containers.
    pub fn made_segments(&self) -> u32 {
        let made = self.containers.borrow().len() as u32;
        self.geometry.segments_of_container(made).start
    }
    /// Whether another container may be made.
    pub fn may_grow(&self) -> bool {
        let is_complete = self.containers.borrow().len() as u32 >= self.geometry.containers();
        !is_complete && self.runtime.now() >= self.grow_after.get()
    }
    /// No further container can be made for now.
    pub fn stop_growing(&self) {
        self.grow_after.set(self.runtime.now().after(GROW_AGAIN));
    }
    /// Whether the filesystem has so much free space that cache buckets may have the next container.
    pub fn has_room_for_cache_container(&self) -> bool {
        self.location.has_room_for_cache(self.next_container().1)
    }
    /// Number and bytes of the next container.
    fn next_container(&self) -> (u32, u64) {
        let number = self.containers.borrow().len() as u32;
        let segments = self.geometry.segments_of_container(number);
        (
            number,
            u64::from(segments.end - segments.start) * u64::from(self.geometry.segment_bytes),
        )
    }
    /// Makes the next container.
    pub async fn make_container(&self) -> io::Result<()> {
        let (number, length) = self.next_container();
        let made = self.location.make_container(number, length).await;
        let is_full = |error: &io::Error| matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        let region = made.inspect_err(|error| {
            if !is_full(error) {
                self.note_failed_flush();
            }
        })?;
        self.containers.borrow_mut().push(region);
        self.dirty.borrow_mut().push(false);
        Ok(())
    }

    fn ask(&self, now: Instant) -> Asking<'_> {
        let (count, since) = self.asked.get();
        self.asked.set((count + 1, if count == 0 { now } else { since }));
        Asking(self)
    }
    /// How long the device has ended nothing, though it was asked to.
    fn silence(&self) -> Duration {
        match self.asked.get() {
            (0, _) => Duration::ZERO,
            (_, since) => self.runtime.now().since(since),
        }
    }

    /// Why the device is taken to hang, if so.
    pub fn why_silent(&self) -> Option<String> {
        let seconds = SILENT_AFTER.as_secs();
        (self.silence() > SILENT_AFTER).then(|| format!("its device has not responded for more than {seconds} s"))
    }

    fn locate(&self, place: Place) -> io::Result<(Region, usize, u64)> {
        let per_container = self.geometry.segments_per_container();
        let container = (place.segment() / per_container) as usize;
        let within = u64::from(place.segment() % per_container) * u64::from(self.geometry.segment_bytes);
        match self.containers.borrow().get(container) {
            Some(region) => Ok((region.clone(), container, within + u64::from(place.offset()))),
            None => Err(io::Error::new(
                io::ErrorKind::NotFound,
                format!("segment {} is in no container", place.segment()),
            )),
        }
    }
    /// Reads `length` bytes; place and length are whole pages. A short read is an error.
    pub async fn read(&self, place: Place, length: usize) -> io::Result<AlignedBuffer> {
        let (region, _, offset) = self.locate(place)?;
        self.counters.reads.add(1);
        let start = self.runtime.now();
        let _asking = self.ask(start);
        let buffer = region.read(offset, length).await?;
        self.counters.read_bytes.add(length as u64);
        self.counters.read_latency.add(start, self.runtime.now());
        if buffer.len() < length {
            let text = format!(
                "read {} of {length} bytes of segment {} at {}",
                buffer.len(),
                place.segment(),
                place.offset()
            );
            return Err(io::Error::new(io::ErrorKind::UnexpectedEof, text));
        }
        Ok(buffer)
    }
    /// How many durable writes and flushes have failed. Each may have lost any earlier unflushed write: the device reports a cache loss
    /// once, and the next flush succeeds as if nothing were missing.
    pub fn failed_flushes(&self) -> u64 {
        self.failed_flushes.get()
    }
    /// A durable write or a flush failed, here or elsewhere on the same device.
    pub fn note_failed_flush(&self) {
        self.failed_flushes.set(self.failed_flushes.get() + 1);
    }
    /// Whether anything can be read just now: a superblock, of which there are two.
    pub async fn answers(&self) -> bool {
        for copy in 0..SUPERBLOCK_COPIES {
            if self.location.read_superblock(copy).await.is_some() {
                return true;
            }
        }
        false
    }
    /// Writes whole aligned pages at a page.
    pub async fn write(&self, place: Place, buffers: Vec<Bytes>, durability: Durability) -> io::Result<()> {
        let (region, container, offset) = self.locate(place)?;
        self.count_write(&buffers);
        let start = self.runtime.now();
        let _asking = self.ask(start);
        let result = region.write(offset, buffers, durability).await;
        if durability == Durability::Sync {
            self.counters.write_latency.add(start, self.runtime.now());
            if result.is_err() {
                self.note_failed_flush();
            }
        }
        if durability == Durability::None
            && let Some(dirty) = self.dirty.borrow_mut().get_mut(container)
        {
            *dirty = true;
        }
        result
    }
    /// Writes whole aligned pages that need not survive a power cut. No later flush is made for their sake.
    pub async fn write_unflushed(&self, place: Place, buffers: Vec<Bytes>) -> io::Result<()> {
        let (region, _, offset) = self.locate(place)?;
        self.count_write(&buffers);
        let _asking = self.ask(self.runtime.now());
        region.write(offset, buffers, Durability::None).await
    }
    /// Discards an extent. A slow discard does not make the device count as silent: reads and writes show whether it hangs.
    pub async fn discard(&self, extent: Extent) -> io::Result<()> {
        let granule_bytes = self.geometry.granule_bytes;
        let (region, _, offset) = self.locate(Place::new(extent.segment, u32::from(extent.first) * granule_bytes))?;
        let bytes = u64::from(extent.granules) * u64::from(granule_bytes);
        region.discard(offset, bytes).await?;
        self.counters.discards.add(1);
        self.counters.discarded_bytes.add(bytes);
        Ok(())
    }
    fn count_write(&self, buffers: &[Bytes]) {
        self.counters.writes.add(1);
        self.counters
            .written_bytes
            .add(buffers.iter().map(|buffer| buffer.len() as u64).sum());
    }
    /// Makes durable all plain writes that completed before.
    pub async fn flush(&self) -> io::Result<()> {
        let mut written: Vec<Region> = {
            let (containers, mut dirty) = (self.containers.borrow(), self.dirty.borrow_mut());
            let marked = containers
                .iter()
                .zip(dirty.iter_mut())
                .filter_map(|(region, dirty)| std::mem::take(dirty).then(|| region.clone()));
            marked.collect()
        };
        if self.location.is_device() {
            // One flush of the device covers all its containers.
            written.truncate(1);
        }
        self.counters.flushes.add(written.len() as u64);
        let start = self.runtime.now();
        let flushes = stream::iter(written).map(|region| async move {
            let _asking = self.ask(self.runtime.now());
            region.file().flush().await
        });
        let result = flushes.buffer_unordered(FLUSHES).try_collect::<()>().await;
        self.counters.flush_latency.add(start, self.runtime.now());
        result
    }
    /// Writes the first page of a segment durably.
    pub async fn write_first_page(&self, segment: u32, bytes: &[u8; PAGE_BYTES]) -> io::Result<()> {
        let mut page = AlignedBuffer::with_capacity(PAGE_BYTES);
        page.append(bytes);
        self.write(Place::new(segment, 0), vec![page.freeze()], Durability::Sync).await
    }
    /// Writes a page of zeros durably.
    pub async fn write_zero_page(&self, place: Place) -> io::Result<()> {
        let mut page = AlignedBuffer::with_capacity(PAGE_BYTES);
        page.set_len(PAGE_BYTES);
        self.write(place, vec![page.freeze()], Durability::Sync).await
    }
    /// Writes zeros durably from `offset` of a segment on, one write; returns how many bytes.
    pub async fn write_zeros(&self, segment: u32, offset: u32) -> io::Result<u32> {
        let length = ZEROS_BYTES.min((self.geometry.segment_bytes - offset) as usize);
        let mut zeros = AlignedBuffer::with_capacity(ZEROS_BUFFER_BYTES);
        zeros.set_len(ZEROS_BUFFER_BYTES);
        let zeros = zeros.freeze();
        let starts = (0..length).step_by(ZEROS_BUFFER_BYTES);
        let buffers = starts.map(|start| zeros.slice(..ZEROS_BUFFER_BYTES.min(length - start)));
        self.write(Place::new(segment, offset), buffers.collect(), Durability::Sync).await?;
        Ok(length as u32)
    }
}

impl Drop for Asking<'_> {
    fn drop(&mut self) {
        let (count, _) = self.0.asked.get();
        self.0.asked.set((count - 1, self.0.runtime.now()));
    }
}
