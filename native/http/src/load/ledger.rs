//! What the cores of a node share of load and rate limits. The control plane reads it, and sets the node's shares.

use crate::load::subject::{Subject, SubjectKind};
use crate::load::tally::{Load, Tally};
use openlake_io::Instant;
use openlake_qos::{Demand, Limiter, RateLimit, Share, Unit};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A limiter outlives its subjects by this long, so that a change of a bucket or a key does not refill it.
const KEEP_LIMITER: Duration = Duration::from_secs(60);

/// Identifies a user or a bucket.
pub type SubjectId = (SubjectKind, Arc<str>);

/// A node's fractions of the limits of a user or a bucket.
#[derive(Clone, Copy, Debug)]
pub struct RateShare {
    pub requests: f64,
    pub bytes: f64,
}

/// The use of the limits of a user or a bucket.
#[derive(Clone, Copy, Debug)]
pub struct RateDemand {
    pub requests: Option<Demand>,
    pub bytes: Option<Demand>,
}

#[derive(Default)]
pub struct LoadLedger(Mutex<State>);

struct State {
    tallies: Vec<Arc<Tally>>,
    /// Each with the time at which it was last seen in use.
    limiters: BTreeMap<SubjectId, (Arc<Limiter>, Instant)>,
    idle_share: f64,
}

impl Default for State {
    fn default() -> State {
        State {
            tallies: Vec::new(),
            limiters: BTreeMap::new(),
            idle_share: 1.0,
        }
    }
}

impl State {
    fn limit_of(&self, id: &SubjectId) -> RateLimit {
        self.limiters.get(id).map(|(limiter, _)| limiter.limit()).unwrap_or_default()
    }
}

impl LoadLedger {
    /// The load since the last call, each with its limit.
    pub fn take_load(&self) -> Vec<(SubjectId, Load, RateLimit)> {
        let state = self.lock();
        let mut totals = BTreeMap::<SubjectId, Load>::new();
        for (id, load) in state.tallies.iter().flat_map(|tally| tally.take()) {
            totals.entry(id).or_default().add(load);
        }
        let with_limit = |(id, load)| {
            let limit = state.limit_of(&id);
            (id, load, limit)
        };
        totals.into_iter().map(with_limit).collect()
    }

    /// The use of limits since the last call.
    pub fn take_demands(&self, now: Instant) -> Vec<(SubjectId, RateDemand)> {
        let mut state = self.lock();
        state.limiters.retain(|_, (limiter, used)| {
            // The debt of a large batch can outlast the subject that incurred it.
            if Arc::strong_count(limiter) > 1 || limiter.has_debt() {
                *used = now;
            }
            now.since(*used) < KEEP_LIMITER
        });
        let demands = state.limiters.iter().filter_map(|(id, (limiter, _))| {
            let [requests, bytes] = [Unit::Requests, Unit::Bytes].map(|unit| limiter.take_demand(unit, now));
            requests.or(bytes).map(|_| (id.clone(), RateDemand { requests, bytes }))
        });
        demands.collect()
    }

    /// Replaces all shares. Limits that are not listed get `idle_share`.
    pub fn set_shares(&self, idle_share: f64, shares: &BTreeMap<SubjectId, RateShare>, now: Instant) {
        let mut state = self.lock();
        state.idle_share = idle_share;
        for (id, (limiter, _)) in &state.limiters {
            let (requests, bytes) = match shares.get(id) {
                Some(share) => (Share::Assigned(share.requests), Share::Assigned(share.bytes)),
                None => (Share::Idle(idle_share), Share::Idle(idle_share)),
            };
            limiter.set_share(Unit::Requests, requests, now);
            limiter.set_share(Unit::Bytes, bytes, now);
        }
    }

    /// The counts of one more core.
    pub(crate) fn new_tally(&self) -> Arc<Tally> {
        let tally = Arc::<Tally>::default();
        self.lock().tallies.push(tally.clone());
        tally
    }

    /// A user or a bucket whose record has just been read. Its limit also applies to the transfers that the previous one has paced.
    pub(crate) fn subject(&self, kind: SubjectKind, name: &str, limit: RateLimit, now: Instant) -> Subject {
        let (id, mut state) = ((kind, Arc::from(name)), self.lock());
        let is_limited = limit != RateLimit::default();
        if is_limited {
            let share = Share::Idle(state.idle_share);
            state.limiters.entry(id.clone()).or_insert_with(|| (Limiter::new(share), now));
        }
        let limiter = state.limiters.get(&id).map(|(limiter, _)| limiter);
        limiter.inspect(|limiter| limiter.set_limit(limit, now));
        Subject {
            limiter: limiter.filter(|_| is_limited).cloned(),
            kind,
            name: id.1,
            limit,
        }
    }

    /// The limit that was last read.
    pub(crate) fn known_limit(&self, kind: SubjectKind, name: &str) -> RateLimit {
        self.lock().limit_of(&(kind, name.into()))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
