//! The context of one operation on one key: its erasure set, its deadline, its bucket's revision, and why slots did not answer.

mod cached;
mod failure;
mod redirect;
mod terms;

use crate::body::stripe::{BLOCK_SHIFT, REPLICATE_BELOW_BYTES};
use crate::error::StoreError;
use crate::set::bucket_view::{RESERVED_BUCKET, Terms};
use crate::set::coordinator::Coordinator;
use crate::set::degraded_reads::DegradedReads;
use crate::set::destination::Destination;
use crate::set::preservation::Preservation;
use crate::set::quorum::Quorum;
use crate::set::silence::{Silence, describe, is_backfilling};
use crate::set::slot_mask::{SlotMask, bit};
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Answer, Ballot, Coding, Cursors, Head, Key, Request, Route, Shard};
use openlake_io::Instant;
use openlake_peer::{CallError, ClientRegion, ClusterLayout, Delivered, Fence, SetLayout, SlotId, Urgency};
use smallvec::SmallVec;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// How often a request is sent again because a node knows a newer bucket revision.
const FENCE_RETRIES: u32 = 4;

/// Slots in the order to ask them.
type SlotOrder = SmallVec<[u8; 16]>;

/// The context of an operation on a key.
pub(crate) struct Operation {
    pub coordinator: Rc<Coordinator>,
    pub key: Key,
    pub quorum: Quorum,
    destination: Destination,
    moved: Cell<bool>,
    page_cursors: Cell<Option<Box<Cursors>>>,
    terms: Cell<Option<Terms>>,
    began: Instant,
    deadline: Cell<Instant>,
    gone: Cell<bool>,
    terms_expired: Cell<bool>,
    storing: Cell<bool>,
    refused: Cell<bool>,
    reasons: RefCell<Vec<(u8, Silence)>>,
    permit: RefCell<Option<Permit>>,
    urgency: Cell<Urgency>,
    pub preservation: Preservation<Preserver>,
}

/// Asked after each prepare whether the operation's own version may still be proposed, in the place of what the key holds.
pub(crate) type Permit = Box<dyn Fn(Option<Head>) -> LocalBoxFuture<'static, Result<(), StoreError>>>;

