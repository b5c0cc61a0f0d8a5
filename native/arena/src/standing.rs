//! What the nodes' responses say about a rail. Each node keeps a connection to its endpoint, so a new endpoint costs the whole cluster.
//!
//! A decline is the trouble of one node, which is avoided for a while. Only if several nodes decline, and none succeeds in between, is the
//! rail at fault.

use openlake_fabric::Decline;
use openlake_io::Instant;
use std::collections::HashMap;
use std::time::Duration;

/// Doubles with each further failure, up to about an hour.
const SUSPENSION: Duration = Duration::from_secs(60);
/// As long as a node avoids an endpoint that has stalled. It doubles likewise.
const AVOIDANCE: Duration = Duration::from_secs(30);
/// The number of nodes whose declines put the blame on a rail. An endpoint that has worked has connections to lose.
const WITNESSES: usize = 2;
const WITNESSES_IF_PROVEN: usize = 3;
/// The declines of different nodes that suspend any rail: they first cost it a proven endpoint, and then the successor.
pub const DECLINES_TO_SUSPEND: usize = WITNESSES_IF_PROVEN + WITNESSES;

/// Why a transfer cannot use RDMA.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// Its name in statistics.
    pub reason: &'static str,
    pub message: String,
}

/// The node that has responded.
#[derive(Clone, Copy)]
pub struct Witness<'a> {
    /// `None`: any node behind a load balancer.
    pub node: Option<&'a str>,
    /// The number of nodes that the client could have asked by name.
    pub nodes: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    KeepEndpoint,
    /// Nodes avoid an endpoint that has stalled, but not its successor.
    CloseEndpoint,
}

#[derive(Default)]
struct Pause {
    failures: u32,
    /// Its end and its cause.
    current: Option<(Instant, Obstacle)>,
}

impl Pause {
    /// Concurrent failures count as one.
    fn begin(&mut self, now: Instant, first: Duration, obstacle: &Obstacle) {
        if self.cause(now).is_none() {
            self.current = Some((now.after(first * (1_u32 << self.failures.min(6))), obstacle.clone()));
            self.failures += 1;
        }
    }

    fn cause(&self, now: Instant) -> Option<&Obstacle> {
        self.current.as_ref().filter(|(end, _)| now < *end).map(|(_, obstacle)| obstacle)
    }
}

#[derive(Default)]
pub(crate) struct Standing {
    suspension: Pause,
    avoided: HashMap<String, Pause>,
    /// The nodes that have declined since the last success.
    witnesses: Vec<Option<String>>,
}

impl Standing {
    pub(crate) fn suspension(&self, now: Instant) -> Option<&Obstacle> {
        self.suspension.cause(now)
    }

    /// The cause of the last suspension, unless a transfer has succeeded since.
    pub(crate) fn last_error(&self) -> Option<&Obstacle> {
        self.suspension.current.as_ref().map(|(_, obstacle)| obstacle)
    }

    pub(crate) fn avoidance(&self, now: Instant, node: &str) -> Option<&Obstacle> {
        self.avoided.get(node)?.cause(now)
    }

    pub(crate) fn record_success(&mut self, witness: Witness<'_>) {
        witness.node.and_then(|node| self.avoided.remove(node));
        self.witnesses.clear();
        self.suspension = Pause::default();
    }

    /// `is_proven`: a node has completed a transfer with the endpoint.
    pub(crate) fn suspend(&mut self, now: Instant, obstacle: &Obstacle, is_proven: bool) -> Verdict {
        self.suspension.begin(now, SUSPENSION, obstacle);
        if is_proven { Verdict::KeepEndpoint } else { Verdict::CloseEndpoint }
    }

    pub(crate) fn record_decline(&mut self, now: Instant, witness: Witness<'_>, obstacle: &Obstacle, is_proven: bool) -> Verdict {
        let may_have_stalled = match Decline::parse(obstacle.reason) {
            Some(Decline::TlsRequired) => return Verdict::KeepEndpoint,
            Some(Decline::RdmaOff | Decline::UnsupportedToken) if witness.node.is_some() => {
                self.avoid(now, witness, obstacle);
                return Verdict::KeepEndpoint;
            }
            Some(_) if !self.is_blamed(now, witness, obstacle, is_proven) => return Verdict::KeepEndpoint,
            Some(decline) => matches!(decline, Decline::Unreachable | Decline::TransferFailed),
            // A reason that this client does not know.
            None => true,
        };
        self.witnesses.clear();
        self.avoided.clear();
        if may_have_stalled && is_proven {
            Verdict::CloseEndpoint
        } else {
            self.suspend(now, obstacle, is_proven)
        }
    }

