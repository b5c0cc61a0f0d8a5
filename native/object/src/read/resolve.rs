//! Resolves a key whose newest version is in doubt (protocol.md, "Resolving a key").
//!
//! ```text
//! wait a moment, as the writer is usually just finishing; ask all drives
//!    |
//!    +-- committed, or nothing there ----------------------------> done
//!    |
//! propose the version at its own ballot to the drives that lack it
//!    |
//!    +-- W have it ----------------------------------------------> done
//!    |
//! refused: start over, as a writer is usually committing a newer version
//!    |
//! still the same version: prepare a higher ballot, re-propose what the promises show, until it is committed
//! ```

use crate::body::stripe::shards_needed;
use crate::error::StoreError;
use crate::protocol::evaluate::{Finding, Found, evaluate};
use crate::protocol::outcome::{Prepared, Proposed};
use crate::protocol::proposal::Proposal;
use crate::protocol::proposer::Proposer;
use crate::read::gather::Gather;
use crate::read::reconstruct::reconstruct_shards;
use crate::read::restarts::Restarts;
use crate::read::version::{Located, ReadError};
use crate::set::operation::Operation;
use crate::set::slot_mask::{SlotMask, count};
use openlake_drive::{Ballot, KeyState};
use std::rc::Rc;

/// How often a version may be overwritten while it is being re-proposed on top.
const OVERWRITTEN: u32 = 8;

/// Commits the key's newest version, or finds that it has none (`None`). The holders may be too few, if some answered before they had it.
pub(crate) async fn resolve(operation: &Rc<Operation>) -> Result<Option<Located>, StoreError> {
    let mut restarts = Restarts::default();
    while restarts.begin_attempt(&operation.coordinator) {
        match resolve_newest(operation, &mut restarts).await {
            Ok(located) => return Ok(located),
            Err(ReadError::Failed(error)) => return Err(error),
            Err(ReadError::Vanished) if operation.deadline.remaining().is_zero() => break,
            Err(ReadError::Vanished) => operation.back_off(restarts.repeats()).await,
        }
    }
    Err(operation.unavailable("resolve: concurrent writes preempted every attempt"))
}

/// Re-proposes whatever the key holds, on top of everything, even if it is committed. Uncommitted versions below it can't return
/// afterwards. `None`: the key held nothing, and has a tombstone as its newest version.
pub(crate) async fn repropose_on_top(operation: &Rc<Operation>) -> Result<Option<Located>, StoreError> {
    for round in 0..OVERWRITTEN {
        operation.deadline.restart();
        match prepare_and_repropose(operation, Proposer::new(operation.clone(), Ballot::ZERO), true).await {
            Ok(located) => return Ok(located),
            Err(ReadError::Failed(error)) => return Err(error),
            Err(ReadError::Vanished) => operation.back_off(round).await,
        }
    }
    Err(operation.unavailable("resolve: concurrent writes preempted every attempt"))
}

/// The same once, above `min_ballot` and within the operation's deadline.
pub(crate) async fn repropose_on_top_once(operation: &Rc<Operation>, min_ballot: Ballot) -> Result<Option<Located>, ReadError> {
    prepare_and_repropose(operation, Proposer::new(operation.clone(), min_ballot), true).await
}

/// One try. `Vanished`: a writer came in between.
async fn resolve_newest(operation: &Rc<Operation>, restarts: &mut Restarts) -> Result<Option<Located>, ReadError> {
    operation.coordinator.runtime.sleep(operation.hedge_delay()).await;
    let gather = Gather::all(operation).await;
    let (write, slots) = (operation.quorum.write(), operation.quorum.slots());
    let found = match gather.evaluate() {
        Finding::Absent => return Ok(None),
        Finding::Committed(found) => return Ok(Some(committed(operation, found))),
        Finding::InDoubt(found) if gather.answers.len() >= write => found,
        Finding::InDoubt(_) | Finding::TooFew => {
            let text = format!("resolve: {} of {slots} slots answered, {write} needed", gather.answers.len());
            return Err(ReadError::Failed(operation.unavailable(&text)));
        }
    };
    let min_ballot = gather
        .answers
        .iter()
        .map(|(_, state)| state.min_ballot)
        .max()
        .unwrap_or(Ballot::ZERO);
    let mut proposer = Proposer::new(operation.clone(), min_ballot);
    restarts.note_chosen(found.head.ballot);
    // A prepare waits behind all writers of the key, so it is left for a version that none of them has replaced.
    if restarts.repeats() > 0 {
        return prepare_and_repropose(operation, proposer, false).await;
    }
    let shards = reconstruct_shards(operation, &found.head, found.holders).await?;
    let proposal = Proposal::of_head(&found.head, shards);
    match proposer.propose(proposal, found.accepted, false).await {
        Proposed::Committed => Ok(Some(finish(proposer, found))),
        Proposed::Refused => Err(ReadError::Vanished),
        // Full drives still take what resolves a key.
        Proposed::Silent if proposer.met_no_room() => prepare_and_repropose(operation, proposer, false).await,
        Proposed::Silent | Proposed::OwnCommitted(_) => Err(ReadError::Failed(operation.unavailable(&too_few("write back", write, slots)))),
    }
}

