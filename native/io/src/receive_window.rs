//! The receive window: the fewest bytes in flight that saturate the port (pacing.md, "Receive window").
//!
//! The bandwidth-delay product does not work here, because the delay includes drives, whose latency varies with model and load. So the
//! window is found by probing. While requests wait, throughput is measured with the current window, a larger one and a smaller one:
//!
//! ```text
//! measure -> wider by a quarter: more arrives?  -> keep it, and try wider again
//!               | no
//!            narrower by a fifth: as much arrives? -> keep it
//! ```
//! If the port is the bottleneck, this converges on the smallest window that saturates it, so the switch queues almost nothing. Packet loss
//! means that the window was too large: it shrinks immediately and stays below that size for a while, unless throughput drops.

use crate::engine::time::Instant;
use std::time::Duration;

/// The bounds of the receive window: two blocks, and one millisecond at 400 Gb/s.
const BOUNDS_BYTES: (u64, u64) = (256 << 10, 64 << 20);
/// Before anything is known: 100 Gb/s for 160 microseconds.
const FIRST_BYTES: u64 = 2 << 20;
/// The multiples of the receive window that must arrive for a change to settle, and for one measurement.
const SETTLING_WINDOWS: u64 = 2;
const MEASURED_WINDOWS: u64 = 16;

/// The time that TCP needs to recover from a loss.
const RECOVERY: Duration = Duration::from_millis(400);
/// How long a size that caused loss is avoided. Each loss delays a request by 200 ms.
const CAUTION: Duration = Duration::from_secs(30);

/// The size that is being probed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trial {
    Present,
    Wider,
    Narrower,
    AfterLoss,
}

/// The receive window of a port.
pub struct ReceiveWindow {
    bytes: u64,
    /// The size is configured and does not adapt.
    fixed: bool,
    trial: Trial,
    /// The baseline of the current trial: a size and its throughput.
    kept_bytes: u64,
    kept_rate: f64,
    /// Whether the current size has settled, and the bytes received in the current phase.
    is_settled: bool,
    arrived: u64,
    /// The duration of the current phase, excluding periods without demand.
    took: Duration,
    /// The last arrival, if there was demand then.
    last: Option<Instant>,
    /// The last loss, the size and throughput before it, and the maximum size for a while after it.
    lost: Option<Instant>,
    before_loss: (u64, f64),
    widest_bytes: u64,
}

impl ReceiveWindow {
    /// Creates a receive window of `fixed` bytes, or an adaptive one.
    pub fn new(fixed: Option<u64>) -> ReceiveWindow {
        let bytes = fixed.unwrap_or(FIRST_BYTES);
        ReceiveWindow {
            bytes,
            fixed: fixed.is_some(),
            trial: Trial::Present,
            kept_bytes: bytes,
            kept_rate: 0.0,
            is_settled: false,
            arrived: 0,
            took: Duration::ZERO,
            last: None,
            lost: None,
            before_loss: (bytes, 0.0),
            widest_bytes: BOUNDS_BYTES.1,
        }
    }

    /// The bytes that may be in flight.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Records an arrival. `in_demand` means that requests wait for grants; otherwise the receive window is not the limit, and the sample
    /// is ignored.
    pub fn arrived(&mut self, bytes: u64, now: Instant, in_demand: bool) {
        if self.fixed {
            return;
        }
        let last = std::mem::replace(&mut self.last, in_demand.then_some(now));
        let Some(last) = last.filter(|_| in_demand) else { return };
        self.took += now.since(last);
        self.arrived += bytes;
        let windows = if self.is_settled { MEASURED_WINDOWS } else { SETTLING_WINDOWS };
        if self.arrived < windows * self.bytes || self.recovers(now) {
            return;
        }
        let rate = self.arrived as f64 / self.took.as_secs_f64().max(1e-9);
        if !std::mem::replace(&mut self.is_settled, true) {
            (self.arrived, self.took) = (0, Duration::ZERO);
            return;
        }
        if self.lost.is_some_and(|lost| now.since(lost) > CAUTION) {
            (self.lost, self.widest_bytes) = (None, BOUNDS_BYTES.1);
        }
        self.measured(rate);
    }

    /// Records packet loss that affected several nodes.
    pub fn lost(&mut self, now: Instant) {
        if self.fixed || self.recovers(now) {
            return;
        }
        self.lost = Some(now);
        self.before_loss = (self.kept_bytes, self.kept_rate);
        self.kept_bytes = (self.bytes.min(self.kept_bytes) / 4 * 3).max(BOUNDS_BYTES.0);
        self.widest_bytes = self.kept_bytes / 8 * 9;
        self.begin(Trial::AfterLoss, self.kept_bytes);
    }

    fn recovers(&self, now: Instant) -> bool {
        self.lost.is_some_and(|last| now.since(last) < RECOVERY)
    }

    fn measured(&mut self, rate: f64) {
        let keeps = match self.trial {
            Trial::Present => true,
            Trial::Wider => rate > 1.04 * self.kept_rate,
            Trial::Narrower => rate > 0.98 * self.kept_rate,
            Trial::AfterLoss => rate > 0.95 * self.before_loss.1,
        };
        if self.trial == Trial::AfterLoss && !keeps {
            // The delay had another cause than the size.
            (self.kept_bytes, self.kept_rate) = self.before_loss;
            self.widest_bytes = BOUNDS_BYTES.1;
        }
        if keeps {
            (self.kept_bytes, self.kept_rate) = (self.bytes, rate);
        }
        let next = match self.trial {
            Trial::Wider if !keeps => Trial::Narrower,
            Trial::Narrower | Trial::AfterLoss => Trial::Present,
            Trial::Present | Trial::Wider => Trial::Wider,
        };
        let bytes = match next {
            Trial::Present | Trial::AfterLoss => self.kept_bytes,
            Trial::Wider => self.kept_bytes / 4 * 5,
            Trial::Narrower => self.kept_bytes / 5 * 4,
        };
        self.begin(next, bytes.clamp(BOUNDS_BYTES.0, self.widest_bytes));
    }

