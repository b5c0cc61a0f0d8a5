//! Memory that was taken from a core's budget. A running body can give its part back for a while, and wait for it again.

use super::{BodyBudget, Hold, Queue, Usage};
use crate::body::flow::{BodyKind, Flow};
use crate::body::lease::{Client, MemoryLease};
use openlake_io::Runtime;
use openlake_qos::User;
use std::rc::{Rc, Weak};
use std::time::Duration;

/// How long a suspended body waits for its memory: the read timeout of many clients.
const RESUME_TIMEOUT: Duration = Duration::from_secs(60);

impl Hold {
    pub(super) fn new(budget: &Rc<BodyBudget>, bytes: usize) -> Hold {
        Hold {
            budget: budget.clone(),
            bytes,
            usage: Usage::Other,
            borrowed: 0,
            given_back: 0,
            lease: None,
        }
    }

    /// Counts the need of a large body for its flow.
    pub(super) fn owned_by(mut self, flow: Flow, holdings: &mut Queue) -> Hold {
        if flow.1 != BodyKind::Small {
            self.usage = Usage::Need(flow);
            holdings.hold(flow, self.bytes as u64);
        }
        self
    }

    fn flow(&self) -> Option<Flow> {
        match self.usage {
            Usage::Need(flow) | Usage::Suspended(flow) => Some(flow),
            Usage::Other | Usage::Span(_) | Usage::SpanAhead(_) => None,
        }
    }

    /// Leases the memory to a client, who may have to give it back early. The result is void once the hold is dropped.
    pub fn lease_to(&mut self, client: Client) -> Weak<MemoryLease> {
        let lease = MemoryLease::new(&self.budget.leases, self.bytes, client, self.flow());
        let result = Rc::downgrade(&lease);
        self.lease = Some(lease);
        result
    }

    /// Releases all but `bytes`.
    pub fn shrink_to(&mut self, bytes: usize) {
        let mut released = Hold::new(&self.budget, self.bytes.saturating_sub(bytes));
        released.usage = self.usage;
        released.borrowed = self.borrowed.min(released.bytes);
        self.bytes -= released.bytes;
        self.borrowed -= released.borrowed;
    }

    /// Whether it is the need of a body of this kind that should be suspended, so that another body gets a turn.
    pub fn must_yield(&self, kind: BodyKind) -> bool {
        matches!(self.usage, Usage::Need(flow) if flow.1 == kind && self.budget.is_wanted(flow, self.bytes))
    }

    /// Releases all but `kept_bytes` until [`Hold::resume`].
    pub fn suspend(&mut self, kept_bytes: usize) {
        if self.is_suspended() {
            return;
        }
        if let Usage::Need(flow) = self.usage {
            self.budget.waiting.borrow_mut().release(flow, self.bytes as u64);
            self.usage = Usage::Suspended(flow);
        }
        self.given_back = self.bytes.saturating_sub(kept_bytes);
        self.shrink_to(kept_bytes);
    }

    pub fn is_suspended(&self) -> bool {
        self.given_back > 0 || matches!(self.usage, Usage::Suspended(_))
    }

    /// Waits for what [`Hold::suspend`] has released. A download is overdue after `deadline`. False: there is no memory.
    pub async fn resume(&mut self, runtime: &Runtime, deadline: Duration) -> bool {
        let (user, kind) = self.flow().unwrap_or((User::NODE, BodyKind::Small));
        let wait = |kind, timeout| self.budget.wait(runtime, (user, kind), self.given_back, true, timeout);
        let hold = match kind {
            BodyKind::Download => match wait(kind, deadline).await {
                None => wait(BodyKind::Overdue, RESUME_TIMEOUT).await,
                hold => hold,
            },
            _ => wait(kind, RESUME_TIMEOUT).await,
        };
        hold.map(|hold| self.join(hold)).is_some()
    }

    fn join(&mut self, mut other: Hold) {
        let bytes = std::mem::take(&mut other.bytes);
        self.bytes += bytes;
        self.borrowed += std::mem::take(&mut other.borrowed);
        self.given_back = 0;
        let mut holdings = self.budget.waiting.borrow_mut();
        if let Usage::Need(flow) = std::mem::replace(&mut other.usage, Usage::Other) {
            holdings.release(flow, bytes as u64);
        }
        if let Usage::Suspended(flow) = self.usage {
            holdings.hold(flow, self.bytes as u64);
            self.usage = Usage::Need(flow);
        }
        // Dropping `other` borrows the queue again.
        drop(holdings);
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        let budget = &self.budget;
        match self.usage {
            Usage::Other | Usage::Suspended(_) => {}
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
