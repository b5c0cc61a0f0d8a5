//! The receiver's record of the grants of one session.

use crate::Grant;
use crate::flow::schedule::Total;
use crate::notify::Notify;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;

/// The size of a grant under contention: two blocks of a stripe.
pub const PIECE_BYTES: u64 = 256 << 10;
/// Granted and not here yet, at most.
pub const MOST_BYTES: u64 = 1 << 20;

/// The receiver's book of one session. All positions are bytes of bulk in large frames since the link began.
#[derive(Default)]
pub struct Granting {
    pub queued: Cell<u64>,
    granted: Cell<u64>,
    arrived: Cell<u64>,
    /// Each ends when the bytes up to its position are here.
    grants: RefCell<VecDeque<(u64, Grant)>>,
    pub news: Notify,
}

impl Granting {
    /// Records the peer's total of queued bytes. If all of them have arrived, the peer is releasing its unused grant.
    pub fn hear(&self, queued: Total) {
        self.queued.set(queued.bytes);
        if queued.bytes <= self.arrived.get() {
            self.granted.set(self.arrived.get());
            drop(self.grants.take());
        }
        self.news.notify();
    }

    /// The session is over.
    pub fn end(&self) {
        drop(self.grants.take());
        self.news.notify();
    }

    /// The granted bytes that have not arrived.
    pub fn left(&self) -> u64 {
        self.granted.get().saturating_sub(self.arrived.get())
    }

    /// The size of the next grant.
    pub fn missing(&self) -> u64 {
        let missing = self.queued.get().saturating_sub(self.granted.get().max(self.arrived.get()));
        missing.min(MOST_BYTES.saturating_sub(self.left())).min(PIECE_BYTES)
    }

    pub fn arrive(&self, bytes: u64) {
        let arrived = self.arrived.get() + bytes;
        self.arrived.set(arrived);
        loop {
            let next = self.grants.borrow_mut().pop_front_if(|(until, _)| *until <= arrived);
            let Some((_, grant)) = next else { break };
            grant.arrived();
        }
        self.news.notify();
    }

    pub fn grant(&self, grant: Grant, bytes: u64) -> Total {
        let granted = self.granted.get().max(self.arrived.get()) + bytes;
        self.granted.set(granted);
        self.grants.borrow_mut().push_back((granted, grant));
        Total { bytes: granted }
    }
}
