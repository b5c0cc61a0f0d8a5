//! Recognizes that the client's own link limits its direct transfers (docs/internals/direct.md, "A slow client"). Pure.
//!
//! Connections share a full link unequally, so within one round a holder can look far slower than the others. But a slow holder is the only
//! one whose bytes trickle in, whereas behind a full link those of all nodes do.

use openlake_io::Instant;
use std::collections::HashMap;
use std::time::Duration;

/// A node trickles once this many samples have seen its bytes arrive, each soon after the one before.
const TRICKLE_SAMPLES: u32 = 4;
const MAX_TRICKLE_GAP: Duration = Duration::from_millis(400);
/// With fewer, two slow nodes would excuse each other.
const OTHER_NODES: usize = 2;
/// A client that receives this much in one or two periods does not keep a connection waiting for the length of a grace period.
const FAST_BYTES: u64 = 64 << 20;
const PERIOD: Duration = Duration::from_secs(1);
/// For how long the transfers in flight follow one that has given up. The requests that replace them fill the link without being sampled.
const GIVEN_UP_FOR: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct OwnLink {
    /// By node ID: the last sample that saw its bytes arrive, and the number of such samples in a row.
    arrivals: HashMap<u32, (Instant, u32)>,
    /// The start of the current period, and the bytes of the previous and the current one.
    period: Instant,
    received_bytes: [u64; 2],
    given_up_until: Instant,
}

impl OwnLink {
    /// Bytes of a response have arrived between two samples of a wait, and more are due.
    pub(crate) fn note_arrival(&mut self, now: Instant, node: u32) {
        let (last, samples) = self.arrivals.entry(node).or_insert((now, 0));
        *samples = if now.since(*last) > MAX_TRICKLE_GAP {
            1
        } else {
            samples.saturating_add(1)
        };
        *last = now;
    }

    pub(crate) fn note_received(&mut self, now: Instant, bytes: u64) {
        if now.since(self.period) > PERIOD {
            let previous = if now.since(self.period) > 2 * PERIOD {
                0
            } else {
                self.received_bytes[1]
            };
            (self.period, self.received_bytes) = (now, [previous, 0]);
        }
        self.received_bytes[1] += bytes;
    }

    /// Whether the link explains a wait for this node.
    pub(crate) fn is_limit(&self, now: Instant, node: u32) -> bool {
        let trickles = |(last, samples): &(Instant, u32)| *samples >= TRICKLE_SAMPLES && now.since(*last) <= MAX_TRICKLE_GAP;
        let others = self.arrivals.iter().filter(|(other, arrival)| **other != node && trickles(arrival));
        let is_fast = now.since(self.period) <= 2 * PERIOD && self.received_bytes.iter().sum::<u64>() >= FAST_BYTES;
        self.has_given_up(now) || !is_fast && others.count() >= OTHER_NODES
    }

    pub(crate) fn give_up(&mut self, now: Instant) {
        self.given_up_until = now.after(GIVEN_UP_FOR);
    }

    pub(crate) fn has_given_up(&self, now: Instant) -> bool {
        now < self.given_up_until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// For a second, each of `nodes` delivers `bytes` every `interval_ms`. Returns whether the link then explains a wait for node 0.
    fn is_limit(nodes: &[u32], interval_ms: usize, bytes: u64) -> bool {
        let (mut link, mut now) = (OwnLink::default(), Instant(0));
        for ms in (0..=1000).step_by(interval_ms) {
            now = Instant(0).after(Duration::from_millis(ms));
            nodes.iter().for_each(|node| link.note_arrival(now, *node));
            link.note_received(now, bytes * nodes.len() as u64);
        }
        assert!(!link.is_limit(now.after(PERIOD), 0));
        link.is_limit(now, 0)
    }

    #[test]
    fn the_link_is_the_limit_only_while_several_other_nodes_trickle() {
        assert!(is_limit(&[1, 2], 50, 1500));
        assert!(!is_limit(&[0, 1], 50, 1500));
        assert!(!is_limit(&[1, 2, 3], 500, 1500));
        assert!(!is_limit(&[1, 2, 3], 10, 1 << 20));
    }
}
