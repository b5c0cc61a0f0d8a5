//! Rate-limits a kind of log line to a few per second, as an overloaded node has thousands of slow or aborted requests. The next line
//! reports how many were suppressed.

use openlake_io::Instant;
use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Time between two lines, and how many may come at once after a pause.
const EVERY: Duration = Duration::from_millis(250);
const AT_ONCE: u32 = 4;

/// Shared by all cores.
#[derive(Default)]
pub(crate) struct LogLimit {
    /// Each line uses up 250 ms. This is when all lines so far have had theirs.
    used_until: AtomicU64,
    left_out: AtomicU64,
}

impl LogLimit {
    /// Passes the line to `log`, unless there have been too many.
    pub(crate) fn write(&self, now: Instant, line: &impl Display, log: impl FnOnce(String)) {
        match self.admit(now) {
            None => {}
            Some(0) => log(line.to_string()),
            Some(left_out) => log(format!("{line} left_out={left_out}")),
        }
    }
    /// Whether a line may be written at `now`; if so, how many were left out before it.
    fn admit(&self, now: Instant) -> Option<u64> {
        let admitted = self.used_until.try_update(Ordering::Relaxed, Ordering::Relaxed, |until| {
            let until = Instant(until).max(now.before(EVERY * (AT_ONCE - 1)));
            (until <= now).then(|| until.after(EVERY).0)
        });
        if admitted.is_err() {
            self.left_out.fetch_add(1, Ordering::Relaxed);
            return None;
        }
        Some(self.left_out.swap(0, Ordering::Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_few_lines_a_second_and_the_rest_is_counted() {
        let lines = LogLimit::default();
        let start = Instant(1_000_000_000_000);
        // One each millisecond for ten seconds.
        let logged: Vec<u64> = (0..10_000)
            .filter_map(|index| lines.admit(start.after(Duration::from_millis(index))))
            .collect();
        assert_eq!(logged.len(), 43);
        assert_eq!(logged[..5], [0, 0, 0, 0, 249 - 3]);
        assert_eq!(
            lines.admit(start.after(Duration::from_secs(60))),
            Some(10_000 - 43 - logged.iter().sum::<u64>())
        );
    }
}
