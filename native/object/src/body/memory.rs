//! One core's memory budget for client bodies.
//!
//! Admission control: a body waits until the minimum that it needs is free, and holds that until it ends, so every admitted body can
//! finish. Only while others wait do the slowest clients lose their memory (`lease.rs`). Memory for read-ahead or healing is taken only if
//! it is spare. Readers also have a reserve for their spans, so that uploads cannot reduce them to one block for each call.
//! A download that resumes after a pause cannot be refused any more, so once it is overdue it may take that reserve, ahead of the queue.

use crate::body::lease::{Client, MemoryLease, MemoryLeases};
use crate::body::memory_waits::MemoryWait;
use futures_channel::oneshot;
use openlake_io::Runtime;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// Bodies up to this size do not wait behind larger ones, and part of the memory is kept for them.
const SMALL_BYTES: usize = 64 << 10;
/// That part: a quarter. Readers may borrow three quarters of it.
const RESERVED_FOR_SMALL: usize = 4;
/// This part is kept for what bodies need; only the rest may be used to read ahead: a half.
const RESERVED_FOR_NEEDS: usize = 2;

/// Read-ahead limit for all bodies together: about a core's share of the CPU cache. Bytes that leave the cache before they are sent cost a
/// fifth more CPU time.
const AHEAD_BYTES: usize = 4 << 20;

/// How often a body that waits for memory revokes leases.
const MAKE_ROOM_EVERY: Duration = Duration::from_millis(500);

/// Free memory, and the bodies that wait for some.
pub(crate) struct BodyBudget {
    bytes: usize,
    left: Cell<usize>,
    /// Used to read ahead.
    ahead: Cell<usize>,
    /// Used for the spans of readers, including those that are read ahead.
    spans: Cell<usize>,
    readers: Cell<usize>,
    waiting: RefCell<VecDeque<Waiting>>,
    leases: Rc<MemoryLeases>,
}

struct Waiting {
    bytes: usize,
    is_overdue: bool,
    admit: oneshot::Sender<Hold>,
}

/// Memory taken. Dropping it gives it back.
pub(crate) struct Hold {
    budget: Rc<BodyBudget>,
    pub bytes: usize,
    usage: Usage,
    lease: Option<Rc<MemoryLease>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    Other,
    Span,
    SpanAhead,
}

/// Counts a reader among those that share the memory for spans, until it is dropped.
pub(crate) struct Reader(Rc<BodyBudget>);

impl Reader {
    /// Its equal share of the memory that spans have or can get.
    pub fn share_bytes(&self) -> usize {
        (self.0.spans.get() + self.0.room_for_spans()) / self.0.readers.get()
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.readers.update(|readers| readers - 1);
    }
}

impl BodyBudget {
    pub fn new(bytes: usize) -> Rc<BodyBudget> {
        Rc::new(BodyBudget {
            bytes,
            left: Cell::new(bytes),
            ahead: Cell::new(0),
            spans: Cell::new(0),
            readers: Cell::new(0),
            waiting: RefCell::default(),
            leases: Rc::default(),
        })
    }
    /// Takes memory beyond what a body needs, if there is some to spare.
    pub fn take(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        let is_short = !self.waiting.borrow().is_empty();
        (!is_short)
            .then(|| self.take_leaving(bytes, self.bytes / RESERVED_FOR_NEEDS))
            .flatten()
    }
    pub fn join_readers(self: &Rc<BodyBudget>) -> Reader {
        self.readers.update(|readers| readers + 1);
        Reader(self.clone())
    }
    /// Takes memory for blocks that a client is about to get: what is spare, or from the readers' reserve.
    pub fn take_span(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        let mut hold = (bytes <= self.room_for_spans()).then(|| self.take_leaving(bytes, 0)).flatten()?;
        hold.usage = Usage::Span;
        self.spans.update(|spans| spans + bytes);
        Some(hold)
    }
    /// The same, to read further ahead of a client.
    pub fn take_ahead(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        let ahead = self.ahead.get().saturating_add(bytes);
        let mut hold = (ahead <= AHEAD_BYTES).then(|| self.take_span(bytes)).flatten()?;
        hold.usage = Usage::SpanAhead;
        self.ahead.set(ahead);
        Some(hold)
    }
    fn span_reserve(&self) -> usize {
        self.bytes / RESERVED_FOR_SMALL / 4 * 3
    }
    /// What readers may not borrow of the part for small bodies.
    fn kept_for_small(&self) -> usize {
        self.bytes / RESERVED_FOR_SMALL - self.span_reserve()
    }
    fn borrowed_by_spans(&self) -> usize {
        self.spans.get().min(self.span_reserve())
    }
    fn room_for_spans(&self) -> usize {
        let (left, borrowed) = (self.left.get(), self.borrowed_by_spans());
        let is_short = !self.waiting.borrow().is_empty();
        let spare = if is_short {
            0
        } else {
            left.saturating_sub(self.bytes / RESERVED_FOR_NEEDS)
        };
        let most = left.saturating_sub(self.kept_for_small());
        spare.max(self.span_reserve() - borrowed).min(most)
    }
    /// Takes what a body needs to make progress, if it is free.
    pub fn try_admit(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        let is_first = bytes <= SMALL_BYTES || self.waiting.borrow().is_empty();
        is_first.then(|| self.take_need(bytes)).flatten()
    }
    /// The same, but waits for it. A caller that waits must hold no memory that others wait for.
    pub async fn admit(self: &Rc<BodyBudget>, runtime: &Runtime, bytes: usize, timeout: Duration) -> Option<Hold> {
        if let Some(hold) = self.try_admit(bytes) {
            return Some(hold);
        }
        self.wait(runtime, (bytes, false), timeout).await
    }
    /// The same for a response that has begun, and has waited in vain for as long as a new request would.
    pub async fn admit_overdue(self: &Rc<BodyBudget>, runtime: &Runtime, bytes: usize, timeout: Duration) -> Option<Hold> {
        self.wait(runtime, (bytes, true), timeout).await
    }
    async fn wait(self: &Rc<BodyBudget>, runtime: &Runtime, (bytes, is_overdue): (usize, bool), timeout: Duration) -> Option<Hold> {
        let (admit, mut hold) = oneshot::channel();
        let waiter = Waiting { bytes, is_overdue, admit };
        if is_overdue {
            let place = self.waiting.borrow().iter().take_while(|other| other.is_overdue).count();
            self.waiting.borrow_mut().insert(place, waiter);
            self.look();
        } else {
            self.waiting.borrow_mut().push_back(waiter);
        }
        let (_look, _wait) = (LookAgain(self), MemoryWait::begin(runtime));
        let began = runtime.now();
        loop {
            let left = timeout.saturating_sub(runtime.now().since(began));
            match runtime.timeout(left.min(MAKE_ROOM_EVERY), &mut hold).await {
                Ok(hold) => return hold.ok(),
                Err(_) if left <= MAKE_ROOM_EVERY => return None,
                Err(_) => self.leases.make_room(runtime.now(), bytes.min(self.bytes / 2)),
            }
        }
    }

