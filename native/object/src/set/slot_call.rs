//! Sends one request of an operation to one slot, and records what the outcome shows about the slot.

use crate::set::client_terms::ClientTerms;
use crate::set::coordinator::Coordinator;
use crate::set::deadline::Deadline;
use crate::set::degraded_reads::DegradedReads;
use crate::set::drive_queues::{DriveTurn, blocks_of, small_writes_of};
use crate::set::router::Router;
use crate::set::silence::{Silence, Silences, describe, is_backfilling};
use crate::set::target::Target;
use crate::set::timed_call::TimedCall;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, REQUEST_WORK_BYTES, Request, Route, Shard};
use openlake_peer::{CallError, Fence, SlotId, Urgency};
use openlake_qos::User;
use std::time::Duration;

/// How often a request is sent again because a node knows a newer bucket revision.
const FENCE_RETRIES: u32 = 4;
/// For so many deadlines a read may wait in the queue of a drive that is working. By default that is 40 s, less than clients wait.
pub(crate) const QUEUED_DEADLINES: u32 = 8;

/// Whether a second execution changes nothing. Staging writes the same bytes to the same place.
fn is_repeatable(request: &Request) -> bool {
    matches!(
        request,
        Request::Read { .. }
            | Request::ReadMany { .. }
            | Request::Slices { .. }
            | Request::Blocks { .. }
            | Request::List { .. }
            | Request::Scan { .. }
            | Request::Stage(_)
    )
}

/// The parts of an operation that a call needs.
#[derive(Clone, Copy)]
pub(crate) struct Caller<'operation> {
    pub(super) coordinator: &'operation Coordinator,
    pub(super) bucket: u64,
    pub(super) router: &'operation Router,
    pub(super) terms: &'operation ClientTerms,
    pub(super) deadline: &'operation Deadline,
    pub(super) silences: &'operation Silences,
    pub(super) urgency: Urgency,
    pub(super) user: User,
    pub(super) is_watched: bool,
}

impl<'operation> Caller<'operation> {
    fn target(&self) -> &Target {
        &self.router.destination.target
    }
    pub(super) fn slot_id(&self, slot: u8) -> SlotId {
        self.router.destination.slot_id(slot)
    }
    pub fn fence(&self) -> Option<Fence> {
        let is_unfenced = is_on(Mutation::CacheUnfenced) && self.target().cache_home().is_some();
        self.terms.current().filter(|_| !is_unfenced).map(|terms| terms.fence)
    }

    /// Asks a slot if that can answer at once, without waiting.
    pub(super) fn ask_in_memory(&self, slot: u8, request: &Request) -> Option<Answer> {
        let (id, route) = (self.slot_id(slot), self.router.route(request));
        let answer = self.coordinator.slots.call_in_memory(id, self.fence(), route, request)?;
        let is_miss = self.target().properties().evicts && answer.is_no_answer();
        if is_miss || matches!(answer, Answer::Redirect(_) | Answer::Sealed | Answer::RoutedPage { .. }) {
            return None;
        }
        self.count_call(request);
        self.hear(slot, request, &answer);
        Some(answer)
    }

    /// Asks a slot, within a share of the operation's time. If its node knows a newer bucket revision (`Behind`), reads the bucket's record
    /// again and sends the request under the new one. It also resends after a seal, and under a later placement epoch. The drive did not
    /// execute the first request, so this is no repetition. Only one that is safe to repeat is, once, if its link has changed networks.
    pub(super) async fn ask(&self, slot: u8, request: &Request) -> Result<Answer, CallError> {
        let (mut retries, mut seals, mut was_rerouted) = (0, 0, false);
        loop {
            let (fence, route) = (self.fence(), self.router.route(request));
            let result = self.call_once(slot, fence, route, request).await;
            let resends = match (&result, fence) {
                (Ok(Answer::Behind), Some(fence)) => {
                    retries += 1;
                    retries <= FENCE_RETRIES
                        && self
                            .terms
                            .renew(self.coordinator, &self.router.destination, self.bucket, fence)
                            .await
                        && !self.deadline.remaining().is_zero()
                }
                (Ok(Answer::Redirect(cursors)), _) => self.router.follows_epoch(self.coordinator, request, route, cursors),
                (Ok(Answer::Sealed), _) => {
                    seals += 1;
                    Box::pin(self.router.waits_for_seal(self.coordinator, self.deadline, seals - 1)).await
                }
                (Err(_), _) if !was_rerouted => {
                    let Some(mesh) = self.coordinator.slots.mesh() else { return result };
                    // Other requests wait too, so that their callers find the link up when they try again.
                    was_rerouted = Box::pin(mesh.await_reroute(self.slot_id(slot))).await;
                    was_rerouted && is_repeatable(request)
                }
                _ => false,
            };
            if !resends {
                return result;
            }
        }
    }

