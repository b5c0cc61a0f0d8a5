//! Collects the facts about the storage of a path, on Linux.

use crate::engine::storage::StorageInfo;
use std::io;
use std::path::Path;

/// Facts about the storage of `path`.
#[cfg(target_os = "linux")]
pub(crate) fn facts(path: &Path) -> io::Result<StorageInfo> {
    use std::os::unix::fs::{FileTypeExt, MetadataExt};
    let metadata = std::fs::metadata(path)?;
    let is_device = metadata.file_type().is_block_device();
    let number = if is_device { metadata.rdev() } else { metadata.dev() };
    let mut facts = StorageInfo::default();
    if !is_device {
        facts.filesystem = Some(super::filesystem::of(path, number)?);
    }
    super::block_device::describe(Path::new("/sys"), number, &mut facts);
    if let Some(disk) = facts.disk.as_ref().filter(|disk| disk.starts_with("nvme")) {
        facts.wear_percent = super::wear::percent(&Path::new("/dev").join(disk));
    }
    Ok(facts)
}

/// Nothing is known on this system.
#[cfg(not(target_os = "linux"))]
pub(crate) fn facts(_path: &Path) -> io::Result<StorageInfo> {
    Ok(StorageInfo::default())
}
