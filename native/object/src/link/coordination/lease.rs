//! A leader's hold on a link's state record, and its log of requests that may still take effect (linked-buckets.md, "Late requests").

use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::link::record::health::Health;
use crate::link::record::state::{Doubt, State};
use crate::set::coordinator::Coordinator;
use openlake_checksum::stable_hash;
use openlake_drive::Ballot;
use openlake_io::{Instant, Notify};
use openlake_peer::MAX_SKEW_MS;
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

/// Another node takes over a link whose record is this old.
const LEASE_MS: u64 = 10_000;
const RENEW_EVERY: Duration = Duration::from_secs(2);
const RETRY_AFTER: Duration = Duration::from_millis(200);

pub(crate) struct Lease {
    coordinator: Rc<Coordinator>,
    bucket: u64,
    /// Without its doubts.
    pub state: RefCell<State>,
    /// Twice the remote's timeout: how long a request may take, and how long after its end it may take effect.
    pub doubt_ms: Cell<u64>,
    /// The versions that may be sent, by the hash of their key.
    sending: RefCell<BTreeMap<u64, Ballot>>,
    /// When each doubt ends, by the monotonic clock: a step of the wall clock must not end it early.
    doubts: RefCell<BTreeMap<(u64, Ballot), Instant>>,
    /// The keys of doubts that the link's health does not name yet.
    pub doubted: RefCell<BTreeSet<u64>>,
    /// As last read, for this node's metrics.
    pub health: RefCell<Health>,
    /// Counts the versions that were sent.
    pub sent: Cell<u64>,
    /// No request is sent after this time, as the stored record says.
    not_after_ms: Cell<u64>,
    /// The latest of those times so far, by the monotonic clock.
    last_deadline: Cell<Instant>,
    unchanged: RefCell<Condition>,
    /// Counts the requests to write the record, and those that a write has served.
    wanted: Cell<u64>,
    saved: Cell<u64>,
    save_wanted: Notify,
    save_ended: Notify,
    /// The number of the last round that began, of the last complete one, and of the last that a flush waits for.
    pub round: Cell<u64>,
    pub synced_round: Cell<u64>,
    pub flushed_round: Cell<u64>,
    pub round_wanted: Notify,
    pub round_ended: Notify,
}

impl Lease {
    /// Takes over a link, unless another node leads it.
    pub async fn acquire(coordinator: &Rc<Coordinator>, bucket: u64, link: u64) -> Result<Option<Rc<Lease>>, StoreError> {
        let (mut state, unchanged) = State::read(coordinator, bucket, link).await?;
        if state.leader != coordinator.node && coordinator.wall_ms().abs_diff(state.renewed_ms) < LEASE_MS {
            return Ok(None);
        }
        (state.leader, state.term) = (coordinator.node, coordinator.runtime.random_u64().max(1));
        // All the time that was left at the last renewal: the clocks may have been stepped since.
        let renewed_ms = state.renewed_ms;
        let end_of = |doubt: &Doubt| coordinator.after(Duration::from_millis(doubt.until_ms.saturating_sub(renewed_ms)));
        let doubted = RefCell::new(state.doubts.iter().map(|doubt| doubt.key_hash).collect());
        let doubts = std::mem::take(&mut state.doubts).into_iter();
        let lease = Lease {
            coordinator: coordinator.clone(),
            bucket,
            doubts: RefCell::new(doubts.map(|doubt| ((doubt.key_hash, doubt.origin), end_of(&doubt))).collect()),
            doubted,
            health: RefCell::default(),
            sent: Cell::new(0),
            state: RefCell::new(state),
            doubt_ms: Cell::new(0),
            sending: RefCell::default(),
            not_after_ms: Cell::new(0),
            last_deadline: Cell::new(Instant(0)),
            unchanged: RefCell::new(unchanged),
            wanted: Cell::new(0),
            saved: Cell::new(0),
            save_wanted: Notify::default(),
            save_ended: Notify::default(),
            round: Cell::new(0),
            synced_round: Cell::new(0),
            flushed_round: Cell::new(0),
            round_wanted: Notify::default(),
            round_ended: Notify::default(),
        };
        lease.write().await?;
        Ok(Some(Rc::new(lease)))
    }

    /// Writes the record regularly and on request. Returns when the lease is lost.
    pub async fn keep(&self) {
        let coordinator = &self.coordinator;
        let mut renewed = coordinator.runtime.now();
        loop {
            if self.saved.get() == self.wanted.get() {
                self.save_wanted.wait_timeout(&coordinator.runtime, RENEW_EVERY).await;
            }
            let wanted = self.wanted.get();
            if self.write().await.is_ok() {
                renewed = coordinator.runtime.now();
                self.saved.set(wanted);
                self.save_ended.notify();
                continue;
            }
            // A write whose outcome was unknown may have taken effect.
            let link = self.state.borrow().link;
            match State::read(coordinator, self.bucket, link).await {
                Ok((stored, unchanged)) if stored.term == self.state.borrow().term => drop(self.unchanged.replace(unchanged)),
                Ok(_) => return,
                Err(_) => {}
            }
            if coordinator.runtime.now().since(renewed) > Duration::from_millis(LEASE_MS) {
                return;
            }
            coordinator.runtime.sleep(RETRY_AFTER).await;
        }
    }