/// Keeps a version, found on these slots, that an operation takes the place of. `false`: the key holds another one by now.
pub(crate) type Preserver = fn(Rc<Operation>, Head, SlotMask) -> LocalBoxFuture<'static, Result<bool, StoreError>>;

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
        let quorum = Quorum::new(set.data, set.parity);
        if set.slots.len() != quorum.slots() || quorum.slots() > 64 || set.data == 0 {
            let SetLayout { id, data, parity, .. } = set;
            let text = format!("erasure set {id} of {data}+{parity} has {} slots", set.slots.len());
            return Err(StoreError::Unavailable(text));
        }
        let quorum = match destination.cache {
            Some(_) => Quorum::new(1, 0),
            // It would be stored durably, where no reader looks for it.
            None if terms.is_some_and(|terms| terms.cache.is_some() && terms.fence.bucket == key.bucket) => {
                return Err(StoreError::Unavailable("this operation does not support cache buckets".to_owned()));
            }
            None => quorum,
        };
        let terms = terms.filter(|terms| terms.fence.bucket != RESERVED_BUCKET);
        let began = coordinator.runtime.now();
        let deadline = Cell::new(began.after(coordinator.deadline));
        Ok(Rc::new(Operation {
            coordinator: coordinator.clone(),
            key,
            quorum,
            destination,
            moved: Cell::new(false),
            page_cursors: Cell::new(None),
            terms: Cell::new(terms),
            began,
            deadline,
            gone: Cell::new(false),
            terms_expired: Cell::new(false),
            storing: Cell::new(false),
            refused: Cell::new(false),
            reasons: RefCell::default(),
            permit: RefCell::default(),
            urgency: Cell::new(Urgency::Read),
            preservation: Preservation::nothing(),
        }))
    }
    /// The same for another key of this set (a part of the object).
    pub fn sibling(&self, key: Key) -> Result<Rc<Operation>, StoreError> {
        let sibling = Operation::at(&self.coordinator, key, self.terms.get(), self.destination())?;
        sibling.urgency.set(self.urgency.get());
        Ok(sibling)
    }
    /// What the bytes that it reads are for.
    pub fn urgency(&self) -> Urgency {
        self.urgency.get()
    }
    /// No client waits for it.
    pub fn note_healing(&self) {
        self.urgency.set(Urgency::Healing);
    }
    /// Updates the counters of degraded reads, unless this is a healing operation or a read of a cache bucket.
    pub fn count_degraded(&self, update: impl FnOnce(&mut DegradedReads)) {
        if self.urgency() != Urgency::Healing && !self.is_cached() {
            update(&mut self.coordinator.degraded_reads.borrow_mut());
        }
    }
    pub fn set(&self) -> &SetLayout {
        // The constructor checked the position.
        self.destination.set()
    }
    pub fn slot_id(&self, slot: u8) -> SlotId {
        let slot = self.cache_home().map_or(slot, |home| home.slot);
        SlotId { set: self.set().id, slot }
    }
    /// How a payload of `length` bytes is cut in this set.
    pub fn coding(&self, length: u64, manifest: bool) -> Coding {
        let data = self.quorum.data() as u8;
        Coding {
            data,
            parity: self.quorum.parity() as u8,
            block_shift: BLOCK_SHIFT,
            replicated: length > 0 && length / u64::from(data) < REPLICATE_BELOW_BYTES && !self.is_cached(),
            manifest,
        }
    }
    pub fn slots(&self) -> std::ops::Range<u8> {
        0..self.quorum.slots() as u8
    }
    /// All slots, in the order to ask them: data slots first, backfilling slots later, slots that recently failed last.
    pub fn preferred(&self) -> SlotOrder {
        if !self.coordinator.slot_health.any_late() {
            return self.slots().collect();
        }
        by_rank(self.slots(), |slot| self.coordinator.slot_health.lateness(self.slot_id(slot)))
    }
    /// `slots` in the order to ask them for blocks: those that answer first, and among these the holders.
    pub fn likeliest_first(&self, slots: impl Iterator<Item = u8>, holders: SlotMask) -> SlotOrder {
        by_rank(slots, |slot| {
            2 * u8::from(self.coordinator.slot_health.is_down(self.slot_id(slot))) + u8::from(holders & bit(slot) == 0)
        })
    }
    /// Starts the deadline again, after a body took its time.
    pub fn restart_clock(&self) {
        self.deadline.set(self.coordinator.after(self.coordinator.deadline));
    }
    /// Leaves at least this much time.
    pub fn extend(&self, time: Duration) {
        self.deadline.set(self.deadline.get().max(self.coordinator.after(time)));
    }
    pub fn deadline(&self) -> Instant {
        self.deadline.get()
    }
    pub fn remaining(&self) -> Duration {
        Duration::from_nanos(self.deadline.get().0.saturating_sub(self.coordinator.runtime.now().0))
    }
    /// How long a slow slot is worth waiting for: the 95th percentile of the slowest slot's answer times, between 2 and 200 ms.
    pub fn hedge_delay(&self) -> Duration {
        let longest = self
            .slots()
            .map(|slot| self.coordinator.slots.hedge_after(self.slot_id(slot)))
            .max();
        longest
            .unwrap_or_default()
            .clamp(Duration::from_millis(2), Duration::from_millis(200))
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
        if self.is_cached() {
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
    /// Sets what is asked after each prepare.
    pub fn set_permit(&self, permit: Permit) {
        *self.permit.borrow_mut() = Some(permit);
    }
    /// Whether the operation's own version may still be proposed in the place of `found`.
    pub async fn ask_permit(&self, found: Option<Head>) -> Result<(), StoreError> {
        let asked = self.permit.borrow().as_ref().map(|permit| permit(found));
        match asked {
            Some(asked) => asked.await,
            None => Ok(()),
        }
    }
    pub fn has_permit(&self) -> bool {
        self.permit.borrow().is_some()
    }
    /// Asks a slot if that can answer at once, without waiting. `None`: use `call`.
    pub fn call_in_memory(&self, slot: u8, request: &Request) -> Option<Answer> {
        if self.is_home_absent() {
            return cached::answer_of_empty(request).ok();
        }
        let id = self.slot_id(slot);
        let answer = self
            .coordinator
            .slots
            .call_in_memory(id, self.fence(), self.route(request), request)?;
        if matches!(answer, Answer::Redirect(_) | Answer::Sealed | Answer::RoutedPage { .. }) || (self.is_cached() && answer.is_no_answer())
        {
            return None;
        }
        self.hear(slot, request, &answer);
        Some(answer)
    }
    /// Asks a slot. The home of a cached key answers like an empty one if it does not answer.
    pub async fn ask(&self, slot: u8, request: &Request) -> Result<Answer, CallError> {
        match self.cache_home() {
            Some(home) => Box::pin(self.ask_home(home, request)).await,
            None => self.ask_slot(slot, request).await,
        }
    }
    /// Asks a slot, within a share of the operation's time. If its node knows a newer bucket revision (`Behind`), reads the bucket's record
    /// again and sends the request under the new one. It also resends after a seal, and under a later placement epoch. The drive did not
    /// execute the first request, so this is no repetition.
    async fn ask_slot(&self, slot: u8, request: &Request) -> Result<Answer, CallError> {
        let (mut retries, mut seals) = (0, 0);
        loop {
            let (fence, route) = (self.fence(), self.route(request));
            let result = self.call_once(slot, fence, route, request).await;
            let resends = match (&result, fence) {
                (Ok(Answer::Behind), Some(fence)) => {
                    retries += 1;
                    retries <= FENCE_RETRIES && self.renew_fence(fence).await
                }
                (Ok(Answer::Redirect(cursors)), _) => self.follows_epoch(request, route, cursors),
                (Ok(Answer::Sealed), _) => {
                    seals += 1;
                    Box::pin(self.waits_for_seal(seals - 1)).await
                }
                _ => false,
            };
            if !resends {
                return result;
            }
        }
    }
    /// [`Operation::ask`] as a future that owns its arguments.
    pub fn call(self: &Rc<Self>, slot: u8, request: Request) -> LocalBoxFuture<'static, Result<Answer, CallError>> {
        let operation = self.clone();
        async move { operation.ask(slot, &request).await }.boxed_local()
    }

    /// Has a slot's node write blocks into a client's region, as [`openlake_peer::Mesh::deliver`].
    pub async fn deliver(&self, slot: u8, request: Request, client: &Rc<ClientRegion>, place: (u64, u64)) -> Delivered {
        let slots = &self.coordinator.slots;
        slots
            .deliver(self.slot_id(slot), self.fence(), request, client.clone(), place)
            .await
    }

    async fn call_once(&self, slot: u8, fence: Option<Fence>, route: Route, request: &Request) -> Result<Answer, CallError> {
        let coordinator = &self.coordinator;
        // On a contended key a prepare may wait behind others, as long as enough time is left for the accept.
        let (share, left) = (coordinator.deadline / 4, self.remaining());
        let waits = matches!(request, Request::Prepare { .. });
        let limit = match request {
            // The drive may have to free space first, and a slot that misses one part of a body is lost for all of it. If enough others are
            // faster, the sender continues without it.
            Request::Stage { .. } | Request::StageCopy { .. } => left,
            // `call_home` has the timeout.
            _ if self.is_cached() => left,
            _ if waits => left.saturating_sub(share).max(share).min(left),
            _ => share.min(left),
        };
        if limit.is_zero() {
            self.note_failure(slot, request, Silence::Other("the operation timed out".to_owned()));
            return Err(CallError::Timeout);
        }
        let id = self.slot_id(slot);
        let result = coordinator.slots.call(id, fence, route, request.clone(), limit).await;
        // Earlier responses may be from a replaced machine, and must not complete a quorum (protocol.md, "Replaced machines").
        if !matches!(request, Request::Blocks { .. }) && coordinator.slots.heard_replaced_machine(self.set(), self.began) {
            self.note_failure(
                slot,
                request,
                Silence::Other("a machine was replaced during the operation".to_owned()),
            );
            return Err(CallError::Lost);
        }
        let result = result.map(|answer| self.learn_cursors(answer));
        match &result {
            Ok(answer) => self.hear(slot, request, answer),
            Err(error) => {
                if !(self.is_cached() || (waits && *error == CallError::Timeout)) {
                    coordinator.slot_health.mark_down(id);
                }
                self.note_failure(slot, request, Silence::Other(describe(error, limit)));
            }
        }
        result
    }

    /// Updates the slot's health from an answer.
    fn hear(&self, slot: u8, request: &Request, answer: &Answer) {
        let (coordinator, id) = (&self.coordinator, self.slot_id(slot));
        if answer.is_no_answer() {
            self.note_failure(slot, request, Silence::Answer(answer.clone()));
        }
        // A cache answers from memory even if its device hangs, so that shows nothing about durable data.
        if self.is_cached() {
            return;
        }
        coordinator.slot_health.mark_up(id);
        if *answer == Answer::Full && matches!(request, Request::Accept { record, .. } if matches!(record.shard, Shard::Inline(_))) {
            coordinator.slot_health.mark_full(id);
        }
        if is_backfilling(answer) {
            coordinator.slot_health.mark_backfilling(id);
        }
    }
}

/// Slots sorted by rank, then by number. All callers sort the same type, so that sorting is compiled once.
fn by_rank(slots: impl Iterator<Item = u8>, rank: impl Fn(u8) -> u8) -> SlotOrder {
    let mut ranked: SmallVec<[(u8, u8); 16]> = slots.map(|slot| (rank(slot), slot)).collect();
    ranked.sort_unstable();
    ranked.into_iter().map(|(_, slot)| slot).collect()
}
