//! The ledger of one core's memory for bodies: who gets memory, who waits for it, and who must give it back (fair-shares.md, "Memory").
//!
//! ```text
//!   waiting --admitted--> running --suspend--> suspended --its next turn--> running
//!                            |
//!                            +------stall----> stalled --before all others--> running
//!                                                 +--beyond half of the memory, while a body starves--> revoked
//! ```

mod entry;
mod pool;
mod readers;
mod stalls;

pub use entry::{Direction, Entry};
pub use stalls::Progress;

use crate::fair_queue::FairQueue;
use crate::user::User;
use entry::{Class, Flow, Usage, flow_of};
use openlake_io::Instant;
use pool::Pool;
use stalls::{Stall, Stalls};
use std::collections::VecDeque;
use std::time::Duration;

/// A body that has waited for this long makes others give back memory.
pub const STARVING_AFTER: Duration = Duration::from_millis(500);
/// A stall counts as so many turns of its user, because it occupies memory for much longer than a quick upload does.
const TURNS_PER_STALL: u64 = 16;

/// A `Ticket` stands for a body that waits for memory, and a `Token` for a stalled one.
pub struct Ledger<Ticket, Token> {
    pool: Pool,
    /// It also knows what each flow holds.
    waiting: FairQueue<Flow, Waiter<Ticket>>,
    /// Stalled uploads that can go on, and the bytes that they lack. They go first, because they hold memory while they wait.
    resuming: VecDeque<(usize, Waiter<Ticket>)>,
    stalls: Stalls<Token>,
}

struct Waiter<Ticket> {
    ticket: Ticket,
    since: Instant,
    /// It goes ahead of the new bodies of its flow.
    has_run: bool,
}

impl<Ticket> Waiter<Ticket> {
    fn starves(&self, now: Instant) -> bool {
        now.since(self.since) >= STARVING_AFTER
    }
}

impl<Ticket, Token> Ledger<Ticket, Token> {
    pub fn new(bytes: usize) -> Self {
        Ledger {
            pool: Pool::new(bytes),
            waiting: FairQueue::default(),
            resuming: VecDeque::new(),
            stalls: Stalls::default(),
        }
    }

    /// A body that needs more than half of all memory counts as needing half, so a stream of small bodies cannot starve it.
    pub fn counted_need(&self, bytes: usize) -> usize {
        bytes.min(self.pool.bytes / 2)
    }

    pub fn has_waiters(&self) -> bool {
        !self.waiting.is_empty() || !self.resuming.is_empty()
    }

    fn spare_bytes(&self) -> usize {
        match self.has_waiters() {
            true => 0,
            false => self.pool.spare_bytes().saturating_sub(self.stalls.lent_bytes()),
        }
    }

    /// Takes memory beyond what a body needs, if there is some to spare.
    pub fn take_spare(&mut self, bytes: usize) -> Option<Entry> {
        self.pool.take(bytes, self.spare_bytes())
    }

    /// Takes memory for blocks that a client is about to get: what is spare, or from the readers' reserve.
    pub fn take_span(&mut self, user: User, bytes: usize) -> Option<Entry> {
        self.pool.take_span(user, bytes, self.spare_bytes())
    }

    /// The same, to read further ahead of a client.
    pub fn take_ahead(&mut self, user: User, bytes: usize) -> Option<Entry> {
        self.pool.take_ahead(user, bytes, self.spare_bytes())
    }

    pub fn add_reader(&mut self, user: User) {
        self.pool.readers.add_reader(user);
    }

    pub fn remove_reader(&mut self, user: User) {
        self.pool.readers.remove_reader(user);
    }

    /// A reader's share of the memory that spans have or can get.
    pub fn share_of_reader(&self, user: User) -> usize {
        let room = self.pool.room_for_spans(self.spare_bytes());
        self.pool.readers.share_of_reader(user, room)
    }

    /// Takes what a body needs to make progress, unless it has to wait.
    pub fn take_need(&mut self, user: User, direction: Direction, bytes: usize) -> Option<Entry> {
        let flow = flow_of(user, direction, bytes);
        let request = Request {
            flow,
            bytes: self.counted_need(bytes),
            is_next: !self.has_waiters(),
            has_run: false,
        };
        let entry = request.take(&mut self.pool, &self.waiting, &self.stalls)?;
        Some(self.run(flow, entry))
    }

