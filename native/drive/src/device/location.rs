//! A drive's location: a directory on a filesystem, or a raw block device. Both hold the same parts (two superblocks, roots, data), here as
//! regions; nothing above this folder distinguishes them.
//!
//! ```text
//!  part            in a directory          on a device
//!  superblocks     superblock.0, .1        at 0 and 4 KiB
//!  format mark     formatting              at 8 KiB
//!  roots           roots                   at 64 KiB
//!  data            data.0000, data.0001 …  from 1 MiB on
//!  spare           none                    superblock and roots once more, where the last MiB begins
//!  lock            lock                    the device itself, opened exclusively
//! ```
//! All writes to superblocks and roots go to the spare as well, those of a drive without one when it is opened. It is read where the start
//! was overwritten. Where data reaches into the last MiB, on drives that were formatted before there were spares, it is at 512 KiB.

use crate::device::block_device::BlockDevice;
use crate::device::directory::Directory;
use crate::device::opening::{Contents, opening};
use crate::device::options::{Adoption, DriveOptions, MountCheck};
use crate::device::region::Region;
use crate::device::storage;
use crate::format::{Geometry, ROOT_BYTES, ROOT_SLOTS, SUPERBLOCK_BYTES, SUPERBLOCK_COPIES, Superblock};
use crate::health::state::OpenError;
use openlake_io::{AlignedBuffer, Durability, Runtime};
use std::io;
use std::path::Path;

/// The place of one drive, locked against other processes.
pub(crate) enum Location {
    Directory(Directory),
    BlockDevice(BlockDevice),
}

