//! Checks that a disk suits direct I/O in pages of 4 KiB. That works with blocks of 512 and 4,096 bytes. Larger ones are refused when a
//! file is opened, since every read would fail.
//!
//! The alignment that statx reports for a file (STATX_DIOALIGN) is what its filesystem prefers, and not what it needs. XFS with large
//! blocks would be refused for cloned files. Only the disk's logical block size is a hard limit.

use crate::memory::buffer::ALIGNMENT_BYTES;
use std::fs::Metadata;
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};

/// Refuses a file whose disk needs larger pieces than [`ALIGNMENT_BYTES`].
pub(crate) fn check(file: &Metadata) -> io::Result<()> {
    match block_bytes(file) {
        Some(bytes) if bytes > ALIGNMENT_BYTES => {
            let text = format!("its disk is read and written in blocks of {bytes} bytes, expected at most {ALIGNMENT_BYTES}");
            Err(io::Error::new(io::ErrorKind::Unsupported, text))
        }
        _ => Ok(()),
    }
}

/// The block size of a file's disk. Filesystems without a disk have none.
fn block_bytes(file: &Metadata) -> Option<usize> {
    let number = if file.file_type().is_block_device() {
        file.rdev()
    } else {
        file.dev()
    };
    let entry = format!("/sys/dev/block/{}:{}", libc::major(number), libc::minor(number));
    let read = |queue: &str| std::fs::read_to_string(format!("{entry}/{queue}/logical_block_size")).ok();
    // A partition has the queue of its disk.
    read("queue").or_else(|| read("../queue"))?.trim().parse().ok()
}