    /// Lets a new body wait. It must hold no memory.
    pub fn enqueue(&mut self, user: User, direction: Direction, bytes: usize, ticket: Ticket, now: Instant) {
        let (flow, bytes) = (flow_of(user, direction, bytes), self.counted_need(bytes));
        let waiter = Waiter {
            ticket,
            since: now,
            has_run: false,
        };
        self.waiting.push(flow, bytes as u64, waiter);
    }

    /// Lets a suspended or stalled body wait for what it has given back. It passes that to [`Ledger::resume`].
    pub fn enqueue_again(&mut self, entry: &Entry, ticket: Ticket, now: Instant) {
        let waiter = Waiter {
            ticket,
            since: now,
            has_run: true,
        };
        let flow = match entry.usage {
            Usage::Stalled(..) => return self.resuming.push_back((entry.given_back, waiter)),
            Usage::Suspended(flow) => flow,
            _ => (User::NODE, Class::Small),
        };
        self.waiting
            .push_after(flow, entry.given_back as u64, waiter, |other| other.has_run);
    }

    /// The next waiter for which there is memory. Those that have given up leave the queue.
    pub fn admit(&mut self, has_given_up: impl Fn(&Ticket) -> bool) -> Option<(Ticket, Entry)> {
        self.resuming.retain(|(_, waiter)| !has_given_up(&waiter.ticket));
        let room = self.pool.common_bytes();
        // The last one that stalled has left room for itself, so any one must be able to pass the others.
        if let Some(position) = self.resuming.iter().position(|(bytes, _)| *bytes <= room) {
            let (bytes, waiter) = self.resuming.remove(position)?;
            return Some((waiter.ticket, self.pool.take(bytes, room)?));
        }
        loop {
            match self.next_to_leave(&has_given_up)? {
                (flow, None) => drop(self.waiting.discard(flow)),
                (flow, Some(entry)) => {
                    let entry = self.run(flow, entry);
                    return Some((self.waiting.serve(flow)?.ticket, entry));
                }
            }
        }
    }

    /// The first flow whose next body gets memory, or has given up and gets none. Small bodies and borrowers pass a large one that waits.
    fn next_to_leave(&mut self, has_given_up: &impl Fn(&Ticket) -> bool) -> Option<(Flow, Option<Entry>)> {
        let mut is_next = self.resuming.is_empty();
        for (flow, bytes, waiter) in self.waiting.heads() {
            if has_given_up(&waiter.ticket) {
                return Some((flow, None));
            }
            let request = Request {
                flow,
                bytes: bytes as usize,
                is_next,
                has_run: waiter.has_run,
            };
            if let Some(entry) = request.take(&mut self.pool, &self.waiting, &self.stalls) {
                return Some((flow, Some(entry)));
            }
            is_next &= flow.1 == Class::Small || is_stalling(flow, &self.stalls);
        }
        None
    }

    fn run(&mut self, flow: Flow, mut entry: Entry) -> Entry {
        if flow.1 != Class::Small {
            entry.usage = Usage::Running(flow);
            self.waiting.hold(flow, entry.bytes as u64);
        }
        entry
    }

    /// Whether a running body should be suspended for one that starves. It takes turns with suspended bodies of flows that hold no more than
    /// its own. A new body could be refused instead, so it gets the memory only if that makes the shares more equal.
    pub fn must_yield(&self, entry: &Entry, direction: Direction, now: Instant) -> bool {
        let Usage::Running(flow) = entry.usage else { return false };
        let held = |flow| self.waiting.held(flow);
        let is_due = |(other, _, waiter): (Flow, u64, &Waiter<Ticket>)| match waiter.has_run {
            _ if !waiter.starves(now) => false,
            true => held(other) <= held(flow),
            false => held(other) + (entry.bytes as u64) < held(flow),
        };
        flow.1 == Class::Large(direction) && (self.does_resumption_starve(now) || self.waiting.heads().any(is_due))
    }

    fn does_resumption_starve(&self, now: Instant) -> bool {
        self.resuming.front().is_some_and(|(_, waiter)| waiter.starves(now))
    }

