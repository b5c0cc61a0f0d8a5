//! Concurrent block requests. Large ones to other nodes wait for a grant at this node's port before they are sent. That wait does not count
//! toward the hedge delay, nor toward the deadline in the middle of a body.

use crate::set::calls::Calls;
use crate::set::hedge_budget::MAX_HEDGE_DELAY;
use crate::set::operation::Operation;
use futures_util::FutureExt;
use futures_util::future::{Either, select};
use openlake_drive::{Answer, Request};
use openlake_io::Instant;
use openlake_peer::{CallError, Urgency};
use std::cell::Cell;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// What a slot answered.
pub(crate) type Reply = (u8, Result<Answer, CallError>);

/// Requests in flight. They progress only while [`Fetches::next`] is awaited.
#[derive(Default)]
pub(crate) struct Fetches {
    pending: Calls<Reply>,
    /// Created with the first request that needs a grant.
    sending: Option<Rc<Sending>>,
}

#[derive(Default)]
struct Sending {
    /// Requests that wait for a grant.
    waiting: Cell<usize>,
    /// When the last of them was sent.
    last: Cell<Instant>,
}

impl Fetches {
    /// Sends a request whose answer has about `bytes`.
    pub fn ask(&mut self, operation: &Rc<Operation>, slot: u8, request: Request, bytes: u64) {
        let operation = operation.clone();
        let Some(grant) = operation
            .coordinator
            .slots
            .request_grant(operation.user(), operation.slot_id(slot), operation.urgency(), bytes)
        else {
            let asked = async move { (slot, operation.ask(slot, &request).await) };
            self.pending.push(asked.boxed_local());
            return;
        };
        let sending = self.sending.get_or_insert_default().clone();
        sending.waiting.set(sending.waiting.get() + 1);
        let asked = async move {
            let grant = grant.await;
            sending.waiting.set(sending.waiting.get() - 1);
            sending.last.set(operation.coordinator.runtime.now());
            operation.deadline.note_grant_wait();
            let result = operation.ask(slot, &request).await;
            if matches!(
                &result,
                Ok(Answer::Blocks(_) | Answer::States(_) | Answer::Slice { .. } | Answer::State { shard: Some(_), .. })
            ) {
                grant.arrived();
            }
            (slot, result)
        };
        self.pending.push(asked.boxed_local());
    }
    pub fn len(&self) -> usize {
        self.pending.len()
    }
    pub fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }
    /// The next answer. `None`: it is time to ask others, or the operation's time is up.
    pub async fn next(&mut self, operation: &Operation, hedge_delay: Duration) -> Option<Reply> {
        let reply = self.next_within(operation, hedge_delay).await;
        // Only the reads that count against the budget wait for it. A cache has no other slot to ask, and takes a late answer for a miss.
        let is_budgeted = operation.urgency() != Urgency::Healing && operation.target().properties().has_redundancy;
        if reply.is_some() || !is_budgeted || operation.coordinator.allows_hedge() {
            return reply;
        }
        // If more are late than others could replace, this node is probably the cause. They are awaited until they time out.
        let limit = match self.len() > operation.quorum.parity() {
            true => operation.coordinator.deadline / 4,
            false => MAX_HEDGE_DELAY,
        };
        let longer = limit.saturating_sub(hedge_delay).min(operation.deadline.remaining());
        if longer.is_zero() || self.is_empty() {
            return None;
        }
        Box::pin(self.next_within(operation, longer)).await
    }
    /// `None`: no answer came for `hedge_delay` although all were asked.
    async fn next_within(&mut self, operation: &Operation, hedge_delay: Duration) -> Option<Reply> {
        let runtime = &operation.coordinator.runtime;
        let mut until = runtime.now().after(hedge_delay);
        loop {
            let alarm = pin!(runtime.sleep_until(until));
            if let Either::Left((reply, _)) = select(self.pending.next(), alarm).await {
                return reply;
            }
            let sending = self.sending.as_ref()?;
            let waits = sending.waiting.get() > 0;
            if waits {
                operation.deadline.note_grant_wait();
            }
            let sent = if waits { runtime.now() } else { sending.last.get() };
            if sent.after(hedge_delay) <= until || operation.deadline.remaining().is_zero() {
                return None;
            }
            until = sent.after(hedge_delay);
        }
    }
}
