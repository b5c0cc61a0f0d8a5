//! The daily limit on cache writes, which protects a drive's endurance: a token bucket that holds one hour's share.

use std::time::Duration;

const DAY_MS: u128 = 24 * 3600 * 1000;

#[derive(Default)]
pub(super) struct WriteLimit {
    /// 0: no limit.
    bytes_per_day: u64,
    /// In bytes times `DAY_MS`, so that no refill is rounded away.
    spent: u128,
    refilled_ms: u128,
}

impl WriteLimit {
    pub fn set(&mut self, bytes_per_day: u64) {
        self.bytes_per_day = bytes_per_day;
    }
    /// Takes `bytes` from the bucket if it holds them.
    pub fn take(&mut self, bytes: u64, now: Duration) -> bool {
        let rate = u128::from(self.bytes_per_day);
        let elapsed_ms = now.as_millis().saturating_sub(self.refilled_ms);
        self.refilled_ms += elapsed_ms;
        self.spent = self.spent.saturating_sub(elapsed_ms * rate);
        let spent = self.spent + u128::from(bytes) * DAY_MS;
        let fits = spent <= rate * DAY_MS / 24;
        if fits {
            self.spent = spent;
        }
        fits || rate == 0
    }
    /// Returns bytes that were taken and not written.
    pub fn refund(&mut self, bytes: u64) {
        self.spent = self.spent.saturating_sub(u128::from(bytes) * DAY_MS);
    }
}
