//! Leases on contended keys: the holder of a promise gets the time that an accept takes before a higher ballot is promised.
//!
//! Without leases, distant coordinators can livelock: each one's accept meets the promise that the next one obtained while it was in
//! flight. So when refusals show that a key is contended, prepares queue in ballot order, which is the same on all drives. A lease ends
//! with the accept, with a notice that there will be none (a commit mark for a ballot that no drive holds), or after about twice the recent
//! delay between promise and accept.
//!
//! Leases do not affect safety, because a drive may always delay an answer. See protocol.md, "Contended keys".

use crate::protocol::{Ballot, Key};
use openlake_io::{Instant, Notify, Runtime};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::rc::Rc;
use std::time::Duration;

/// A key is contended for this long after the last refusal or wait.
const CONTENDED_FOR: Duration = Duration::from_secs(5);
/// Keys in one table, and prepares that wait in it; beyond that they are answered at once.
const KEYS_LIMIT: usize = 256;
const WAITING_LIMIT: usize = 1_024;
/// Minimum and maximum duration of a lease.
const LEASE: (Duration, Duration) = (Duration::from_millis(10), Duration::from_millis(500));
/// Maximum wait of a prepare. A coordinator gives up much earlier and reports that; this limit is for those that crashed.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Promises per key that are tracked to measure the delay of their accepts.
const PROMISES_LIMIT: usize = 16;

/// The leases of contended keys.
pub(crate) struct ContentionQueue {
    enabled: bool,
    keys: RefCell<HashMap<Key, Contention>>,
    waiting: Cell<usize>,
}

struct Contention {
    until: Instant,
    /// The longest recent delay between a promise and its accept.
    gap: Duration,
    promised: VecDeque<(Ballot, Instant)>,
    /// The lease holder, and when its lease expires.
    holder: Option<(Ballot, Instant)>,
    waiting: BTreeSet<Ballot>,
    changed: Rc<Notify>,
}

impl Contention {
    /// Until when a prepare or accept must wait for another ballot's lease; `None`: it need not.
    fn blocked_until(&self, ballot: Ballot, now: Instant) -> Option<Instant> {
        let held = self.holder.filter(|(holder, until)| *holder < ballot && *until > now);
        let first = self.waiting.first().is_none_or(|first| *first >= ballot);
        match held {
            Some((_, until)) => Some(until),
            // The first waiter was woken and takes the lease at once.
            None if !first => Some(now.after(LEASE.0)),
            None => None,
        }
    }
    fn lease(&self) -> Duration {
        (self.gap * 2).clamp(LEASE.0, LEASE.1)
    }
}

/// A place in the queue of a key; left when dropped.
struct Place<'queue> {
    queue: &'queue ContentionQueue,
    key: &'queue Key,
    ballot: Ballot,
}

impl Drop for Place<'_> {
    fn drop(&mut self) {
        self.queue.waiting.set(self.queue.waiting.get() - 1);
        if let Some(contention) = self.queue.keys.borrow_mut().get_mut(self.key) {
            contention.waiting.remove(&self.ballot);
            contention.changed.notify();
        }
    }
}

impl ContentionQueue {
    /// No prepare waits yet.
    pub fn new(enabled: bool) -> ContentionQueue {
        ContentionQueue {
            enabled,
            keys: RefCell::default(),
            waiting: Cell::default(),
        }
    }

    /// Something was refused because of another one's ballot.
    pub fn note_refusal(&self, key: &Key, now: Instant) {
        if !self.enabled {
            return;
        }
        let mut keys = self.keys.borrow_mut();
        if let Some(contention) = keys.get_mut(key) {
            contention.until = now.after(CONTENDED_FOR);
            return;
        }
        if keys.len() >= KEYS_LIMIT {
            keys.retain(|_, contention| contention.until > now || !contention.waiting.is_empty());
        }
        if keys.len() < KEYS_LIMIT {
            keys.insert(
                key.to_own(),
                Contention {
                    until: now.after(CONTENDED_FOR),
                    gap: Duration::ZERO,
                    promised: VecDeque::new(),
                    holder: None,
                    waiting: BTreeSet::new(),
                    changed: Rc::default(),
                },
            );
        }
    }