    async fn write(&self) -> Result<(), StoreError> {
        let (now, now_ms) = (self.coordinator.runtime.now(), self.coordinator.wall_ms());
        let ahead_ms = LEASE_MS + self.doubt_ms.get();
        let last_deadline = self.last_deadline.get().max(now.after(Duration::from_millis(ahead_ms)));
        self.doubts.borrow_mut().retain(|_, end| *end > now);
        let (mut doubts, sent) = (self.doubts.borrow().clone(), self.end_of_doubt(last_deadline));
        for (key_hash, origin) in self.sending.borrow().iter() {
            let end = doubts.entry((*key_hash, *origin)).or_insert(sent);
            *end = sent.max(*end);
        }
        let doubts = doubts.into_iter().map(|((key_hash, origin), end)| Doubt {
            key_hash,
            origin,
            until_ms: now_ms + end.since(now).as_millis() as u64,
        });
        let state = State {
            renewed_ms: now_ms,
            doubts: doubts.collect(),
            ..self.state.borrow().clone()
        };
        let unchanged = self.unchanged.borrow().clone();
        self.unchanged
            .replace(state.write(&self.coordinator, self.bucket, &unchanged).await?);
        // Only now: drives refuse the write if this node's clock is far ahead.
        self.not_after_ms.set(now_ms + ahead_ms);
        self.last_deadline.set(last_deadline);
        Ok(())
    }

    /// Has the record written soon.
    pub fn publish(&self) {
        self.wanted.set(self.wanted.get() + 1);
        self.save_wanted.notify();
    }
    /// Returns once the record has all that was changed before.
    pub async fn save(&self) {
        self.publish();
        let wanted = self.wanted.get();
        while self.saved.get() < wanted {
            self.save_ended.wait_timeout(&self.coordinator.runtime, RENEW_EVERY).await;
        }
    }
    /// Removes the record of a link that has ended, once it protects no later one from a late request.
    pub async fn release(&self) {
        let sent = (!self.sending.borrow().is_empty()).then(|| self.end_of_doubt(self.last_deadline.get()));
        let (runtime, end) = (&self.coordinator.runtime, self.doubts.borrow().values().copied().chain(sent).max());
        runtime.sleep(end.map_or(Duration::ZERO, |end| end.since(runtime.now()))).await;
        let unchanged = self.unchanged.borrow().clone();
        let _ = State::remove(&self.coordinator, self.bucket, &unchanged).await;
    }

    /// Must precede the requests for these versions.
    pub async fn log<'key>(&self, versions: impl Iterator<Item = (&'key [u8], Ballot)>) {
        self.sending
            .borrow_mut()
            .extend(versions.map(|(key, origin)| (stable_hash(0, key), origin)));
        self.save().await;
    }
    /// No request for the key is running any more.
    pub fn unlog(&self, key: &[u8]) {
        self.sending.borrow_mut().remove(&stable_hash(0, key));
    }
    /// The deadline of a request that is sent now.
    pub fn not_after_ms(&self) -> u64 {
        // The clocks may have been set back since the record was written.
        let left = self.last_deadline.get().since(self.coordinator.runtime.now());
        self.not_after_ms.get().min(self.coordinator.wall_ms() + left.as_millis() as u64)
    }
    /// Of a request that may run until this deadline, which another node's clock measures.
    fn end_of_doubt(&self, deadline: Instant) -> Instant {
        deadline.after(Duration::from_millis(MAX_SKEW_MS + self.doubt_ms.get()))
    }
    /// Notes a request whose outcome is unknown.
    pub fn doubt(&self, key: &[u8], origin: Ballot, may_be_running: bool) {
        let mut end = self.coordinator.after(Duration::from_millis(self.doubt_ms.get()));
        if may_be_running {
            end = end.max(self.end_of_doubt(self.last_deadline.get()));
        }
        self.doubted.borrow_mut().insert(stable_hash(0, key));
        let mut doubts = self.doubts.borrow_mut();
        let known = doubts.entry((stable_hash(0, key), origin)).or_insert(end);
        *known = end.max(*known);
    }
    /// The versions of a key that may still take effect.
    pub fn in_doubt(&self, key: &[u8]) -> Vec<Ballot> {
        let (key_hash, now, doubts) = (stable_hash(0, key), self.coordinator.runtime.now(), self.doubts.borrow());
        let of_key = doubts
            .range((key_hash, Ballot::ZERO)..)
            .take_while(|((known, _), _)| *known == key_hash);
        of_key.filter(|(_, end)| **end > now).map(|((_, origin), _)| *origin).collect()
    }
    pub fn doubts(&self) -> usize {
        self.doubts.borrow().len()
    }
}