    fn avoid(&mut self, now: Instant, witness: Witness<'_>, obstacle: &Obstacle) {
        if let Some(node) = witness.node {
            self.avoided.entry(node.to_owned()).or_default().begin(now, AVOIDANCE, obstacle);
        }
    }

    /// Adds a witness against the rail, and returns whether there are enough.
    fn is_blamed(&mut self, now: Instant, witness: Witness<'_>, obstacle: &Obstacle, is_proven: bool) -> bool {
        self.avoid(now, witness, obstacle);
        let node = witness.node.map(str::to_owned);
        if node.is_none() || !self.witnesses.contains(&node) {
            self.witnesses.push(node);
        }
        let needed = if is_proven { WITNESSES_IF_PROVEN } else { WITNESSES };
        self.witnesses.len() >= witness.node.map_or(needed, |_| needed.min(witness.nodes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Verdict::{CloseEndpoint, KeepEndpoint};

    const NOW: Instant = Instant(0);

    fn one_of(nodes: usize, node: &str) -> Witness<'_> {
        let node = Some(node).filter(|node| *node != "?");
        Witness { node, nodes }
    }

    fn obstacle(reason: &'static str) -> Obstacle {
        let message = String::new();
        Obstacle { reason, message }
    }

    #[test]
    fn only_the_declines_of_several_nodes_cost_the_endpoint_or_the_rail() {
        // Each word is a node that declines, "?" one without a name, and "+" a success.
        for (reason, is_proven, nodes, responses, expected) in [
            ("transfer_failed", true, 64, "a a a a b b", (KeepEndpoint, false)),
            ("transfer_failed", true, 64, "a b + c d", (KeepEndpoint, false)),
            ("transfer_failed", true, 64, "a b c", (CloseEndpoint, false)),
            ("transfer_failed", true, 0, "? ?", (KeepEndpoint, false)),
            ("transfer_failed", true, 0, "? ? ?", (CloseEndpoint, false)),
            ("unreachable", false, 64, "a a", (KeepEndpoint, false)),
            ("unreachable", false, 64, "a b", (CloseEndpoint, true)),
            ("unreachable", false, 1, "a", (CloseEndpoint, true)),
            ("network_not_allowed", true, 64, "a b c", (KeepEndpoint, true)),
            ("rdma_off", false, 64, "a b c d", (KeepEndpoint, false)),
            ("rdma_off", false, 0, "? ?", (CloseEndpoint, true)),
            ("tls_required", false, 1, "a a a", (KeepEndpoint, false)),
            ("declined", true, 64, "a", (CloseEndpoint, false)),
            ("declined", false, 64, "a", (CloseEndpoint, true)),
        ] {
            let (mut standing, mut verdict) = (Standing::default(), KeepEndpoint);
            for node in responses.split(' ') {
                assert_eq!(verdict, KeepEndpoint, "{reason}: {responses}");
                match node {
                    "+" => standing.record_success(one_of(nodes, "z")),
                    _ => verdict = standing.record_decline(NOW, one_of(nodes, node), &obstacle(reason), is_proven),
                }
            }
            assert_eq!((verdict, standing.suspension(NOW).is_some()), expected, "{reason}: {responses}");
        }
    }

    #[test]
    fn the_attempts_of_one_request_suspend_a_proven_rail_that_has_lost_its_link() {
        let (mut standing, mut is_proven) = (Standing::default(), true);
        for node in 0..DECLINES_TO_SUSPEND {
            is_proven &= standing.record_decline(NOW, one_of(64, &node.to_string()), &obstacle("unreachable"), is_proven) == KeepEndpoint;
        }
        assert!(standing.suspension(NOW).is_some());
    }

    #[test]
    fn a_node_that_declines_again_is_avoided_twice_as_long() {
        let (mut standing, mut now) = (Standing::default(), NOW);
        for pause in [AVOIDANCE, 2 * AVOIDANCE] {
            standing.record_decline(now, one_of(4, "a"), &obstacle("unreachable"), true);
            standing.record_success(one_of(4, "b"));
            assert!(standing.avoidance(now.after(pause * 3 / 4), "a").is_some() && standing.avoidance(now, "b").is_none());
            now = now.after(pause);
            assert!(standing.avoidance(now, "a").is_none());
        }
    }
}