    /// Waits until a write whose records carry its payload may be proposed.
    pub async fn await_turn_of_small_write(self) -> Option<DriveTurn<'operation>> {
        self.await_turn(small_writes_of(self.router.destination.set().id), 1).await
    }

    /// A cache bucket takes a call that waits for a miss, so its calls do not.
    async fn await_turn(&self, slot: SlotId, blocks: u64) -> Option<DriveTurn<'operation>> {
        if self.urgency == Urgency::Healing || self.target().properties().evicts {
            return None;
        }
        let queues = &self.coordinator.drive_queues;
        let turn = queues.await_turn(self.user, slot, blocks, self.time_left()).await?;
        if turn.has_waited {
            self.deadline.note_grant_wait();
        }
        Some(turn)
    }

    /// The deadline of a watched call moves while the call is in flight.
    fn time_left(&self) -> Duration {
        let left = self.deadline.remaining();
        match self.is_watched && !left.is_zero() {
            true => left + self.coordinator.deadline * QUEUED_DEADLINES,
            false => left,
        }
    }

    /// A round has given up on a call. That speaks against the slot only if its drive was not working on a queue.
    pub fn note_read_timeout(&self, slot: u8, waited: Duration, is_idle: bool) {
        if is_idle && self.target().properties().shows_health {
            self.coordinator.slot_health.mark_down(self.slot_id(slot));
        }
        self.count_degraded(|reads| reads.failed += 1);
        self.silences.note(slot, Silence::Other(describe(&CallError::Timeout, waited)));
    }

    async fn call_once(&self, slot: u8, fence: Option<Fence>, route: Route, request: &Request) -> Result<Answer, CallError> {
        let (coordinator, id) = (self.coordinator, self.slot_id(slot));
        let turn = match blocks_of(request) {
            Some(blocks) => self.await_turn(id, blocks).await,
            None => None,
        };
        // A slow member that heals needs longer for its blocks than any client would wait.
        let is_healing = self.urgency == Urgency::Healing && matches!(request, Request::Blocks { .. });
        let limit = match self.is_watched || is_healing && coordinator.slot_health.slow_members().may_have_any() {
            true => self.time_left(),
            false => self.target().timeout(request, coordinator.deadline, self.time_left()),
        };
        if limit.is_zero() {
            self.note_failure(slot, request, Silence::Other("the operation timed out".to_owned()));
            return Err(CallError::Timeout);
        }
        self.count_call(request);
        let timed = self.time_call(slot, request);
        let call = coordinator.slots.call(id, fence, route, request.clone(), limit);
        let result = call.await;
        turn.filter(|_| result.is_ok()).into_iter().for_each(DriveTurn::end);
        timed.into_iter().for_each(|timed| timed.end(&result));
        coordinator.work.add(result.as_ref().map_or(0, Answer::block_bytes) as u64);
        // Earlier responses may be from a replaced machine, and must not complete a quorum (protocol.md, "Replaced machines").
        let set = self.router.destination.set();
        if !matches!(request, Request::Blocks { .. }) && coordinator.slots.heard_replaced_machine(set, self.deadline.began) {
            let reason = Silence::Other("a machine was replaced during the operation".to_owned());
            self.note_failure(slot, request, reason);
            return Err(CallError::Lost);
        }
        let result = result.map(|answer| self.router.learn_cursors(coordinator, answer));
        match &result {
            Ok(answer) => self.hear(slot, request, answer),
            Err(error) => {
                let is_queued = matches!(request, Request::Prepare { .. }) && *error == CallError::Timeout;
                if self.target().properties().shows_health && !is_queued {
                    coordinator.slot_health.mark_down(id);
                }
                self.note_failure(slot, request, Silence::Other(describe(error, limit)));
            }
        }
        result
    }

    /// Updates the slot's health from an answer.
    fn hear(&self, slot: u8, request: &Request, answer: &Answer) {
        if answer.is_no_answer() {
            self.note_failure(slot, request, Silence::Answer(answer.clone()));
        }
        if !self.target().properties().shows_health {
            return;
        }
        let (health, id) = (&self.coordinator.slot_health, self.slot_id(slot));
        health.mark_up(id);
        if *answer == Answer::Full && matches!(request, Request::Accept { record, .. } if matches!(record.shard, Shard::Inline(_))) {
            health.mark_full(id);
        }
        if matches!(answer, Answer::Failed(_) | Answer::Blank | Answer::Wrong(_)) {
            health.mark_failed(id);
        }
        if is_backfilling(answer) {
            health.mark_backfilling(id);
        }
    }

    pub(super) fn note_failure(&self, slot: u8, request: &Request, reason: Silence) {
        let is_healthy = matches!(reason, Silence::Answer(Answer::Behind | Answer::Redirect(_) | Answer::Sealed));
        if matches!(request, Request::Read { .. } | Request::Blocks { .. }) && !is_healthy {
            self.count_degraded(|reads| reads.failed += 1);
        }
        self.silences.note(slot, reason);
    }

    pub fn count_call(&self, request: &Request) {
        self.coordinator.slot_calls.borrow_mut().add(request, self.urgency);
        let sent_bytes = match request {
            Request::Stage(part) => part.chunk.len() as u64,
            _ => 0,
        };
        self.coordinator.work.add(REQUEST_WORK_BYTES + sent_bytes);
    }

    /// Only the calls that a client waits for show whether a slot is slow.
    pub fn time_call(&self, slot: u8, request: &Request) -> Option<TimedCall<'operation>> {
        if self.urgency == Urgency::Healing || !self.target().properties().shows_health {
            return None;
        }
        let slots = self.router.destination.set().slots.len();
        TimedCall::begin(self.coordinator, (self.slot_id(slot), slots), request)
    }

    /// Updates the counters of degraded reads, unless this is a healing operation.
    pub fn count_degraded(&self, update: impl FnOnce(&mut DegradedReads)) {
        if self.urgency != Urgency::Healing && self.target().properties().has_redundancy {
            update(&mut self.coordinator.degraded_reads.borrow_mut());
        }
    }
}
