//! Lets the calls of one core to a busy drive wait by user (fair-shares.md, "Drives"). A drive serves in the order of arrival, so a user's
//! share of it is that user's share of the calls in flight. Nothing waits here unless users compete and the drives are congested.

use crate::body::stripe::BLOCK_SHIFT;
use openlake_drive::Request;
use openlake_io::{Instant, Runtime};
use openlake_peer::SlotId;
use openlake_qos::{Contention, DepthControl, FairSemaphore, Permit, User};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// A drive reads the records of this many small objects in about the time of a block.
const RECORDS_PER_BLOCK: usize = 8;

/// The work of a call, in blocks. `None`: it never waits, because a write is acknowledged before its last records are answered, and these
/// must have been sent by then.
pub(super) fn blocks_of(request: &Request) -> Option<u64> {
    let blocks = match request {
        Request::Read { .. } => 1,
        Request::Blocks { count, .. } => u64::from(*count),
        Request::ReadMany { names, .. } => (names.len() / RECORDS_PER_BLOCK) as u64,
        Request::Stage(part) => part.chunk.len() as u64 >> BLOCK_SHIFT,
        _ => return None,
    };
    Some(blocks.max(1))
}

/// A small write calls all drives of its set at once, so it waits as a whole, in a queue that is no slot's.
pub(super) fn small_writes_of(set: u32) -> SlotId {
    SlotId { set, slot: u8::MAX }
}

pub(crate) struct DriveQueues {
    runtime: Runtime,
    contention: Cell<Contention>,
    control: RefCell<DepthControl>,
    /// Empty while there is no limit.
    by_slot: RefCell<BTreeMap<SlotId, Arc<FairSemaphore>>>,
}

/// A call that is in flight while users compete.
pub(crate) struct DriveTurn<'core> {
    queues: &'core DriveQueues,
    blocks: u64,
    began: Instant,
    pub has_waited: bool,
    _permit: Option<Permit>,
}

impl DriveQueues {
    pub fn new(runtime: &Runtime) -> DriveQueues {
        DriveQueues {
            runtime: runtime.clone(),
            contention: Cell::default(),
            control: RefCell::default(),
            by_slot: RefCell::default(),
        }
    }

    /// Waits until a user may call a slot, for at most half of the time that is `left`: a call is then sent out of turn, so that the queue
    /// itself fails none. `None`: users do not compete.
    pub async fn await_turn(&self, user: User, slot: SlotId, blocks: u64, left: Duration) -> Option<DriveTurn<'_>> {
        if !self.is_contended(user) {
            return None;
        }
        let (permit, has_waited) = match self.semaphore_of(slot).map(|semaphore| semaphore.acquire(user, blocks)) {
            None => (None, false),
            Some(Ok(permit)) => (Some(permit), false),
            Some(Err(waiter)) => {
                self.control.borrow_mut().note_waiter();
                let permit = Box::pin(self.runtime.timeout(left / 2, waiter)).await;
                (permit.ok().and_then(Result::ok), true)
            }
        };
        Some(DriveTurn {
            queues: self,
            blocks,
            began: self.runtime.now(),
            has_waited,
            _permit: permit,
        })
    }

    fn is_contended(&self, user: User) -> bool {
        if user == User::NODE {
            return false;
        }
        let mut contention = self.contention.get();
        let is_contended = contention.note(user, self.runtime.now());
        self.contention.set(contention);
        if !is_contended {
            self.adjust(DepthControl::lift);
        }
        is_contended
    }

    fn semaphore_of(&self, slot: SlotId) -> Option<Arc<FairSemaphore>> {
        let depth = self.control.borrow().depth()?;
        let mut by_slot = self.by_slot.borrow_mut();
        Some(by_slot.entry(slot).or_insert_with(|| FairSemaphore::new(depth)).clone())
    }

    /// Informs the controller, and applies its depth to all slots.
    fn adjust(&self, inform: impl FnOnce(&mut DepthControl)) {
        let mut control = self.control.borrow_mut();
        let previous = control.depth();
        inform(&mut control);
        let depth = control.depth();
        if depth == previous {
            return;
        }
        let mut by_slot = self.by_slot.borrow_mut();
        for semaphore in by_slot.values() {
            semaphore.set_capacity(depth.unwrap_or(u64::MAX));
        }
        if depth.is_none() {
            by_slot.clear();
        }
    }
}

impl DriveTurn<'_> {
    /// The call was answered.
    pub fn end(self) {
        let now = self.queues.runtime.now();
        self.queues
            .adjust(|control| control.note_call(self.blocks, now.since(self.began), now));
    }
}
