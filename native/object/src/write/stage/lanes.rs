//! Sends the stripes of a body to all slots, in batches.
//!
//! Two batches are in flight at once if memory allows; otherwise batches shrink to one stripe. A slot that falls behind is dropped after a
//! grace period, and one that is known to be slow at once, if the default write quorum remains. The write continues as long as W slots accept every stripe.

use crate::body::memory::Hold;
use crate::body::stream::{Body, check_length};
use crate::body::stripe::{Geometry, geometry_of};
use crate::error::StoreError;
use crate::requester::account::Pacing;
use crate::set::calls::Calls;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::write::standby::{Standby, Withheld};
use crate::write::upload_memory::UploadMemory;
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{Either, pending, select};
use openlake_checksum::combine;
use openlake_drive::{Answer, Ballot, Block, Chunk, Coding, Request, StagePart, WriteId};
use openlake_io::Instant;
use openlake_peer::CallError;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// An incomplete batch is sent after this time, so that a slow client does not keep the memory.
const BATCH_LINGER: Duration = Duration::from_millis(100);
/// How long the body waits for slots that are behind.
const STRAGGLER_WAIT: Duration = Duration::from_secs(2);

/// A slot, the number of stripes in its request, and its answer.
type Reply = (u8, usize, Result<Answer, CallError>);

/// Stripes that are encoded and not sent yet.
#[derive(Default)]
struct Batch {
    /// By slot.
    chunks: Vec<Chunk>,
    stripes: usize,
    due: Option<Instant>,
}

/// The stripes of one body on their way to the slots.
pub(super) struct Lanes {
    pub operation: Rc<Operation>,
    write_id: WriteId,
    pub coding: Coding,
    /// The geometry of the entire body, once its length is known.
    cut: Option<Geometry>,
    pub received: u64,
    has_ended: bool,
    /// The CRC-64/NVME of the body so far, combined from those of its data blocks.
    pub crc64: u64,
    batch: Batch,
    sent_stripes: u64,
    /// Memory of all stripes in the batch or in flight but the last.
    holds: Vec<Hold>,
    /// Slots that took everything so far.
    pub alive: SlotMask,
    standby: Standby,
    /// Stripes in flight, by slot.
    behind: Vec<usize>,
    pub min_ballot: Ballot,
    replies: Calls<Reply>,
}

impl Lanes {
    pub fn new(operation: &Rc<Operation>, write_id: WriteId, coding: Coding) -> Lanes {
        let slots = operation.quorum.slots();
        let all = operation.slots().fold(0, |mask, slot| mask | bit(slot));
        let slow = operation.slots_to_leave_out(all);
        Lanes {
            operation: operation.clone(),
            write_id,
            coding,
            cut: None,
            received: 0,
            has_ended: false,
            crc64: 0,
            batch: Batch::default(),
            sent_stripes: 0,
            holds: Vec::new(),
            alive: all & !slow,
            standby: Standby::new(slow),
            behind: vec![0; slots],
            min_ballot: Ballot::ZERO,
            replies: Calls::default(),
        }
    }

    /// The next piece of the body, checked against its length. `None` at its end, and from then on.
    pub async fn receive(&mut self, body: &mut dyn Body, memory: Option<&mut UploadMemory<'_>>) -> Result<Option<Bytes>, StoreError> {
        if self.has_ended {
            return Ok(None);
        }
        let (next, received_bytes) = (body.next(), self.received);
        let next = async {
            match memory.filter(|memory| memory.hold.is_running()) {
                Some(memory) => memory.await_client(received_bytes, next).await,
                None => Ok(next.await),
            }
        };
        let next = self.while_sending(next).await??.map_err(StoreError::Body)?;
        self.received += next.as_ref().map_or(0, Bytes::len) as u64;
        self.has_ended = next.is_none();
        let length = body.length();
        self.cut = (!body.has_open_end()).then(|| geometry_of(self.coding, length));
        if self.received > length || self.has_ended {
            check_length(self.received, length)?;
        }
        Ok(next)
    }

