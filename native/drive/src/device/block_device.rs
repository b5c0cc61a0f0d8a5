//! A drive on a raw block device: every part at a fixed offset, without a filesystem.

use crate::device::opening::{open_locked, opening};
use crate::device::region::Region;
use crate::device::spare::{DATA_OFFSET, END_BYTES, ROOTS_OFFSET, SPARE_BYTES, end_of, spare_place, spare_places};
use crate::format::{Geometry, PAGE_BYTES, SUPERBLOCK_BYTES, Superblock, SuperblockError};
use crate::health::state::OpenError;
use openlake_io::{AlignedBuffer, Durability, File, OpenOptions, Runtime};
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};

pub(super) const FORMAT_MARK_OFFSET: u64 = 8 << 10;
pub(super) const FORMAT_MARK: [u8; 8] = *b"OLFORMAT";

/// The device of a drive, opened exclusively, so that it cannot be mounted meanwhile.
pub(crate) struct BlockDevice {
    runtime: Runtime,
    path: PathBuf,
    /// Filesystem and number of the node that the path led to.
    node: Option<(u64, u64)>,
    pub(super) file: File,
    pub(super) size_bytes: u64,
}

fn node_at(runtime: &Runtime, path: &Path) -> io::Result<(u64, u64)> {
    let info = runtime.info(path)?;
    Ok((info.device, info.inode))
}

