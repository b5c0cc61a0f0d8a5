//! What partition tools, installers and hasty wipes do to a disk that holds a drive: they write over one of its ends.

use super::device::{Device, NODE, PATH};
use crate::random::Random;
use std::path::Path;

const SECTOR_BYTES: usize = 512;
/// A partition table without partitions: a protective MBR, the header, and 32 sectors for partitions; the backup has no MBR.
const TABLE_SECTORS: usize = 34;
const MIB: u64 = 1 << 20;

/// Overwrites the start or the end of a device; returns a description.
pub fn write_over_an_end(device: &Device, random: &mut Random) -> String {
    let size = device.size_bytes();
    let length = random.between(1, 256) * 4096;
    let (text, pieces) = match random.below(5) {
        0 => ("a partition table is made".to_owned(), table(size)),
        1 => ("the first MiB is zeroed".to_owned(), vec![(0, vec![0; MIB as usize])]),
        2 | 3 => (format!("the first {length} bytes are zeroed"), vec![(0, vec![0; length as usize])]),
        _ => {
            let garbage = (0..length).map(|_| random.below(256) as u8).collect();
            (format!("the last {length} bytes are written over"), vec![(size - length, garbage)])
        }
    };
    for (offset, bytes) in pieces {
        device
            .world
            .overwrite(NODE, Path::new(PATH), offset, &bytes)
            .expect("a device to write over");
    }
    text
}

/// The table and its backup, with their offsets.
fn table(size: u64) -> Vec<(u64, Vec<u8>)> {
    let mut start = vec![0; TABLE_SECTORS * SECTOR_BYTES];
    start[450] = 0xee;
    start[510..512].copy_from_slice(&[0x55, 0xaa]);
    start[SECTOR_BYTES..SECTOR_BYTES + 8].copy_from_slice(b"EFI PART");
    let mut backup = vec![0; (TABLE_SECTORS - 1) * SECTOR_BYTES];
    let header = backup.len() - SECTOR_BYTES;
    backup[header..header + 8].copy_from_slice(b"EFI PART");
    vec![(0, start), (size - backup.len() as u64, backup)]
}