    /// Adds a stripe to the batch. Its checksums are computed now, while the bytes are in the CPU cache.
    pub fn add(&mut self, blocks: Vec<Bytes>) {
        let batch = &mut self.batch;
        batch.chunks.resize_with(blocks.len(), Chunk::default);
        for (slot, (chunk, bytes)) in batch.chunks.iter_mut().zip(blocks).enumerate() {
            if bytes.is_empty() {
                continue;
            }
            let block = Block::new(bytes);
            if slot < usize::from(self.coding.data) {
                self.crc64 = combine(self.crc64, block.checksum, block.bytes.len() as u64);
            }
            chunk.blocks.push(block);
        }
        batch.stripes += 1;
        batch.due.get_or_insert_with(|| self.operation.coordinator.after(BATCH_LINGER));
    }

    pub fn send_batch(&mut self) {
        let Batch { chunks, stripes, .. } = std::mem::take(&mut self.batch);
        self.operation.deadline.restart();
        for (slot, chunk) in self.operation.slots().zip(chunks) {
            if self.alive & bit(slot) == 0 && !self.standby.has(slot) || chunk.is_empty() {
                continue;
            }
            let request = Request::Stage(StagePart {
                key: self.operation.key.clone(),
                write_id: self.write_id,
                block_shift: self.coding.block_shift,
                shard_length: self.cut.map_or(0, |cut| cut.shard_length(usize::from(slot))),
                offset: self.sent_stripes << self.coding.block_shift,
                chunk,
            });
            match self.standby.has(slot) {
                true => self.standby.withhold((slot, stripes, request)),
                false => self.send((slot, stripes, request)),
            }
        }
        self.sent_stripes += stripes as u64;
    }

    fn send(&mut self, (slot, stripes, request): Withheld) {
        let call = self.operation.call(slot, request);
        self.replies.push(async move { (slot, stripes, call.await) }.boxed_local());
        if let Some(behind) = self.behind.get_mut(usize::from(slot)) {
            *behind += stripes;
        }
    }

    /// Uses the slow slots after all, if `sound` are fewer than the default write quorum.
    fn recall_unless_enough(&mut self, sound: SlotMask) {
        if count(sound) < self.operation.quorum.default_write() {
            let (slots, requests) = self.standby.recall();
            if slots != 0 {
                self.operation.deadline.restart();
            }
            self.alive |= slots;
            requests.into_iter().for_each(|request| self.send(request));
        }
    }

    /// Sends the batch if it is full or has no memory, and waits until there is memory for the next stripe.
    pub async fn make_room(&mut self) -> Result<(), StoreError> {
        let alive = self.operation.slots().filter(|slot| self.alive & bit(*slot) != 0);
        let in_flight = alive.filter_map(|slot| self.behind.get(usize::from(slot)).copied()).max();
        let stripes = in_flight.unwrap_or(0) + self.batch.stripes;
        self.holds.truncate(stripes);
        let stripe_bytes = self.operation.quorum.slots() << self.coding.block_shift;
        let batch_stripes = self.operation.target().properties().batch_stripes;
        // While the next stripe is received, one batch stays in flight to hide a round trip, beside the start of another.
        while self.holds.len() < stripes.min(2 * batch_stripes - 1) {
            match self.operation.coordinator.body_budget.take(stripe_bytes) {
                Some(hold) => self.holds.push(hold),
                None => break,
            }
        }
        if self.batch.stripes == batch_stripes || self.holds.len() < stripes {
            self.send_batch();
            self.drain(self.holds.len()).await?;
        }
        self.look()
    }

    /// Gives back the body's memory between two stripes, waits for its rate limits, and then for its next turn. `kept_bytes`: for
    /// the piece that has ended the stripe, if it may reach into the next one.
    pub async fn suspend(&mut self, memory: &mut Hold, kept_bytes: usize, pacing: Option<Pacing>) -> Result<(), StoreError> {
        self.send_batch();
        self.drain(0).await?;
        self.holds.clear();
        memory.suspend(kept_bytes);
        if let Some(pacing) = pacing {
            pacing.await;
        }
        memory.resume(&self.operation.coordinator.runtime).await
    }

