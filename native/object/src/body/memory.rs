//! One core's memory budget for client bodies.
//!
//! Admission control: a body waits until the minimum that it needs is free, so every admitted body can go on. Only while others wait do the
//! slowest clients lose their memory (`lease.rs`). Memory for read-ahead or healing is taken only if it is spare. Readers also have a
//! reserve for their spans, so that uploads cannot reduce them to one block for each call.
//!
//! Bodies wait by user, and take turns between their stripes (fair-shares.md, "Memory"). Until a turn ends, a user who holds little borrows
//! from that reserve. A download that resumes after a pause cannot be refused any more, so once it is overdue it may take the reserve too.

mod hold;
mod readers;

use crate::body::flow::{BodyKind, Flow};
use crate::body::lease::{MemoryLease, MemoryLeases};
use crate::requester::account::{MemoryWait, current_user};
use futures_channel::oneshot;
use openlake_io::Runtime;
use openlake_qos::{FairQueue, User};
use readers::Readers;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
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

/// After this time, a body that waits for memory makes others yield. It revokes leases at the same interval.
const MAKE_ROOM_EVERY: Duration = Duration::from_millis(500);

/// Free memory, and the bodies that wait for some.
pub(crate) struct BodyBudget {
    bytes: usize,
    left: Cell<usize>,
    /// Used to read ahead.
    ahead: Cell<usize>,
    /// What bodies have borrowed from the readers' reserve for their needs.
    borrowed: Cell<usize>,
    readers: RefCell<Readers>,
    /// It also knows what each flow holds.
    waiting: RefCell<Queue>,
    leases: Rc<MemoryLeases>,
}

type Queue = FairQueue<Flow, Waiter>;

struct Waiter {
    admit: oneshot::Sender<Hold>,
    /// It has run before, so it goes ahead of the new bodies of its flow.
    is_suspended: bool,
    /// It has waited for so long that running bodies must yield.
    is_starving: Rc<Cell<bool>>,
}

fn flow_of(kind: BodyKind, bytes: usize) -> Flow {
    let is_small = bytes <= SMALL_BYTES && kind != BodyKind::Overdue;
    (current_user(), if is_small { BodyKind::Small } else { kind })
}

/// Memory taken. Dropping it gives it back.
pub(crate) struct Hold {
    budget: Rc<BodyBudget>,
    pub bytes: usize,
    usage: Usage,
    /// The part of it that is from the readers' reserve.
    borrowed: usize,
    /// What it has given back while its body is suspended.
    given_back: usize,
    lease: Option<Rc<MemoryLease>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// Spare memory, or the need of a small body.
    Other,
    Need(Flow),
    /// What a suspended body keeps. It does not count for its flow, or a flow of suspended bodies alone could be beyond its share.
    Suspended(Flow),
    Span(User),
    SpanAhead(User),
}

/// Counts a reader among those that share the memory for spans, until it is dropped.
pub(crate) struct Reader {
    budget: Rc<BodyBudget>,
    user: User,
}

impl Reader {
    pub fn join(budget: &Rc<BodyBudget>, user: User) -> Reader {
        budget.readers.borrow_mut().add_reader(user);
        let budget = budget.clone();
        Reader { budget, user }
    }
    /// Its share of the memory that spans have or can get.
    pub fn share_bytes(&self) -> usize {
        let room = self.budget.room_for_spans();
        self.budget.readers.borrow().share_of_reader(self.user, room)
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.budget.readers.borrow_mut().remove_reader(self.user);
    }
}

