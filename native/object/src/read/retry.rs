//! Retries a read in the middle of a body. The response can no longer be a 503 that the client repeats: it can only break off.
//!
//! A call fails after a quarter of the deadline, and at once if its peer has missed a ping. So on a saturated machine, a stall of about a
//! second fails the calls to more slots than the set can spare, although all of them answer again a moment later.

use crate::error::StoreError;
use crate::read::version::ReadError;
use crate::set::operation::Operation;
use openlake_io::Instant;
use openlake_peer::Urgency;

/// How many deadlines a read goes on while slots are down. By default that is 15 s: enough to replace a silent peer connection, and it
/// leaves the client time to resume through another node.
const DEADLINES_WHILE_DOWN: u32 = 3;
/// The same while enough slots are connected, and only late. By default that is 60 s, the read timeout of many clients.
const DEADLINES_WHILE_LATE: u32 = 12;
/// A prompt failure without a slot that is down does not prove that the bytes are lost: the deadline may have been nearly over, and any
/// answer to another request clears a slot's mark.
const PROMPT_RETRIES: u32 = 2;

/// Repeats `read` for as long as its bytes may still be had. Healing has its own retries.
pub(crate) async fn with_retries<T>(operation: &Operation, mut read: impl AsyncFnMut() -> Result<T, ReadError>) -> Result<T, ReadError> {
    let is_awaited = operation.urgency() != Urgency::Healing;
    operation.deadline.set_excludes_grants(is_awaited);
    let (mut failures, mut round) = (None, 0);
    loop {
        let began = operation.coordinator.runtime.now();
        let outcome = read().await;
        if !is_awaited || !matches!(outcome, Err(ReadError::Failed(StoreError::Unavailable(_)))) {
            return outcome;
        }
        if !failures.get_or_insert_with(|| Failures::new(operation)).may_pass(operation, began) {
            return outcome;
        }
        operation.back_off(round).await;
        operation.deadline.restart();
        round += 1;
    }
}

/// The failed attempts of one read. Times count from their ends, because this process may have been the one that stalled.
struct Failures {
    first: Instant,
    last_late: Instant,
    prompt: u32,
}

impl Failures {
    fn new(operation: &Operation) -> Failures {
        let now = operation.coordinator.runtime.now();
        Failures {
            first: now,
            last_late: now,
            prompt: 0,
        }
    }

    /// Notes that an attempt has failed just now. Returns whether another is worthwhile.
    fn may_pass(&mut self, operation: &Operation, began: Instant) -> bool {
        let coordinator = &operation.coordinator;
        let (now, deadline) = (coordinator.runtime.now(), coordinator.deadline);
        let slots = || operation.slots().map(|slot| operation.slot_id(slot));
        let connected = slots().filter(|slot| coordinator.slots.is_reachable(*slot)).count();
        if now.since(began) >= deadline / 4 && connected >= operation.quorum.data() {
            self.last_late = now;
        } else if !slots().any(|slot| coordinator.slot_health.is_down(slot)) {
            self.prompt += 1;
        }
        self.prompt <= PROMPT_RETRIES
            && now.since(self.last_late) < deadline * DEADLINES_WHILE_DOWN
            && now.since(self.first) < deadline * DEADLINES_WHILE_LATE
    }
}
