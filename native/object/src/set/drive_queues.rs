//! Lets the calls of one core to a congested drive wait by user (fair-shares.md, "Drives").

use crate::body::stripe::BLOCK_SHIFT;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Answer, Request};
use openlake_io::{Instant, Runtime};
use openlake_peer::{CallError, SlotId};
use openlake_qos::{Gate, GatePolicy, Passage, Permit, User};
use std::cell::RefCell;
use std::time::Duration;

/// Calls are slow also when the CPU is the limit, and that is not scheduled.
const POLICY: GatePolicy = GatePolicy {
    congested: Duration::from_millis(4),
    keeps_total: true,
};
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
    gate: RefCell<Gate<SlotId>>,
}

/// A call that is in flight while users compete.
pub(crate) struct DriveTurn<'core> {
    queues: &'core DriveQueues,
    user: User,
    sent: Instant,
    pub has_waited: bool,
    permit: Option<Permit>,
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
            permit,
        })
    }
}

type Call = LocalBoxFuture<'static, Result<Answer, CallError>>;

/// A read in flight. If it is abandoned, as after a hedge, its drive still serves it. So it keeps its permit until then, or abandoned reads
/// would fill the drive's queue.
struct HeldRead<'core> {
    runtime: &'core Runtime,
    in_flight: Option<(Call, Permit)>,
}

impl Drop for HeldRead<'_> {
    fn drop(&mut self) {
        if let Some((call, permit)) = self.in_flight.take() {
            self.runtime.spawn(async move { drop((call.await, permit)) });
        }
    }
}

impl DriveTurn<'_> {
    /// Awaits the answer to the call of this turn.
    pub async fn run(mut self, request: &Request, call: Call) -> Result<Answer, CallError> {
        let result = match self.permit.take_if(|_| !matches!(request, Request::Stage(_))) {
            None => call.await,
            Some(permit) => {
                let mut read = HeldRead {
                    runtime: &self.queues.runtime,
                    in_flight: None,
                };
                let (call, _) = read.in_flight.insert((call, permit));
                let result = call.await;
                read.in_flight = None;
                result
            }
        };
        if result.is_ok() {
            self.end();
        }
        result
    }

    /// The call was answered.
    pub fn end(self) {
        let now = self.queues.runtime.now();
        self.queues.gate.borrow_mut().note_answer(self.user, self.sent, now);
    }
}
