//! One address that a client can send requests to, with its health and its idle connections.

use crate::call::lock;
use crate::cluster::ClusterIdentity;
use crate::config::Endpoint;
use crate::error::Error;
use crate::pool::Pool;
use crate::stats::Counter;
use openlake_io::{Instant, blocking};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// How long a transfer that could be direct waits for the first probe of an address.
const FIRST_PROBE: Duration = Duration::from_millis(600);

#[derive(Default)]
pub(super) struct Health {
    pub(super) was_up: bool,
    /// The end of the last successful probe.
    pub(super) answered_at: Option<Instant>,
    pub(super) failed_at: Option<Instant>,
    pub(super) failures: u32,
    pub(super) is_probing: bool,
    probed_at: Instant,
    pub(super) last_error: Option<String>,
}

/// An address of a node, or the configured endpoint.
#[derive(Default)]
pub(crate) struct Target {
    /// `None`: the configured endpoint, whose host name depends on the bucket.
    pub(crate) address: Option<Endpoint>,
    /// The cluster that a node must belong to.
    pub(crate) cluster: ClusterIdentity,
    pub(crate) is_storage: bool,
    pub(crate) in_flight: AtomicUsize,
    pub(crate) requests: Counter,
    /// A connection to it was opened at some time.
    pub(crate) is_reached: AtomicBool,
    is_up: AtomicBool,
    pub(super) health: Mutex<Health>,
    pub(crate) pool: Arc<Pool>,
}

impl Target {
    pub(super) fn at(address: Endpoint, cluster: &ClusterIdentity, pool: Arc<Pool>) -> Arc<Target> {
        Arc::new(Target {
            address: Some(address),
            cluster: cluster.clone(),
            pool,
            ..Target::default()
        })
    }

    pub(super) fn on_storage_network(address: Endpoint, cluster: &ClusterIdentity) -> Arc<Target> {
        Arc::new(Target {
            address: Some(address),
            cluster: cluster.clone(),
            is_storage: true,
            ..Target::default()
        })
    }

    pub(super) fn is_up(&self) -> bool {
        self.is_up.load(Ordering::Relaxed)
    }

    /// Whether a probe has at least connected to it, and the last one has not failed.
    pub(super) fn is_reachable(&self) -> bool {
        self.is_up() || self.is_reached.load(Ordering::Relaxed) && lock(&self.health).failures == 0
    }

    /// Whether it has answered the last probe that has ended. A connection proves less: a sidecar accepts those for any address.
    pub(super) fn has_answered(&self) -> bool {
        let health = lock(&self.health);
        health.was_up && health.failures == 0
    }

    /// Whether its first probe has just begun.
    pub(super) fn is_new(&self) -> bool {
        let health = lock(&self.health);
        health.is_probing && !health.was_up && health.failures == 0 && blocking::now().since(health.probed_at) < FIRST_PROBE
    }

    /// Whether its first probe has just begun, and has not connected yet.
    pub(super) fn is_connecting(&self) -> bool {
        self.is_new() && !self.is_reached.load(Ordering::Relaxed)
    }

    /// It gets no requests until a probe has reached it again.
    pub(super) fn doubt(&self) {
        self.is_up.store(false, Ordering::Relaxed);
    }

    /// Returns whether it needs a probe.
    pub(crate) fn doubt_unless_answered_within(&self, time: Duration) -> bool {
        if lock(&self.health).answered_at.is_none_or(|at| blocking::now().since(at) > time) {
            self.doubt();
        }
        !self.is_up()
    }

    /// Whether its last probe has failed, and not because its node is down.
    pub(crate) fn is_lost(&self) -> bool {
        let health = lock(&self.health);
        health.failures > 0 && !health.was_up
    }

    pub(crate) fn record_failure(&self, error: &Error) {
        self.pool.close();
        let mut health = lock(&self.health);
        health.failed_at = Some(blocking::now());
        health.last_error = Some(error.to_string());
        health.was_up &= !error.is_wrong_cluster();
        self.is_up.store(false, Ordering::Relaxed);
    }

    /// Whether the caller should probe this node now. Failed probes back off from 1 to 32 seconds.
    pub(super) fn start_probe(&self) -> bool {
        let mut health = lock(&self.health);
        let pause = Duration::from_secs(1 << health.failures.min(5));
        let is_due = !health.is_probing && health.failed_at.is_none_or(|at| blocking::now().since(at) >= pause);
        if is_due {
            (health.is_probing, health.probed_at) = (true, blocking::now());
        }
        is_due
    }

    pub(crate) fn finish_probe(&self, failure: Option<&Error>) {
        // Neither tells anything about the node.
        if failure.is_some_and(|error| error.is_shortage() || error.is_rate_limited) {
            let mut health = lock(&self.health);
            (health.is_probing, health.failed_at) = (false, Some(blocking::now()));
            return;
        }
        if let Some(error) = failure {
            self.record_failure(error);
        }
        let mut health = lock(&self.health);
        health.is_probing = false;
        if failure.is_none() {
            (health.was_up, health.answered_at) = (true, Some(blocking::now()));
        }
        health.failures = if failure.is_some() { health.failures.saturating_add(1) } else { 0 };
        self.is_up.store(failure.is_none(), Ordering::Relaxed);
    }
}
