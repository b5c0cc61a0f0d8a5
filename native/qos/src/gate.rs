//! Moves the queue of a congested FIFO server to its callers, where they wait by user (fair-shares.md, "Gates").
//!
//! A user's share of such a server is that user's share of the calls in flight. Nothing waits here unless users compete and the server is
//! congested.

use crate::depth::{DepthControl, GatePolicy};
use crate::semaphore::FairSemaphore;
use crate::user::{Contention, User};
use openlake_io::Instant;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The gate of servers of one kind, each of which has a key of type `K`. All have the same depth.
pub struct Gate<K> {
    contention: Contention,
    control: DepthControl,
    /// Empty while there is no limit.
    semaphores: BTreeMap<K, Arc<FairSemaphore>>,
}

/// What a call has to do at a gate.
pub enum Passage {
    /// Users do not compete.
    Free,
    /// It is sent at once, and reported when it is answered.
    Measured,
    /// It also needs a permit.
    Limited(Arc<FairSemaphore>),
}

impl<K: Ord> Gate<K> {
    pub fn new(policy: GatePolicy) -> Gate<K> {
        Gate {
            contention: Contention::default(),
            control: DepthControl::new(policy),
            semaphores: BTreeMap::new(),
        }
    }

    /// Notes a call. The node's own work neither waits nor competes.
    pub fn enter(&mut self, user: User, server: K, now: Instant) -> Passage {
        if user == User::NODE {
            return Passage::Free;
        }
        if !self.contention.note(user, now) {
            self.adjust(DepthControl::lift);
            return Passage::Free;
        }
        match self.control.depth() {
            Some(depth) => Passage::Limited(self.semaphores.entry(server).or_insert_with(|| FairSemaphore::new(depth)).clone()),
            None => Passage::Measured,
        }
    }

    /// A call has to wait for its permit.
    pub fn note_waiter(&mut self) {
        self.control.note_waiter();
    }

    /// A call that was not free has been answered. `sent`: when its wait had ended.
    pub fn note_answer(&mut self, user: User, sent: Instant, now: Instant) {
        self.adjust(|control| control.note_call(user, sent, now));
    }

    /// Informs the controller, and applies its depth to all servers.
    fn adjust(&mut self, inform: impl FnOnce(&mut DepthControl)) {
        let previous = self.control.depth();
        inform(&mut self.control);
        let depth = self.control.depth();
        if depth == previous {
            return;
        }
        for semaphore in self.semaphores.values() {
            semaphore.set_capacity(depth.unwrap_or(u64::MAX));
        }
        if depth.is_none() {
            self.semaphores.clear();
        }
    }
}
