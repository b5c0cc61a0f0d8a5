//! Carries out a plan: sends its calls, waits for them, and charges its hedges (protocol.md, "Rounds").
//!
//! Large calls to other nodes wait for a grant at this node's port before they are sent. That wait does not make a slot late, and in the
//! middle of a body it does not count toward the deadline.

use crate::read::plan::{Conditions, Goal, Plan, Step};
use crate::read::watch::Watch;
use crate::set::calls::Calls;
use crate::set::operation::Operation;
use crate::set::read_load::ReadKind;
use crate::set::slot_mask::{SlotMask, bit};
use crate::set::slot_order::SlotOrder;
use futures_util::FutureExt;
use openlake_drive::{Answer, Request};
use openlake_io::Instant;
use openlake_peer::{CallError, Urgency};
use smallvec::SmallVec;
use std::cell::{Cell, OnceCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

/// What a round reads.
pub(crate) trait Reading {
    /// All slots, the most promising first.
    fn order(&self) -> SlotOrder;
    /// Sends the requests for a slot.
    fn ask(&self, slot: u8, requests: &mut Requests);
    /// Takes an answer. Returns whether it is of use.
    fn receive(&mut self, slot: u8, answer: Answer) -> bool;
}

/// What came of asking a slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Reply {
    Useful,
    Useless,
}

/// What a round costs.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Weight {
    /// No drive reads a shard.
    Heads,
    /// A call that replaces another reads about so many blocks.
    Blocks(u64),
}

/// The calls in flight. They progress only while their round is awaited, and end with it.
pub(crate) struct Requests {
    operation: Rc<Operation>,
    calls: Calls<(u8, Result<Answer, CallError>)>,
    /// Answers that came at once, and were not looked at yet.
    at_hand: SmallVec<(u8, Answer), 2>,
    /// The slot of each call without a reply.
    open: SmallVec<u8, 16>,
    /// Created with the first call that needs a grant.
    granting: Option<Rc<Granting>>,
    /// A client waits for bytes of a durable bucket, so its calls may stay in the drives' queues.
    is_watched: bool,
}

#[derive(Default)]
struct Granting {
    /// Calls that wait for a grant.
    waiting: Cell<usize>,
    /// When the last of them was sent.
    last: Cell<Instant>,
}

pub(crate) struct Round {
    pub plan: Plan,
    requests: Requests,
    weight: Weight,
    /// The slots of which a call has failed.
    failed: SlotMask,
    hedge_delay: OnceCell<Duration>,
    watch: Watch,
    began: Instant,
    /// The rounds that were ahead of it, if it counts toward its user's backlog.
    ahead: Option<u32>,
}

enum Event {
    Answer(u8, Option<Answer>),
    /// The drives of these slots are not working on any queue.
    Idle(SlotMask),
    Alarm,
}

impl Requests {
    /// Sends a request whose answer has about `bytes`.
    pub fn send(&mut self, slot: u8, request: Request, bytes: u64) {
        self.open.push(slot);
        if matches!(request, Request::Read { .. })
            && let Some(answer) = self.operation.call_in_memory(slot, &request)
        {
            return self.at_hand.push((slot, answer));
        }
        let (operation, is_watched) = (self.operation.clone(), self.is_watched && request.blocks_to_read() > 0);
        let slots = &operation.coordinator.slots;
        let Some(grant) = slots.request_grant(operation.user(), operation.slot_id(slot), operation.urgency(), bytes) else {
            let asked = async move { (slot, operation.ask_as(is_watched, slot, &request).await) };
            return self.calls.push(asked.boxed_local());
        };
        let granting = self.granting.get_or_insert_default().clone();
        granting.waiting.update(|waiting| waiting + 1);
        let asked = async move {
            let grant = grant.await;
            granting.waiting.update(|waiting| waiting - 1);
            granting.last.set(operation.coordinator.runtime.now());
            operation.deadline.note_grant_wait();
            let result = operation.ask_as(is_watched, slot, &request).await;
            if result.as_ref().is_ok_and(Answer::has_bulk) {
                grant.arrived();
            }
            (slot, result)
        };
        self.calls.push(asked.boxed_local());
    }
}

