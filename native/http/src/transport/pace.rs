//! Enforces the minimum upload rate.
//!
//! A client starts with `limits.body_timeout_ms`, and each received byte extends its deadline. So uploads may be bursty, but a trickle of
//! bytes cannot keep a connection open. Time spent by the server does not count.

use std::time::Duration;

/// This many bytes extend the deadline by one second.
pub(crate) const BYTES_PER_SECOND: u64 = 2048;
/// The longest pause, in times of `limits.body_timeout_ms`. With a minute, a stripe of the widest sets arrives within the quarter of an hour
/// for which drives keep bytes of unfinished writes.
const LONGEST_PAUSE: u32 = 5;

/// An upload's remaining time, and its progress so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Pace {
    /// How long the next bytes may take.
    pub left: Duration,
    longest: Duration,
    pub received: u64,
    pub waited: Duration,
}

impl Pace {
    /// For a new body. `timeout`: `limits.body_timeout_ms`.
    pub(crate) fn new(timeout: Duration) -> Pace {
        Pace {
            left: timeout,
            longest: timeout,
            received: 0,
            waited: Duration::ZERO,
        }
    }
    /// For the body of an object: its client may pause for longer if it was fast before.
    pub(crate) fn allow_pauses(&mut self) {
        self.longest *= LONGEST_PAUSE;
    }
    /// The body's bytes go elsewhere, so its client gets the longest pause at once.
    pub(crate) fn allow_silence(&mut self) {
        self.allow_pauses();
        self.left = self.longest;
    }
    /// Bytes arrived after this time, or none did.
    pub(crate) fn note(&mut self, bytes: usize, waited: Duration) {
        self.received += bytes as u64;
        self.waited += waited;
        let gained = Duration::from_nanos(bytes as u64 * 1_000_000_000 / BYTES_PER_SECOND);
        self.left = (self.left.saturating_sub(waited) + gained).min(self.longest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How long an upload lasts of which `bytes` come every `seconds`; at most a day.
    fn seconds_until_refused(bytes: usize, seconds: u64) -> u64 {
        let mut pace = Pace::new(Duration::from_secs(60));
        pace.allow_pauses();
        let mut lasted = 0;
        while lasted < 86_400 {
            pace.note(bytes, Duration::ZERO);
            if pace.left < Duration::from_secs(seconds) {
                return lasted + pace.left.as_secs();
            }
            pace.note(0, Duration::from_secs(seconds));
            lasted += seconds;
        }
        lasted
    }

    #[test]
    fn steady_and_bursty_uploads_continue_and_a_trickle_times_out() {
        assert_eq!(seconds_until_refused(0, 1), 60);
        assert_eq!(seconds_until_refused(1, 1), 60);
        assert_eq!(seconds_until_refused(1024, 1), 120);
        assert_eq!(seconds_until_refused(3000, 1), 86_400);
        // A throttled AWS CLI: ten connections share 40 KB/s, and each sends 256 KiB at once.
        assert_eq!(seconds_until_refused(256 << 10, 66), 86_400 / 66 * 66 + 66);
    }
}
