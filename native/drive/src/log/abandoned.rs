//! Abandoned batches: data after the end of a segment that the log left early.
//!
//! A write that the device reported as failed may still have reached the medium. It looks like a valid continuation of the log, and is
//! excluded only because the next segment's open batch names an earlier end. So that open batch must not be freed before the abandoned
//! batch is gone.

use crate::device::io::DriveIo;
use crate::format::{DriveSeed, PAGE_BYTES, Place, Predecessor};
use crate::log::reader::SegmentReader;
use crate::log::recover::opening;

/// The end that a log segment's open batch names.
pub(crate) async fn named_by(io: &DriveIo, seed: DriveSeed, segment: u32) -> Option<(u64, Predecessor)> {
    let mut reader = SegmentReader::with_read_ahead(io, seed, segment, PAGE_BYTES);
    let found = reader.batch(0).await?;
    let open = opening(&found, reader.bytes(0, found.header.used as usize))?;
    Some((found.header.generation, open.predecessor?))
}

/// The position of a batch that would continue the log after an end if no open batch named that end.
pub(crate) async fn abandoned_behind(io: &DriveIo, seed: DriveSeed, end: &Predecessor) -> Option<Place> {
    let mut reader = SegmentReader::with_read_ahead(io, seed, end.segment, PAGE_BYTES);
    if end.end as usize + PAGE_BYTES > io.geometry().segment_bytes as usize {
        return None;
    }
    let found = reader.batch(end.end as usize).await;
    let continues = match found {
        Some(found) => {
            let header = &found.header;
            (header.generation, header.sequence, header.previous) == (end.generation, end.last_sequence + 1, end.last_crc)
        }
        // What cannot be read now may be readable again.
        None => reader.take_error().is_some(),
    };
    continues.then(|| Place::new(end.segment, end.end))
}
