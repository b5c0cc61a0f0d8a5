//! Keeps the throttle from slowing a move below the rate at which clients add to it (rebalancing.md, "Throttling"). Pure.

use crate::pacing::pace::MAX_AT_ONCE;
use openlake_io::Instant;
use std::time::Duration;

/// Several times the delay of a purge.
const WINDOW: Duration = Duration::from_secs(300);

/// The counters of a source at an instant.
#[derive(Clone, Copy)]
pub(super) struct Sample {
    pub at: Instant,
    pub held_bytes: u64,
    pub moved_bytes: u64,
    pub copied_bytes: u64,
}

#[derive(Clone, Copy, Default)]
pub(super) struct CatchUp {
    window_start: Option<Sample>,
    doublings: u32,
}

impl CatchUp {
    /// The lowest level that the throttle may choose.
    pub fn least_level(self) -> usize {
        1 << self.doublings
    }
    /// `leaving_share`: the share of new bytes that will have to move.
    pub fn after(self, now: Sample, leaving_share: f64) -> CatchUp {
        let doublings = match self.window_start {
            None => self.doublings,
            Some(start) if now.at.since(start.at) < WINDOW => return self,
            Some(start) => {
                // What has moved was purged, and so no longer counts as held.
                let received = |sample: Sample| sample.held_bytes + sample.moved_bytes;
                let added = received(now).saturating_sub(received(start)) as f64 * leaving_share;
                match added > now.copied_bytes.saturating_sub(start.copied_bytes) as f64 {
                    true => (self.doublings + 1).min(MAX_AT_ONCE.ilog2()),
                    false => self.doublings.saturating_sub(1),
                }
            }
        };
        CatchUp {
            window_start: Some(now),
            doublings,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_level_rises_only_while_clients_add_more_than_the_mover_copies() {
        let mut sample = Sample {
            at: Instant::default(),
            held_bytes: 10_000,
            moved_bytes: 0,
            copied_bytes: 0,
        };
        let mut catch_up = CatchUp::default().after(sample, 0.5);
        let mut level_after = |time: Duration, written: u64| {
            sample = Sample {
                at: sample.at.after(time),
                held_bytes: sample.held_bytes + written - 100,
                moved_bytes: sample.moved_bytes + 100,
                copied_bytes: sample.copied_bytes + 100,
            };
            catch_up = catch_up.after(sample, 0.5);
            catch_up.least_level()
        };
        assert_eq!(level_after(WINDOW, 150), 1, "the set grows, but less is left to move");
        assert_eq!(level_after(WINDOW / 2, 300), 1, "the window has not ended");
        assert_eq!([300; 5].map(|written| level_after(WINDOW, written)), [2, 4, 8, 16, 16]);
        assert_eq!([0; 5].map(|written| level_after(WINDOW, written)), [8, 4, 2, 1, 1]);
    }
}