/// Only a client's reads of a durable bucket have a budget. A cache has no other slot to ask.
fn is_budgeted(operation: &Operation) -> bool {
    operation.urgency() != Urgency::Healing && operation.target().properties().has_redundancy
}

impl Weight {
    fn blocks(self) -> u64 {
        match self {
            Weight::Heads => 1,
            Weight::Blocks(blocks) => blocks.max(1),
        }
    }
    fn kind(self) -> ReadKind {
        match self {
            Weight::Heads => ReadKind::Heads,
            Weight::Blocks(_) => ReadKind::Blocks,
        }
    }
}

impl Round {
    pub fn new(operation: &Rc<Operation>, goal: Goal, weight: Weight) -> Round {
        Round::continuing(operation, goal, weight, (operation.all_slots(), 0))
    }

    /// A round that asks only `candidates`, and has the answers of `useful` already.
    pub fn continuing(operation: &Rc<Operation>, goal: Goal, weight: Weight, (candidates, useful): (SlotMask, SlotMask)) -> Round {
        let (coordinator, is_watched) = (&operation.coordinator, is_budgeted(operation) && weight.kind() == ReadKind::Blocks);
        let began = coordinator.runtime.now();
        Round {
            plan: Plan::new(goal, candidates, useful, began),
            requests: Requests {
                operation: operation.clone(),
                calls: Calls::default(),
                at_hand: SmallVec::new(),
                open: SmallVec::new(),
                granting: None,
                is_watched,
            },
            weight,
            failed: 0,
            hedge_delay: OnceCell::new(),
            watch: Watch::default(),
            began,
            ahead: is_watched.then(|| coordinator.read_load.borrow_mut().begin(operation.set().id, operation.user())),
        }
    }

    /// Waits at least so long for a late slot.
    pub fn set_hedge_delay(&mut self, delay: Duration) {
        self.hedge_delay = OnceCell::from(delay);
    }

    /// Runs until the plan is done, or the operation's time is up.
    pub async fn finish(&mut self, reading: &mut dyn Reading) {
        while self.next(reading).await.is_some() {}
    }

    /// The same, but only until a slot has replied.
    pub async fn next(&mut self, reading: &mut dyn Reading) -> Option<Reply> {
        loop {
            let until = match self.plan_next(reading) {
                Step::Done => return None,
                Step::WaitUntil(until) => until,
                _ => Instant(u64::MAX),
            };
            match self.await_event(until).await {
                Event::Answer(slot, answer) => {
                    let is_useful = answer.is_some_and(|answer| reading.receive(slot, answer));
                    if let Some(reply) = self.note_answer(slot, is_useful) {
                        return Some(reply);
                    }
                }
                Event::Idle(slots) if slots & self.plan.awaited() != 0 => {
                    self.time_out(slots, true);
                    return Some(Reply::Useless);
                }
                Event::Alarm if self.requests.operation.deadline.remaining().is_zero() => {
                    self.time_out(SlotMask::MAX, false);
                    return None;
                }
                Event::Idle(_) | Event::Alarm => {}
            }
        }
    }

    /// Carries out the steps that take no time, and returns the next other one.
    fn plan_next(&mut self, reading: &dyn Reading) -> Step {
        if !self.requests.at_hand.is_empty() {
            return Step::Wait;
        }
        loop {
            let (operation, hedge_delay, weight) = (&*self.requests.operation, &self.hedge_delay, self.weight);
            let known = Known {
                operation,
                reading,
                hedge_delay,
                weight,
            };
            let budget = is_budgeted(operation).then_some(&operation.coordinator.hedge_budget);
            match self.plan.next(operation.coordinator.runtime.now(), &known) {
                Step::Ask(slots) => {
                    budget.inspect(|budget| budget.earn(u64::from(slots.count_ones()) * weight.blocks()));
                    for slot in operation.slots().filter(|slot| slots & bit(*slot) != 0) {
                        reading.ask(slot, &mut self.requests);
                    }
                    if !self.requests.at_hand.is_empty() {
                        return Step::Wait;
                    }
                }
                Step::Hedge { calls } => {
                    budget.inspect(|budget| budget.charge(calls as u64 * weight.blocks()));
                    operation.caller().count_degraded(|reads| reads.hedged += calls as u64);
                }
                step => return step,
            }
        }
    }

