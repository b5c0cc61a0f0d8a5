//! Paces large request frames by grants from the receiver's port (see `port`). The sender reports what it has queued, and the
//! receiver grants it. This is independent of `credit`, which protects the receiver's memory.
//!
//! ```text
//! queued   bytes u64     bulk of large frames (above 64 KiB) that were queued since the link began. Sent if that is more than was granted, and
//!                        when nothing was queued for a while: then what is left of the grant is given back
//! grant    bytes u64     the total that the sender may have sent
//! ```
//! Small frames need no grant and overtake large ones that wait. A frame may exceed the remaining grant.

use crate::port::UNSCHEDULED_BYTES;
use std::cell::Cell;

/// Bytes of bulk in large frames since the link began: those that were queued, or those that were granted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Total {
    pub bytes: u64,
}

wire_struct!(Total { bytes }, min_bytes = 8);

/// The sender's book of one connection.
#[derive(Debug, Default)]
pub struct Schedule {
    /// Frames go as they come.
    is_free: bool,
    queued: Cell<u64>,
    sent: Cell<u64>,
    granted: Cell<u64>,
    /// `queued` when it was looked at last.
    seen: Cell<u64>,
}

impl Schedule {
    /// For requests, whose large frames need grants.
    pub fn of_requests() -> Schedule {
        Schedule::default()
    }

    /// For responses: the requester has already obtained a grant.
    pub fn of_answers() -> Schedule {
        Schedule {
            is_free: true,
            ..Schedule::default()
        }
    }

    /// Whether a frame with this much bulk needs a grant.
    pub fn covers(&self, bulk_bytes: usize) -> bool {
        !self.is_free && bulk_bytes as u64 > UNSCHEDULED_BYTES
    }

    /// Records a queued large frame. Returns the total to report to the receiver.
    pub fn queue(&self, bulk_bytes: usize) -> Option<Total> {
        let bytes = self.queued.get() + bulk_bytes as u64;
        self.queued.set(bytes);
        (bytes > self.granted.get()).then_some(Total { bytes })
    }

    /// Whether a large frame may be sent now.
    pub fn allows(&self) -> bool {
        self.sent.get() < self.granted.get()
    }

    /// A large frame is sent now.
    pub fn spend(&self, bulk_bytes: usize) {
        self.sent.set(self.sent.get() + bulk_bytes as u64);
    }

    /// The receiver granted more.
    pub fn raise(&self, grant: Total) {
        self.granted.set(self.granted.get().max(grant.bytes));
    }

    /// Called periodically. If nothing was queued since the last call, returns the message that releases the unused grant.
    pub fn give_back(&self) -> Option<Total> {
        let (queued, sent) = (self.queued.get(), self.sent.get());
        let rests = self.seen.replace(queued) == queued && sent == queued && self.allows();
        rests.then(|| {
            self.granted.set(sent);
            Total { bytes: queued }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_asks_when_it_has_more_than_was_granted_and_gives_back_what_it_does_not_need() {
        let schedule = Schedule::of_requests();
        assert!(!schedule.covers(64 << 10) && schedule.covers((64 << 10) + 1));
        assert_eq!(schedule.queue(100), Some(Total { bytes: 100 }));
        assert!(!schedule.allows());
        schedule.raise(Total { bytes: 500 });
        assert!(schedule.allows());
        schedule.spend(100);
        assert_eq!(schedule.queue(200), None, "that is granted already");
        assert_eq!(schedule.give_back(), None, "it is busy");
        schedule.spend(200);
        assert_eq!(schedule.give_back(), Some(Total { bytes: 300 }));
        assert!(!schedule.allows());
        assert_eq!(schedule.give_back(), None, "once");
    }

    #[test]
    fn answers_need_no_grants() {
        assert!(!Schedule::of_answers().covers(8 << 20));
    }
}
