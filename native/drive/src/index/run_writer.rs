//! Writes a run to bulk space as its entries come, in order.

use crate::index::block::RunSeed;
use crate::index::run::Run;
use crate::index::run_encoder::RunEncoder;
use crate::protocol::Answer;
use crate::volume::Volume;
use crate::volume::blob::BlobWriter;
use std::rc::Rc;

/// Encoded bytes are handed on in such steps.
const STEP_BYTES: usize = 64 << 10;

/// A run on its way to the drive. Dropped before its end, it gives its space back.
pub(crate) struct RunWriter {
    encoder: RunEncoder,
    blob: BlobWriter,
    salt: u64,
    level: u8,
}

impl RunWriter {
    /// A run of about `expected_entries`, with the drive's salt and a random number for the run; `level` as in [`Run`]. It takes no segment
    /// when only `withheld_segments` are free.
    pub fn new(volume: &Rc<Volume>, salt: u64, run: u64, level: u8, expected_entries: u64, withheld_segments: u32) -> RunWriter {
        RunWriter {
            encoder: RunEncoder::new(RunSeed { salt, run }, expected_entries),
            blob: BlobWriter::withholding(volume, withheld_segments),
            salt,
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
        let blob = self.blob.finish().await?;
        Ok(Run::written(blob, self.level, self.salt, encoded))
    }
}