    /// Whether an accept without a preceding prepare would break another ballot's lease.
    pub fn is_anothers(&self, key: &Key, ballot: Ballot, now: Instant) -> bool {
        let keys = self.keys.borrow();
        keys.get(key)
            .is_some_and(|contention| contention.blocked_until(ballot, now).is_some())
    }

    /// An accept arrived: the leases of its ballot and all lower ones end.
    pub fn note_accept(&self, key: &Key, ballot: Ballot, now: Instant) {
        let mut keys = self.keys.borrow_mut();
        let Some(contention) = keys.get_mut(key) else { return };
        if let Some(at) = contention.promised.iter().position(|(promised, _)| *promised == ballot)
            && let Some((_, promised)) = contention.promised.remove(at)
        {
            contention.gap = now.since(promised).max(contention.gap - contention.gap / 16);
        }
        if contention.holder.is_some_and(|(holder, _)| holder <= ballot) {
            contention.holder = None;
            contention.changed.notify();
        }
    }

    /// No accept will follow at this ballot.
    pub fn give_up(&self, key: &Key, ballot: Ballot) {
        if let Some(contention) = self.keys.borrow_mut().get_mut(key) {
            contention.promised.retain(|(promised, _)| *promised != ballot);
            let held = contention.holder.take_if(|(holder, _)| *holder == ballot).is_some();
            if contention.waiting.remove(&ballot) || held {
                contention.changed.notify();
            }
        }
    }

    /// Takes the lease for a prepare; otherwise returns until when to wait.
    pub fn take(&self, key: &Key, ballot: Ballot, now: Instant) -> Result<(), Instant> {
        let mut keys = self.keys.borrow_mut();
        let Some(contention) = keys.get_mut(key) else { return Ok(()) };
        if let Some(until) = contention.blocked_until(ballot, now) {
            contention.until = now.after(CONTENDED_FOR);
            return Err(until);
        }
        contention.waiting.remove(&ballot);
        if contention.until <= now && contention.waiting.is_empty() {
            keys.remove(key);
            return Ok(());
        }
        contention.holder = Some((ballot, now.after(contention.lease())));
        contention.promised.push_back((ballot, now));
        if contention.promised.len() > PROMISES_LIMIT {
            contention.promised.pop_front();
        }
        Ok(())
    }

    /// Joins the queue of a contended key.
    fn join<'queue>(&'queue self, key: &'queue Key, ballot: Ballot) -> Option<(Place<'queue>, Rc<Notify>)> {
        let mut keys = self.keys.borrow_mut();
        let contention = keys.get_mut(key)?;
        if self.waiting.get() >= WAITING_LIMIT || !contention.waiting.insert(ballot) {
            return None;
        }
        self.waiting.set(self.waiting.get() + 1);
        Some((Place { queue: self, key, ballot }, contention.changed.clone()))
    }

    /// Waits for the lease and takes it. False: the wait timed out, and the coordinator should retry.
    pub async fn wait(&self, runtime: &Runtime, key: &Key, ballot: Ballot) -> bool {
        let Some((place, changed)) = self.join(key, ballot) else {
            return false;
        };
        let limit = runtime.now().after(TIMEOUT);
        loop {
            let now = runtime.now();
            let until = match self.look(&place, now) {
                Look::Taken => return true,
                Look::GivenUp => return false,
                Look::Wait(_) if now >= limit => return false,
                Look::Wait(until) => until.min(limit),
            };
            // Woken by every change: only the first waiter continues.
            let mut is_woken = false;
            let woken = changed.until(|| std::mem::replace(&mut is_woken, true).then_some(()));
            let _ = runtime.timeout(until.since(now), woken).await;
        }
    }

    /// What has become of a waiting prepare.
    fn look(&self, place: &Place<'_>, now: Instant) -> Look {
        let (key, ballot) = (place.key, place.ballot);
        let is_wanted = |contention: &Contention| contention.waiting.contains(&ballot);
        if !self.keys.borrow().get(key).is_some_and(is_wanted) {
            return Look::GivenUp;
        }
        self.take(key, ballot, now).map_or_else(Look::Wait, |()| Look::Taken)
    }
}

