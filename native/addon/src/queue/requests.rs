//! The requests of clients that wait for the JavaScript thread (fair-shares.md, "Control plane").
//!
//! While users compete, it takes only a few in each turn. If it is the bottleneck, the others therefore wait here, by user. If it is not,
//! the next turn follows at once.

use openlake_io::Instant;
use openlake_qos::{Contention, FairQueue, User};

const PER_CONTENDED_TURN: usize = 2;

pub(super) struct Requests<T> {
    contention: Contention,
    is_contended: bool,
    waiting: FairQueue<User, T>,
}

impl<T> Default for Requests<T> {
    fn default() -> Self {
        Requests {
            contention: Contention::default(),
            is_contended: false,
            waiting: FairQueue::default(),
        }
    }
}

impl<T> Requests<T> {
    /// Queues a request, or returns it if it need not wait for its turn.
    pub fn offer(&mut self, user: User, request: T, now: Instant) -> Option<T> {
        self.is_contended = self.contention.note(user, now);
        if !self.is_contended && self.waiting.is_empty() {
            return Some(request);
        }
        self.waiting.push(user, 1, request);
        None
    }

    /// The requests of one turn.
    pub fn take_turn(&mut self) -> impl Iterator<Item = T> {
        let count = if self.is_contended { PER_CONTENDED_TURN } else { usize::MAX };
        let next = || {
            let (user, _, _) = self.waiting.heads().next()?;
            self.waiting.serve(user)
        };
        std::iter::from_fn(next).take(count)
    }

    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty()
    }
}
