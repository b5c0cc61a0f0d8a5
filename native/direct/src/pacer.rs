//! Limits the bytes that a client has requested from holders, whose responses converge on its port (docs/internals/pacing.md, "Clients").
//!
//! Small requests cost the holders more CPU time, so the window is wide until the port shows a loss. Then it adapts as that of a node does.

use openlake_io::{Instant, ReceiveWindow};
use std::collections::VecDeque;
use std::time::Duration;

const WIDE_BYTES: u64 = 32 << 20;
/// The wide window bounds the rate, to about 7 GB/s at first. While turns wait and nothing is lost, it grows by up to this: 400 Gb/s.
const MAX_GROWTH_BYTES: u64 = 224 << 20;
/// The minimum retransmission timeout of TCP.
const RETRANSMISSION: Duration = Duration::from_millis(200);
/// After this time without a loss, the window is wide again.
const CAUTION: Duration = Duration::from_secs(60);

/// The permission to request some bytes. [`Pacer::end`] takes it back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Turn {
    number: u64,
    since: Instant,
    bytes: u64,
}

#[derive(Default)]
pub struct Pacer {
    /// With the time of the last loss.
    narrow: Option<(ReceiveWindow, Instant)>,
    /// Of the wide window, since the last loss.
    growth_bytes: u64,
    /// Oldest first.
    counted: VecDeque<Turn>,
    turns: u64,
    /// The running mean of the turns that ended without a loss.
    usual: Option<Duration>,
}

impl Pacer {
    /// A turn counts for at most this long. Later bytes wait for a drive or for the client's CPU, and do not load the port.
    pub const COUNTED_FOR: Duration = Duration::from_millis(5);

    fn window_bytes(&self) -> u64 {
        self.narrow
            .as_ref()
            .map_or(WIDE_BYTES + self.growth_bytes, |(window, _)| window.bytes())
    }

    /// The most that a turn should request, so that several overlap.
    pub fn turn_bytes(&self) -> u64 {
        self.narrow.as_ref().map_or(WIDE_BYTES, |(window, _)| window.bytes() / 4)
    }

    /// `None`: the window is full. Ask again when a turn has ended, or after [`Pacer::COUNTED_FOR`].
    pub fn begin(&mut self, now: Instant, bytes: u64) -> Option<Turn> {
        self.narrow.take_if(|(_, lost)| now.since(*lost) > CAUTION);
        self.counted.retain(|turn| now.since(turn.since) < Pacer::COUNTED_FOR);
        if self.counted.iter().map(|turn| turn.bytes).sum::<u64>() >= self.window_bytes() {
            return None;
        }
        self.turns += 1;
        let (number, since) = (self.turns, now);
        self.counted.push_back(Turn { number, since, bytes });
        self.counted.back().copied()
    }

    /// `arrived`: when the last byte came, if it did. `in_demand`: others wait for a turn.
    pub fn end(&mut self, turn: Turn, arrived: Option<Instant>, in_demand: bool) {
        self.counted.retain(|other| *other != turn);
        let Some(now) = arrived else { return };
        let took = now.since(turn.since);
        // A slow link, slow drives and a busy client delay all turns alike.
        let is_loss = took >= RETRANSMISSION && self.usual.is_some_and(|usual| took > usual * 8);
        match &mut self.narrow {
            None if is_loss => (self.narrow, self.growth_bytes) = (Some((ReceiveWindow::new(None), now)), 0),
            Some((window, lost)) if is_loss => {
                window.lost(now);
                *lost = now;
            }
            Some((window, _)) => window.arrived(turn.bytes, now, in_demand),
            None if in_demand => self.growth_bytes = MAX_GROWTH_BYTES.min(self.growth_bytes + turn.bytes),
            None => {}
        }
        if !is_loss {
            self.usual = Some(self.usual.map_or(took, |usual| (usual * 15 + took) / 16));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_window_opens_when_a_turn_ends_or_expires() {
        let (mut pacer, now) = (Pacer::default(), Instant(0));
        let first = pacer.begin(now, WIDE_BYTES - 1).unwrap();
        assert!(pacer.begin(now, 2).is_some() && pacer.begin(now, 1).is_none());
        pacer.end(first, None, true);
        assert!(pacer.begin(now, WIDE_BYTES).is_some() && pacer.begin(now, 1).is_none());
        assert!(pacer.begin(now.after(Pacer::COUNTED_FOR), 1).is_some());
    }

    #[test]
    fn the_wide_window_grows_only_while_turns_wait_and_starts_over_after_a_loss() {
        let (mut pacer, mut now) = (Pacer::default(), Instant(0));
        let mut window_after = |count, took, in_demand| {
            for _ in 0..count {
                let turn = pacer.begin(now, WIDE_BYTES).unwrap();
                now = now.after(took);
                pacer.end(turn, Some(now), in_demand);
            }
            now = now.after(2 * CAUTION);
            pacer.begin(now, 0);
            pacer.window_bytes() >> 20
        };
        let quick = Duration::from_millis(1);
        let turns = [(9, quick, false), (1, quick, true), (9, quick, true), (1, RETRANSMISSION, true)];
        assert_eq!(
            turns.map(|(count, took, in_demand)| window_after(count, took, in_demand)),
            [32, 64, 256, 32]
        );
    }

    #[test]
    fn only_an_unusual_delay_narrows_the_window_and_only_for_a_while() {
        for (usual, is_narrowed) in [(Duration::from_millis(1), true), (RETRANSMISSION, false)] {
            let (mut pacer, mut now) = (Pacer::default(), Instant(0));
            for took in [usual, RETRANSMISSION] {
                let turn = pacer.begin(now, 1).unwrap();
                now = now.after(took);
                pacer.end(turn, Some(now), false);
            }
            assert_eq!(pacer.turn_bytes() < WIDE_BYTES, is_narrowed);
            pacer.begin(now.after(2 * CAUTION), 1);
            assert_eq!(pacer.turn_bytes(), WIDE_BYTES);
        }
    }
}
