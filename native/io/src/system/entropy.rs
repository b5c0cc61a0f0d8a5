//! Random bytes of the kernel, read in batches, as a system call for each number would be slow.

use crate::process::calls::retry;

/// Bytes per system call; getentropy allows no more.
const BATCH_BYTES: usize = 256;

/// Random bytes that were not used yet.
pub(crate) struct Entropy {
    batch: [u8; BATCH_BYTES],
    used: usize,
}

impl Entropy {
    pub(crate) fn new() -> Entropy {
        Entropy {
            batch: [0; BATCH_BYTES],
            used: BATCH_BYTES,
        }
    }

    /// Fills `bytes`. Each random byte is used once.
    pub(crate) fn fill(&mut self, bytes: &mut [u8]) {
        for target in bytes.chunks_mut(BATCH_BYTES) {
            if BATCH_BYTES - self.used < target.len() {
                fetch(&mut self.batch);
                self.used = 0;
            }
            let source = &mut self.batch[self.used..self.used + target.len()];
            target.copy_from_slice(source);
            source.fill(0);
            self.used += target.len();
        }
    }
}

fn fetch(batch: &mut [u8; BATCH_BYTES]) {
    // SAFETY: the pointer and length describe `batch`, writable for the call's duration.
    let result = retry(|| unsafe { libc::getentropy(batch.as_mut_ptr().cast(), BATCH_BYTES) });
    // Predictable bytes would be worse than a crash.
    result.expect("the kernel's random source must work");
}