impl BlockDevice {
    /// Opens a block device; `Busy` when it is mounted, part of an array, or another process's drive.
    pub async fn open(runtime: &Runtime, path: &Path) -> Result<BlockDevice, OpenError> {
        let opened = open_locked(runtime, path, &OpenOptions::default()).await;
        BlockDevice::new(runtime, path, opened)
    }
    /// Opens a block device to read it, even while others use it.
    pub async fn look(runtime: &Runtime, path: &Path) -> Result<BlockDevice, OpenError> {
        BlockDevice::new(runtime, path, runtime.open(path, &OpenOptions::default()).await)
    }
    fn new(runtime: &Runtime, path: &Path, opened: io::Result<File>) -> Result<BlockDevice, OpenError> {
        let file = opened.map_err(|error| opening(path, &error))?;
        let size_bytes = file.size_bytes().map_err(|error| opening(path, &error))?;
        if size_bytes < DATA_OFFSET + END_BYTES {
            let text = format!("{} has {size_bytes} bytes, too small for a drive", path.display());
            return Err(OpenError::Unavailable(text));
        }
        Ok(BlockDevice {
            runtime: runtime.clone(),
            path: path.to_owned(),
            node: node_at(runtime, path).ok(),
            file,
            size_bytes,
        })
    }
    /// Whether its path leads to another device, or to none: the kernel removes the node of one that was pulled.
    pub fn is_gone(&self) -> bool {
        match node_at(&self.runtime, &self.path) {
            Ok(node) => self.node.is_some_and(|known| known != node),
            Err(error) => error.kind() == io::ErrorKind::NotFound,
        }
    }
    /// Its path.
    pub fn path(&self) -> &Path {
        &self.path
    }
    /// Bytes behind the fixed parts at the start: what a drive may have used before there was a spare.
    pub fn data_bytes(&self) -> u64 {
        self.size_bytes.saturating_sub(DATA_OFFSET)
    }
    /// Bytes that a new drive may use.
    pub fn room_bytes(&self) -> u64 {
        end_of(self.size_bytes).saturating_sub(DATA_OFFSET)
    }
    /// Sets or clears the mark of a format in flight.
    pub async fn set_format_mark(&self, set: bool) -> io::Result<()> {
        let mut page = [0; PAGE_BYTES];
        if set {
            page[..FORMAT_MARK.len()].copy_from_slice(&FORMAT_MARK);
        }
        Region::new(self.file.clone(), FORMAT_MARK_OFFSET).write_page(0, &page).await
    }
    /// One copy of the superblock.
    pub fn superblock(&self, copy: usize) -> Region {
        Region::new(self.file.clone(), (copy * SUPERBLOCK_BYTES) as u64)
    }
    /// The superblock in the spare, if there is one; an error explains why this program cannot use it.
    pub async fn spare_superblock(&self) -> Result<Option<Superblock>, String> {
        for place in spare_places(self.size_bytes) {
            let Ok(page) = self.file.read(place, SUPERBLOCK_BYTES).await else {
                continue;
            };
            match Superblock::decode(page.as_slice()) {
                // Elsewhere it is part of the data, or of a device that had another size.
                Ok(found) if spare_place(self.size_bytes, &found.geometry) == place => return Ok(Some(found)),
                Ok(_) | Err(SuperblockError::Invalid) => {}
                Err(SuperblockError::OtherVersion(text)) => return Err(text),
            }
        }
        Ok(None)
    }
    /// The roots.
    pub fn roots(&self) -> Region {
        Region::new(self.file.clone(), ROOTS_OFFSET)
    }
    /// The spare of a drive with this cut.
    pub fn spare(&self, geometry: &Geometry) -> Region {
        Region::new(self.file.clone(), spare_place(self.size_bytes, geometry))
    }
    /// The roots in it.
    pub fn spare_roots(&self, geometry: &Geometry) -> Region {
        Region::new(self.file.clone(), spare_place(self.size_bytes, geometry) + ROOTS_OFFSET)
    }
    /// Zeroes what is at both ends and not part of a drive with this geometry. Otherwise a partition tool may restore the backup table from
    /// the end over the start.
    pub async fn clear_around(&self, geometry: &Geometry) -> io::Result<()> {
        let spare = spare_place(self.size_bytes, geometry);
        let data_end = DATA_OFFSET + geometry.capacity_bytes();
        let behind_roots = SPARE_BYTES..spare.clamp(SPARE_BYTES, DATA_OFFSET);
        let behind_spare = spare.saturating_add(SPARE_BYTES).min(DATA_OFFSET)..DATA_OFFSET;
        let end = data_end.max(end_of(self.size_bytes) + SPARE_BYTES)..self.size_bytes;
        for range in [FORMAT_MARK_OFFSET..ROOTS_OFFSET, behind_roots, behind_spare, end] {
            self.write_zeros(range).await?;
        }
        Ok(())
    }
    /// Writes zeros over the last MiB.
    pub async fn clear_end(&self) -> io::Result<()> {
        self.write_zeros(end_of(self.size_bytes)..self.size_bytes).await
    }
    /// Writes zeros over both ends and all that a drive would be known by.
    pub async fn wipe(&self) -> io::Result<()> {
        for place in self.log_pages().await {
            self.write_zeros(place..place + PAGE_BYTES as u64).await?;
        }
        self.clear_end().await?;
        self.write_zeros(0..DATA_OFFSET).await
    }
    async fn write_zeros(&self, range: Range<u64>) -> io::Result<()> {
        let length = range.end.saturating_sub(range.start) as usize;
        if length == 0 {
            return Ok(());
        }
        let mut zeros = AlignedBuffer::with_capacity(length);
        zeros.set_len(length);
        self.file.write(range.start, vec![zeros.freeze()], Durability::Sync).await
    }
    /// All containers: the data region cut up.
    pub fn containers(&self, geometry: &Geometry) -> io::Result<Vec<Region>> {
        if geometry.capacity_bytes() > self.data_bytes() {
            let text = format!(
                "the drive was formatted for {} bytes of data, the device has room for {}",
                geometry.capacity_bytes(),
                self.data_bytes()
            );
            return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
        }
        let regions = (0..geometry.containers()).map(|number| {
            let base = DATA_OFFSET + u64::from(number) * geometry.container_bytes;
            Region::new(self.file.clone(), base)
        });
        Ok(regions.collect())
    }
}
