//! Writes a run to bulk space as its entries come, in order.

use crate::format::PAGE_BYTES;
use crate::index::block::RunSeed;
use crate::index::run::Run;
use crate::index::run_encoder::RunEncoder;
use crate::index::run_footer::RunFooter;
use crate::protocol::Answer;
use crate::volume::Volume;
use crate::volume::blob::BlobWriter;
use std::ops::Range;
use std::rc::Rc;

/// Encoded bytes are handed on in such steps.
const STEP_BYTES: usize = 64 << 10;
/// Fences and blocks of the filter are encoded in such steps: those of a large run take hundreds of megabytes.
const STEP_ITEMS: usize = 1024;

/// A run on its way to the drive. Dropped before its end, it gives its space back.
pub(crate) struct RunWriter {
    encoder: RunEncoder,
    blob: BlobWriter,
    level: u8,
}

impl RunWriter {
    /// `level` as in [`Run`]. It takes no segment when only `withheld_segments` are free.
    pub fn new(volume: &Rc<Volume>, encoder: RunEncoder, level: u8, withheld_segments: u32) -> RunWriter {
        RunWriter {
            encoder,
            blob: BlobWriter::withholding(volume, withheld_segments),
            level,
        }
    }
    /// Adds an entry without writing; call [`RunWriter::write_out`] periodically. Keys rise (see `run_key`); an empty value means that the
    /// key was removed.
    pub fn push(&mut self, key: &[u8], value: &[u8]) {
        self.encoder.push(key, value);
    }
    /// Entries so far.
    pub fn entries(&self) -> u64 {
        self.encoder.entries()
    }
    /// Bytes handed on so far.
    pub fn written_bytes(&self) -> u64 {
        self.blob.length()
    }
    /// Hands on what was encoded, if it is worth it. Errors: `Full`, `Failed`.
    pub async fn write_out(&mut self) -> Result<(), Answer> {
        if self.encoder.waiting() >= STEP_BYTES {
            self.blob.append(&self.encoder.take()).await?;
        }
        Ok(())
    }
    /// Writes the rest. The run is not durable yet: flush (`Volume::flush`), then name it in a manifest, then install it.
    pub async fn finish(mut self) -> Result<Run, Answer> {
        let (bytes, encoded) = self.encoder.finish();
        self.blob.append(&bytes).await?;
        let (seed, fences, filter, blob) = (encoded.seed, &encoded.fences, &encoded.filter, &mut self.blob);
        let (fences_bytes, fences_crc) = append_section(blob, seed, fences.len(), |some, bytes| fences.encode(some, bytes)).await?;
        let (filter_bytes, filter_crc) = append_section(blob, seed, filter.blocks(), |some, bytes| filter.encode(some, bytes)).await?;
        let footer = RunFooter {
            run: seed.run,
            entries: encoded.entries,
            blocks: fences.len() as u64,
            data_bytes: encoded.data_bytes,
            fences_bytes,
            filter_bytes,
            fences_crc,
            filter_crc,
        };
        let padding = blob.length().next_multiple_of(PAGE_BYTES as u64) - blob.length();
        let mut end = vec![0_u8; padding as usize];
        end.extend_from_slice(&footer.encode(seed.salt));
        blob.append(&end).await?;
        Ok(Run::written(self.blob.finish().await?, self.level, encoded))
    }
}

/// Appends a section of `items`; returns its length and checksum.
async fn append_section(
    blob: &mut BlobWriter,
    seed: RunSeed,
    items: usize,
    encode: impl Fn(Range<usize>, &mut Vec<u8>),
) -> Result<(u64, u64), Answer> {
    let (start, mut bytes) = (blob.length(), Vec::new());
    let mut crc = seed.begin_checksum(start);
    for first in (0..items).step_by(STEP_ITEMS) {
        bytes.clear();
        encode(first..first + STEP_ITEMS, &mut bytes);
        crc.update(&bytes);
        blob.append(&bytes).await?;
    }
    Ok((blob.length() - start, crc.finish()))
}