/// Prepares and re-proposes what the promises show, with higher and higher ballots, until the deadline. `always`: also if it is committed.
async fn prepare_and_repropose(operation: &Rc<Operation>, mut proposer: Proposer, always: bool) -> Result<Option<Located>, ReadError> {
    let (write, slots) = (operation.quorum.write(), operation.quorum.slots());
    let failed = |text: &str| ReadError::Failed(operation.unavailable(text));
    for round in 0.. {
        if operation.deadline.remaining().is_zero() {
            break;
        }
        // An uncommitted version is only ruled out if enough drives report that they never had it. So for `always`, all drives are awaited.
        let enough = |proposer: &Proposer| !always && is_decodable(operation, proposer.answers());
        let ballot = match proposer.prepare(enough).await {
            Prepared::Promised(ballot) => ballot,
            Prepared::Refused if !operation.router.has_moved() => {
                operation.back_off(round).await;
                continue;
            }
            Prepared::Refused | Prepared::TooFew | Prepared::OwnCommitted(_) => return Err(failed(&too_few("resolve", write, slots))),
        };
        let found = match evaluate_promises(operation, proposer.answers()) {
            Finding::Absent if !always => return Ok(None),
            Finding::Absent => {
                let nothing =
                    Proposal::tombstone(operation, operation.coordinator.new_write_id(), false).proposed_at(ballot, Some(Ballot::ZERO));
                match proposer.propose(nothing, 0, false).await {
                    Proposed::Committed => {
                        proposer.mark_committed(ballot);
                        return Ok(None);
                    }
                    Proposed::Refused => {
                        operation.back_off(round).await;
                        continue;
                    }
                    Proposed::Silent | Proposed::OwnCommitted(_) => return Err(failed(&too_few("resolve", write, slots))),
                }
            }
            Finding::TooFew => return Err(failed(&too_few("resolve", write, slots))),
            Finding::Committed(found) if !always => return Ok(Some(committed(operation, found))),
            Finding::Committed(found) | Finding::InDoubt(found) => found,
        };
        let proposal = reproposal_of(operation, &found, ballot).await?;
        match proposer.propose(proposal, 0, false).await {
            Proposed::Committed => {
                let mut found = found;
                found.head.ballot = ballot;
                return Ok(Some(finish(proposer, found)));
            }
            Proposed::Refused => operation.back_off(round).await,
            Proposed::Silent | Proposed::OwnCommitted(_) => return Err(failed(&too_few("resolve", write, slots))),
        }
    }
    Err(failed("resolve: concurrent writes preempted every attempt until the deadline"))
}

/// The proposal of a version found, on top of itself at a higher ballot. `Vanished`: it was overwritten meanwhile.
pub(crate) async fn reproposal_of(operation: &Rc<Operation>, found: &Found, ballot: Ballot) -> Result<Proposal, ReadError> {
    // Unlike plain answers, promises are final: a slot that lacked the version then has refused it since.
    let needed = shards_needed(&found.head);
    if count(found.holders) < needed {
        let text = format!("resolve: {} of the {needed} shards needed were found", count(found.holders));
        return Err(ReadError::Failed(operation.unavailable(&text)));
    }
    let shards = reconstruct_shards(operation, &found.head, found.holders).await?;
    Ok(Proposal::of_head(&found.head, shards).reproposed_at(ballot, found.head.origin, Some(found.head.ballot)))
}

/// What the promises prove about the key.
pub(crate) fn evaluate_promises(operation: &Operation, answers: &[(u8, KeyState)]) -> Finding {
    let answers: Vec<(u8, &KeyState)> = answers.iter().map(|(slot, state)| (*slot, state)).collect();
    evaluate(operation.quorum, &answers)
}

/// Whether the promises determine the key's version, and have enough shards of it to re-propose it.
pub(crate) fn is_decodable(operation: &Operation, answers: &[(u8, KeyState)]) -> bool {
    match evaluate_promises(operation, answers) {
        Finding::Absent => true,
        Finding::TooFew => false,
        Finding::Committed(found) | Finding::InDoubt(found) => count(found.holders) >= shards_needed(&found.head),
    }
}

fn committed(operation: &Operation, found: Found) -> Located {
    operation.send_committed(found.head.ballot, found.accepted);
    Located::new(found.head, found.holders)
}

fn finish(proposer: Proposer, found: Found) -> Located {
    let accepted: SlotMask = proposer.mark_committed(found.head.ballot);
    Located::new(found.head, found.holders | accepted)
}

fn too_few(what: &str, write: usize, slots: usize) -> String {
    format!("{what}: fewer than {write} of {slots} slots answered")
}
