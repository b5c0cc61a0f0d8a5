//! The nodes that a client transfers shards with: their addresses, health and idle connections, and the pacing of their responses.

use crate::call::{Call, lock};
use crate::cluster::{Cluster, ClusterIdentity, node_id};
use crate::config::Endpoint;
use crate::error::{Error, Result};
use crate::own_link::OwnLink;
use crate::pool::Pool;
use openlake_direct::{Holder, MAX_LATE_HOLDERS, Pacer, Turn};
use openlake_io::{Instant, blocking};
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direction {
    Read,
    Write,
}

/// Why direct transfers in one direction are not offered.
#[derive(Default)]
struct Pause {
    until: Instant,
    /// Consecutive ones.
    failures: u32,
    /// The holders of the last shard map that could not be used, and how many of them it needs.
    unusable_map: Option<(Vec<Holder>, usize)>,
}

#[derive(Default)]
struct State {
    cluster: ClusterIdentity,
    /// By node ID.
    addresses: HashMap<u32, Endpoint>,
    pools: HashMap<Endpoint, Arc<Pool>>,
    /// By node ID: consecutive failures, and the end of the pause after the last one.
    failed: HashMap<u32, (u32, Instant)>,
    /// The running mean of the time until a response begins.
    latency: Duration,
    /// Those that the cluster has not been told about.
    late: Vec<Holder>,
    /// By direction.
    pauses: [Pause; 2],
}

impl State {
    fn pool_of(&self, holder: Holder) -> Option<&Arc<Pool>> {
        self.pools.get(self.addresses.get(&holder.node)?)
    }
}

#[derive(Default)]
pub(crate) struct Holders {
    state: Mutex<State>,
    /// With the number of threads that wait for a turn.
    pacer: Mutex<(Pacer, usize)>,
    turn_ended: Condvar,
    rotation: AtomicU64,
    pub(crate) own_link: Mutex<OwnLink>,
    /// The number of shards of the last direct upload; 0 before the first.
    pub(crate) upload_shards: AtomicUsize,
    /// Why the last transfer that should have been direct was not.
    pub(crate) unavailable: Mutex<Option<String>>,
}

/// A turn of the pacer, which ends when it is dropped.
pub(crate) struct Paced<'a> {
    holders: &'a Holders,
    turn: Turn,
    pub(crate) has_arrived: bool,
}

impl Holders {
    pub(crate) fn update(&self, cluster: &Cluster) {
        let by_id = |(name, address): &(String, Endpoint)| Some((node_id(name)?, address.clone()));
        let addresses = cluster.nodes.iter().filter_map(by_id).collect();
        let mut state = lock(&self.state);
        if (&state.cluster, &state.addresses) != (&cluster.identity, &addresses) {
            let mut kept = std::mem::take(&mut state.pools);
            kept.retain(|_, _| state.cluster == cluster.identity);
            let with_pool = |(_, address): &(String, Endpoint)| (address.clone(), kept.remove(address).unwrap_or_default());
            *state = State {
                pools: cluster.nodes.iter().map(with_pool).collect(),
                cluster: cluster.identity.clone(),
                addresses,
                ..State::default()
            };
            // Otherwise all clients of a job would begin with the same drives.
            self.rotation.store(blocking::random_u64() >> 1, Ordering::Relaxed);
        }
    }

    /// Where a holder is, and the cluster that the server there must belong to.
    pub(crate) fn address(&self, holder: Holder) -> Option<(Endpoint, ClusterIdentity)> {
        let state = lock(&self.state);
        Some((state.addresses.get(&holder.node)?.clone(), state.cluster.clone()))
    }

    /// Its address, unless its node has failed recently.
    pub(crate) fn usable_address(&self, holder: Holder) -> Option<Endpoint> {
        let state = lock(&self.state);
        let is_healthy = state.failed.get(&holder.node).is_none_or(|(_, until)| *until <= blocking::now());
        state.addresses.get(&holder.node).filter(|_| is_healthy).cloned()
    }

    /// Avoids a holder's node for 1 to 64 seconds. Failures of parallel requests count once.
    pub(crate) fn record_failure(&self, holder: Holder) {
        let (mut state, now) = (lock(&self.state), blocking::now());
        state.pool_of(holder).inspect(|pool| pool.close());
        let (failures, until) = state.failed.entry(holder.node).or_insert((0, now));
        if *until <= now {
            *until = now.after(Duration::from_secs(1 << (*failures).min(6)));
            *failures += 1;
        }
    }

