//! The context of one operation on one key: its erasure set, its deadline, and the terms of its client.

use crate::body::stripe::{BLOCK_SHIFT, REPLICATE_BELOW_BYTES};
use crate::error::StoreError;
use crate::requester::account::current_user;
use crate::set::bucket_view::Terms;
use crate::set::cache_slot::ask::{answer_of_empty, ask_cache_home};
use crate::set::client_terms::ClientTerms;
use crate::set::coordinator::Coordinator;
use crate::set::deadline::Deadline;
use crate::set::destination::Destination;
use crate::set::hedge_budget::MAX_HEDGE_DELAY;
use crate::set::left_out::dispensable;
use crate::set::narrow_coding::{allows_narrow, narrow_data};
use crate::set::quorum::Quorum;
use crate::set::router::Router;
use crate::set::silence::Silences;
use crate::set::slot_call::{Caller, QUEUED_DEADLINES};
use crate::set::slot_mask::{SlotMask, bit};
use crate::set::target::Target;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Answer, Ballot, Coding, Head, Key, NARROW_OBJECT_BYTES, RESERVED_BUCKET, Request, Space, WriteId};
use openlake_peer::{CallError, ClusterLayout, SetLayout, SlotId, Urgency};
use openlake_qos::User;
use smallvec::SmallVec;
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// A busy node pauses for up to this long now and then.
pub(crate) const USUAL_PAUSE: Duration = Duration::from_millis(20);

/// The context of an operation on a key.
pub(crate) struct Operation {
    pub coordinator: Rc<Coordinator>,
    pub key: Key,
    pub quorum: Quorum,
    pub router: Router,
    pub terms: ClientTerms,
    pub deadline: Deadline,
    /// Differs between operations, which choose their slots by it.
    pub turn: u32,
    silences: Silences,
    storing: Cell<bool>,
    refused: Cell<bool>,
    urgency: Cell<Urgency>,
    user: Cell<User>,
}