    /// Waits for the body. Meanwhile it polls the requests, so that they progress, and sends the batch when it is due.
    async fn while_sending<T>(&mut self, body: impl Future<Output = T>) -> Result<T, StoreError> {
        let mut body = pin!(body);
        loop {
            let reply = {
                let (replies, due, runtime) = (&mut self.replies, self.batch.due, &self.operation.coordinator.runtime);
                let reply = pin!(async {
                    match replies.next().await {
                        Some(reply) => reply,
                        None => pending().await,
                    }
                });
                let linger = pin!(async {
                    match due {
                        Some(due) => runtime.sleep_until(due).await,
                        None => pending().await,
                    }
                });
                match select(body.as_mut(), select(reply, linger)).await {
                    Either::Left((next, _)) => return Ok(next),
                    Either::Right((Either::Left((reply, _)), _)) => Some(reply),
                    Either::Right((Either::Right(_), _)) => None,
                }
            };
            match reply {
                Some(reply) => self.take(reply),
                None => self.send_batch(),
            }
            self.check()?;
        }
    }

    /// Starts new requests, and takes answers that are there.
    fn look(&mut self) -> Result<(), StoreError> {
        while let Some(Some(reply)) = self.replies.next().now_or_never() {
            self.take(reply);
        }
        self.check()
    }

    /// Waits until no slot is more than `in_flight_limit` stripes behind. Slots that take too long are left out.
    pub async fn drain(&mut self, in_flight_limit: usize) -> Result<(), StoreError> {
        let runtime = self.operation.coordinator.runtime.clone();
        let mut alarm = pin!(runtime.sleep(STRAGGLER_WAIT.min(self.operation.deadline.remaining())));
        loop {
            let slow = self.operation.slots_to_leave_out(self.alive);
            if self.standby.have_answered(self.alive & !slow) {
                self.alive &= !slow;
            }
            let is_late = |slot: &u8| {
                self.alive & bit(*slot) != 0 && self.behind.get(usize::from(*slot)).is_some_and(|behind| *behind > in_flight_limit)
            };
            let late: SlotMask = self.operation.slots().filter(is_late).fold(0, |mask, slot| mask | bit(slot));
            if late == 0 {
                break;
            }
            let reply = match select(self.replies.next(), &mut alarm).await {
                Either::Left((None, _)) => break,
                Either::Left((reply, _)) => reply,
                Either::Right(_) => None,
            };
            match reply {
                Some(reply) => self.take(reply),
                // Without the late slots too few would hold the shard, so they are waited for as long as their requests live.
                None if count(self.alive & !late) < self.operation.quorum.default_write() => {
                    self.recall_unless_enough(self.alive & !late);
                    alarm.set(runtime.sleep(STRAGGLER_WAIT));
                }
                None => self.alive &= !late,
            }
            self.check()?;
        }
        self.check()
    }

    fn take(&mut self, (slot, stripes, result): Reply) {
        if let Some(behind) = self.behind.get_mut(usize::from(slot)) {
            *behind = behind.saturating_sub(stripes);
        }
        // A stripe that has arrived everywhere needs no memory any more.
        let most = self.behind.iter().max().copied().unwrap_or(0);
        self.holds.truncate(most + self.batch.stripes);
        match result {
            Ok(Answer::Staged { min_ballot }) => {
                self.min_ballot = self.min_ballot.max(min_ballot);
                self.standby.note_staged(slot, self.alive);
            }
            _ => {
                self.alive &= !bit(slot);
                self.recall_unless_enough(self.alive);
            }
        }
    }

    fn check(&self) -> Result<(), StoreError> {
        let (alive, write) = (count(self.alive), self.operation.quorum.write());
        if alive >= write {
            return Ok(());
        }
        let slots = self.operation.quorum.slots();
        Err(self
            .operation
            .unavailable(&format!("stage: {alive} of {slots} slots accept the bytes, {write} needed")))
    }
}