enum Look {
    Taken,
    Wait(Instant),
    /// The coordinator has withdrawn its prepare.
    GivenUp,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::Space;
    use bytes::Bytes;

    fn key() -> Key {
        Key {
            bucket: 1,
            space: Space::Object,
            name: Bytes::from_static(b"hot"),
        }
    }
    fn ballot(clock: u64) -> Ballot {
        Ballot { clock, node: 1, boot: 1 }
    }
    fn at(ms: u64) -> Instant {
        Instant(ms * 1_000_000)
    }

    #[test]
    fn a_key_without_refusals_has_no_leases() {
        let leases = ContentionQueue::new(true);
        assert_eq!(leases.take(&key(), ballot(1), at(0)), Ok(()));
        assert_eq!(leases.take(&key(), ballot(2), at(0)), Ok(()));
        assert!(!leases.is_anothers(&key(), ballot(3), at(0)));
        assert!(leases.keys.borrow().is_empty());
    }

    #[test]
    fn a_lease_ends_with_its_accept_its_release_or_its_expiry() {
        let leases = ContentionQueue::new(true);
        leases.note_refusal(&key(), at(0));
        assert_eq!(leases.take(&key(), ballot(1), at(0)), Ok(()));
        assert_eq!(leases.take(&key(), ballot(2), at(1)), Err(at(10)));
        assert!(leases.is_anothers(&key(), ballot(3), at(1)), "nor without a prepare");
        assert!(!leases.is_anothers(&key(), ballot(1), at(1)));
        leases.note_accept(&key(), ballot(1), at(4));
        assert_eq!(leases.take(&key(), ballot(2), at(5)), Ok(()));
        assert!(leases.take(&key(), ballot(3), at(6)).is_err());
        leases.give_up(&key(), ballot(2));
        assert_eq!(leases.take(&key(), ballot(3), at(7)), Ok(()));
        assert!(leases.take(&key(), ballot(4), at(8)).is_err());
        assert_eq!(leases.take(&key(), ballot(4), at(17)), Ok(()), "it took too long");
    }

    #[test]
    fn lease_duration_follows_the_recent_delay_of_accepts() {
        let leases = ContentionQueue::new(true);
        leases.note_refusal(&key(), at(0));
        assert_eq!(leases.take(&key(), ballot(1), at(0)), Ok(()));
        assert_eq!(leases.take(&key(), ballot(2), at(20)), Ok(()));
        // It comes too late, but it measures the delay.
        leases.note_accept(&key(), ballot(1), at(100));
        assert_eq!(leases.take(&key(), ballot(3), at(100)), Ok(()));
        assert_eq!(leases.take(&key(), ballot(4), at(101)), Err(at(300)));
    }

    #[test]
    fn waiters_proceed_in_ballot_order_unless_they_gave_up() {
        let leases = ContentionQueue::new(true);
        leases.note_refusal(&key(), at(0));
        assert_eq!(leases.take(&key(), ballot(1), at(0)), Ok(()));
        let name = key();
        let [second, third, fourth] = [2, 3, 4].map(|clock| leases.join(&name, ballot(clock)).expect("room").0);
        leases.note_accept(&key(), ballot(1), at(1));
        assert!(matches!(leases.look(&third, at(1)), Look::Wait(_)), "the second is first");
        assert!(leases.take(&key(), ballot(5), at(1)).is_err(), "nobody overtakes");
        leases.give_up(&key(), ballot(2));
        assert!(matches!(leases.look(&second, at(1)), Look::GivenUp));
        assert!(matches!(leases.look(&third, at(1)), Look::Taken));
        assert!(matches!(leases.look(&fourth, at(1)), Look::Wait(_)));
        drop([second, third, fourth]);
        assert_eq!(leases.waiting.get(), 0);
    }
}
