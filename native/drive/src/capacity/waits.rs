//! Waits for space that the cleaner can reclaim, and refuses if it cannot.

use crate::capacity::Capacity;
use crate::protocol::{Answer, Key};
use crate::space::Claim;
use futures_util::future::{Either, select};
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

/// How long a writer waits for the cleaner before the drive answers that it is full.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How often it looks.
const LOOK_AGAIN: Duration = Duration::from_millis(5);

impl Capacity {
    /// Whether a claim may be met now; lets go of what is no longer needed first.
    pub fn has_room_for(&self, claim: Claim) -> bool {
        let supply = self.supply();
        let has_room = || !self.owes_checkpoint() && self.volume.space().has_room_for(claim, supply);
        if has_room() {
            return true;
        }
        let may_grow = self.io.may_grow();
        self.volume.space_mut().set_grows(may_grow);
        self.volume.take_back(!may_grow);
        has_room()
    }
    /// Whether so many rows changed that they might take more space than is kept for a checkpoint.
    fn owes_checkpoint(&self) -> bool {
        self.index.borrow().dirty_bytes() > 0 && !self.fits_checkpoint(0)
    }
    /// Whether the rows that changed, and `more` bytes of others, surely find the space for the next checkpoint.
    fn fits_checkpoint(&self, more: usize) -> bool {
        let changed = self.index.borrow().dirty_bytes() + self.moving_bytes.get() + more;
        changed as u64 <= self.volume.space().sure_index_bytes()
    }
    /// Whether the row of `key`, which is in memory, may change by a move without making the next checkpoint too large.
    pub fn fits_moved_row(&self, key: &Key) -> bool {
        let row = self.index.borrow().bytes_to_write(key);
        row == 0 || self.fits_checkpoint(row)
    }
    /// A copy that will change the row of `key` is on its way.
    pub fn count_moving(&self, key: &Key) {
        let row = self.index.borrow().bytes_to_write(key);
        self.moving_bytes.set(self.moving_bytes.get() + row);
    }
    /// Lets rows that changed be written, so that a further one may. False: it may not for now.
    pub async fn await_moved_rows(self: &Rc<Capacity>) -> bool {
        self.log.wake();
        if self.log.all_durable().await.is_err() {
            return false;
        }
        self.moving_bytes.set(0);
        let failed = self.health.counters.failed_checkpoints.get();
        let installed = self.index.borrow().generation();
        let is_written = || self.index.borrow().dirty_bytes() == 0 || self.index.borrow().generation() > installed;
        self.index.due.request();
        while self.health.is_at_work() && !is_written() {
            if self.health.counters.failed_checkpoints.get() > failed {
                return false;
            }
            self.runtime.sleep(LOOK_AGAIN).await;
        }
        self.health.is_at_work() && self.volume.space().sure_index_bytes() > 0
    }
    /// Whether cleaning can make room for a claim.
    pub fn may_gain_room(&self, claim: Claim) -> bool {
        let supply = self.supply();
        let is_data = claim == Claim::Data;
        if is_data && self.volume.space().is_full_with(0, supply) {
            return false;
        }
        // Cleaning a packed log would not make room for data; freeing entire bulk segments does.
        let packed = is_data && self.volume.space().is_full(supply);
        // All segments are looked at for that. Those who wait for the cleaner share one look, or it would not get to its work.
        let gains_until = &self.gains_until[usize::from(packed)];
        let now = self.runtime.now().0;
        if now < gains_until.get() {
            return true;
        }
        let gains = !packed && self.may_gain_space() || self.may_gain_from_bulk();
        if gains {
            gains_until.set(now + LOOK_AGAIN.as_nanos() as u64);
        }
        gains
    }
    /// Whether another container would help.
    fn may_gain_by_growing(&self, claim: Claim) -> bool {
        let supply = self.supply();
        let space = self.volume.space();
        let full = claim == Claim::Data && space.is_full(supply);
        !full && !space.may_roll(claim, supply) && self.io.may_grow()
    }
    /// Waits until a claim may be met; `Full` where cleaning does not help, or not soon enough.
    pub async fn await_room_for(self: &Rc<Capacity>, claim: Claim) -> Result<(), Answer> {
        let began = self.runtime.now();
        let _waiting = Waiting::new(self);
        loop {
            if let Some(text) = self.health.failure() {
                return Err(Answer::Failed(text));
            }
            if self.has_room_for(claim) {
                return Ok(());
            }
            if self.may_gain_by_growing(claim) {
                self.volume.grow().await.ok();
                continue;
            }
            let waited = self.runtime.now().0.saturating_sub(began.0);
            if self.owes_checkpoint() {
                self.index.due.request();
            } else if !self.may_gain_room(claim) {
                return Err(Answer::Full);
            }
            if u128::from(waited) > TIMEOUT.as_nanos() {
                return Err(Answer::Full);
            }
            self.awaited.notify();
            self.runtime.sleep(LOOK_AGAIN).await;
        }
    }
    /// Whether another container would help bulk bytes that found no space.
    pub fn may_gain_bulk_by_growing(&self, bytes: u64) -> bool {
        let supply = self.supply();
        let space = self.volume.space();
        self.io.may_grow() && !space.is_full_with(bytes, supply) && !space.is_full(supply)
    }
    /// Waits until bulk bytes may find space.
    pub async fn await_bulk(self: &Rc<Capacity>, bytes: u64) -> Result<(), Answer> {
        // With room, yet not given any: too fragmented.
        let supply = self.supply();
        if self.volume.space().is_full_with(bytes, supply) || self.has_room_for(Claim::Data) {
            return Err(Answer::Full);
        }
        self.await_room_for(Claim::Data).await
    }
    /// All copies that were on their way are durable.
    pub fn forget_moving(&self) {
        self.moving_bytes.set(0);
    }
    /// Waits until a record of `bytes` can be appended for a claim; an answer when it never can.
    pub async fn await_log_room(&self, bytes: usize, claim: Claim) -> Result<(), Answer> {
        let began = self.runtime.now();
        loop {
            let check = || match (self.has_log_room(bytes, claim), self.lacks_segments(claim)) {
                (true, _) => Some(Ok(())),
                // The cleaner makes room, where there is any to make.
                (false, true) if self.may_gain_room(Claim::Removal) => None,
                (false, true) => Some(Err(Answer::Full)),
                (false, false) => None,
            };
            let late = pin!(self.runtime.sleep(TIMEOUT));
            if let Either::Left((decided, _)) = select(pin!(self.volume.changed.until(check)), late).await {
                return decided;
            }
            let waited = self.runtime.now().0.saturating_sub(began.0);
            if self.lacks_segments(claim) && u128::from(waited) >= TIMEOUT.as_nanos() {
                return Err(Answer::Full);
            }
        }
    }
    /// Waits for room for a move, which may use all of the reserve; `Full` when only the cleaner itself could make some.
    pub async fn await_room_to_move(&self, bytes: usize) -> Result<(), Answer> {
        self.log.wake();
        let check = || match self.has_log_room(bytes, Claim::Move) {
            true => Some(Ok(())),
            false if self.lacks_segments(Claim::Move) && !self.volume.space().has_retired() => Some(Err(Answer::Full)),
            false => None,
        };
        self.volume.changed.until(check).await
    }
}

/// Signals the cleaner that a request is waiting.
struct Waiting<'capacity>(&'capacity Capacity);

impl<'capacity> Waiting<'capacity> {
    fn new(capacity: &'capacity Capacity) -> Waiting<'capacity> {
        capacity.waiting.set(capacity.waiting.get() + 1);
        capacity.volume.wanted.notify();
        Waiting(capacity)
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.waiting.set(self.0.waiting.get() - 1);
    }
}
