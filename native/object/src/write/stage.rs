//! Stages a large body: sends it to all slots, stripe by stripe, invisible to readers. Accepting the record later makes it a version.
//!
//! A few stripes are in flight at once, if memory allows. A slot that falls behind is dropped after a grace period. The write continues as
//! long as W slots accept every stripe.

use crate::body::memory::Hold;
use crate::body::stream::{Body, check_length};
use crate::body::stripe::{BLOCK_SHIFT, Geometry};
use crate::error::StoreError;
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, bit, count};
use crate::write::encode::encode_stripe;
use bytes::Bytes;
use futures_util::future::{Either, LocalBoxFuture, select};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use openlake_drive::{Answer, Ballot, Coding, Request, Shard, WriteId};
use openlake_io::AlignedBuffer;
use openlake_peer::CallError;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// A slot may be this many stripes behind before the body waits for it: enough to hide a round trip.
const IN_FLIGHT_STRIPES: usize = 3;
/// A body is received in pieces of this many blocks.
const PIECE_BLOCKS: usize = 2;
/// How long the body waits for slots that are behind.
const STRAGGLER_WAIT: Duration = Duration::from_secs(2);

/// What a large body needs to make progress: a stripe on its way to the slots, or the next one and a piece of the one after it.
pub(crate) fn needed_bytes(operation: &Operation) -> u64 {
    let (data, slots) = (operation.quorum.data(), operation.quorum.slots());
    (slots.max(data + PIECE_BLOCKS) as u64) << BLOCK_SHIFT
}

/// Bytes that were staged.
pub(crate) struct Staged {
    write_id: WriteId,
    /// The form for the record of each slot. `None`: the slot did not take all of it.
    pub shards: Vec<Option<Shard>>,
    /// The highest minimum ballot that any slot reported.
    pub min_ballot: Ballot,
}

impl Staged {
    /// The shards that slots hold of a write.
    pub fn new(write_id: WriteId, shards: Vec<Option<Shard>>, min_ballot: Ballot) -> Staged {
        Staged {
            write_id,
            shards,
            min_ballot,
        }
    }
    /// Frees the staged bytes: nothing will be proposed.
    pub fn discard(&self, operation: &Operation) {
        unstage(operation, self.write_id, |_| true);
    }
    /// Frees the bytes on slots that fell behind: nothing is proposed to them.
    pub fn discard_left_out(&self, operation: &Operation) {
        unstage(operation, self.write_id, |slot| {
            matches!(self.shards.get(usize::from(slot)), Some(None))
        });
    }
}

type Reply = LocalBoxFuture<'static, (u8, Result<Answer, CallError>)>;

struct Lanes {
    operation: Rc<Operation>,
    /// Memory of all stripes on their way but the last.
    holds: Vec<Hold>,
    /// Slots that took everything so far.
    alive: SlotMask,
    behind: Vec<usize>,
    min_ballot: Ballot,
    replies: FuturesUnordered<Reply>,
}

/// Reads `body` to its end and stages it. After an error nothing stays staged.
pub(crate) async fn stage(operation: &Rc<Operation>, write_id: WriteId, coding: Coding, body: &mut dyn Body) -> Result<Staged, StoreError> {
    let slots = operation.quorum.slots();
    let alive = operation.slots().fold(0, |mask, slot| mask | bit(slot));
    let mut lanes = Lanes {
        operation: operation.clone(),
        holds: Vec::new(),
        alive,
        behind: vec![0; slots],
        min_ballot: Ballot::ZERO,
        replies: FuturesUnordered::new(),
    };
    let result = feed(&mut lanes, write_id, coding, body).await;
    if let Err(error) = result {
        unstage(operation, write_id, |_| true);
        return Err(error);
    }
    let cut = Geometry::new(coding, body.length());
    let shards = operation.slots().map(|slot| {
        let taken = lanes.alive & bit(slot) != 0;
        taken.then(|| Shard::Staged {
            length: cut.shard_length(usize::from(slot)),
        })
    });
    Ok(Staged {
        write_id,
        shards: shards.collect(),
        min_ballot: lanes.min_ballot,
    })
}

async fn feed(lanes: &mut Lanes, write_id: WriteId, coding: Coding, body: &mut dyn Body) -> Result<(), StoreError> {
    let operation = lanes.operation.clone();
    let stripe_bytes = Geometry::new(coding, body.length()).stripe() as usize;
    let mut buffer = AlignedBuffer::with_capacity(0);
    let (mut index, mut total) = (0, 0u64);
    loop {
        let next = lanes.while_sending(body.next()).await?.map_err(StoreError::Body)?;
        let ended = next.is_none();
        let mut bytes = next.unwrap_or_default();
        total += bytes.len() as u64;
        let length = body.length();
        let cut = (!body.has_open_end()).then(|| Geometry::new(coding, length));
        if total > length || (ended && total < length) {
            check_length(total, length)?;
        }
        while !bytes.is_empty() || (ended && !buffer.is_empty()) {
            let take = bytes.len().min(stripe_bytes - buffer.len());
            // A full stripe in one piece needs no copy. Otherwise it is copied into aligned memory, which drives write without another
            // copy.
            let stripe = if buffer.is_empty() && take == stripe_bytes {
                bytes.split_to(take)
            } else {
                if buffer.capacity() == 0 {
                    buffer = AlignedBuffer::with_stale_capacity(stripe_bytes);
                }
                buffer.append(&bytes.split_to(take));
                if buffer.len() < stripe_bytes && !(ended && bytes.is_empty()) {
                    break;
                }
                std::mem::replace(&mut buffer, AlignedBuffer::with_capacity(0)).freeze()
            };
            operation.restart_clock();
            lanes.send(write_id, coding, cut.as_ref(), index, &stripe)?;
            index += 1;
            let in_flight_limit = lanes.in_flight_limit(stripe_bytes);
            lanes.drain(in_flight_limit).await?;
            lanes.look()?;
        }
        if ended {
            break;
        }
    }
    operation.restart_clock();
    lanes.drain(0).await
}

