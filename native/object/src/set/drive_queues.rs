//! Lets the calls of one core to a congested drive wait by user (fair-shares.md, "Drives").

use crate::body::stripe::BLOCK_SHIFT;
use openlake_drive::Request;
use openlake_io::{Instant, Runtime};
use openlake_peer::SlotId;
use openlake_qos::{Gate, GatePolicy, Passage, Permit, User};
use std::cell::RefCell;
use std::time::Duration;

/// Calls are slow also when the CPU is the limit, and that is not scheduled.
const POLICY: GatePolicy = GatePolicy {
    congested: Duration::from_millis(4),
    keeps_total: true,
};

/// The work of a call, in blocks. `None`: it never waits, because a write is acknowledged before its last records are answered, and these
/// must have been sent by then.
pub(super) fn blocks_of(request: &Request) -> Option<u64> {
    let blocks = match request {
        Request::Read { .. } => 1,
        Request::Blocks { .. } | Request::ReadMany { .. } | Request::Slices { .. } => request.blocks_to_read(),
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
    gate: RefCell<Gate<SlotId>>,
}

/// A call that is in flight while users compete.
pub(crate) struct DriveTurn<'core> {
    queues: &'core DriveQueues,
    user: User,
    sent: Instant,
    pub has_waited: bool,
    _permit: Option<Permit>,
}

impl DriveQueues {
    pub fn new(runtime: &Runtime) -> DriveQueues {
        DriveQueues {
            runtime: runtime.clone(),
            gate: RefCell::new(Gate::new(POLICY)),
        }
    }

    /// Waits until a user may call a slot, for at most half of the time that is `left`: a call is then sent out of turn, so that the queue
    /// itself fails none. `None`: users do not compete.
    pub async fn await_turn(&self, user: User, slot: SlotId, blocks: u64, left: Duration) -> Option<DriveTurn<'_>> {
        let passage = self.gate.borrow_mut().enter(user, slot, self.runtime.now());
        let (permit, has_waited) = match passage {
            Passage::Free => return None,
            Passage::Measured => (None, false),
            Passage::Limited(semaphore) => match semaphore.acquire(user, blocks) {
                Ok(permit) => (Some(permit), false),
                Err(waiter) => {
                    self.gate.borrow_mut().note_waiter();
                    let permit = Box::pin(self.runtime.timeout(left / 2, waiter)).await;
                    (permit.ok().and_then(Result::ok), true)
                }
            },
        };
        Some(DriveTurn {
            queues: self,
            user,
            sent: self.runtime.now(),
            has_waited,
            _permit: permit,
        })
    }
}

impl DriveTurn<'_> {
    /// The call was answered.
    pub fn end(self) {
        let now = self.queues.runtime.now();
        self.queues.gate.borrow_mut().note_answer(self.user, self.sent, now);
    }
}