impl BodyBudget {
    pub fn new(bytes: usize) -> Rc<BodyBudget> {
        Rc::new(BodyBudget {
            bytes,
            left: Cell::new(bytes),
            ahead: Cell::new(0),
            borrowed: Cell::new(0),
            readers: RefCell::default(),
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
    /// Takes memory for blocks that a client is about to get: what is spare, or from the readers' reserve.
    pub fn take_span(self: &Rc<BodyBudget>, user: User, bytes: usize) -> Option<Hold> {
        let room = self.room_for_spans();
        // A user beyond its share leaves some room, so that the others find it when they need it.
        let is_beyond_share = self.readers.borrow().exceeds_share(user, bytes, room);
        let headroom = if is_beyond_share { self.span_reserve() / 2 } else { 0 };
        let mut hold = (bytes + headroom <= room).then(|| self.take_leaving(bytes, 0)).flatten()?;
        hold.usage = Usage::Span(user);
        self.readers.borrow_mut().add_span(user, bytes);
        Some(hold)
    }
    /// The same, to read further ahead of a client.
    pub fn take_ahead(self: &Rc<BodyBudget>, user: User, bytes: usize) -> Option<Hold> {
        let ahead = self.ahead.get().saturating_add(bytes);
        let mut hold = (ahead <= AHEAD_BYTES).then(|| self.take_span(user, bytes)).flatten()?;
        hold.usage = Usage::SpanAhead(user);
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
    fn used_reserve(&self) -> usize {
        (self.readers.borrow().span_bytes() + self.borrowed.get()).min(self.span_reserve())
    }
    fn room_for_spans(&self) -> usize {
        let (left, borrowed) = (self.left.get(), self.used_reserve());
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
    pub fn try_admit(self: &Rc<BodyBudget>, kind: BodyKind, bytes: usize) -> Option<Hold> {
        let flow = flow_of(kind, bytes);
        let mut waiting = self.waiting.borrow_mut();
        let hold = self.take_need(flow, bytes, &waiting, waiting.is_empty())?;
        Some(hold.owned_by(flow, &mut waiting))
    }
    /// The same, but waits for it. A caller that waits must hold no memory that others wait for.
    pub async fn admit(self: &Rc<BodyBudget>, runtime: &Runtime, kind: BodyKind, bytes: usize, timeout: Duration) -> Option<Hold> {
        match self.try_admit(kind, bytes) {
            Some(hold) => Some(hold),
            None => self.wait(runtime, flow_of(kind, bytes), bytes, false, timeout).await,
        }
    }
    async fn wait(
        self: &Rc<BodyBudget>,
        runtime: &Runtime,
        flow: Flow,
        bytes: usize,
        is_suspended: bool,
        timeout: Duration,
    ) -> Option<Hold> {
        let (admit, mut hold) = oneshot::channel();
        let is_starving = Rc::new(Cell::new(false));
        let waiter = Waiter {
            admit,
            is_suspended,
            is_starving: is_starving.clone(),
        };
        let goes_first = |other: &Waiter| other.is_suspended || !is_suspended;
        self.waiting.borrow_mut().push_after(flow, bytes as u64, waiter, goes_first);
        self.look();
        let (_look, _wait) = (LookAgain(self), MemoryWait::begin(runtime));
        let began = runtime.now();
        loop {
            let left = timeout.saturating_sub(runtime.now().since(began));
            match runtime.timeout(left.min(MAKE_ROOM_EVERY), &mut hold).await {
                Ok(hold) => return hold.ok(),
                Err(_) if left <= MAKE_ROOM_EVERY => return None,
                Err(_) => is_starving.set(true),
            }
            let needed = bytes.min(self.bytes / 2);
            self.leases.make_room(runtime.now(), needed);
            let is_about_to_fail = left <= 3 * MAKE_ROOM_EVERY;
            if is_about_to_fail && !is_suspended {
                self.evict_for(flow, needed);
            }
        }
    }
    /// The last resort of a user who holds nothing, when no upload reaches the end of a stripe in time. One request fails in any case, so
    /// it is an upload of the flow that holds most.
    fn evict_for(&self, flow: Flow, bytes: usize) {
        let holdings = self.waiting.borrow();
        if flow.0 != User::NODE && holdings.held(flow) == 0 {
            self.leases.evict(bytes, |owner| holdings.held(owner) as usize);
        }
    }
    /// Whether a running body should yield to one that starves. It takes turns with suspended bodies of flows that hold no more than its
    /// own. A new body could be refused instead, so it gets the memory only if that makes the shares more equal.
    fn is_wanted(&self, flow: Flow, bytes: usize) -> bool {
        let waiting = self.waiting.borrow();
        let mut starving = waiting.heads().filter(|(_, _, waiter)| waiter.is_starving.get());
        starving.any(|(other, _, waiter)| match waiter.is_suspended {
            true => waiting.held(other) <= waiting.held(flow),
            false => waiting.held(other) + (bytes as u64) < waiting.held(flow),
        })
    }

    /// `is_next`: no large body is ahead of it. A body that needs more than half of all memory counts as needing half,
    /// so a stream of small bodies cannot starve it.
    fn take_need(self: &Rc<BodyBudget>, flow: Flow, bytes: usize, holdings: &Queue, is_next: bool) -> Option<Hold> {
        let (bytes, held) = (bytes.min(self.bytes / 2), holdings.held(flow) as usize);
        let reserved = match flow {
            (_, BodyKind::Small) => return self.take_leaving(bytes, 0),
            (_, BodyKind::Overdue) => return self.take_leaving(bytes, self.kept_for_small()),
            _ => self.bytes / RESERVED_FOR_SMALL - self.used_reserve(),
        };
        let headroom = if self.must_leave_room(flow, bytes, holdings) { bytes } else { 0 };
        let common = is_next.then(|| self.take_leaving(bytes, reserved + headroom)).flatten();
        common.or_else(|| self.borrow_need(flow, bytes, held))
    }
    /// Whether a body must leave room for another. Otherwise slow bodies would take over all that a quick one releases, and its user's next
    /// request would wait for them.
    fn must_leave_room(&self, flow: Flow, bytes: usize, holdings: &Queue) -> bool {
        let (held, common) = (holdings.held(flow) as usize, self.bytes - self.bytes / RESERVED_FOR_SMALL);
        held > 0 && holdings.holders() > 1 && held + bytes > common / (holdings.holders() + 1)
    }
    /// One flow may borrow half of the readers' reserve, and so may all uploads together. A quarter stays for spans and overdue
    /// downloads.
    fn borrow_need(self: &Rc<BodyBudget>, (user, kind): Flow, bytes: usize, held: usize) -> Option<Hold> {
        let half = self.span_reserve() / 2;
        let limit = if kind == BodyKind::Upload { half } else { half + half / 2 };
        let holds_little = user != User::NODE && (held == 0 || held + bytes <= half);
        if !holds_little || self.borrowed.get() + bytes > limit {
            return None;
        }
        let mut hold = self.take_leaving(bytes, self.kept_for_small())?;
        hold.borrowed = bytes;
        self.borrowed.update(|borrowed| borrowed + bytes);
        Some(hold)
    }
    fn take_leaving(self: &Rc<BodyBudget>, bytes: usize, reserved: usize) -> Option<Hold> {
        let left = self.left.get().checked_sub(bytes).filter(|left| *left >= reserved)?;
        self.left.set(left);
        Some(Hold::new(self, bytes))
    }
    /// Admits waiting bodies that there is memory for.
    fn look(self: &Rc<BodyBudget>) {
        loop {
            let mut waiting = self.waiting.borrow_mut();
            let Some((flow, hold)) = self.next_to_leave(&waiting) else { return };
            let Some(hold) = hold else {
                waiting.discard(flow);
                continue;
            };
            let (hold, waiter) = (hold.owned_by(flow, &mut waiting), waiting.serve(flow));
            drop(waiting);
            drop(waiter.map(|waiter| waiter.admit.send(hold)));
        }
    }
    /// The first flow whose next body gets memory, or has given up and gets none. Small bodies and borrowers pass a large one that waits.
    fn next_to_leave(self: &Rc<BodyBudget>, waiting: &Queue) -> Option<(Flow, Option<Hold>)> {
        let mut is_next = true;
        for (flow, bytes, waiter) in waiting.heads() {
            if waiter.admit.is_canceled() {
                return Some((flow, None));
            }
            if let Some(hold) = self.take_need(flow, bytes as usize, waiting, is_next) {
                return Some((flow, Some(hold)));
            }
            is_next &= flow.1 == BodyKind::Small;
        }
        None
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
