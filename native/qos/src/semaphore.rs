//! A capacity that users wait for in a [`FairQueue`]. Any thread may use it.

use crate::fair_queue::FairQueue;
use crate::user::User;
use futures_channel::oneshot;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// This many permits always fit, so that one is served while the next is on its way.
const FEWEST_PERMITS: usize = 2;

/// One user alone may take all of the capacity. A user who holds nothing never waits, so the capacity can be exceeded by one permit for
/// each user.
pub struct FairSemaphore(Mutex<State>);

struct State {
    capacity: u64,
    used: u64,
    permits: usize,
    queue: FairQueue<User, oneshot::Sender<Permit>>,
}

/// A part of the capacity. Dropping it gives it back.
pub struct Permit {
    semaphore: Arc<FairSemaphore>,
    user: User,
    weight: u64,
}

impl FairSemaphore {
    pub fn new(capacity: u64) -> Arc<FairSemaphore> {
        Arc::new(FairSemaphore(Mutex::new(State {
            capacity,
            used: 0,
            permits: 0,
            queue: FairQueue::default(),
        })))
    }

    /// A permit, or else the receiver that gets it in its turn. Dropping the receiver leaves the queue.
    pub fn acquire(self: &Arc<Self>, user: User, weight: u64) -> Result<Permit, oneshot::Receiver<Permit>> {
        let mut state = self.lock();
        let is_next = state.queue.is_empty() || state.queue.held(user) == 0;
        if is_next && state.admits(user, weight) {
            return Ok(state.issue(self, user, weight));
        }
        let (sender, receiver) = oneshot::channel();
        state.queue.push(user, weight, sender);
        self.admit_waiters(state);
        Err(receiver)
    }

    pub fn set_capacity(self: &Arc<Self>, capacity: u64) {
        let mut state = self.lock();
        state.capacity = capacity;
        self.admit_waiters(state);
    }

    fn admit_waiters(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        let mut admitted = Vec::new();
        while let Some((user, weight, is_gone)) = state.next_waiter() {
            if is_gone {
                state.queue.discard(user);
            } else if state.admits(user, weight) {
                let permit = state.issue(self, user, weight);
                admitted.push((state.queue.serve(user), permit));
            } else {
                break;
            }
        }
        drop(state);
        // Outside the lock, because a permit whose waiter has just left is given back at once.
        for (sender, permit) in admitted {
            drop(sender.map(|sender| sender.send(permit)));
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn next_waiter(&self) -> Option<(User, u64, bool)> {
        let (user, weight, sender) = self.queue.heads().next()?;
        Some((user, weight, sender.is_canceled()))
    }

    fn admits(&self, user: User, weight: u64) -> bool {
        self.used + weight <= self.capacity || self.permits < FEWEST_PERMITS || self.queue.held(user) == 0
    }

    fn issue(&mut self, semaphore: &Arc<FairSemaphore>, user: User, weight: u64) -> Permit {
        self.used += weight;
        self.permits += 1;
        self.queue.hold(user, weight);
        let semaphore = semaphore.clone();
        Permit { semaphore, user, weight }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        let mut state = self.semaphore.lock();
        state.used -= self.weight;
        state.permits -= 1;
        state.queue.release(self.user, self.weight);
        self.semaphore.admit_waiters(state);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    type Acquired = Result<Permit, oneshot::Receiver<Permit>>;

    fn request(semaphore: &Arc<FairSemaphore>, user: &str, count: usize) -> Vec<Acquired> {
        (0..count).map(|_| semaphore.acquire(User::named(user), 1)).collect()
    }

    /// How many of the requests have their permit by now.
    fn running(requests: &mut [Acquired]) -> usize {
        for request in requests.iter_mut() {
            if let Some(permit) = request.as_mut().err().and_then(|waiter| waiter.try_recv().ok().flatten()) {
                *request = Ok(permit);
            }
        }
        requests.iter().filter(|request| request.is_ok()).count()
    }

    #[test]
    fn one_user_gets_everything_and_yields_half_to_a_second() {
        let semaphore = FairSemaphore::new(8);
        let mut busy = request(&semaphore, "busy", 64);
        assert_eq!(running(&mut busy), 8);
        let mut other = request(&semaphore, "other", 6);
        assert_eq!(running(&mut other), 1, "its first request does not wait");
        for _ in 0..20 {
            drop(busy.remove(0));
            running(&mut busy);
        }
        assert_eq!((running(&mut busy), running(&mut other)), (4, 4));
        drop(other);
        assert_eq!(running(&mut busy), 8);
    }

    #[test]
    fn those_who_have_left_get_nothing_and_a_larger_capacity_applies_at_once() {
        let semaphore = FairSemaphore::new(2);
        let mut requests = request(&semaphore, "user", 10);
        requests.drain(2..6);
        semaphore.set_capacity(5);
        assert_eq!(running(&mut requests), 5);
    }

    #[test]
    fn requests_that_exceed_the_capacity_run_two_at_a_time() {
        let semaphore = FairSemaphore::new(1);
        let mut requests: Vec<Acquired> = (0..5).map(|_| semaphore.acquire(User::NODE, 100)).collect();
        assert_eq!(running(&mut requests), 2);
    }
}
