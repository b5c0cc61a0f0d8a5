//! The daily limit on cache writes, which protects a drive's endurance: a token bucket that holds one hour's allowance.
//!
//! Each cache bucket may have an equal part of it outstanding, and the refill is divided among those that have. So a bucket that writes
//! alone gets the whole rate, but cannot use up the burst of the others.

use std::collections::BTreeMap;
use std::time::Duration;

const DAY_MS: u128 = 24 * 3600 * 1000;

/// Half a drive write a day leaves the rest of a usual rating to durable data. The minimum keeps trials on small files unaffected.
pub(super) fn default_bytes_per_day(capacity_bytes: u64) -> u64 {
    const MIN_BYTES: u64 = 500_000_000_000;
    MIN_BYTES.max(capacity_bytes / 2)
}

#[derive(Default)]
pub(super) struct WriteLimit {
    /// 0: no limit.
    bytes_per_day: u64,
    /// By cache bucket, in bytes times `DAY_MS`, so that no refill is rounded away.
    spent: BTreeMap<u64, u128>,
    refilled_ms: u128,
}

impl WriteLimit {
    pub fn set(&mut self, bytes_per_day: u64) {
        self.bytes_per_day = bytes_per_day;
    }
    /// Takes `bytes` for one of `buckets` cache buckets, if its part holds them.
    pub fn take(&mut self, bucket: u64, buckets: usize, bytes: u64, now: Duration) -> bool {
        if self.bytes_per_day == 0 {
            return true;
        }
        self.refill(now);
        let (cost, allowance) = (u128::from(bytes) * DAY_MS, u128::from(self.bytes_per_day) * DAY_MS / 24);
        let own = self.spent.get(&bucket).copied().unwrap_or(0);
        // A part may be smaller than one chunk.
        let fits_part = own == 0 || own + cost <= allowance / buckets.max(1) as u128;
        let fits = fits_part && self.spent.values().sum::<u128>() + cost <= allowance;
        if fits {
            self.spent.insert(bucket, own + cost);
        }
        fits
    }
    /// Returns bytes that were taken and not written.
    pub fn refund(&mut self, bucket: u64, bytes: u64) {
        if let Some(spent) = self.spent.get_mut(&bucket) {
            *spent = spent.saturating_sub(u128::from(bytes) * DAY_MS);
        }
    }
    fn refill(&mut self, now: Duration) {
        let elapsed_ms = now.as_millis().saturating_sub(self.refilled_ms);
        self.refilled_ms += elapsed_ms;
        let mut left = elapsed_ms * u128::from(self.bytes_per_day);
        while let Some(each @ 1..) = left.checked_div(self.spent.len() as u128) {
            self.spent.retain(|_, spent| {
                let refilled = each.min(*spent);
                (*spent, left) = (*spent - refilled, left - refilled);
                *spent > 0
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn by_default_a_day_of_caching_writes_half_of_the_drive() {
        const GB: u64 = 1_000_000_000;
        let mut limit = WriteLimit::default();
        limit.set(default_bytes_per_day(7680 * GB));
        let taken = (0..24 * 3600).filter(|second| limit.take(1, 1, GB, Duration::from_secs(*second)));
        // The allowance of one more hour is there at the start.
        assert_eq!(taken.count(), 3840 + 160 - 1);
    }
}
