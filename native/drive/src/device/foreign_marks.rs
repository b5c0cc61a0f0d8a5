//! Recognizes foreign data on a device: filesystems, members of arrays and volume groups, partition tables. Uses the same signatures as
//! `blkid` and the Linux kernel.

/// A mark, where it is stored and what it means.
const MARKS: [(usize, &[u8], &str); 18] = [
    (0, b"XFSB", "an XFS filesystem"),
    (1080, b"\x53\xef", "an ext2, ext3 or ext4 filesystem"),
    (65_600, b"_BHRfS_M", "a btrfs filesystem"),
    (
        4096 + 24,
        b"\xc6\x85\x73\xf6\x4e\x1a\x45\xca\x82\x65\xf5\x7f\x48\xba\x6d\x81",
        "a bcachefs filesystem",
    ),
    (131_072, b"\x0c\xb1\xba\x00\x00\x00\x00\x00", "a ZFS pool member"),
    (3, b"NTFS    ", "an NTFS filesystem"),
    (3, b"EXFAT   ", "an exFAT filesystem"),
    (82, b"FAT32   ", "a FAT filesystem"),
    (54, b"FAT1", "a FAT filesystem"),
    (0, b"LUKS\xba\xbe", "an encrypted volume (LUKS)"),
    (0, b"LABELONE", "an LVM physical volume"),
    (512, b"LABELONE", "an LVM physical volume"),
    (0, &ARRAY, "a RAID member (md)"),
    (4096, &ARRAY, "a RAID member (md)"),
    (4086, b"SWAPSPACE2", "swap space"),
    (0, b"bluestore block device", "a Ceph OSD"),
    (512, TABLE, "a partition table (GPT)"),
    (4096, TABLE, "a partition table (GPT)"),
];
/// `MD_SB_MAGIC`, little-endian.
const ARRAY: [u8; 4] = [0xfc, 0x4e, 0x2b, 0xa9];
const TABLE: &[u8] = b"EFI PART";
const BOOT_MARK_AT: usize = 510;
const BOOT_MARK: [u8; 2] = [0x55, 0xaa];
/// Four partitions of 16 bytes; the fifth byte is the kind.
const PARTITIONS_AT: usize = 446;
/// The type of a GPT's protective partition.
const PROTECTIVE: u8 = 0xee;

/// A description of what begins with these bytes; `None` if they match no signature.
pub(crate) fn name_mark(start: &[u8]) -> Option<&'static str> {
    let has = |at: usize, mark: &[u8]| start.get(at..).is_some_and(|bytes| bytes.starts_with(mark));
    let known = MARKS.iter().find(|(at, mark, _)| has(*at, mark)).map(|(_, _, name)| *name);
    known.or_else(|| has(BOOT_MARK_AT, &BOOT_MARK).then_some("a partition table (MBR)"))
}

/// Whether a device that begins with these bytes has a partition table without partitions, and nothing behind it: what partition tools
/// make of a disk before it is used.
pub(crate) fn is_empty_table(start: &[u8]) -> bool {
    let is_zero = |bytes: &[u8]| bytes.iter().all(|byte| *byte == 0);
    let Some((boot, rest)) = start.split_at_checked(512) else {
        return false;
    };
    let (partitions, _) = boot[PARTITIONS_AT..BOOT_MARK_AT].as_chunks::<16>();
    let is_unused = |partition: &[u8; 16]| is_zero(partition) || partition[4] == PROTECTIVE;
    if boot[BOOT_MARK_AT..] != BOOT_MARK || !partitions.iter().all(is_unused) {
        return false;
    }
    // The header of a GPT takes one sector, of 512 or 4,096 bytes, behind the first.
    rest.chunks(512).enumerate().all(|(sector, bytes)| {
        let is_header = (sector == 0 || sector == 7) && bytes.starts_with(TABLE);
        is_header || is_zero(bytes)
    })
}

/// What was left at the end of a device by a use that its zeroed start ended: the backup of a partition table, or the superblock of an old
/// RAID. `end`: the last bytes of a device of `size_bytes`.
pub(crate) fn name_leftover(end: &[u8], size_bytes: u64) -> Option<&'static str> {
    let from = size_bytes - end.len() as u64;
    let has = |at: u64, mark: &[u8]| {
        let at = at.checked_sub(from).and_then(|at| usize::try_from(at).ok());
        at.and_then(|at| end.get(at..)).is_some_and(|bytes| bytes.starts_with(mark))
    };
    if [512, 4096].iter().any(|sector| has(size_bytes.saturating_sub(*sector), TABLE)) {
        return Some("the backup of a partition table (GPT)");
    }
    // Version 0.90 is in the second-to-last aligned 64 KiB, 1.0 on the last page that is 8 KiB from the end.
    let places = [
        (size_bytes & !0xffff).saturating_sub(64 << 10),
        size_bytes.saturating_sub(8 << 10) & !0xfff,
    ];
    let is_array = places.iter().any(|place| has(*place, &ARRAY));
    is_array.then_some("a legacy RAID superblock (md)")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page_with(marks: &[(usize, &[u8])]) -> Vec<u8> {
        let mut bytes = vec![0; 64 << 10];
        for (at, mark) in marks {
            bytes[*at..at + mark.len()].copy_from_slice(mark);
        }
        bytes
    }

    #[test]
    fn only_a_table_without_partitions_is_empty() {
        let boot: (usize, &[u8]) = (BOOT_MARK_AT, &BOOT_MARK);
        let protective: (usize, &[u8]) = (PARTITIONS_AT + 4, &[PROTECTIVE]);
        assert!(is_empty_table(&page_with(&[boot])));
        assert!(is_empty_table(&page_with(&[boot, protective, (512, TABLE)])));
        assert!(is_empty_table(&page_with(&[boot, protective, (4096, TABLE)])));
        assert!(!is_empty_table(&page_with(&[])), "zeros are no table");
        assert!(!is_empty_table(&page_with(&[boot, (PARTITIONS_AT + 4, &[0x83])])), "a partition");
        assert!(
            !is_empty_table(&page_with(&[boot, protective, (512, TABLE), (1024, &[1])])),
            "a partition"
        );
        assert!(!is_empty_table(&page_with(&[(0, b"XFSB")])));
    }

    #[test]
    fn leftovers_are_known_by_their_place() {
        let size = 10_000 << 10;
        let end = |at: u64, mark: &[u8]| {
            let mut bytes = vec![0; 1 << 20];
            let at = (at - (size - bytes.len() as u64)) as usize;
            bytes[at..at + mark.len()].copy_from_slice(mark);
            bytes
        };
        assert!(name_leftover(&end(size - 512, TABLE), size).is_some_and(|name| name.contains("GPT")));
        assert!(name_leftover(&end(size - (8 << 10), &ARRAY), size).is_some_and(|name| name.contains("RAID")));
        assert!(name_leftover(&end((size & !0xffff) - (64 << 10), &ARRAY), size).is_some());
        assert_eq!(name_leftover(&end(size - 1024, TABLE), size), None);
    }
}
