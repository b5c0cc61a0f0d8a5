//! Reads and changes the cache record of an erasure set (cache.md).
//!
//! The record `cache/SET` of the reserved bucket has no payload and the metadata `slots`: each slot's generation, and whether it is closed.

use crate::commit::condition::Condition;
use crate::commit::encode::inline_draft;
use crate::commit::label::Label;
use crate::commit::quorum::commit;
use crate::commit::rules::{Bounds, WriteRules};
use crate::error::StoreError;
use crate::metadata::{value_of, with_pairs};
use crate::read::locate::head;
use crate::requester::without_requester;
use crate::set::bucket_view::{Terms, reserved_key};
use crate::set::cache_slot::record::{CacheRecord, NextRead, NotAdmitted, RecordRead, SlotState};
use crate::set::coordinator::Coordinator;
use crate::set::operation::Operation;
use bytes::Bytes;
use futures_channel::oneshot;
use openlake_drive::mutation::{Mutation, is_on};
use openlake_drive::{Answer, Request, Route, cache_key};
use openlake_peer::SlotId;
use std::rc::Rc;
use std::time::Duration;

const FIELD: &str = "slots";
/// The time between two probes of a closed slot, and the timeout of each.
pub(super) const PROBE_INTERVAL: Duration = Duration::from_millis(500);

/// Reads the record by quorum, under a client's terms. Operations share a read only if it is sent after all of them began: an earlier one
/// could miss a close that has been acknowledged since.
pub(super) async fn read_for_client(coordinator: &Rc<Coordinator>, set: u32, terms: Terms) -> RecordRead {
    if is_on(Mutation::CacheRecordKept)
        && let Some(kept) = coordinator.cache_records.kept.borrow().get(&set)
    {
        return Ok(kept.clone());
    }
    let stopped = |_| {
        Err(NotAdmitted::Unknown(StoreError::Unavailable(
            "the node is shutting down".to_owned(),
        )))
    };
    join_next_read(coordinator, set, terms).await.unwrap_or_else(stopped)
}

fn join_next_read(coordinator: &Rc<Coordinator>, set: u32, terms: Terms) -> oneshot::Receiver<RecordRead> {
    let (sender, receiver) = oneshot::channel();
    let mut reads = coordinator.cache_records.next_reads.borrow_mut();
    match reads.iter_mut().find(|read| read.set == set && read.terms == terms) {
        Some(read) => read.waiters.push(sender),
        None => {
            let waiters = vec![sender];
            reads.push(NextRead { set, terms, waiters });
            coordinator.runtime.spawn(send_next_read(coordinator.clone(), set, terms));
        }
    }
    receiver
}

async fn send_next_read(coordinator: Rc<Coordinator>, set: u32, terms: Terms) {
    // The other requests of this turn of the event loop join meanwhile.
    coordinator.runtime.yield_now().await;
    let waiters = {
        let mut reads = coordinator.cache_records.next_reads.borrow_mut();
        let position = reads.iter().position(|read| read.set == set && read.terms == terms);
        position.map(|position| reads.swap_remove(position).waiters).unwrap_or_default()
    };
    let terms = (!is_on(Mutation::CacheUnfenced)).then_some(terms);
    let result = match Operation::of_set(&coordinator, cache_key(set), terms, set) {
        Ok(operation) => read(&operation).await.map_err(|error| not_admitted(&operation, error)),
        Err(error) => Err(NotAdmitted::Unknown(error)),
    };
    if let Ok(record) = &result {
        note_newest(&coordinator, set, record);
    }
    for waiter in waiters {
        // A reader may have given up.
        let _ = waiter.send(result.clone());
    }
}

/// Classifies the error of a quorum read that an admission needs.
pub(super) fn not_admitted(operation: &Operation, error: StoreError) -> NotAdmitted {
    match operation.terms.have_expired() {
        true => NotAdmitted::TermsExpired(error.before_any_write()),
        false => NotAdmitted::Unknown(error.before_any_write()),
    }
}

fn note_newest(coordinator: &Coordinator, set: u32, record: &Rc<CacheRecord>) {
    if is_on(Mutation::CacheRecordKept) {
        coordinator.cache_records.kept.borrow_mut().insert(set, record.clone());
    }
}

async fn read(operation: &Rc<Operation>) -> Result<Rc<CacheRecord>, StoreError> {
    let found = match head(operation).await {
        Err(StoreError::NoSuchKey) => return Ok(Rc::default()),
        found => found?,
    };
    let record = value_of(&found.metadata, FIELD).and_then(|text| CacheRecord::parse(text, found.etag));
    let unreadable = || operation.unavailable("the cache record has a format that this release cannot read");
    record.map(Rc::new).ok_or_else(unreadable)
}

