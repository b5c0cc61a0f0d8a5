//! One core's memory budget for client bodies.
//!
//! Admission control: a body waits until the minimum that it needs is free, and holds that until it ends, so every admitted body can
//! finish. Only while others wait do the slowest clients lose their memory (`lease.rs`). Memory for read-ahead or healing is taken only if
//! it is spare. Readers also have a reserve for their spans, so that uploads cannot reduce them to one block for each call.
//!
//! Bodies wait by user (fair-shares.md, "Memory"). Running ones cannot be preempted, so a user who holds little borrows from that reserve.
//! A download that resumes after a pause cannot be refused any more, so once it is overdue it may take the reserve too.

mod readers;

use crate::body::lease::{Client, MemoryLease, MemoryLeases};
use crate::requester::account::{MemoryWait, current_user, is_paced};
use futures_channel::oneshot;
use openlake_io::Runtime;
use openlake_qos::{FairQueue, User};
use readers::Readers;
use std::cell::{Cell, RefCell};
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
    /// What bodies have borrowed from the readers' reserve for their needs.
    borrowed: Cell<usize>,
    readers: RefCell<Readers>,
    /// It also knows what each flow holds.
    waiting: RefCell<Queue>,
    leases: Rc<MemoryLeases>,
}

/// The kind of a body.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum BodyKind {
    /// A response that has begun, and has waited in vain for as long as a new request would.
    Overdue,
    /// Any body of up to [`SMALL_BYTES`].
    Small,
    Download,
    Upload,
    /// A download or upload that a rate limit paces, and that therefore keeps its memory for long.
    Paced,
}

/// The bodies that wait in one FIFO.
type Flow = (User, BodyKind);
type Queue = FairQueue<Flow, oneshot::Sender<Hold>>;

fn flow_of(kind: BodyKind, bytes: usize) -> Flow {
    let kind = match kind {
        BodyKind::Overdue => kind,
        _ if bytes <= SMALL_BYTES => BodyKind::Small,
        _ if is_paced() => BodyKind::Paced,
        _ => kind,
    };
    (current_user(), kind)
}

/// Memory taken. Dropping it gives it back.
pub(crate) struct Hold {
    budget: Rc<BodyBudget>,
    pub bytes: usize,
    usage: Usage,
    /// The part of it that is from the readers' reserve.
    borrowed: usize,
    lease: Option<Rc<MemoryLease>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// Spare memory, or the need of a small body.
    Other,
    Need(Flow),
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
        if bytes <= SMALL_BYTES && kind != BodyKind::Overdue {
            return self.take_leaving(bytes.min(self.bytes / 2), 0);
        }
        let (flow, mut waiting) = (flow_of(kind, bytes), self.waiting.borrow_mut());
        let hold = self.take_need(flow, bytes, &waiting, waiting.is_empty())?;
        Some(hold.owned_by(flow, &mut waiting))
    }
    /// The same, but waits for it. A caller that waits must hold no memory that others wait for.
    pub async fn admit(self: &Rc<BodyBudget>, runtime: &Runtime, kind: BodyKind, bytes: usize, timeout: Duration) -> Option<Hold> {
        if let Some(hold) = self.try_admit(kind, bytes) {
            return Some(hold);
        }
        let (admit, mut hold) = oneshot::channel();
        self.waiting.borrow_mut().push(flow_of(kind, bytes), bytes as u64, admit);
        self.look();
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
        let has_rivals = holdings.holders() > 1 || flow.1 == BodyKind::Paced;
        held > 0 && has_rivals && held + bytes > common / (holdings.holders() + 1)
    }
    /// One flow may borrow half of the readers' reserve, and so may all uploads together. A quarter stays for spans and overdue
    /// downloads.
    fn borrow_need(self: &Rc<BodyBudget>, (user, kind): Flow, bytes: usize, held: usize) -> Option<Hold> {
        let half = self.span_reserve() / 2;
        let limit = if kind == BodyKind::Upload { half } else { half + half / 2 };
        let holds_little = user != User::NODE && (held == 0 || held + bytes <= half);
        if !holds_little || kind == BodyKind::Paced || self.borrowed.get() + bytes > limit {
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
        let budget = self.clone();
        Some(Hold {
            budget,
            bytes,
            usage: Usage::Other,
            borrowed: 0,
            lease: None,
        })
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
            drop(waiter.map(|waiter| waiter.send(hold)));
        }
    }
    /// The first flow whose next body gets memory, or has given up and gets none. Small bodies and borrowers pass a large one that waits.
    fn next_to_leave(self: &Rc<BodyBudget>, waiting: &Queue) -> Option<(Flow, Option<Hold>)> {
        let mut is_next = true;
        for (flow, bytes, waiter) in waiting.heads() {
            if waiter.is_canceled() {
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

impl Hold {
    /// Counts the need of a large body for its flow.
    fn owned_by(mut self, flow: Flow, holdings: &mut Queue) -> Hold {
        if flow.1 != BodyKind::Small {
            self.usage = Usage::Need(flow);
            holdings.hold(flow, self.bytes as u64);
        }
        self
    }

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
        let repaid = self.borrowed.min(given_back);
        self.bytes -= given_back;
        self.borrowed -= repaid;
        drop(Hold {
            budget: self.budget.clone(),
            bytes: given_back,
            usage: self.usage,
            borrowed: repaid,
            lease: self.lease.take(),
        });
    }
    /// Adds the memory of another need to this one.
    pub fn join(&mut self, mut other: Hold) {
        let bytes = std::mem::take(&mut other.bytes);
        self.bytes += bytes;
        self.borrowed += std::mem::take(&mut other.borrowed);
        let mut holdings = self.budget.waiting.borrow_mut();
        if let Usage::Need(flow) = std::mem::replace(&mut other.usage, Usage::Other) {
            holdings.release(flow, bytes as u64);
        }
        if let Usage::Need(flow) = self.usage {
            holdings.hold(flow, bytes as u64);
        }
        drop(holdings);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let budget = &self.budget;
        match self.usage {
            Usage::Other => {}
            Usage::Need(flow) => budget.waiting.borrow_mut().release(flow, self.bytes as u64),
            Usage::Span(user) => budget.readers.borrow_mut().remove_span(user, self.bytes),
            Usage::SpanAhead(user) => {
                budget.readers.borrow_mut().remove_span(user, self.bytes);
                budget.ahead.update(|ahead| ahead - self.bytes);
            }
        }
        budget.borrowed.update(|borrowed| borrowed - self.borrowed);
        budget.left.update(|left| left + self.bytes);
        if !budget.waiting.borrow().is_empty() {
            budget.look();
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