    fn begin(&mut self, trial: Trial, bytes: u64) {
        (self.trial, self.bytes) = (trial, bytes);
        (self.is_settled, self.arrived, self.took) = (false, 0, Duration::ZERO);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::cmp::Reverse;
    use std::collections::BinaryHeap;

    const PIECE_BYTES: u64 = 128 << 10;

    /// Simulates a saturated port of `speed` bytes per second, with drive latencies from `delay_ns` to twice that. Returns the throughput
    /// and the mean queue at the port during the second half of the run.
    fn saturate(mut window: ReceiveWindow, speed: u64, delay_ns: u64, pieces: u64) -> (f64, u64, ReceiveWindow) {
        let (mut now, mut in_flight, mut free_at, mut random) = (0, 0, 0, 1_u64);
        let mut arrivals = BinaryHeap::new();
        let (mut half, mut queued_ns) = (0, 0);
        for piece in 0..pieces {
            while in_flight + PIECE_BYTES <= window.bytes() || in_flight == 0 {
                random = random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                arrivals.push(Reverse(now + delay_ns + (random >> 33) % delay_ns));
                in_flight += PIECE_BYTES;
            }
            let Reverse(at) = arrivals.pop().expect("one at least is under way");
            free_at = free_at.max(at) + PIECE_BYTES * 1_000_000_000 / speed;
            now = free_at;
            in_flight -= PIECE_BYTES;
            window.arrived(PIECE_BYTES, Instant(now), true);
            if piece == pieces / 2 {
                half = now;
            } else if piece > pieces / 2 {
                queued_ns += now - at;
            }
        }
        let rate = (pieces / 2 * PIECE_BYTES) as f64 / (now - half) as f64 * 1e9;
        (rate, queued_ns / (pieces / 2) * speed / 1_000_000_000, window)
    }

    #[test]
    fn it_is_wide_enough_for_a_fast_port_with_slow_drives() {
        let (rate, _, window) = saturate(ReceiveWindow::new(None), 12_500_000_000, 1_000_000, 200_000);
        assert!(rate > 0.9 * 12.5e9, "{rate} with {}", window.bytes());
    }

    #[test]
    fn a_fixed_one_stays() {
        let (_, _, window) = saturate(ReceiveWindow::new(Some(3 << 20)), 1_000_000_000, 1_000_000, 10_000);
        assert_eq!(window.bytes(), 3 << 20);
    }

    #[test]
    fn without_demand_nothing_is_tried() {
        let mut window = ReceiveWindow::new(None);
        for time in 0..10_000 {
            window.arrived(PIECE_BYTES, Instant(time), time % 2 > 0);
            assert_eq!(window.bytes(), FIRST_BYTES);
        }
    }

    /// Simulates one second of arrivals at the throughput that `rate` returns for the current size.
    fn arrive(window: &mut ReceiveWindow, from: Instant, rate: impl Fn(u64) -> u64) -> Instant {
        let mut now = from;
        while now.since(from) < Duration::from_secs(1) {
            now = now.after(Duration::from_nanos(PIECE_BYTES * 1_000_000_000 / rate(window.bytes())));
            window.arrived(PIECE_BYTES, now, true);
        }
        now
    }

    #[test]
    fn after_a_loss_it_stays_narrower_for_a_while() {
        let mut window = ReceiveWindow::new(None);
        let by_window = |bytes| bytes * 5000;
        window.lost(Instant(0));
        window.lost(Instant(1));
        assert_eq!(window.bytes(), FIRST_BYTES / 4 * 3, "once for all losses of a burst");
        let mut now = Instant(0);
        while now.since(Instant(0)) < CAUTION - Duration::from_secs(2) {
            now = arrive(&mut window, now, by_window);
            assert!(window.bytes() < FIRST_BYTES);
        }
        (0..4).for_each(|_| now = arrive(&mut window, now, by_window));
        assert!(window.bytes() > FIRST_BYTES);
    }

    #[test]
    fn slow_drives_are_not_taken_for_losses_for_long() {
        let mut window = ReceiveWindow::new(None);
        // One receive window arrives per millisecond.
        let by_window = |bytes| bytes * 1000;
        let mut now = arrive(&mut window, Instant(0), by_window);
        let wide = window.bytes();
        assert!(wide > 32 << 20, "{wide}");
        for _ in 0..10 {
            window.lost(now);
            now = arrive(&mut window, now, by_window);
        }
        assert!(window.bytes() > wide / 2, "{}", window.bytes());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(24))]
        #[test]
        fn it_fills_the_port_and_little_more(gigabits in 10..400_u64, delay_us in 20..300_u64) {
            let speed = gigabits * 125_000_000;
            let (rate, queue, window) = saturate(ReceiveWindow::new(None), speed, delay_us * 1000, 40_000);
            prop_assert!(rate > 0.9 * speed as f64, "{rate} of {speed} bytes/s with {}", window.bytes());
            // The bandwidth-delay product, plus one probing step.
            let needed = speed / 1_000_000 * delay_us * 2;
            prop_assert!(queue < 2 * needed.max(FIRST_BYTES), "{queue} bytes wait with {}", window.bytes());
        }
    }
}