/// Returns once a committed record shows that the slot's `generation` has ended.
pub(super) async fn close(coordinator: &Rc<Coordinator>, slot: SlotId, generation: u64) -> Result<(), StoreError> {
    let records = &coordinator.cache_records;
    let closing = async {
        // All writes that were in flight to a failed home come here, and only the first has work to do.
        if records.has_ended(slot, generation) {
            return Ok(());
        }
        let closed = |state: SlotState| (!state.has_ended(generation)).then_some(SlotState { is_closed: true, ..state });
        change(coordinator, slot, &closed).await?;
        records.ended.borrow_mut().insert(slot, generation);
        Ok(())
    };
    without_requester(in_turn(coordinator, slot.set, closing)).await
}

/// Probes a closed slot in the background if that is due, and reopens it if it answers. The receiver gets the record then.
pub(super) fn probe(coordinator: &Rc<Coordinator>, slot: SlotId) -> Option<oneshot::Receiver<Rc<CacheRecord>>> {
    let mut next_probes = coordinator.cache_records.next_probes.borrow_mut();
    if next_probes.get(&slot).is_some_and(|next| *next > coordinator.runtime.now()) || !coordinator.slots.is_reachable(slot) {
        return None;
    }
    next_probes.insert(slot, coordinator.after(PROBE_INTERVAL));
    let ((sender, receiver), prober) = (oneshot::channel(), coordinator.clone());
    coordinator.runtime.spawn(async move {
        if let Some(record) = reopen(&prober, slot).await {
            let _ = sender.send(record);
        }
    });
    Some(receiver)
}

/// Opens the slot if it is closed and its drive answers.
pub(crate) async fn reopen(coordinator: &Rc<Coordinator>, slot: SlotId) -> Option<Rc<CacheRecord>> {
    let route = Route {
        epoch: coordinator.slots.layout().placements.epoch,
        ..Route::default()
    };
    let request = Request::CacheUsage { buckets: Vec::new() };
    let answer = coordinator.slots.call(slot, None, route, request, PROBE_INTERVAL).await;
    let Ok(Answer::CacheUsage { generation, .. }) = answer else {
        return None;
    };
    let opened = |state: SlotState| {
        state.is_closed.then_some(SlotState {
            generation: state.generation.max(generation).saturating_add(1),
            is_closed: false,
        })
    };
    in_turn(coordinator, slot.set, change(coordinator, slot, &opened)).await.ok()
}

/// Runs one change of a set's record at a time, so that this core does not race itself.
async fn in_turn<T>(coordinator: &Coordinator, set: u32, work: impl Future<Output = Result<T, StoreError>>) -> Result<T, StoreError> {
    // The write itself queues under the record's key.
    let queue = reserved_key(format!("changes of cache/{set}"));
    let turn = coordinator.key_queue.acquire(&queue);
    let Ok(_guard) = coordinator.runtime.timeout(coordinator.deadline, turn).await else {
        let text = format!("set {set}: timed out behind other changes of the cache record");
        return Err(StoreError::Unavailable(text));
    };
    work.await
}

/// Gives a slot the state that `next` returns, if any. Returns a committed record that needs no such change, or that has it.
async fn change(
    coordinator: &Rc<Coordinator>,
    slot: SlotId,
    next: &dyn Fn(SlotState) -> Option<SlotState>,
) -> Result<Rc<CacheRecord>, StoreError> {
    let new_operation = || Operation::of_set(coordinator, cache_key(slot.set), None, slot.set);
    let (until, mut round) = (coordinator.after(coordinator.deadline), 0);
    loop {
        let before = read(&new_operation()?).await?;
        let Some(state) = next(before.slot(slot.slot)) else {
            note_newest(coordinator, slot.set, &before);
            return Ok(before);
        };
        let etag = coordinator.new_write_id().0;
        let record = Rc::new(before.with(slot.slot, state, etag));
        let label = Label {
            etag,
            metadata: with_pairs(&Bytes::new(), [(FIELD, record.text().as_str())]),
            ..Label::default()
        };
        let condition = before.etag.map_or(Condition::Absent, |etag| Condition::Matches { etag, parts: 0 });
        let operation = new_operation()?;
        let draft = inline_draft(&operation, coordinator.new_write_id(), &Bytes::new(), &label, &condition)?;
        match commit(&operation, draft, &WriteRules::new(&condition), Bounds::default()).await {
            Ok(_) => {
                note_newest(coordinator, slot.set, &record);
                return Ok(record);
            }
            // The next read shows what became of it.
            Err(StoreError::PreconditionFailed | StoreError::ConditionalConflict | StoreError::Unknown(_))
                if coordinator.runtime.now() < until => {}
            Err(error) => {
                let text = format!("the cache of {slot} could not be closed or reopened: {error}");
                return Err(StoreError::Unavailable(text));
            }
        }
        operation.back_off(round).await;
        round += 1;
    }
}
