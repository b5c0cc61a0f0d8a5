//! Opens and lists files.

use crate::engine::file_options::{FileInfo, OpenOptions};
use crate::process::calls::check;
use std::ffi::CString;
use std::io;
use std::os::fd::{AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;

/// Opens as asked; direct I/O unless `buffered`.
pub(crate) fn open(path: &Path, options: &OpenOptions) -> io::Result<OwnedFd> {
    let locks_device = options.lock && std::fs::metadata(path).is_ok_and(|found| found.file_type().is_block_device());
    let mut open = std::fs::OpenOptions::new();
    open.read(true)
        .write(options.write)
        .create(options.create)
        .create_new(options.create && options.create_new);
    #[cfg(target_os = "linux")]
    {
        use std::os::unix::fs::OpenOptionsExt;
        let direct = if options.buffered { 0 } else { libc::O_DIRECT };
        // Keeps others from mounting the device or opening it in this way, and fails if someone has.
        let exclusive = if locks_device { libc::O_EXCL } else { 0 };
        open.custom_flags(direct | exclusive);
    }
    let descriptor = OwnedFd::from(open.open(path)?);
    #[cfg(target_os = "macos")]
    if !options.buffered {
        // SAFETY: a plain flag of an open descriptor.
        check(unsafe { libc::fcntl(descriptor.as_raw_fd(), libc::F_NOCACHE, 1) })?;
    }
    // On Linux, O_EXCL has locked the device. With a lock on top, udev could not look at it.
    if options.lock && !(locks_device && cfg!(target_os = "linux")) {
        // SAFETY: no pointers are involved.
        let locked = check(unsafe { libc::flock(descriptor.as_raw_fd(), libc::LOCK_EX | libc::LOCK_NB) });
        locked.map_err(|error| match error.kind() {
            io::ErrorKind::WouldBlock => error,
            _ => io::Error::new(error.kind(), format!("its filesystem does not support locks: {error}")),
        })?;
    }
    Ok(descriptor)
}

/// Metadata, following symbolic links.
pub(crate) fn info(path: &Path) -> io::Result<FileInfo> {
    let metadata = std::fs::metadata(path)?;
    let kind = metadata.file_type();
    Ok(FileInfo {
        size_bytes: metadata.len(),
        is_directory: kind.is_dir(),
        is_block_device: kind.is_block_device(),
        device: metadata.dev(),
        inode: metadata.ino(),
    })
}

/// Names in a folder, sorted, without those that are not UTF-8.
pub(crate) fn list_directory(path: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in std::fs::read_dir(path)? {
        if let Ok(name) = entry?.file_name().into_string() {
            names.push(name);
        }
    }
    names.sort_unstable();
    Ok(names)
}

/// Creates one directory; fine if it exists.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    match std::fs::create_dir(path) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists && path.is_dir() => Ok(()),
        result => result,
    }
}

/// Bytes that are free for unprivileged users, and bytes in total.
pub(crate) fn space(path: &Path) -> io::Result<(u64, u64)> {
    let name = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: statvfs is plain old data, for which all zeros is a valid value.
    let mut info: libc::statvfs = unsafe { std::mem::zeroed() };
    // SAFETY: `name` ends with a zero byte and both outlive the call.
    check(unsafe { libc::statvfs(name.as_ptr(), &mut info) })?;
    let block_bytes = info.f_frsize as u64;
    Ok((info.f_bavail as u64 * block_bytes, info.f_blocks as u64 * block_bytes))
}