impl Operation {
    /// On `key`, in the presumed home of its family. `terms`: those of the client's request.
    pub fn new(coordinator: &Rc<Coordinator>, key: Key, terms: Option<Terms>) -> Result<Rc<Operation>, StoreError> {
        let destination = Destination::home_of(coordinator, &key)?;
        Operation::at(coordinator, key, terms, destination)
    }
    /// On a given set. Lists have no single key; then `key` names bucket and space.
    pub fn in_set(
        coordinator: &Rc<Coordinator>,
        key: Key,
        terms: Option<Terms>,
        layout: Arc<ClusterLayout>,
        position: usize,
    ) -> Result<Rc<Operation>, StoreError> {
        Operation::at(coordinator, key, terms, Destination::at(layout, position))
    }
    /// On the set with this id.
    pub fn of_set(coordinator: &Rc<Coordinator>, key: Key, terms: Option<Terms>, set: u32) -> Result<Rc<Operation>, StoreError> {
        Operation::at(coordinator, key, terms, Destination::of_set(coordinator.slots.layout(), set)?)
    }
    /// On a set that was chosen before.
    pub fn at(
        coordinator: &Rc<Coordinator>,
        key: Key,
        terms: Option<Terms>,
        destination: Destination,
    ) -> Result<Rc<Operation>, StoreError> {
        let position = destination.position;
        let Some(set) = destination.layout.sets.get(position) else {
            return Err(StoreError::Unavailable(format!("the layout has no erasure set number {position}")));
        };
        let quorum = Quorum::of(set);
        if set.slots.len() != quorum.slots() || quorum.slots() > 64 || set.data == 0 {
            let SetLayout { id, data, parity, .. } = set;
            let text = format!("erasure set {id} of {data}+{parity} has {} slots", set.slots.len());
            return Err(StoreError::Unavailable(text));
        }
        destination.target.check_kind(terms, key.bucket)?;
        Ok(Rc::new(Operation {
            coordinator: coordinator.clone(),
            key,
            quorum: destination.target.quorum(set),
            router: Router::new(destination),
            terms: ClientTerms::new(terms),
            deadline: Deadline::new(&coordinator.runtime, coordinator.deadline),
            turn: coordinator.next_turn(),
            silences: Silences::default(),
            storing: Cell::new(false),
            refused: Cell::new(false),
            urgency: Cell::new(Urgency::Read),
            user: Cell::new(current_user()),
        }))
    }
    /// The same for another key of this set (a part of the object).
    pub fn sibling(&self, key: Key) -> Result<Rc<Operation>, StoreError> {
        let sibling = Operation::at(&self.coordinator, key, self.terms.current(), self.destination())?;
        sibling.urgency.set(self.urgency.get());
        sibling.user.set(self.user());
        sibling.deadline.set_excludes_grants(self.deadline.excludes_grants());
        Ok(sibling)
    }
    /// A sibling in the family's present home, for reading immutable bytes. An operation whose caller named the set stays in it.
    pub fn rerouted(&self, key: Key) -> Result<Rc<Operation>, StoreError> {
        if self.router.destination.family.is_none() || self.target().properties().evicts {
            return self.sibling(key);
        }
        let operation = Operation::new(&self.coordinator, key, self.terms.current())?;
        operation.urgency.set(self.urgency());
        operation.user.set(self.user());
        operation.deadline.set_excludes_grants(self.deadline.excludes_grants());
        Ok(operation)
    }
    /// Only drives whose state has this sequence serve it, and the siblings that are created from now on.
    pub fn under_seal(&self, sequence: u64) {
        // Clients wait for the end of the seal.
        self.urgency.set(Urgency::Read);
        self.router.set_seal(sequence);
    }
    /// What the bytes that it reads are for.
    pub fn urgency(&self) -> Urgency {
        self.urgency.get()
    }
    /// In whose turn it waits for drives and grants.
    pub fn user(&self) -> User {
        self.user.get()
    }
    /// No client waits for it.
    pub fn note_healing(&self) {
        self.urgency.set(Urgency::Healing);
    }
    /// Its set and target, for operations on relatives of its key.
    pub fn destination(&self) -> Destination {
        self.router.destination.clone()
    }
    /// The layout by which its set was chosen.
    pub fn layout(&self) -> &Arc<ClusterLayout> {
        self.router.destination.layout()
    }
    pub fn set(&self) -> &SetLayout {
        // The constructor checked the position.
        self.router.destination.set()
    }
    pub fn target(&self) -> &Target {
        &self.router.destination.target
    }
    pub fn slot_id(&self, slot: u8) -> SlotId {
        self.router.destination.slot_id(slot)
    }
    /// The payload bytes of a whole stripe in this set.
    pub fn stripe_bytes(&self) -> u64 {
        (self.quorum.data() as u64) << BLOCK_SHIFT
    }
    /// How a payload of `length` bytes is cut in this set.
    pub fn coding(&self, length: u64, manifest: bool) -> Coding {
        let data = self.quorum.data() as u8;
        Coding {
            data,
            parity: self.quorum.parity() as u8,
            block_shift: BLOCK_SHIFT,
            replicated: length > 0 && length / u64::from(data) < REPLICATE_BELOW_BYTES && self.target().properties().has_redundancy,
            manifest,
        }
    }
    /// The same for a payload that may be a small object's. `size`: that of the object, which encryption makes shorter than its payload.
    pub fn coding_of(&self, key: &Key, write_id: WriteId, (size, length): (u64, u64), manifest: bool) -> Coding {
        let coding = self.coding(length, manifest);
        let is_object = matches!(key.space, Space::Object | Space::Version) && key.bucket != RESERVED_BUCKET && !manifest;
        if !is_object || coding.replicated || length == 0 || size > NARROW_OBJECT_BYTES || !allows_narrow(write_id) {
            return coding;
        }
        let data = narrow_data(self.quorum);
        Coding {
            data: data as u8,
            parity: (self.quorum.slots() - data) as u8,
            ..coding
        }
    }
    /// How this set stores a version of another one.
    pub fn coding_of_copy(&self, key: &Key, head: &Head) -> Coding {
        self.coding_of(key, head.write_id, (head.size, head.payload_size), head.coding.manifest)
    }
    pub fn slots(&self) -> std::ops::Range<u8> {
        0..self.quorum.slots() as u8
    }
    pub fn all_slots(&self) -> SlotMask {
        SlotMask::MAX >> (SlotMask::BITS as usize - self.quorum.slots())
    }
    /// Refuses a client's read that would wait for too long in the drives' queues, before it causes any work.
    pub fn admit_read(&self) -> Result<(), StoreError> {
        let (load, limit) = (
            self.coordinator.read_load.borrow(),
            self.coordinator.deadline * (QUEUED_DEADLINES / 2),
        );
        match load.is_overloaded(self.set().id, self.user(), limit) {
            true => Err(StoreError::Busy),
            false => Ok(()),
        }
    }
    /// The slots that the cluster takes for slow. A cache has no other slot to turn to.
    pub fn slow_slots(&self) -> SlotMask {
        match self.target().properties().has_redundancy {
            true => self.coordinator.slot_health.slow_slots(self.set(), Some(self.coordinator.node)),
            false => 0,
        }
    }
    /// Whether a read should do without a slot if it can.
    pub fn avoids(&self, slot: u8) -> bool {
        self.slow_slots() & bit(slot) != 0 || self.coordinator.slot_health.is_down(self.slot_id(slot))
    }
    /// The slow ones of `slots`, if this is a client's write that can do without them.
    pub fn slots_to_leave_out(&self, slots: SlotMask) -> SlotMask {
        match self.terms.current() {
            Some(_) => dispensable(&self.coordinator, self.set(), slots, self.slow_slots()),
            None => 0,
        }
    }
    /// How long a late slot is worth waiting for: the 95th percentile of the slowest sound slot's answer times, between 2 and 200 ms. A
    /// straggler that is not known to be slow cannot raise it far above that of the k-th fastest.
    pub fn hedge_delay(&self) -> Duration {
        let slow = self.slow_slots();
        let sound = self.slots().filter(|slot| slow & bit(*slot) == 0);
        let delays = sound.map(|slot| self.coordinator.slots.hedge_after(self.slot_id(slot)));
        let mut delay = delays.clone().max().unwrap_or_default();
        if delay > USUAL_PAUSE {
            let mut delays: SmallVec<Duration, 16> = delays.collect();
            delays.sort_unstable();
            let of_needed = delays.get(self.quorum.read_data() - 1).copied().unwrap_or(delay);
            delay = delay.min(USUAL_PAUSE.max(of_needed * 2));
        }
        delay.clamp(Duration::from_millis(2), MAX_HEDGE_DELAY)
    }
    /// Waits before another round, longer each time.
    pub async fn back_off(&self, round: u32) {
        self.coordinator.back_off(round, self.hedge_delay()).await;
    }
    /// A new ballot above `min_ballot`.
    pub fn next_ballot(&self, min_ballot: Ballot) -> Ballot {
        self.coordinator.next_ballot(min_ballot)
    }
    /// Notifies slots that the version at `ballot` is committed.
    pub fn send_committed(&self, ballot: Ballot, slots: SlotMask) {
        if !self.target().properties().has_commit_marks {
            return;
        }
        for slot in self.slots().filter(|slot| slots & bit(*slot) != 0) {
            let (id, key) = (self.slot_id(slot), self.key.clone());
            self.coordinator.slots.send(id, Request::MarkCommitted { key, ballot });
        }
    }
    /// A version is committed on `holders`: keeps hints for the slots that missed it.
    pub fn note_missing(&self, holders: SlotMask) {
        for slot in self.slots().filter(|slot| holders & bit(*slot) == 0) {
            self.coordinator.hints.note(self.slot_id(slot), &self.key);
        }
    }
    /// A slot refused, or the version is there already. What was staged may be useless.
    pub fn note_refused(&self) {
        self.refused.set(true);
    }
    pub fn was_refused(&self) -> bool {
        self.refused.get()
    }
    /// The operation stores bytes, so it can fail because drives are full.
    pub fn note_storing(&self) {
        self.storing.set(true);
    }
    /// 503, nothing was changed. `what` describes what was tried, and how many answers were needed and came.
    pub fn unavailable(&self, what: &str) -> StoreError {
        if self.terms.is_bucket_gone() {
            return StoreError::NoSuchBucket;
        }
        if self.router.has_moved() {
            return StoreError::Moved;
        }
        if self.storing.get() && self.silences.is_any_full() {
            return StoreError::Full;
        }
        StoreError::Unavailable(self.silences.explain(&self.router.destination, what))
    }
    /// 503 with unknown outcome.
    pub fn unknown(&self, what: &str) -> StoreError {
        StoreError::Unknown(self.silences.explain(&self.router.destination, what))
    }
    pub fn caller(&self) -> Caller<'_> {
        Caller {
            coordinator: &self.coordinator,
            bucket: self.key.bucket,
            router: &self.router,
            terms: &self.terms,
            deadline: &self.deadline,
            silences: &self.silences,
            urgency: self.urgency.get(),
            user: self.user(),
            is_watched: false,
        }
    }
    /// Asks a slot if that can answer at once, without waiting. `None`: use `call`.
    pub fn call_in_memory(&self, slot: u8, request: &Request) -> Option<Answer> {
        match self.target().is_absent() {
            true => answer_of_empty(request).ok(),
            false => self.caller().ask_in_memory(slot, request),
        }
    }
    pub fn ask(&self, slot: u8, request: &Request) -> impl Future<Output = Result<Answer, CallError>> {
        self.ask_as(false, slot, request)
    }
    /// `is_watched`: its round decides when the call has timed out.
    pub async fn ask_as(&self, is_watched: bool, slot: u8, request: &Request) -> Result<Answer, CallError> {
        match self.target() {
            Target::Quorum => {
                Caller {
                    is_watched,
                    ..self.caller()
                }
                .ask(slot, request)
                .await
            }
            Target::CacheSlot(home) => Box::pin(ask_cache_home(self.caller(), home, request)).await,
        }
    }
    /// [`Operation::ask`] as a future that owns its arguments.
    pub fn call(self: &Rc<Self>, slot: u8, request: Request) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let operation = self.clone();
        async move { operation.ask(slot, &request).await }.boxed_local()
    }
}
