//! Takes a key's turn, and selects the protocol for a write with or without a condition.

use crate::commit::condition::Condition;
use crate::commit::conditional::write_if;
use crate::commit::rules::{Bounds, WriteRules};
use crate::commit::unconditional::write;
use crate::error::StoreError;
use crate::protocol::proposal::Proposal;
use crate::read::gather::Gather;
use crate::set::operation::Operation;
use openlake_drive::Ballot;
use std::rc::Rc;

/// Commits `draft` on a write quorum, and returns its origin.
pub(crate) async fn commit(operation: &Rc<Operation>, draft: Proposal, rules: &WriteRules, bounds: Bounds) -> Result<Ballot, StoreError> {
    // One write at a time for each key. The body was read before, so a slow client blocks no other write.
    let queued = operation.coordinator.key_queue.acquire(&operation.key);
    let Ok(_guard) = operation.coordinator.runtime.timeout(operation.deadline.remaining(), queued).await else {
        return Err(operation.unavailable("write: timed out behind other writes of the same key"));
    };
    operation.deadline.restart();
    if !reaches_write_quorum(operation).await {
        return Err(operation.unavailable(&format!("write: fewer than {} slots answer", operation.quorum.write())));
    }
    match rules.condition == Condition::None && !rules.depends_on_found {
        true => write(operation, draft, rules, bounds).await,
        false => Box::pin(write_if(operation, draft.into_conditional(), rules, bounds)).await,
    }
}

/// Whether W slots can be reached. If too few answered recently, asks all once more, before anything is proposed: a refusal here changes
/// nothing.
async fn reaches_write_quorum(operation: &Rc<Operation>) -> bool {
    let coordinator = &operation.coordinator;
    let is_unavailable = |id| coordinator.slot_health.is_down(id) || !coordinator.slots.is_reachable(id);
    let down = operation.slots().filter(|slot| is_unavailable(operation.slot_id(*slot))).count();
    if operation.quorum.slots() - down >= operation.quorum.write() {
        return true;
    }
    Box::pin(Gather::all(operation)).await.answers.len() >= operation.quorum.write()
}