    /// A body that needs more than half of all memory counts as needing half, so a stream of small bodies cannot starve it.
    fn take_need(self: &Rc<BodyBudget>, bytes: usize) -> Option<Hold> {
        let for_small = self.bytes / RESERVED_FOR_SMALL - self.borrowed_by_spans();
        let reserved = if bytes <= SMALL_BYTES { 0 } else { for_small };
        self.take_leaving(bytes.min(self.bytes / 2), reserved)
    }
    fn take_leaving(self: &Rc<BodyBudget>, bytes: usize, reserved: usize) -> Option<Hold> {
        let left = self.left.get().checked_sub(bytes).filter(|left| *left >= reserved)?;
        self.left.set(left);
        let budget = self.clone();
        Some(Hold {
            budget,
            bytes,
            usage: Usage::Other,
            lease: None,
        })
    }
    /// Admits waiting bodies that there is memory for: large ones in their order, small ones past them.
    fn look(self: &Rc<BodyBudget>) {
        let mut waiting = self.waiting.borrow_mut();
        waiting.retain(|waiting| !waiting.admit.is_canceled());
        let (mut place, mut is_large_waiting) = (0, false);
        while let Some(next) = waiting.get(place) {
            let is_large = next.bytes > SMALL_BYTES;
            let hold = if is_large && is_large_waiting {
                None
            } else if next.is_overdue {
                self.take_leaving(next.bytes.min(self.bytes / 2), self.kept_for_small())
            } else {
                self.take_need(next.bytes)
            };
            match hold {
                Some(hold) => {
                    if let Some(next) = waiting.remove(place) {
                        // Waiters that gave up were removed above.
                        let _ = next.admit.send(hold);
                    }
                }
                None => {
                    is_large_waiting |= is_large;
                    place += 1;
                }
            }
        }
    }
}

impl Hold {
    /// Leases the memory to a client, who may have to give it back early. The result is void once the memory is given back.
    pub fn lease_to(&mut self, client: Client) -> Weak<MemoryLease> {
        let lease = MemoryLease::new(&self.budget.leases, self.bytes, client);
        let result = Rc::downgrade(&lease);
        self.lease = Some(lease);
        result
    }

    /// Releases all but `bytes`, and ends the lease.
    pub fn shrink_to(&mut self, bytes: usize) {
        let given_back = self.bytes.saturating_sub(bytes);
        self.bytes -= given_back;
        drop(Hold {
            budget: self.budget.clone(),
            bytes: given_back,
            usage: self.usage,
            lease: self.lease.take(),
        });
    }
    /// Adds other memory to it, which was taken in the same way.
    pub fn join(&mut self, mut other: Hold) {
        self.bytes += std::mem::take(&mut other.bytes);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        if self.usage != Usage::Other {
            self.budget.spans.update(|spans| spans - self.bytes);
        }
        if self.usage == Usage::SpanAhead {
            self.budget.ahead.set(self.budget.ahead.get() - self.bytes);
        }
        self.budget.left.set(self.budget.left.get() + self.bytes);
        if !self.budget.waiting.borrow().is_empty() {
            self.budget.look();
        }
    }
}

/// Admits others when a waiter is gone, for whatever reason.
struct LookAgain<'budget>(&'budget Rc<BodyBudget>);

impl Drop for LookAgain<'_> {
    fn drop(&mut self) {
        self.0.look();
    }
}

#[cfg(test)]
mod tests;
