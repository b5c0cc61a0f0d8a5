//! The spare of a device: a backup of its superblock and roots, far from the start, which partition tools, installers and wipes overwrite.
//! It has the layout of the start (superblock first, roots at 64 KiB).
//!
//! It is in the last MiB, in front of what others keep there: a partition table's backup takes the last 33 sectors, an old RAID superblock
//! is within the last 128 KiB. Drives that were formatted before there was a spare may have data up to there; theirs is in the unused
//! middle of the first MiB, where at least a partition table does not reach.

use crate::format::{Geometry, PAGE_BYTES, ROOT_BYTES, ROOT_SLOTS};

/// Where the first data is stored.
pub(super) const DATA_OFFSET: u64 = 1 << 20;
/// Bytes at the end of a device that hold no data.
pub(super) const END_BYTES: u64 = 1 << 20;
/// Where the roots are stored, in the spare as at the start.
pub(super) const ROOTS_OFFSET: u64 = 64 << 10;
/// Bytes of a spare.
pub(super) const SPARE_BYTES: u64 = ROOTS_OFFSET + ROOT_BYTES as u64 * ROOT_SLOTS;
/// The spare's position if the end is occupied.
pub(super) const MIDDLE: u64 = 512 << 10;

/// Where the last MiB begins, on a page.
pub(super) fn end_of(size_bytes: u64) -> u64 {
    (size_bytes / PAGE_BYTES as u64 * PAGE_BYTES as u64).saturating_sub(END_BYTES)
}

/// The places where a spare may be stored on a device of this size.
pub(super) fn spare_places(size_bytes: u64) -> [u64; 2] {
    [end_of(size_bytes), MIDDLE]
}

/// Where the spare of a drive with this cut is stored. Also where the device was made larger since.
pub(super) fn spare_place(size_bytes: u64, geometry: &Geometry) -> u64 {
    let [end, middle] = spare_places(size_bytes);
    let data_end = DATA_OFFSET.saturating_add(geometry.capacity_bytes());
    if end >= data_end { end } else { middle }
}
