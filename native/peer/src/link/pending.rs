//! The requests of a link that await a response.

use crate::CallError;
use crate::rdma::delivery::LeaseRequest;
use foldhash::HashMap;
use openlake_drive::Answer;
use openlake_io::{Instant, Notify};
use std::cell::{Cell, RefCell};
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, Waker};

/// An answer of either kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AnyAnswer {
    /// With the generation of the drive that gave it; 0: no drive did.
    Slot(Answer, u32),
    Node(crate::NodeAnswer),
    /// The result of a direct delivery, and the drive's generation.
    Delivered(crate::Delivered, u32),
    /// A direct delivery waits for a lease.
    LeaseRequest(LeaseRequest),
}

/// The outcome of a pending request.
pub type Outcome = Result<AnyAnswer, CallError>;

struct Waiting {
    /// Wakes the holder of its ticket. A ping has none.
    waker: Option<Waker>,
    since: Instant,
    bytes: usize,
    /// Whether its round-trip time is a sample of the peer's read latency.
    timed: bool,
}

/// The table of a link.
pub struct Pending {
    waiting: RefCell<HashMap<u64, Waiting>>,
    /// Outcomes that their tickets have not taken yet.
    outcomes: RefCell<HashMap<u64, Outcome>>,
    last: Cell<u64>,
    bytes: Cell<usize>,
    /// Woken when a request ends.
    room: Rc<Notify>,
}

impl Pending {
    /// An empty table that wakes `room` when it shrinks.
    pub fn new(room: Rc<Notify>) -> Pending {
        Pending {
            waiting: RefCell::default(),
            outcomes: RefCell::default(),
            last: Cell::new(0),
            bytes: Cell::new(0),
            room,
        }
    }

    /// A request id that was not used before on this link.
    pub fn next_id(&self) -> u64 {
        self.last.set(self.last.get() + 1);
        self.last.get()
    }

    /// Bytes of all requests that wait.
    pub fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// True when nothing waits.
    pub fn is_empty(&self) -> bool {
        self.waiting.borrow().is_empty()
    }

    /// Enters a request of `bytes` bytes that was just queued. The ticket takes it out again when dropped.
    pub fn enter(self: &Rc<Pending>, id: u64, bytes: usize, since: Instant, timed: bool) -> Ticket {
        self.insert(
            id,
            Waiting {
                waker: Some(Waker::noop().clone()),
                since,
                bytes,
                timed,
            },
        );
        Ticket { pending: self.clone(), id }
    }

    /// Enters a request whose answer only shows that the peer lives.
    pub fn enter_ping(&self, id: u64, since: Instant) {
        self.insert(
            id,
            Waiting {
                waker: None,
                since,
                bytes: 0,
                timed: true,
            },
        );
    }

    fn insert(&self, id: u64, waiting: Waiting) {
        self.bytes.set(self.bytes.get() + waiting.bytes);
        self.waiting.borrow_mut().insert(id, waiting);
    }

    /// Whether an answer to `id` is still waited for.
    pub fn is_waiting(&self, id: u64) -> bool {
        self.waiting.borrow().contains_key(&id)
    }

    /// Ends one request. Returns when it was sent, if its round trip counts.
    pub fn end(&self, id: u64, outcome: Option<Outcome>) -> Option<Instant> {
        let waiting = self.waiting.borrow_mut().remove(&id)?;
        self.bytes.set(self.bytes.get() - waiting.bytes);
        self.room.notify();
        if let (Some(waker), Some(outcome)) = (waiting.waker, outcome) {
            self.outcomes.borrow_mut().insert(id, outcome);
            waker.wake();
        }
        waiting.timed.then_some(waiting.since)
    }

    /// Ends all requests: the connection is gone, and whether they arrived is not known.
    pub fn end_all(&self) {
        let mut ids: Vec<u64> = self.waiting.borrow().keys().copied().collect();
        // Sorted, so that simulations are deterministic.
        ids.sort_unstable();
        for id in ids {
            self.end(id, Some(Err(CallError::Lost)));
        }
    }
}

/// A request's entry in the table, and the future of its outcome.
pub struct Ticket {
    pending: Rc<Pending>,
    id: u64,
}

impl Future for Ticket {
    type Output = Outcome;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Outcome> {
        if let Some(Waiting { waker: Some(waker), .. }) = self.pending.waiting.borrow_mut().get_mut(&self.id) {
            waker.clone_from(context.waker());
            return Poll::Pending;
        }
        Poll::Ready(self.pending.outcomes.borrow_mut().remove(&self.id).unwrap_or(Err(CallError::Lost)))
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        self.pending.end(self.id, None);
        self.pending.outcomes.borrow_mut().remove(&self.id);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    #[test]
    fn an_outcome_reaches_its_ticket_and_none_outlives_it() {
        let pending = Rc::new(Pending::new(Rc::default()));
        let [mut answered, lost, abandoned, canceled] = [1, 2, 3, 4].map(|id| pending.enter(id, 10, Instant(0), false));
        pending.enter_ping(5, Instant(0));
        assert_eq!((&mut answered).now_or_never(), None);
        drop(canceled);
        let answer = Ok(AnyAnswer::Slot(Answer::Ack, 1));
        for id in [1, 3, 4, 5] {
            pending.end(id, Some(answer.clone()));
        }
        pending.end_all();
        drop(abandoned);
        assert_eq!(answered.now_or_never(), Some(answer));
        assert_eq!(lost.now_or_never(), Some(Err(CallError::Lost)));
        assert_eq!(pending.bytes(), 0);
        assert!(pending.is_empty() && pending.outcomes.borrow().is_empty());
    }
}
