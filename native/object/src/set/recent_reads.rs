//! Predicts from a core's last reads of a bucket how many slots the next one needs. A wrong prediction costs a round or a few calls.

use std::cell::Cell;

/// Buckets share so many predictors.
const PREDICTORS: usize = 64;
/// So many reads in a row make a prediction. In a mix of sizes, each read then pays only for the slots that it needs.
const STREAK: u8 = 8;

/// Whether something was true of each of a bucket's last reads.
pub(crate) struct Streaks([Cell<u8>; PREDICTORS]);

impl Default for Streaks {
    fn default() -> Streaks {
        Streaks(std::array::from_fn(|_| Cell::new(0)))
    }
}

impl Streaks {
    pub fn note(&self, bucket: u64, holds: bool) {
        self.of(bucket).update(|streak| if holds { STREAK.min(streak + 1) } else { 0 });
    }
    pub fn predicts(&self, bucket: u64) -> bool {
        self.of(bucket).get() == STREAK
    }
    fn of(&self, bucket: u64) -> &Cell<u8> {
        &self.0[(bucket.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40) as usize % PREDICTORS]
    }
}

#[derive(Default)]
pub(crate) struct RecentReads {
    /// The object needed more shards than a read quorum has.
    pub wide_objects: Streaks,
    /// It did not, or there was none.
    pub small_objects: Streaks,
    /// A short range from the first byte covered the whole object.
    pub whole_ranges: Streaks,
}

impl RecentReads {
    pub fn note_object(&self, bucket: u64, is_wide: bool) {
        self.wide_objects.note(bucket, is_wide);
        self.small_objects.note(bucket, !is_wide);
    }
}