impl Lanes {
    /// `cut`: the geometry of the entire body, once its length is known.
    fn send(&mut self, write_id: WriteId, coding: Coding, cut: Option<&Geometry>, index: u64, stripe: &Bytes) -> Result<(), StoreError> {
        let blocks = encode_stripe(&self.operation, coding, stripe)?;
        for (slot, bytes) in self.operation.slots().zip(blocks) {
            if self.alive & bit(slot) == 0 || bytes.is_empty() {
                continue;
            }
            let request = Request::Stage {
                key: self.operation.key.clone(),
                write_id,
                block_shift: coding.block_shift,
                shard_length: cut.map_or(0, |cut| cut.shard_length(usize::from(slot))),
                offset: index << coding.block_shift,
                bytes,
            };
            let call = self.operation.call(slot, request);
            self.replies.push(async move { (slot, call.await) }.boxed_local());
            if let Some(behind) = self.behind.get_mut(usize::from(slot)) {
                *behind += 1;
            }
        }
        Ok(())
    }

    /// How many stripes slots may be behind before the next one is read.
    fn in_flight_limit(&mut self, stripe_bytes: usize) -> usize {
        let is_alive = |slot: &usize| self.alive & bit(*slot as u8) != 0;
        let behind = self
            .behind
            .iter()
            .enumerate()
            .filter(|(slot, _)| is_alive(slot))
            .map(|(_, behind)| *behind);
        let most = behind.max().unwrap_or(0);
        self.holds.truncate(most);
        let slots = self.operation.quorum.slots();
        let bytes = stripe_bytes / self.operation.quorum.data().max(1) * slots;
        while self.holds.len() < most.min(IN_FLIGHT_STRIPES) {
            match self.operation.coordinator.body_budget.take(bytes) {
                Some(hold) => self.holds.push(hold),
                None => break,
            }
        }
        self.holds.len()
    }

    /// Waits for the body, and keeps polling the requests so that they progress.
    async fn while_sending<T>(&mut self, body: impl Future<Output = T>) -> Result<T, StoreError> {
        let mut body = pin!(body);
        loop {
            if self.replies.is_empty() {
                return Ok(body.await);
            }
            match select(body, self.replies.next()).await {
                Either::Left((next, _)) => return Ok(next),
                Either::Right((reply, waiting)) => {
                    body = waiting;
                    if let Some((slot, result)) = reply {
                        self.take(slot, result);
                    }
                    self.check()?;
                }
            }
        }
    }

    /// Starts new requests, and takes answers that are there.
    fn look(&mut self) -> Result<(), StoreError> {
        while let Some(Some((slot, result))) = self.replies.next().now_or_never() {
            self.take(slot, result);
        }
        self.check()
    }

    /// Waits until no slot is more than `in_flight_limit` stripes behind. Slots that take too long are left out.
    async fn drain(&mut self, in_flight_limit: usize) -> Result<(), StoreError> {
        let runtime = self.operation.coordinator.runtime.clone();
        let mut alarm = pin!(runtime.sleep(STRAGGLER_WAIT.min(self.operation.remaining())));
        loop {
            let is_late = |slot: &u8| {
                self.alive & bit(*slot) != 0 && self.behind.get(usize::from(*slot)).is_some_and(|behind| *behind > in_flight_limit)
            };
            let late: SlotMask = self.operation.slots().filter(is_late).fold(0, |mask, slot| mask | bit(slot));
            if late == 0 {
                break;
            }
            match select(self.replies.next(), &mut alarm).await {
                Either::Left((Some((slot, result)), _)) => self.take(slot, result),
                Either::Left((None, _)) => break,
                // Without the late slots there is no write quorum, so they are waited for as long as their requests live.
                Either::Right(_) if count(self.alive & !late) < self.operation.quorum.write() => {
                    alarm.set(runtime.sleep(STRAGGLER_WAIT));
                }
                Either::Right(_) => self.alive &= !late,
            }
            self.check()?;
        }
        self.check()
    }

    fn take(&mut self, slot: u8, result: Result<Answer, CallError>) {
        if let Some(behind) = self.behind.get_mut(usize::from(slot)) {
            *behind = behind.saturating_sub(1);
        }
        // A stripe that has arrived everywhere needs no memory any more.
        let most = self.behind.iter().max().copied().unwrap_or(0);
        self.holds.truncate(most);
        match result {
            Ok(Answer::Staged { min_ballot }) => self.min_ballot = self.min_ballot.max(min_ballot),
            _ => self.alive &= !bit(slot),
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

fn unstage(operation: &Operation, write_id: WriteId, which: impl Fn(u8) -> bool) {
    for slot in operation.slots().filter(|slot| which(*slot)) {
        operation
            .coordinator
            .slots
            .send(operation.slot_id(slot), Request::Unstage { write_id });
    }
}