impl Location {
    /// Finds and locks the place that the options name. A blank one is taken only where they allow to format it.
    pub async fn open(runtime: &Runtime, options: &DriveOptions) -> Result<(Location, Contents), OpenError> {
        let path = &options.path;
        let info = runtime.info(path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => OpenError::Unavailable(format!("{} does not exist", path.display())),
            _ => opening(path, &error),
        })?;
        if info.is_block_device {
            let device = BlockDevice::open(runtime, path).await?;
            let contents = device.contents().await?;
            if contents == Contents::Blank {
                check_allowed(options)?;
            }
            return Ok((Location::BlockDevice(device), contents));
        }
        if !info.is_directory {
            let text = format!("{} is neither a directory nor a block device", path.display());
            return Err(OpenError::Unavailable(text));
        }
        let mut directory = Directory::find(runtime, path, options.mount_check, info.device)?;
        let contents = directory.contents().await?;
        if contents == Contents::Blank {
            check_allowed(options)?;
            storage::check_blank(runtime, options).await?;
        }
        directory.lock().await?;
        Ok((Location::Directory(directory), contents))
    }
    /// The place at a path as it is, to read it only; others may use it.
    pub async fn look(runtime: &Runtime, path: &Path) -> Result<Location, OpenError> {
        let info = runtime.info(path).map_err(|error| opening(path, &error))?;
        if info.is_block_device {
            return Ok(Location::BlockDevice(BlockDevice::look(runtime, path).await?));
        }
        if !info.is_directory {
            let text = format!("{} is neither a directory nor a block device", path.display());
            return Err(OpenError::Unavailable(text));
        }
        Ok(Location::Directory(Directory::find(
            runtime,
            path,
            MountCheck::Directory,
            info.device,
        )?))
    }
    /// The same, locked, whatever it holds.
    pub async fn hold(runtime: &Runtime, path: &Path) -> Result<Location, OpenError> {
        match Location::look(runtime, path).await? {
            Location::BlockDevice(_) => Ok(Location::BlockDevice(BlockDevice::open(runtime, path).await?)),
            Location::Directory(mut directory) => {
                if !matches!(directory.contents().await, Ok(Contents::Blank)) {
                    directory.lock().await?;
                }
                Ok(Location::Directory(directory))
            }
        }
    }
    /// Makes it blank, whatever it holds.
    pub async fn wipe(&self) -> io::Result<()> {
        match self {
            Location::Directory(directory) => directory.wipe().await,
            Location::BlockDevice(device) => device.wipe().await,
        }
    }
    /// Where, for people.
    pub fn path(&self) -> &Path {
        match self {
            Location::Directory(directory) => directory.path(),
            Location::BlockDevice(device) => device.path(),
        }
    }
    /// Whether other processes are kept out.
    pub fn is_locked(&self) -> bool {
        match self {
            Location::Directory(directory) => directory.is_locked(),
            // Opened exclusively, by the kernel itself.
            Location::BlockDevice(_) => true,
        }
    }
    /// The disk beneath has no filesystem, so its data region needs neither files nor zeros written ahead.
    pub fn is_device(&self) -> bool {
        matches!(self, Location::BlockDevice(_))
    }
    /// What became of its files, where they are not at their place.
    pub fn what_is_gone(&self) -> Option<String> {
        match self {
            Location::Directory(directory) => directory.what_is_gone(),
            // A removed device returns errors.
            Location::BlockDevice(_) => None,
        }
    }
    /// Whether its place leads to something else now, or to nothing.
    pub fn is_gone(&self) -> bool {
        match self {
            Location::Directory(directory) => directory.is_gone(),
            Location::BlockDevice(device) => device.is_gone(),
        }
    }
    /// Bytes that a drive of default size may use.
    pub fn default_capacity_bytes(&self) -> io::Result<u64> {
        match self {
            Location::Directory(directory) => directory.default_capacity_bytes(),
            Location::BlockDevice(device) => Ok(device.room_bytes()),
        }
    }
    /// Whether cache buckets may take `bytes` more of the filesystem.
    pub fn has_room_for_cache(&self, bytes: u64) -> bool {
        match self {
            Location::Directory(directory) => directory.has_room_for_cache(bytes),
            Location::BlockDevice(_) => false,
        }
    }
    /// As much of a configured capacity as leaves room for all other parts.
    pub fn fit_capacity_bytes(&self, capacity: u64) -> u64 {
        match self {
            Location::Directory(_) => capacity,
            Location::BlockDevice(device) => capacity.min(device.room_bytes()),
        }
    }
    /// Most bytes that may be configured for a drive here, where that is known.
    pub fn capacity_limit_bytes(&self) -> Option<u64> {
        match self {
            Location::Directory(_) => None,
            Location::BlockDevice(device) => Some(device.data_bytes()),
        }
    }
    /// Marks that a format is in flight, and removes what is stored there.
    pub async fn begin_format(&self) -> io::Result<()> {
        match self {
            Location::Directory(directory) => directory.begin_format().await,
            Location::BlockDevice(device) => {
                device.set_format_mark(true).await?;
                device.clear_end().await
            }
        }
    }
    /// Makes the region of roots, all zeros.
    pub async fn make_roots(&self) -> io::Result<Region> {
        let roots = match self {
            Location::Directory(directory) => directory.make_roots().await?,
            Location::BlockDevice(device) => device.roots(),
        };
        let length = ROOT_BYTES * ROOT_SLOTS as usize;
        let mut zeros = AlignedBuffer::with_capacity(length);
        zeros.set_len(length);
        roots.write(0, vec![zeros.freeze()], Durability::None).await?;
        roots.file().flush().await?;
        Ok(roots)
    }
    /// Writes the first superblocks of a formatted drive: it is one from then on. It gets its spare when it is opened.
    pub async fn finish_format(&self, superblock: &Superblock) -> io::Result<()> {
        match self {
            Location::Directory(directory) => directory.finish_format(superblock).await,
            Location::BlockDevice(device) => {
                for copy in 0..SUPERBLOCK_COPIES {
                    device.superblock(copy).write_page(0, &superblock.encode()).await?;
                }
                device.set_format_mark(false).await
            }
        }
    }
    /// The page of one copy of the superblock, if it can be read.
    pub async fn read_superblock(&self, copy: usize) -> Option<AlignedBuffer> {
        let region = match self {
            Location::Directory(directory) => directory.superblock(copy, false).await.ok()?,
            Location::BlockDevice(device) => device.superblock(copy),
        };
        region.read(0, SUPERBLOCK_BYTES).await.ok()
    }
    /// Writes all copies, one after the other; the spare last, as the others count before it.
    pub async fn write_superblock(&self, superblock: &Superblock) -> io::Result<()> {
        for copy in 0..SUPERBLOCK_COPIES {
            let region = match self {
                Location::Directory(directory) => directory.superblock(copy, true).await?,
                Location::BlockDevice(device) => device.superblock(copy),
            };
            region.write_page(0, &superblock.encode()).await?;
        }
        match self {
            Location::Directory(directory) => directory.sync().await,
            Location::BlockDevice(device) => device.spare(&superblock.geometry).write_page(0, &superblock.encode()).await,
        }
    }
    /// The region of roots, and the one that gets them as well.
    pub async fn roots(&self, geometry: &Geometry) -> io::Result<(Region, Option<Region>)> {
        match self {
            Location::Directory(directory) => Ok((directory.roots().await?, None)),
            Location::BlockDevice(device) => Ok((device.roots(), Some(device.spare_roots(geometry)))),
        }
    }
    /// The containers that exist, in order of their numbers up to the first that is missing.
    pub async fn containers(&self, geometry: &Geometry) -> io::Result<Vec<Region>> {
        match self {
            Location::Directory(directory) => directory.containers(geometry).await,
            Location::BlockDevice(device) => device.containers(geometry),
        }
    }
    /// Makes a container of `length` bytes, durably.
    pub async fn make_container(&self, number: u32, length: u64) -> io::Result<Region> {
        match self {
            Location::Directory(directory) => directory.make_container(number, length).await,
            Location::BlockDevice(_) => Err(io::Error::new(
                io::ErrorKind::StorageFull,
                "a raw device cannot be extended by a container",
            )),
        }
    }
}

/// Whether the options allow to format a blank drive.
fn check_allowed(options: &DriveOptions) -> Result<(), OpenError> {
    if options.adoption != Adoption::Refuse {
        return Ok(());
    }
    let (path, set, slot) = (options.path.display(), options.set, options.slot);
    let text = format!("{path} is blank, but set {set} slot {slot} had a drive before; is the correct device mounted there?");
    Err(OpenError::Blank(text))
}
