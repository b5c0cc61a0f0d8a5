//! The copies of a drive's superblock: chooses the valid one, and synchronizes the others.

use crate::device::location::Location;
use crate::device::roots::match_roots;
use crate::format::{SUPERBLOCK_COPIES, Superblock, SuperblockError};
use std::io;

/// The result of reading the copies.
pub(crate) struct FoundSuperblock {
    /// The valid copy with the highest sequence. One in a spare counts only where there is no other: it may be that of an earlier drive.
    pub superblock: Superblock,
    /// No copy is missing, damaged or older.
    pub is_everywhere: bool,
    /// Of those that every drive has, one or more are missing or damaged.
    pub is_damaged: bool,
}

impl Location {
    /// Reads all copies; an error explains why none can be used.
    pub async fn superblock(&self) -> Result<FoundSuperblock, String> {
        let (mut newest, mut copies): (Option<Superblock>, Vec<Option<Superblock>>) = (None, Vec::new());
        for copy in 0..SUPERBLOCK_COPIES {
            let page = self.read_superblock(copy).await;
            let found = match page.map(|page| Superblock::decode(page.as_slice())) {
                Some(Ok(found)) => Some(found),
                Some(Err(SuperblockError::OtherVersion(text))) => return Err(text),
                Some(Err(SuperblockError::Invalid)) | None => None,
            };
            if let Some(found) = &found
                && newest.as_ref().is_none_or(|newest| found.sequence > newest.sequence)
            {
                newest = Some(found.clone());
            }
            copies.push(found);
        }
        let is_damaged = copies.contains(&None);
        if let Location::BlockDevice(device) = self {
            let spare = match newest.is_some() {
                // Anything else there is replaced.
                true => device.spare_superblock().await.unwrap_or_default(),
                false => device.spare_superblock().await?,
            };
            newest = newest.or_else(|| spare.clone());
            copies.push(spare);
        }
        let superblock = newest.ok_or_else(|| "no superblock is readable".to_owned())?;
        Ok(FoundSuperblock {
            is_everywhere: copies.iter().all(|copy| copy.as_ref() == Some(&superblock)),
            is_damaged,
            superblock,
        })
    }
    /// Restores what a drive lost along with its superblock, and brings the spare's roots up to date. Runs before the superblock is
    /// written, so that after an interruption the next start finds the same state.
    pub async fn restore(&self, found: &FoundSuperblock) -> io::Result<()> {
        let Location::BlockDevice(device) = self else { return Ok(()) };
        let Superblock { geometry, salt, .. } = &found.superblock;
        if found.is_damaged {
            device.clear_around(geometry).await?;
        }
        match_roots(&device.roots(), &device.spare_roots(geometry), *salt).await
    }
}
