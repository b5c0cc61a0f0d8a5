//! Detects that this node's wall clock is ahead of the majority (protocol.md, "Clocks"). Its own drives must reject ballots from such a
//! clock, or they would store versions that no other drive accepts until real time catches up.

use crate::MAX_SKEW_MS;
use openlake_io::Instant;
use std::collections::BTreeMap;
use std::time::Duration;

/// The last word of every peer about its clock.
#[derive(Debug, Default)]
pub struct Skew {
    heard: BTreeMap<u32, Sample>,
    /// When the clocks were compared last.
    compared: Option<Instant>,
    /// This node's clock was far ahead at that time. The peers' samples may have been stale because this process was stalled.
    was_ahead: bool,
}

/// A node's clock in milliseconds, with its arrival time on this node's monotonic clock.
#[derive(Debug)]
struct Sample {
    time_ms: u64,
    arrived: Instant,
    /// Since when the node's later messages have shown a much earlier time.
    contradicted: Option<Instant>,
}

impl Sample {
    fn time_by(&self, now: Instant) -> u64 {
        self.time_ms + now.since(self.arrived).as_millis() as u64
    }
}

/// After a pause of this process, the messages that have waited in its sockets show old times, as if all other clocks had been set back.
/// It has read them within this time.
const BACKLOG_TIME: Duration = Duration::from_secs(2);
/// Between two comparisons, as long as this node's clock is a sound one; clocks are heard with every message.
const COMPARED_EVERY_NANOSECONDS: u64 = 100_000_000;

impl Skew {
    /// Records that a peer's clock read `time_ms`.
    pub fn note(&mut self, node: u32, time_ms: u64, now: Instant) {
        if let Some(known) = self.heard.get_mut(&node)
            && time_ms + MAX_SKEW_MS / 2 < known.time_by(now)
            && now.since(*known.contradicted.get_or_insert(now)) < BACKLOG_TIME
        {
            return;
        }
        let sample = Sample {
            time_ms,
            arrived: now,
            contradicted: None,
        };
        self.heard.insert(node, sample);
    }

    /// Forgets the clocks of all but these nodes. Those of a removed pool could otherwise outvote the remaining ones.
    pub fn retain(&mut self, is_member: impl Fn(u32) -> bool) {
        self.heard.retain(|node, _| is_member(*node));
    }

    /// The majority time, or this node's time if that is earlier. Returns `None` if it was computed very recently.
    pub fn cluster_time(&mut self, wall_ms: u64, now: Instant) -> Option<u64> {
        let is_old = |at: Instant| now.0.saturating_sub(at.0) >= COMPARED_EVERY_NANOSECONDS;
        if !self.was_ahead && !self.compared.is_none_or(is_old) {
            return None;
        }
        let lead_ms = self.lead_ms(wall_ms, now);
        self.was_ahead = lead_ms > MAX_SKEW_MS;
        self.compared = Some(now);
        Some(wall_ms - lead_ms)
    }

    /// Milliseconds that `wall_ms` is ahead of the median of all clocks known, this one included; 0 when it is not. Of two in the middle
    /// the lower one counts: half of the clocks are no majority, so nothing can be written anyway, and what is refused does no harm.
    pub fn lead_ms(&self, wall_ms: u64, now: Instant) -> u64 {
        let mut clocks: Vec<u64> = self.heard.values().map(|sample| sample.time_by(now)).chain([wall_ms]).collect();
        clocks.sort_unstable();
        let median = clocks.get((clocks.len() - 1) / 2).copied().unwrap_or(wall_ms);
        wall_ms.saturating_sub(median)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: u64 = 1_000_000_000;

    #[test]
    fn the_median_of_all_clocks_shows_which_is_ahead() {
        let mut skew = Skew::default();
        assert_eq!(skew.lead_ms(900_000, Instant(0)), 0);
        skew.note(1, 10_000, Instant(0));
        assert_eq!(skew.lead_ms(900_000, Instant(0)), 890_000);
        assert_eq!(skew.lead_ms(9_000, Instant(0)), 0);
        skew.note(2, 11_000, Instant(0));
        assert_eq!(skew.lead_ms(900_000, Instant(0)), 889_000);
        assert_eq!(skew.lead_ms(10_500, Instant(0)), 0);
    }

    #[test]
    fn messages_that_waited_during_a_pause_do_not_set_the_clock_back() {
        let mut skew = Skew::default();
        let mut lead_ms = |time_ms, seconds| {
            (1..3).for_each(|node| skew.note(node, time_ms, Instant(seconds * SECOND)));
            skew.lead_ms(100_000 + seconds * 1000, Instant(seconds * SECOND))
        };
        assert_eq!([lead_ms(100_000, 0), lead_ms(100_100, 15), lead_ms(116_000, 16)], [0; 3]);
        // Their clocks are really set back.
        assert_eq!([lead_ms(57_000, 17), lead_ms(59_000, 19)], [0, 60_000]);
    }

    #[test]
    fn removed_nodes_have_no_vote() {
        let mut skew = Skew::default();
        for (node, time_ms) in [(1, 10_000), (2, 10_000), (3, 90_000)] {
            skew.note(node, time_ms, Instant(0));
        }
        assert_eq!(skew.lead_ms(90_000, Instant(0)), 80_000);
        skew.retain(|node| node == 3);
        assert_eq!(skew.lead_ms(90_000, Instant(0)), 0);
    }

    #[test]
    fn the_clocks_of_silent_peers_keep_advancing() {
        let mut skew = Skew::default();
        skew.note(1, 10_000, Instant(0));
        skew.note(2, 10_000, Instant(5 * SECOND));
        assert_eq!(skew.lead_ms(20_000, Instant(10 * SECOND)), 0);
        assert_eq!(skew.lead_ms(80_000, Instant(10 * SECOND)), 60_000);
    }
}