    async fn await_event(&mut self, until: Instant) -> Event {
        if !self.requests.at_hand.is_empty() {
            let (slot, answer) = self.requests.at_hand.remove(0);
            return Event::Answer(slot, Some(answer));
        }
        let (operation, calls) = (&self.requests.operation, &mut self.requests.calls);
        let mut until = until.min(operation.deadline.at());
        if self.requests.is_watched {
            until = until.min(self.watch.tend(operation, &self.plan, self.began));
        }
        let (watch, mut alarm) = (&mut self.watch, pin!(operation.coordinator.runtime.sleep_until(until)));
        let event = poll_fn(|context| {
            if let Poll::Ready(Some((slot, result))) = calls.next().poll_unpin(context) {
                return Poll::Ready(Event::Answer(slot, result.ok()));
            }
            if let Poll::Ready(idle) = watch.poll(context) {
                return Poll::Ready(Event::Idle(idle));
            }
            alarm.as_mut().poll(context).map(|_| Event::Alarm)
        });
        let event = event.await;
        let Some(granting) = &self.requests.granting else { return event };
        if granting.waiting.get() > 0 {
            operation.deadline.note_grant_wait();
            granting.last.set(operation.coordinator.runtime.now());
        }
        let was_held_back = granting.last.get() > self.watch.began;
        self.plan.note_sent(granting.last.get());
        match event {
            Event::Idle(_) if was_held_back => Event::Alarm,
            event => event,
        }
    }

    /// `None`: the slot has further calls.
    fn note_answer(&mut self, slot: u8, is_useful: bool) -> Option<Reply> {
        let open = &mut self.requests.open;
        if let Some(position) = open.iter().position(|other| *other == slot) {
            open.swap_remove(position);
        }
        if !is_useful {
            self.failed |= bit(slot);
        }
        if open.contains(&slot) {
            return None;
        }
        let is_useful = self.failed & bit(slot) == 0;
        let now = self.requests.operation.coordinator.runtime.now();
        self.plan.note_reply(slot, is_useful, now);
        Some(if is_useful { Reply::Useful } else { Reply::Useless })
    }

    /// Counts these slots as failed, if they are still awaited.
    fn time_out(&mut self, slots: SlotMask, are_idle: bool) {
        let (operation, slots) = (&self.requests.operation, slots & self.plan.awaited());
        let now = operation.coordinator.runtime.now();
        for slot in operation.slots().filter(|slot| slots & bit(*slot) != 0) {
            operation.caller().note_read_timeout(slot, now.since(self.began), are_idle);
            self.plan.note_reply(slot, false, now);
        }
    }
}

impl Drop for Round {
    fn drop(&mut self) {
        let operation = &self.requests.operation;
        if !is_budgeted(operation) {
            return;
        }
        let (coordinator, set) = (&operation.coordinator, operation.set().id);
        let (now, mut load) = (coordinator.runtime.now(), coordinator.read_load.borrow_mut());
        if let Some(slowest) = self.plan.slowest() {
            load.note_time(set, self.weight.kind(), slowest, now);
        }
        if let Some(ahead) = self.ahead {
            load.end(set, operation.user(), ahead, self.began, now);
        }
    }
}

/// What the core knows, for the plan.
struct Known<'round> {
    operation: &'round Operation,
    reading: &'round dyn Reading,
    hedge_delay: &'round OnceCell<Duration>,
    weight: Weight,
}

impl Conditions for Known<'_> {
    fn order(&self) -> SlotOrder {
        self.reading.order()
    }
    fn hedge_delay(&self) -> Duration {
        *self.hedge_delay.get_or_init(|| self.operation.hedge_delay())
    }
    fn usual_time(&self) -> Duration {
        // It grows while the rounds of a burst wait.
        let (coordinator, set) = (&self.operation.coordinator, self.operation.set().id);
        coordinator
            .read_load
            .borrow()
            .usual_time(set, self.weight.kind(), coordinator.runtime.now())
    }
    fn affords(&self, calls: usize) -> bool {
        let budget = &self.operation.coordinator.hedge_budget;
        !is_budgeted(self.operation) || budget.affords(calls as u64 * self.weight.blocks())
    }
}
