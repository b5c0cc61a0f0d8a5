//! Decides through which NIC a core receives from each peer, and on which NICs it has an endpoint.
//!
//! NICs are numbered in the order in which the core prefers them. A peer gets the first one that it has not failed to reach, so its
//! failures take no NIC from the others, and it gets a slow NIC only if it reaches no faster one.

use openlake_io::Instant;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Consecutive failures of a peer to reach a NIC before it gets the next one.
const MAX_FAILURES: u32 = 3;
/// Failures within this time count once, because one stall of a peer fails all its transfers.
const FAILURE_INTERVAL: Duration = Duration::from_secs(1);
/// After this time, NICs that have failed are tried again.
const RETRY: Duration = Duration::from_secs(600);
/// The same for a NIC on which no endpoint could be opened, if the core has no other.
const REST: Duration = Duration::from_secs(10);
/// A peer that needed no region for this time keeps no endpoint open. It exceeds the longest backoff of a peer after failures.
const IDLE: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Peer {
    used_at: Instant,
    /// The NIC of its last failures, and how many there were in a row.
    failures: (usize, u32),
    counts_failures_from: Instant,
    /// The NICs that it does not reach, and when that is forgotten.
    unreached: BTreeSet<usize>,
    retry_at: Instant,
}

impl Peer {
    fn avoids(&self, nic: usize, now: Instant) -> bool {
        now < self.retry_at && self.unreached.contains(&nic)
    }
}

pub(super) struct Choice {
    /// For each NIC, when its endpoint last failed to open.
    refused_at: Vec<Option<Instant>>,
    max_endpoints: usize,
    open: BTreeSet<usize>,
    peers: BTreeMap<u32, Peer>,
}

impl Choice {
    pub fn new(nics: usize, max_endpoints: usize) -> Choice {
        Choice {
            refused_at: vec![None; nics],
            max_endpoints,
            open: BTreeSet::new(),
            peers: BTreeMap::new(),
        }
    }

    /// The NICs that are to have an endpoint.
    pub fn open(&self) -> &BTreeSet<usize> {
        &self.open
    }

    /// Opens the first usable NIC, unless one is open.
    pub fn open_any(&mut self, now: Instant) {
        if self.open.is_empty() {
            let first = self.usable(now).next();
            self.open.extend(first);
        }
    }

    /// The NIC for a peer's next region, which is opened if needed.
    pub fn choose(&mut self, node: u32, now: Instant) -> Option<usize> {
        self.peers.entry(node).or_default().used_at = now;
        if let Some(nic) = self.wanted(&self.peers[&node], now)
            && (self.open.contains(&nic) || self.make_room(now))
        {
            self.open.insert(nic);
            return Some(nic);
        }
        // Even a NIC on which the peer has failed is offered, because the peer may only have stalled.
        self.open_any(now);
        self.open.iter().copied().min_by_key(|nic| self.peers[&node].avoids(*nic, now))
    }

    /// No endpoint could be opened on a NIC.
    pub fn note_refused(&mut self, nic: usize, now: Instant) {
        self.refused_at[nic] = Some(now);
        self.open.remove(&nic);
        self.open_any(now);
    }

    /// A peer has written through a NIC.
    pub fn note_reached(&mut self, node: u32, nic: usize, now: Instant) {
        let peer = self.peers.entry(node).or_default();
        peer.failures = (nic, 0);
        peer.unreached.remove(&nic);
        if self.open.len() > 1 {
            self.close_unwanted(Some(nic), now);
        }
    }

    /// A peer could not connect to a NIC, or not write through it in time.
    pub fn note_failure(&mut self, node: u32, nic: usize, now: Instant) {
        let peer = self.peers.entry(node).or_default();
        if now < peer.counts_failures_from || peer.avoids(nic, now) {
            return;
        }
        peer.counts_failures_from = now.after(FAILURE_INTERVAL);
        let count = if peer.failures.0 == nic { peer.failures.1 + 1 } else { 1 };
        peer.failures = (nic, count % MAX_FAILURES);
        if count < MAX_FAILURES {
            return;
        }
        if now >= peer.retry_at {
            peer.unreached.clear();
        }
        peer.unreached.insert(nic);
        peer.retry_at = now.after(RETRY);
        // The endpoints themselves may be at fault, so those that serve nobody are replaced.
        if self.wanted(&self.peers[&node], now).is_none() {
            self.close_unwanted(None, now);
        }
    }

    fn usable(&self, now: Instant) -> impl Iterator<Item = usize> {
        let pause = if self.open.is_empty() { REST } else { RETRY };
        let is_usable = move |nic: &usize| self.open.contains(nic) || self.refused_at[*nic].is_none_or(|at| now >= at.after(pause));
        (0..self.refused_at.len()).filter(is_usable)
    }

    fn wanted(&self, peer: &Peer, now: Instant) -> Option<usize> {
        self.usable(now).find(|nic| !peer.avoids(*nic, now))
    }

    fn is_wanted(&self, nic: usize, now: Instant) -> bool {
        let mut active = self.peers.values().filter(|peer| now < peer.used_at.after(IDLE));
        active.any(|peer| self.wanted(peer, now) == Some(nic))
    }

    /// Returns whether there is room for another endpoint.
    fn make_room(&mut self, now: Instant) -> bool {
        if self.open.len() < self.max_endpoints {
            return true;
        }
        let unwanted = self.open.iter().copied().rfind(|nic| !self.is_wanted(*nic, now));
        unwanted.is_some_and(|nic| self.open.remove(&nic))
    }

    fn close_unwanted(&mut self, kept: Option<usize>, now: Instant) {
        let open = self.open.iter().copied();
        self.open = open.filter(|nic| Some(*nic) == kept || self.is_wanted(*nic, now)).collect();
    }
}

#[cfg(test)]
mod tests;
