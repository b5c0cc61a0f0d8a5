//! Searches for batches after an unreadable place in the log, to distinguish the log's end from damage.

use crate::format::PAGE_BYTES;
use crate::log::reader::{FoundBatch, SegmentReader};
use crate::log::recover::{Replay, Unfollowed, Walk};

impl<R: Replay> Walk<'_, R> {
    /// The first intact batch from `from` on, if it or a later one proves the batch `expected` to have been acknowledged.
    ///
    /// After a crash the search usually finds nothing up to the segment's end, but nothing else bounds the length of the damage.
    pub(super) async fn proof(
        &self,
        reader: &mut SegmentReader<'_>,
        from: usize,
        generation: u64,
        expected: u64,
    ) -> Result<Option<(usize, FoundBatch)>, Unfollowed> {
        if self.clean_end.is_some_and(|last| expected > last) {
            return Ok(None);
        }
        let end = self.io.geometry().segment_bytes as usize;
        let (mut first, mut from) = (None, from);
        while let Some((offset, found)) = self.next_batch(reader, from, end, generation, expected).await? {
            first = first.or(Some((offset, found)));
            if found.header.acknowledged >= expected {
                return Ok(first);
            }
            from = offset + found.header.length as usize;
        }
        Ok(None)
    }

    /// The first intact batch of a generation, with a sequence above `expected`, between two offsets.
    pub(super) async fn next_batch(
        &self,
        reader: &mut SegmentReader<'_>,
        from: usize,
        end: usize,
        generation: u64,
        expected: u64,
    ) -> Result<Option<(usize, FoundBatch)>, Unfollowed> {
        let mut offset = from;
        while offset + PAGE_BYTES <= end {
            let (found, error) = self.batch(reader, offset).await?;
            if let Some(found) = found
                && found.header.generation == generation
                && found.header.sequence > expected
            {
                return Ok(Some((offset, found)));
            }
            offset += PAGE_BYTES;
            if let Some(error) = error {
                let behind = offset;
                offset = reader.readable_from(behind).await;
                if offset + PAGE_BYTES > end {
                    // Perhaps the device was silent for a moment, and not all of this is bad.
                    self.check_answers(&error).await?;
                    offset = reader.readable_from(behind).await;
                }
            }
        }
        Ok(None)
    }
}