    /// Takes back all but `kept_bytes` for good.
    pub fn shrink(&mut self, entry: &mut Entry, kept_bytes: usize) {
        let bytes = self.pool.shrink(entry, kept_bytes);
        if let Usage::Running(flow) | Usage::Stalled(flow, _) = entry.usage {
            self.waiting.release(flow, bytes as u64);
        }
    }

    pub fn release(&mut self, mut entry: Entry) {
        self.shrink(&mut entry, 0);
        if let Usage::Stalled(flow, number) = entry.usage {
            self.waiting.release(flow, entry.given_back as u64);
            self.stalls.remove(number);
        }
    }

    /// Ends the turn of a body, which gives back all but `kept_bytes`.
    pub fn suspend(&mut self, entry: &mut Entry, kept_bytes: usize) {
        if entry.is_suspended() {
            return;
        }
        if let Usage::Running(flow) = entry.usage {
            self.waiting.release(flow, entry.bytes as u64);
            entry.usage = Usage::Suspended(flow);
        }
        entry.given_back = self.pool.shrink(entry, kept_bytes);
    }

    /// A running upload waits for its client, and lends all but `kept_bytes` to other users meanwhile.
    pub fn stall(&mut self, entry: &mut Entry, kept_bytes: usize, progress: Progress, token: Token, now: Instant) {
        let Usage::Running(flow) = entry.usage else { return };
        self.waiting.defer(flow, entry.bytes as u64 * TURNS_PER_STALL);
        entry.given_back = self.pool.shrink(entry, kept_bytes);
        let number = self.stalls.add(Stall {
            user: flow.0,
            kept_bytes: entry.bytes,
            lent_bytes: entry.given_back,
            progress,
            began: now,
            token: Some(token),
        });
        entry.usage = Usage::Stalled(flow, number);
    }

    /// Lets a body run again with the memory that [`Ledger::admit`] has returned for it.
    pub fn resume(&mut self, entry: &mut Entry, admitted: Entry) {
        match entry.usage {
            Usage::Suspended(flow) => {
                self.waiting.hold(flow, entry.bytes as u64);
                entry.usage = Usage::Running(flow);
            }
            Usage::Stalled(flow, number) => {
                self.stalls.remove(number);
                entry.usage = Usage::Running(flow);
            }
            _ => {}
        }
        entry.bytes += admitted.bytes;
        entry.borrowed += admitted.borrowed;
        entry.given_back = 0;
    }

    /// The stalled uploads that must end: those beyond half of the memory, if a body starves that could use it.
    pub fn revoke(&mut self, now: Instant) -> Vec<Token> {
        let could_use = |(flow, _, waiter): (Flow, u64, &Waiter<Ticket>)| waiter.starves(now) && !self.stalls.has_any_of(flow.0);
        match self.does_resumption_starve(now) || self.waiting.heads().any(could_use) {
            true => self.stalls.revoke_beyond(self.pool.bytes / 2, now),
            false => Vec::new(),
        }
    }
}

fn is_stalling<Token>((user, class): Flow, stalls: &Stalls<Token>) -> bool {
    class != Class::Small && stalls.has_any_of(user)
}

/// A body asks for its need.
struct Request {
    flow: Flow,
    bytes: usize,
    /// No large body is ahead of it.
    is_next: bool,
    has_run: bool,
}

impl Request {
    /// A user with stalled uploads gets no lent memory. So a user who is alone never has more uploads than can run together.
    fn take<Item, Token>(self, pool: &mut Pool, holdings: &FairQueue<Flow, Item>, stalls: &Stalls<Token>) -> Option<Entry> {
        let Request {
            flow,
            bytes,
            is_next,
            has_run,
        } = self;
        let Class::Large(direction) = flow.1 else {
            return pool.take(bytes, pool.left);
        };
        let lent_bytes = if is_stalling(flow, stalls) { stalls.lent_bytes() } else { 0 };
        let room = pool.common_bytes().saturating_sub(lent_bytes);
        // The node's own work can be refused, unless it has begun.
        let may_borrow = direction == Direction::Download && (flow.0 != User::NODE || has_run);
        let common = is_next.then(|| pool.take(bytes, room)).flatten();
        common.or_else(|| {
            may_borrow
                .then(|| pool.borrow(bytes, holdings.held(flow) as usize, has_run))
                .flatten()
        })
    }
}

#[cfg(test)]
mod tests;
