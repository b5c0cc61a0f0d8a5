//! Classifies a device's contents: a drive, intact or with its start overwritten, foreign data, or nothing of value.

use crate::device::block_device::{BlockDevice, FORMAT_MARK, FORMAT_MARK_OFFSET};
use crate::device::foreign_marks::{is_empty_table, name_leftover, name_mark};
use crate::device::opening::{Contents, opening};
use crate::device::spare::{DATA_OFFSET, MIDDLE, ROOTS_OFFSET, SPARE_BYTES, end_of};
use crate::device::survey::Survey;
use crate::format::{BatchHeader, PAGE_BYTES, SUPERBLOCK_BYTES, SUPERBLOCK_COPIES, SUPERBLOCK_USED_BYTES, Superblock};
use crate::health::state::OpenError;
use std::collections::BTreeMap;
use std::io;

/// Segments of each size that are looked at for batches of a log.
const SEGMENTS_TRIED: u32 = 64;

/// What a device holds.
pub(crate) enum Remains {
    /// Zeros, or a format that was interrupted.
    Blank,
    /// A drive whose start is present, though possibly damaged.
    Drive,
    /// A drive that has some of its superblocks. In the place of others there is what the text names, worth something or not.
    Overwritten { found: String, is_worthless: bool },
    /// Parts of a log, and no superblock anywhere.
    Log,
    /// Something else; the text names it.
    Other(String),
}

impl BlockDevice {
    /// A drive of ours, or blank. Anything else may be of value: refused, with what to do about it.
    pub async fn contents(&self) -> Result<Contents, OpenError> {
        let path = self.path().display();
        let may_be = format!("{path} may be a drive whose first sectors were overwritten");
        let text = match self.remains().await? {
            Remains::Blank => return Ok(Contents::Blank),
            Remains::Drive | Remains::Overwritten { is_worthless: true, .. } => return Ok(Contents::Drive),
            Remains::Overwritten { found, .. } => {
                format!("{may_be}: found {found}. If that data is not needed, 'openlake drive repair {path}' recovers the drive")
            }
            Remains::Log => format!(
                "{may_be}: it contains log segments. Nothing is written to it; 'openlake drive repair {path}' reports whether it \
             can be recovered"
            ),
            Remains::Other(found) => format!(
                "{path} is neither blank nor an OpenLake drive: found {found}. If that data is not needed, 'openlake drive wipe \
             {path}' erases it"
            ),
        };
        Err(OpenError::Damaged(text))
    }
    /// Looks at both ends.
    pub async fn remains(&self) -> Result<Remains, OpenError> {
        let failed = |error: io::Error| opening(self.path(), &error);
        let mut superblocks = 0;
        for copy in 0..SUPERBLOCK_COPIES {
            // A damaged copy is still a sign that this is a drive.
            let page = self.superblock(copy).read(0, SUPERBLOCK_BYTES).await;
            superblocks += usize::from(page.is_ok_and(|page| Superblock::has_magic(page.as_slice())));
        }
        if superblocks == SUPERBLOCK_COPIES {
            return Ok(Remains::Drive);
        }
        let start = Survey::read(&self.file, 0, DATA_OFFSET as usize).await.map_err(failed)?;
        let is_spared = !matches!(self.spare_superblock().await, Ok(None));
        if superblocks > 0 || is_spared {
            let is_worthless = is_worthless(&start);
            // One copy may have been corrupted on its own.
            return Ok(match superblocks > 0 && name_mark(&start.bytes).is_none() {
                true => Remains::Drive,
                false => Remains::Overwritten {
                    found: name(&start),
                    is_worthless,
                },
            });
        }
        if is_half_formatted(&start) {
            return Ok(Remains::Blank);
        }
        if let Some(error) = start.error {
            return Err(failed(error));
        }
        if !self.log_pages().await.is_empty() {
            return Ok(Remains::Log);
        }
        if !start.is_zero() {
            return Ok(Remains::Other(name(&start)));
        }
        let from = end_of(self.size_bytes);
        let end = Survey::read(&self.file, from, (self.size_bytes - from) as usize)
            .await
            .map_err(failed)?;
        match (end.first_byte(), end.error) {
            (_, Some(error)) => Err(failed(error)),
            (None, None) => Ok(Remains::Blank),
            // A zeroed start means that all of it may go; formatting does the same to its end.
            (Some(_), None) if name_leftover(&end.bytes, self.size_bytes).is_some() => Ok(Remains::Blank),
            (Some((at, byte)), None) => Ok(Remains::Other(format!("{byte:#04x} at byte {}", from + at as u64))),
        }
    }
    /// Places where a log left batches: segments begin with them. Not all are looked at.
    pub async fn log_pages(&self) -> Vec<u64> {
        let mut places: BTreeMap<u64, Vec<u32>> = BTreeMap::new();
        // From 4 MiB to 1 GiB, the sizes that segments have.
        for shift in 22..=30 {
            for segment in 0..SEGMENTS_TRIED {
                let place = DATA_OFFSET + (u64::from(segment) << shift);
                places.entry(place).or_default().push(segment);
            }
        }
        let mut found = Vec::new();
        for (place, segments) in places.range(..end_of(self.size_bytes)) {
            if let Ok(page) = self.file.read(*place, PAGE_BYTES).await
                && BatchHeader::peek(page.as_slice()).is_some_and(|header| segments.contains(&header.segment))
            {
                found.push(*place);
            }
        }
        found
    }
}

/// Describes the contents of a device's start.
fn name(start: &Survey) -> String {
    match (name_mark(&start.bytes), start.first_byte()) {
        (Some(name), _) => name.to_owned(),
        (None, Some((at, byte))) => format!("{byte:#04x} at byte {at}"),
        (None, None) => "nothing".to_owned(),
    }
}

/// Whether the start of a drive holds only its own parts, zeros, unreadable pages, or an empty partition table.
fn is_worthless(start: &Survey) -> bool {
    let own = [ROOTS_OFFSET..SPARE_BYTES, MIDDLE..MIDDLE + SPARE_BYTES];
    let mut foreign = start.bytes.clone();
    for (page, bytes) in foreign.chunks_mut(PAGE_BYTES).enumerate() {
        let offset = (page * PAGE_BYTES) as u64;
        let is_own = own.iter().any(|own| own.contains(&offset)) && bytes.starts_with(b"OL");
        if is_own || bytes.starts_with(&FORMAT_MARK) {
            bytes.fill(0);
        } else if offset < FORMAT_MARK_OFFSET && Superblock::has_magic(bytes) {
            // A partition table may follow its fields and leave it valid.
            bytes[..SUPERBLOCK_USED_BYTES].fill(0);
        }
    }
    foreign.iter().all(|byte| *byte == 0) || is_empty_table(&foreign)
}

/// Whether a format was interrupted, as a device may lose the pages that a power cut found it writing. The mark is written before all else;
/// where itself is lost, nothing else was written yet.
fn is_half_formatted(start: &Survey) -> bool {
    let mark = FORMAT_MARK_OFFSET as usize;
    start.bytes[mark..].starts_with(&FORMAT_MARK) || (start.unreadable == [mark / PAGE_BYTES] && start.is_zero())
}