    /// Ends all direct transfers in flight, without blaming a holder.
    pub(crate) fn give_up_on_link(&self) -> Error {
        lock(&self.own_link).give_up(blocking::now());
        Error::slow_link()
    }

    pub(crate) fn record_late(&self, holder: Holder) {
        let late = &mut lock(&self.state).late;
        if late.len() < MAX_LATE_HOLDERS && !late.contains(&holder) {
            late.push(holder);
        }
    }

    /// The value of the header that reports the late holders, each once.
    pub(crate) fn take_late(&self) -> Option<String> {
        let late = std::mem::take(&mut lock(&self.state).late);
        let words: Vec<String> = late.iter().map(Holder::to_string).collect();
        (!words.is_empty()).then(|| words.join(" "))
    }

    /// The pause doubles with each consecutive failure. Failures of parallel transfers count once.
    pub(crate) fn pause(&self, direction: Direction, first: Duration, longest: Duration) {
        let (pause, now) = (&mut lock(&self.state).pauses[direction as usize], blocking::now());
        pause.failures += u32::from(pause.until <= now || pause.failures == 0);
        pause.until = pause.until.max(now.after(longest.min(first * (1 << (pause.failures - 1).min(8)))));
    }

    pub(crate) fn is_paused(&self, direction: Direction) -> bool {
        blocking::now() < lock(&self.state).pauses[direction as usize].until
    }

    /// A direct transfer has succeeded.
    pub(crate) fn record_success(&self, direction: Direction) {
        let pause = &mut lock(&self.state).pauses[direction as usize];
        if pause.until <= blocking::now() {
            *pause = Pause::default();
        }
    }

    pub(crate) fn record_unusable_map(&self, direction: Direction, holders: Vec<Holder>, needed: usize) {
        lock(&self.state).pauses[direction as usize].unusable_map = Some((holders, needed));
    }

    pub(crate) fn unusable_map(&self, direction: Direction) -> Option<(Vec<Holder>, usize)> {
        lock(&self.state).pauses[direction as usize].unusable_map.clone()
    }

    /// A response began after this time, or was given up.
    pub(crate) fn record_latency(&self, latency: Duration) {
        let mut state = lock(&self.state);
        state.latency = (state.latency * 15 + latency) / 16;
    }

    pub(crate) fn latency(&self) -> Duration {
        lock(&self.state).latency
    }

    /// The idle connections to a holder's node.
    pub(crate) fn pool(&self, holder: Holder) -> Option<Arc<Pool>> {
        lock(&self.state).pool_of(holder).cloned()
    }

    pub(crate) fn pool_at(&self, address: &Endpoint) -> Option<Arc<Pool>> {
        lock(&self.state).pools.get(address).cloned()
    }

    /// A holder has served a request.
    pub(crate) fn record_response(&self, holder: Holder) {
        lock(&self.state).failed.remove(&holder.node);
    }

    pub(crate) fn close_connections(&self) {
        lock(&self.state).pools.values().for_each(|pool| pool.close());
    }

    /// A number that rises with each call, and selects the shards of a read.
    pub(crate) fn rotate(&self) -> u64 {
        self.rotation.fetch_add(1, Ordering::Relaxed)
    }

    /// The most that one round should request of all its holders.
    pub(crate) fn round_bytes(&self) -> u64 {
        lock(&self.pacer).0.turn_bytes()
    }

    /// Waits until `bytes` more may be requested.
    pub(crate) fn pace(&self, call: &Call<'_>, bytes: u64) -> Result<Paced<'_>> {
        loop {
            call.check()?;
            let mut pacer = lock(&self.pacer);
            if let Some(turn) = pacer.0.begin(blocking::now(), bytes) {
                return Ok(Paced {
                    holders: self,
                    turn,
                    has_arrived: false,
                });
            }
            pacer.1 += 1;
            let woken = self.turn_ended.wait_timeout(pacer, Pacer::COUNTED_FOR);
            woken.unwrap_or_else(PoisonError::into_inner).0.1 -= 1;
        }
    }
}

impl Drop for Paced<'_> {
    fn drop(&mut self) {
        let (pacer, waiting) = &mut *lock(&self.holders.pacer);
        pacer.end(self.turn, self.has_arrived.then(blocking::now), *waiting > 0);
        if *waiting > 0 {
            self.holders.turn_ended.notify_one();
        }
    }
}
