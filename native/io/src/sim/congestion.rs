//! TCP's congestion window: a sender has as much in flight as the kernel's buffers hold, and less for a while after losses (RFC 5681).

/// A sender waits if this much is unread or on its way. It is as large as the kernel's buffers.
pub(crate) const WINDOW_BYTES: usize = 256 * 1024;
/// The congestion window after a timeout, and its growth per round trip without losses: a few large segments.
const MIN_WINDOW_BYTES: usize = 16 * 1024;

/// How far losses have reduced the congestion window below the size of the kernel's buffer.
#[derive(Default)]
pub(crate) struct Congestion {
    narrowed: usize,
    /// The slow start threshold: up to here the congestion window doubles every round trip.
    threshold: usize,
    /// Losses before this time belong to the same burst.
    recovers_at: u64,
}

impl Congestion {
    pub(crate) fn window(&self) -> usize {
        WINDOW_BYTES - self.narrowed
    }

    pub(crate) fn narrow(&mut self, now: u64, round_trip: u64, timeout: bool) {
        if now < self.recovers_at {
            return;
        }
        self.recovers_at = now + round_trip;
        self.threshold = (self.window() / 2).max(MIN_WINDOW_BYTES);
        self.narrowed = WINDOW_BYTES - if timeout { MIN_WINDOW_BYTES } else { self.threshold };
    }

    pub(crate) fn widen(&mut self, bytes: usize) {
        let window = self.window();
        let growth = if window < self.threshold {
            bytes
        } else {
            bytes * MIN_WINDOW_BYTES / window
        };
        self.narrowed = self.narrowed.saturating_sub(growth);
    }
}
